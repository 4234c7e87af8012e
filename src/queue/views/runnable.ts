import { NEVER } from '../commands/shard-time.ts';
import { KINDS } from '../rules/delivering/gate.ts';
import { stepMsOf } from '../state/pace.ts';
import { Wish } from '../state/permits.ts';
import type { QueueState } from '../state/queue-state.ts';

/**
 * The number of jobs that workers could be doing now, for autoscalers: the running ones, and those that a new worker would get.
 *
 * How many jobs a limit lets run depends on their duration and on other queues, which a queue does not know. So the number is a step above the
 * running jobs until the limit holds a job back. It is at least 1 while a job waits for a limit or a probe, because these need a worker.
 */

/** A step must exceed this share of the running jobs, because the autoscaler of Kubernetes ignores smaller changes. */
const TOLERANCE = 0.1;

/** The facts that are not in the state of the shard. */
export interface RunnableFacts {
  /** The shard time of now, which is later than that of the last entry. */
  readonly timeMs: () => number;
  /** The concurrency of a shared limit, if it has one. */
  readonly atOnce: (vhost: string, limit: string) => number | undefined;
}

/** Undefined for a stream, whose readers do not share its messages. */
export function runnableJobs(queue: QueueState, facts: RunnableFacts): number | undefined {
  if (queue.isStream) return undefined;
  const { messages, circuit, config } = queue;
  // A moved queue may still have messages in its former shard (R33).
  const { unacked = 0, ready = 0, behind = 0, resting = 0, circuitOpenSinceMs = 0 } = queue.totals?.elsewhere ?? {};
  const running = messages.unacked + unacked;
  if (queue.pausedMs !== undefined || queue.backoffUntilMs !== NEVER) return running;
  if (circuit?.isOpen || circuitOpenSinceMs > 0)
    return Math.max(running, Math.min(1, messages.waiting + messages.delayed - messages.onHold + ready + resting));
  const waiting = KINDS.reduce((sum, kind) => sum + messages[kind], ready - behind);
  if (waiting === 0) return running;
  if (config.singleActive || queue.exclusiveConsumer !== undefined) return Math.max(1, running);
  return Math.max(
    1,
    running + Math.min(waiting, capacityOfRate(queue, running, facts), capacityOfLimit(queue, running, facts)),
  );
}

const stepAbove = (running: number): number => Math.floor(running * TOLERANCE) + 1;

function capacityOfRate({ pace, config: { rate } }: QueueState, running: number, { timeMs }: RunnableFacts): number {
  if (pace === undefined || rate === undefined) return Number.POSITIVE_INFINITY;
  const allowed = Math.floor((timeMs() - pace.goMs(rate)) / stepMsOf(rate.perSecond)) + 1;
  // More than a burst means that a delivery was missed for lack of a worker.
  return allowed > rate.burst ? Math.max(rate.burst, stepAbove(running)) : Math.max(0, allowed);
}

function capacityOfLimit({ permits, config }: QueueState, running: number, { atOnce }: RunnableFacts): number {
  if (permits === undefined) return Number.POSITIVE_INFINITY;
  if (permits.wish !== Wish.none) return 0;
  const max = atOnce(config.vhost, config.sharedLimit!) ?? Number.POSITIVE_INFINITY;
  return Math.max(0, Math.min(stepAbove(running), max - running));
}
