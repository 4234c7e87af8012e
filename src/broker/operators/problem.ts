/** A problem that operators should look at. */
export interface Problem {
  /**
   * `error`: something does not work now. `warning`: work failed or is lost, or something would stop working after another failure. `note`: an intended state that may
   * surprise other operators.
   */
  readonly level: 'error' | 'warning' | 'note';
  readonly text: string;
  /** Only users who may see the messages get it, as part of the text: see `MessageSight`. */
  readonly failure?: FailureReason;
  /** The next step for the operator. */
  readonly next: string;
  /** The command for this step, which runs as it stands. */
  readonly command?: string;
  /** The kind of problem, if there may be several of it. The web UI groups them by kind, and has buttons for some kinds. */
  readonly kind?: string;
  /** A time in the text. The web UI shows it in the reader's time zone. */
  readonly atMs?: number;
  readonly about?: {
    readonly kind:
      | 'node'
      | 'shard'
      | 'queue'
      | 'exchange'
      | 'connection'
      | 'user'
      | 'shovel'
      | 'link'
      | 'schedule'
      | 'task';
    readonly vhost?: string;
    readonly name: string;
    /** The routing key of a message that the exchange could not route. */
    readonly key?: string;
    /** The partition of the queue to look at. Undefined for the whole queue. */
    readonly part?: 'messages';
  };
}

/** A reason that a consumer or an endpoint has given for a failure. It can quote a message, so it is as secret as the message. */
export interface FailureReason {
  /** Continues the text of the problem. */
  readonly text: string;
  readonly vhost: string;
  /** The queues that hold the failed messages. */
  readonly queues: readonly string[];
}

/** Returns the field `failure` of a problem. `reason` is undefined if the consumers gave none. */
export const failureIn = (
  { vhost, queues }: Omit<FailureReason, 'text'>,
  which: 'most frequent' | 'last',
  reason: string | undefined,
): Pick<Problem, 'failure'> =>
  reason === undefined ? {} : { failure: { text: `; ${which} reason: ${reason}`, vhost, queues } };

/** The kind of problem with a client that fails messages which others process. The metric `warren_failing_client` shows it. */
export const FAILING_CLIENT = 'failing-client';

/** The kind of problem with work that is due and makes no progress. The metric `warren_stalled_work` counts it. */
export const STALLED = 'stalled';

/** The kind of problem with the files or volumes of a node. Its text may name users and queues. */
export const CONFIGURATION = 'configuration';

/** A problem as nodes report it. */
export interface FoundProblem extends Problem {
  /** The problem to show instead if the queue contains dead letters of other queues. */
  readonly ofDeadLetters?: Problem;
}

/** Returns the next step and its command as text. */
export const nextStepText = ({ next, command }: Pick<Problem, 'next' | 'command'>): string =>
  command === undefined ? next : `${next}: ${command}`;

/** Whether all users may read the problem. Names of queues and clients require the tag `monitoring`. */
export const isOfCluster = ({ about, kind }: Problem): boolean =>
  kind !== CONFIGURATION && (about === undefined || about.kind === 'node' || about.kind === 'shard');

/**
 * Returns a command that runs in a shell as it stands, whatever characters the names contain. Commands work in the vhost `/` unless another
 * one is given.
 */
export function commandIn(vhost: string, command: string, ...names: readonly string[]): string {
  const options = vhost === '/' ? [] : ['--vhost', vhost];
  const end = names.some(name => name.startsWith('-')) ? ['--'] : [];
  return ['warren', command, ...[...options, ...end, ...names].map(shellQuote)].join(' ');
}

export const shellQuote = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

export const formatCount = (number: number): string => number.toLocaleString('en');

export const messagesText = (number: number): string =>
  number === 1 ? '1 message' : `${formatCount(number)} messages`;

/** The maximum number of names in `listText`. */
const NAMES_MAX = 20;

/** Returns a text such as "queues a, b in virtual host shop". */
export function listText(noun: string, names: readonly string[], vhost: string): string {
  const more = names.length > NAMES_MAX ? ` and ${formatCount(names.length - NAMES_MAX)} more` : '';
  const list = `${names.toSorted().slice(0, NAMES_MAX).join(', ')}${more}`;
  return `${noun}${names.length === 1 ? '' : 's'} ${list}${vhost === '/' ? '' : ` in virtual host ${vhost}`}`;
}

/** Returns a time in the form that the web UI finds in the text. */
export const timeText = (ms: number): string => new Date(ms).toISOString().replace(/\.\d+Z/, 'Z');

/** Longest first. */
const UNITS = [
  ['days', 24 * 60 * 60 * 1_000],
  ['hours', 60 * 60 * 1_000],
  ['minutes', 60 * 1_000],
  ['s', 1_000],
  ['ms', 1],
] as const;

/** Returns a duration in the largest unit of which there are at least two. */
export function durationText(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, each]) => ms >= 2 * each) ?? ['ms', 1];
  return `${Math.floor(ms / unitMs)} ${unit}`;
}
