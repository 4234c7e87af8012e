import type { Attention } from '../../../../src/http-api/cluster.ts';
import { capitalized, count, withDates } from '../../lib/format.ts';

/** One problem, or several of one kind. */
export interface Line extends Pick<Attention, 'level' | 'text' | 'next'> {
  readonly command?: string | undefined;
  readonly kind?: string | undefined;
  readonly about: readonly NonNullable<Attention['about']>[];
  /** The number of problems that are not in `about`. */
  readonly more: number;
}

const NAMED_MAX = 6;

/** The text behind the number of problems of a kind, and the next step if it differs from that of a single problem. */
const TOGETHER: Readonly<Record<string, readonly [text: string, next?: string]>> = {
  'no-consumer': ['queues have messages and no consumer', 'start their consumers, or check their logs'],
  failed: ['dead-letter queues have messages'],
  paused: ['queues are paused and deliver nothing', 'resume them when they may deliver again'],
  'no-leader': ['shards have no leader: their queues are not available', 'start the nodes that hold them'],
  stalled: [
    'pieces of work are due and have made no progress for more than a minute',
    'warren status shows the reason and the next step for each',
  ],
  lag: ['shards have a lagging replica', 'if they do not catch up, check the disks and the load of the nodes'],
  dropped: [
    'queues have dropped messages',
    'the limits of the queues cause this; to keep these messages, set dead-letter-exchange in a policy',
  ],
  'never-matches': ['bindings never match', 'replace them by bindings with the right keys or headers'],
  'dead-letters-nowhere': [
    'queues have no dead-letter queue for their dead letters',
    'declare what is missing, or change where the queues send their dead letters',
  ],
  'ignored-argument': ['arguments of queues have no effect'],
  cycle: ['cycles in the topology'],
};

/** The next step for kinds of problems whose own text speaks of commands, because the overview has a button for them. */
const NEXT_HERE: Readonly<Record<string, string>> = {
  'on-hold': 'find out why they failed, then send them back, or delete them',
};

/** The problems in the form of the overview: one line for each kind, and times in the time zone of the user. */
export function linesOf(attention: readonly Attention[]): readonly Line[] {
  const kinds = new Map<string, Attention[]>();
  for (const [i, one] of attention.entries()) {
    const key = one.kind !== undefined && one.kind in TOGETHER ? `${one.level} ${one.kind}` : String(i);
    kinds.set(key, [...(kinds.get(key) ?? []), one]);
  }
  return [...kinds.values()].map(several => {
    const [{ level, kind, text, next, command, about }, ...others] = several as [Attention, ...Attention[]];
    if (others.length === 0) {
      const places = about === undefined ? [] : [about];
      return {
        level,
        kind,
        text: capitalized(withDates(text)),
        next: capitalized(NEXT_HERE[kind ?? ''] ?? next),
        command,
        about: places,
        more: 0,
      };
    }
    const all = several.flatMap(one => one.about ?? []);
    const [sentence, step = next] = TOGETHER[kind!]!;
    return {
      level,
      kind,
      text: `${count(several.length)} ${sentence}`,
      next: capitalized(step),
      command: undefined,
      about: all.slice(0, NAMED_MAX),
      more: Math.max(0, all.length - NAMED_MAX),
    };
  });
}
