import type { Random } from '../../../src/lib/random.ts';
import { type Account, type Answer, VALUES } from './bank.ts';

/** `plain` does not deduplicate, so it accepts a second submission. `rescued` has the orders that come back from a backup. */
export const QUEUES = ['jobs', 'slow', 'plain', 'rescued'] as const;
/**
 * `jobs` is `jobs.work`, and the others are Celery. `quorum` has quorum queues behind a topic exchange, as native delayed delivery needs
 * them. In `locked-out`, one worker has an outdated password for its results, and one cannot reach them. `no-results` also has a full queue.
 */
export const SETUPS = ['celery', 'quorum', 'locked-out', 'redis', 'no-results', 'jobs'] as const;
export type Setup = (typeof SETUPS)[number];

/** Whether JSON can hold a value, so that a result backend can store it, a next step get it, and a dead letter keep it. */
export const isSerializable = (value: Order['value']): boolean => !['cyclic', 'Map', 'Response'].includes(value);

const PATIENCE_SECONDS = 2;

/** A delay that outlasts the test, in seconds. */
export const LONG = 86_400;

export interface Step {
  readonly id: string;
  readonly queue: string;
  /** In seconds. */
  readonly countdown?: number | undefined;
  readonly expires?: number | undefined;
  /** The time for which its worker tries to send the next steps. */
  readonly patience?: number;
  /** An exchange that does not exist until the operator repairs that. */
  readonly exchange?: string;
  /** The value that it must get from the step before. */
  readonly expects?: Account['value'];
}

/** The events that one step of an order can meet, each with the possible reactions. */
const EVENTS = {
  nothing: ['nothing'],
  fails: ['nothing', 'redrive', 'redrive', 'move', 'replay', 'submit'],
  expires: ['nothing', 'redrive'],
  'has its next step refused': ['redrive', 'redrive', 'move'],
  'is deleted': ['restore'],
  'is cancelled while it waits': ['nothing', 'submit'],
  'is cancelled while it runs': ['nothing', 'nothing', 'submit', 'replay'],
  'is cancelled at any time': ['nothing'],
  'is cancelled as a dead letter': ['nothing', 'submit', 'replay'],
  'is revoked before it arrives': ['nothing'],
} as const;
type Event = keyof typeof EVENTS;

export interface Order {
  /** A chord has a first step, two side by side, and a body. */
  readonly shape: 'single' | 'chain' | 'chord';
  readonly steps: readonly Step[];
  /** The step that the event concerns. */
  readonly victim: Step;
  readonly event: Event;
  readonly next: (typeof EVENTS)[Event][number];
  /** Whether a cancellation uses Celery's `revoke()` or the client's `cancel()`, instead of the HTTP API. */
  readonly revokes: boolean;
  /** The first answers of the bank in each life of the victim. */
  readonly retries: readonly Answer[];
  readonly pauseMs: number;
  /** The exception with which the victim fails. */
  readonly error: string | number | undefined;
  /** The time from the return of the victim to the repair of a refusal. Undefined: the repair follows a failed redrive. */
  readonly repairMs: number | undefined;
  /** The result of the victim. */
  readonly value: Account['value'];
}

export const pick = <One>(random: Random, all: readonly One[]): One => all[random.integer(0, all.length - 1)]!;

/** Only Celery has workflows, expiry and `revoke()`. */
export function drawOrder(random: Random, name: string, setup: Setup, only = /./): Order {
  const isCelery = setup !== 'jobs';
  const events = (Object.keys(EVENTS) as Event[]).filter(one => isCelery || !/expires|revoked|refused/.test(one));
  const weighted = [...events, 'fails', 'fails', 'is cancelled while it runs'] as const;
  const event = pick(
    random,
    weighted.filter(one => only.test(one)),
  );
  const isRefused = event === 'has its next step refused';
  const next = pick<Order['next']>(random, EVENTS[event]);
  // The poll of a chord ends when one of its tasks is cancelled.
  const isFirst = next === 'submit' || next === 'restore' || (next === 'replay' && event !== 'fails');
  // A chord needs results, and with Redis it does not survive a failure.
  const hasChords = setup === 'redis' ? next === 'nothing' : setup !== 'no-results';
  const shapes = ['single', 'single', 'chain', hasChords ? 'chord' : 'chain'] as const;
  const shape = isCelery ? pick(random, shapes.slice(isRefused ? 2 : 0)) : 'single';
  const length = { single: 1, chain: 3, chord: 4 }[shape];
  const at = isFirst || (isRefused && shape === 'chord') ? 0 : random.integer(0, length - (isRefused ? 2 : 1));
  const queue = (): string => pick(random, QUEUES.slice(0, 3));
  // Celery gives a task up if a full queue refuses its retry, so only other steps meet that queue.
  const withRoom = (one: string): string => (setup === 'no-results' && one === 'slow' ? 'jobs' : one);
  const steps = Array.from({ length }, (_, i): Step => {
    const step = { id: `${name}-${i}`, queue: queue(), countdown: pick(random, [undefined, undefined, 1]) };
    if (i !== at) return step;
    step.queue = withRoom(step.queue);
    if (event === 'expires') return { ...step, countdown: 2, expires: 1 };
    const countdown = event === 'is cancelled while it waits' ? LONG : step.countdown;
    // A job queue accepts the id of a cancelled job again.
    const isDuplicate = next === 'submit' && (isCelery || event === 'fails');
    return { ...step, countdown, queue: isDuplicate ? 'plain' : next === 'restore' ? 'rescued' : step.queue };
  });
  const retries = Array.from(
    { length: pick(random, [0, 1, 1, 2]) },
    (): Answer => ({
      kind: 'retry',
      seconds: pick(random, [0, 0, 1]),
      queue: pick(random, [undefined, withRoom(queue())]),
    }),
  );
  // The body of a chord needs the values of its header.
  const isInHeader = shape === 'chord' && (at === 1 || at === 2);
  const revokes =
    (!isCelery || next === 'nothing') && (event === 'is revoked before it arrives' || random.next() < 0.5);
  const pauseMs = random.integer(0, 1_500);
  const value = pick(
    random,
    // Only the worker that reaches its results can store a large one.
    VALUES.filter(one => (!isInHeader || isSerializable(one)) && (one !== '100 kB' || setup !== 'locked-out')),
  );
  if (isRefused) {
    // The second task of a header is refused after the first one was sent.
    const refused = at + (shape === 'chord' ? random.integer(1, 2) : 1);
    const { id, queue } = steps[refused]!;
    steps[refused] = {
      id,
      queue: withRoom(queue),
      exchange: `gate-${name}`,
      ...(random.next() < 0.5 && { expects: value }),
    };
    steps[at] = { ...steps[at]!, patience: PATIENCE_SECONDS };
  }
  return {
    shape,
    steps,
    victim: steps[at]!,
    event,
    next,
    revokes,
    retries,
    pauseMs,
    value,
    error: pick(random, [
      undefined,
      'MemoryError',
      random.integer(0, 999),
      random.integer(0, 999),
      random.integer(0, 999),
    ]),
    repairMs: pick(random, [
      undefined,
      random.integer(0, 2_000 * PATIENCE_SECONDS),
      random.integer(0, 2_000 * PATIENCE_SECONDS),
    ]),
  };
}

/** The steps that must have run before this one is published. */
export const stepsBefore = ({ shape, steps }: Order, i: number): readonly Step[] =>
  steps.slice(0, shape === 'chord' && i === 2 ? 1 : i);
