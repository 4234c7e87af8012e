import { addedDoubts, doubtTexts } from './doubts.ts';
import { UNFINISHED_STATES } from './job-states.ts';
import type { QueueDryRun, ReplayCount, Shown, TaskSearch } from './services.ts';

/** Shared by the command line and the web UI: adds up the pages of a dry run, and builds the texts that describe the result. */

/** The `error` of the response, with status 409, to a request that would take more than its dry run has shown. */
export const MORE_THAN_SHOWN = 'more_than_shown';

export type BulkOperation = 'delete' | 'redrive' | 'move' | 'retry' | 'replay';

/** The job states that a replay or a restore skips by default: an unfinished job would run twice, and a cancelled job would run after all. */
export const RISKY_STATES = [...UNFINISHED_STATES, 'cancelled'] as const;
/** The job states in which a job may also be in a dead-letter queue. */
const DEAD_STATES = ['failed', 'expired', 'dropped'];

/** The explanations, shown to users, of why a bulk operation skips a job that matches its filter. */
export const STAYS = {
  running: 'with a consumer; cancel such a job with warren messages cancel',
  ownTime: 'a retry that Celery has published without warren_celery 1.1 waits for its own time (eta)',
  keyTaken: 'the target queue takes only one job with a key at a time',
  superseded: 'the target queue has had a newer job with the same key',
  notRetrying: 'not waiting for a retry',
  risky: 'jobs that still wait or run, or were cancelled; --all-states includes them',
  attempt: 'further attempts at the same jobs, which would run more than once; --offset N names one',
} as const;

/** The refusal of a replay or a restore into a queue that has messages, and cannot know which ones. */
export const untrackedText = (queue: string, messages: number): string =>
  `queue '${queue}' still has ${messages} ${messages === 1 ? 'message' : 'messages'}, which may run twice, because it has no x-track; nothing was changed. To go on anyway, add --all-states`;

export type Counts = Omit<QueueDryRun, 'next' | 'shown'> & Omit<ReplayCount, 'next' | 'shown'> & Partial<Shown>;
type Tally = Readonly<Record<string, number>>;

function added(sum: Tally = {}, part: Tally = {}): Tally {
  const all = { ...sum };
  for (const [name, count] of Object.entries(part)) all[name] = (all[name] ?? 0) + count;
  return all;
}

/**
 * Adds one page of a dry run (`part`) to the totals so far (`sum`). Fields that are not counts, such as `filter`, keep the value of the
 * first page.
 */
export const addedCounts = (sum: Counts, part: Counts): Counts => ({
  ...part,
  ...sum,
  messages: sum.messages + part.messages,
  undecided: (sum.undecided ?? 0) + (part.undecided ?? 0),
  inexact: (sum.inexact ?? 0) + (part.inexact ?? 0),
  doubts: addedDoubts(sum.doubts, part.doubts),
  stays: added(sum.stays, part.stays),
  ...((sum.states ?? part.states) && { states: added(sum.states, part.states) }),
});

const countIn = ({ states = {} }: Counts, names: readonly string[]): number =>
  names.reduce((sum, state) => sum + (states[state] ?? 0), 0);

export const riskyCount = (counts: Counts): number => countIn(counts, RISKY_STATES);

/** Formats the numbers of jobs by state, such as `7 done, 5 waiting`. Returns an empty string if the states are not known. */
export const statesText = ({ states = {} }: Counts): string =>
  Object.entries(states)
    .sort(([, a], [, b]) => b - a)
    .map(([state, count]) => `${count} ${state}`)
    .join(', ');

export const stayTexts = (stays: Tally = {}): string[] =>
  Object.entries(stays).flatMap(([why, count]) =>
    count > 0 ? `${count} ${count === 1 ? 'stays' : 'stay'}: ${why}` : [],
  );

/**
 * Returns the warnings to show before a replay: about jobs that would run twice, cancelled jobs that would run, and messages that may be
 * outside the given time range.
 */
export function replayWarnings(counts: Counts): string[] {
  const { states, inexact = 0, dead_letters: hasDeadLetters = false } = counts;
  const cancelled = states?.cancelled ?? 0;
  const open = riskyCount(counts) - cancelled;
  const mayBeDead = hasDeadLetters && countIn(counts, [...DEAD_STATES, 'unknown']) + (states ? 0 : counts.messages) > 0;
  return [
    open > 0 && `${open} ${open === 1 ? 'job still waits or runs' : 'jobs still wait or run'}, and would run twice`,
    cancelled > 0 && `${cancelled} ${cancelled === 1 ? 'job was' : 'jobs were'} cancelled, and would run nevertheless`,
    mayBeDead &&
      'the dead letters of failed jobs stay, and a redrive would run these jobs again: delete them, or redrive them instead',
    inexact > 0 &&
      `up to ${inexact} of the messages arrived so close to a given time that they may be outside the range`,
  ].filter(text => text !== false);
}

/** Returns sentences for the user about the messages that an operation skips, or includes although they may not match the filter. */
export const leftTexts = (operation: BulkOperation, { stays, doubts, undecided = 0 }: Counts): string[] => [
  ...stayTexts(stays),
  ...(doubts ? doubtTexts(doubts, operation === 'delete' ? 'left' : 'included') : []),
  ...(undecided > 0
    ? [`${undecided} ${undecided === 1 ? 'message' : 'messages'} left out: the queue does not know their outcome`]
    : []),
];

/** Describes a filter to the user, with one string for each condition. `timeText` formats a time in the user's time zone. */
export function filterTexts(
  filter: { readonly [Name in keyof TaskSearch]: TaskSearch[Name] | undefined },
  timeText: (ms: number) => string,
  needsAll = false,
): string[] {
  const { where = {}, where_any: several = {}, match, failure, after, before, also = [] } = filter;
  const is = match === 'part' ? 'contains' : 'is';
  const headers = Object.entries({ ...where, ...several }).map(([name, wanted]) => {
    const subject = name === '' ? 'a header or id' : name === '@id' ? 'the job id' : `header ${name}`;
    const values = [wanted].flat().map(value => (value === '' && name !== '@id' ? 'anything' : `'${value}'`));
    return `${subject} ${is} ${values.join(needsAll ? ' and ' : ' or ')}`;
  });
  const said = (value: unknown, text: string): string[] => (value === undefined || value === false ? [] : [text]);
  return [
    ...said(filter.chosen, `at ${filter.chosen} given ${filter.chosen === 1 ? 'position' : 'positions'}`),
    ...headers,
    ...said(filter.name, `the job's name is '${filter.name}'`),
    ...said(filter.job_state ?? filter.states, `the state is ${filter.job_state ?? filter.states?.join(' or ')}`),
    ...said(filter.key, `the routing key matches '${filter.key}'`),
    ...said(filter.text, `the body contains '${filter.text}'${match === 'part' ? ', in any case' : ''}`),
    ...said(filter.reason, `it was dead-lettered as ${filter.reason}`),
    ...said(failure, `the failure is ${filter.exact || needsAll ? '' : 'like '}'${failure}'`),
    ...said(filter.failed_in, `it failed in ${filter.failed_in}`),
    ...said(filter.notDone, 'it was purged, dropped or expired'),
    ...said(filter.doneBy, `it was done by '${filter.doneBy}'`),
    ...(after === undefined ? [] : [`at or after ${timeText(after)}`]),
    ...(before === undefined ? [] : [`before ${timeText(before)}`]),
    ...also.flatMap(part => filterTexts(part, timeText, needsAll)),
  ];
}
