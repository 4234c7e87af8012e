import type { ReplayCount } from './services.ts';

/** A replay runs jobs in these states a second time, or although they were cancelled. */
export const RISKY_STATES = ['waiting', 'delayed', 'running', 'cancelled'] as const;

type Counts = Omit<ReplayCount, 'next'>;

/** Adds up the answers of a dry run, each of which covers some thousands of messages. */
export function addedCounts(sum: Counts, part: Counts): Counts {
  const states = part.states && { ...sum.states };
  for (const [state, count] of Object.entries(part.states ?? {})) states![state] = (states![state] ?? 0) + count;
  const statesAt = sum.states_at ?? part.states_at;
  return {
    messages: sum.messages + part.messages,
    undecided: (sum.undecided ?? 0) + (part.undecided ?? 0),
    inexact: (sum.inexact ?? 0) + (part.inexact ?? 0),
    ...(statesAt !== undefined && { states_at: statesAt }),
    ...((states ?? sum.states) && { states: states ?? sum.states! }),
  };
}

export const riskyCount = ({ states = {} }: Counts): number =>
  RISKY_STATES.reduce((sum, state) => sum + (states[state] ?? 0), 0);

/** Such as `7 done, 5 waiting`. Empty if the queue does not track its jobs. */
export const statesText = ({ states = {} }: Counts): string =>
  Object.entries(states)
    .sort(([, a], [, b]) => b - a)
    .map(([state, count]) => `${count} ${state}`)
    .join(', ');

/** One sentence for each kind of job in `RISKY_STATES`. */
export function riskTexts(counts: Counts): string[] {
  const { cancelled = 0 } = counts.states ?? {};
  const open = riskyCount(counts) - cancelled;
  return [
    open > 0 && `${open} ${open === 1 ? 'job still waits or runs' : 'jobs still wait or run'}, and would run twice`,
    cancelled > 0 && `${cancelled} ${cancelled === 1 ? 'job was' : 'jobs were'} cancelled, and would run nevertheless`,
  ].filter(text => text !== false);
}

/** Says that a bound of the times is not exact. */
export const inexactTexts = ({ inexact = 0 }: Counts): string[] =>
  inexact === 0
    ? []
    : [`up to ${inexact} of the messages arrived so close to a given time that they may be outside the range`];
