import { delay, nowMs } from '../waiting.ts';
import { kindsOfDifferences } from './compare.ts';
import { type Difference, isHarmless, rowOf, type Turn } from './named-differences.ts';
import { type Broker, type Program, Session } from './session.ts';

/**
 * Runs a program at both brokers, step by step.
 *
 * No broker says when a step has had all of its effects: deliveries, dead letters and policies follow the answer. So a step ends after a
 * pause, and a broker with fewer events than the other gets more time. On a busy machine, a pause can still be too short. A program with
 * a difference that the manual does not name therefore runs again with longer pauses, and fails only if it fails with each of them.
 */
const PAUSES_MS = [10, 80, 400, 1_500];
/** These are counted in pauses: how long a broker may lag, the time `@short`, and the step `wait`. */
const [LAG, SHORT, WAIT] = [6, 3, 6];

export interface Brokers {
  readonly rabbit: Broker;
  readonly warren: Broker;
}

export async function differencesOf(
  brokers: Brokers,
  program: Program,
  pausesMs = PAUSES_MS,
  isAllowed: (difference: Difference) => unknown = rowOf,
): Promise<Difference[]> {
  let found: Difference[] = [];
  for (const pauseMs of pausesMs) {
    found = await runOnce(brokers, program, pauseMs);
    if (found.every(isAllowed)) break;
  }
  return found;
}

/** Removes each step that the difference does not need. */
export async function shrink(brokers: Brokers, difference: Difference): Promise<Difference> {
  let best = difference;
  for (let index = best.steps.length - 2; index >= 0; index--) {
    if (index >= best.steps.length - 1) continue;
    const found = await differencesOf(brokers, best.steps.toSpliced(index, 1), PAUSES_MS.slice(0, 2));
    best = found.find(each => each.kind === best.kind && rowOf(each) === undefined) ?? best;
  }
  return best;
}

/** Ends at the first difference after which the brokers have different states, or that the manual does not name. */
async function runOnce(brokers: Brokers, program: Program, pauseMs: number): Promise<Difference[]> {
  const [atRabbit, atWarren] = [
    new Session(brokers.rabbit, SHORT * pauseMs),
    new Session(brokers.warren, SHORT * pauseMs),
  ];
  const found: Difference[] = [];
  const earlier: Turn[] = [];
  for (const [index, step] of program.entries()) {
    await Promise.all([atRabbit.take(step), atWarren.take(step)]);
    await settle(atRabbit, atWarren, step.op === 'wait' ? WAIT * pauseMs : pauseMs, LAG * pauseMs);
    const [rabbit, warren] = [atRabbit.takeEvents(), atWarren.takeEvents()];
    for (const kind of kindsOfDifferences(step, rabbit, warren))
      found.push({ kind, steps: program.slice(0, index + 1), rabbit, warren, earlier: [...earlier] });
    earlier.push({ step, rabbit, warren });
    if (!found.every(isHarmless)) break;
  }
  await Promise.all([atRabbit.end(), atWarren.end()]);
  return found;
}

/** Waits for a pause without events. While the brokers have different numbers of events, it waits up to `lagMs` longer. */
async function settle(one: Session, other: Session, pauseMs: number, lagMs: number): Promise<void> {
  const endMs = nowMs() + pauseMs + lagMs;
  for (;;) {
    const before = one.eventCount + other.eventCount;
    await delay(pauseMs);
    const isQuiet = one.eventCount + other.eventCount === before;
    if (isQuiet && (one.eventCount === other.eventCount || nowMs() > endMs)) return;
  }
}
