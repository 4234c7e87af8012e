import { pause, SystemClock } from '../../lib/clock.ts';
import { LoadPublisher } from './publisher.ts';
import { type DeliveryErrors, newInterval, type PeriodCounts, Tally } from './tally.ts';
import { answered, type QueueType, type Reading, type Target } from './target.ts';

export interface Workload {
  readonly publishers: number;
  readonly consumers: number;
  readonly queues: number;
  readonly type: QueueType;
  /** The number of partitions of each queue; 1 by default. */
  readonly parts?: number;
  readonly bytes: number;
  /** The rate of all publishers together. 0 for the maximum. */
  readonly perSecond: number;
  /** The maximum number of unconfirmed messages of each publisher. */
  readonly window: number;
  readonly reading: Reading;
  readonly warmUpMs: number;
  readonly measureMs: number;
}

export interface LoadResult extends Omit<DeliveryErrors, 'lost'> {
  /** The number of confirmed messages that did not arrive. Null if there were no consumers, or the run ended early. */
  readonly lost: number | null;
  readonly seconds: number;
  readonly measured: PeriodCounts;
  /** The share of time in which this program was busy, from 0 to 1. */
  readonly ownLoad: number;
  /** Why the run ended early. */
  readonly problem: string | undefined;
}

const INTERVAL_MS = 1_000;
/** After this time without progress, missing messages are counted as lost or unconfirmed. A client leaves a frozen node sooner. */
const STALL_TIMEOUT_MS = 20_000;

/** Publishes and consumes according to the workload, calls `tick` about every second, and returns the results of all messages. */
export async function runLoad(
  target: Target,
  workload: Workload,
  tick: (last: PeriodCounts) => void,
): Promise<LoadResult> {
  const { publishers, consumers, queues, type, parts = 1, reading, warmUpMs, measureMs } = workload;
  const clock = new SystemClock();
  const run = Math.floor(Math.random() * 2 ** 32);
  const names = Array.from({ length: queues }, (_, i) => `warren-perf-${run.toString(36)}-${i}`);
  const tally = new Tally(run, publishers);
  const total = newInterval();
  let problem: string | undefined;
  const lost = (reason: string): void => {
    problem ??= reason;
  };
  const running: LoadPublisher[] = [];

  /** Waits until the time is over or `isDone` is true, and adds up the intervals. */
  const watch = async (forMs: number, isDone: () => boolean, sum?: PeriodCounts): Promise<void> => {
    const untilMs = clock.monotonicMs() + forMs;
    while (problem === undefined && !isDone() && clock.monotonicMs() < untilMs) {
      const waitMs = Math.min(INTERVAL_MS, untilMs - clock.monotonicMs());
      await pause(clock, waitMs);
      const last = tally.interval;
      tally.interval = newInterval();
      if (sum !== undefined) add(sum, last);
      tick(last);
    }
  };

  try {
    for (const name of names) await target.declare(name, { type, parts });
    for (let i = 0; i < consumers; i++) {
      // Only a single consumer of a queue in one partition sees the messages of each publisher in order.
      const latest: number[] | undefined = consumers <= queues && parts === 1 ? [] : undefined;
      const take = (body: Uint8Array, again: boolean): void => tally.received(body, again, latest, clock.monotonicMs());
      await target.consume(names[i % queues]!, reading, take, lost);
    }
    for (let i = 0; i < publishers; i++) {
      const own = names.filter((_, at) => at % publishers === i);
      running.push(
        new LoadPublisher(
          i,
          own.length > 0 ? own : [names[i % queues]!],
          await target.publisher(lost),
          tally,
          workload,
          clock,
        ),
      );
    }
    const startMs = clock.monotonicMs();
    for (const publisher of running) publisher.start(startMs);
    await watch(warmUpMs, () => false);
    const fromMs = clock.monotonicMs();
    const load = performance.eventLoopUtilization();
    await watch(measureMs, () => false, total);
    const seconds = (clock.monotonicMs() - fromMs) / 1_000;
    const ownLoad = performance.eventLoopUtilization(load).utilization;
    for (const publisher of running) publisher.stop();
    await settle(tally, running, consumers > 0, watch);
    const waiting = running.reduce((sum, { unconfirmed }) => sum + unconfirmed, 0);
    if (waiting > 0) lost(`the broker has stopped confirming: ${waiting} messages stay unconfirmed`);
    // A queue that is down may still have the missing messages.
    if (problem === undefined && consumers > 0 && tally.unread > 0)
      await answered(probe(target, names), STALL_TIMEOUT_MS).catch((error: Error) =>
        lost(`the broker has stopped delivering: ${error.message}`),
      );
    const verdict = tally.verdict();
    return {
      ...verdict,
      lost: consumers > 0 && problem === undefined ? verdict.lost : null,
      seconds,
      measured: total,
      ownLoad,
      problem,
    };
  } finally {
    for (const publisher of running) publisher.stop();
    await removeAll(target, names).catch(() => {});
    await answered(target.close(), STALL_TIMEOUT_MS).catch(() => {});
  }
}

/** Resolves when each queue has confirmed an empty message, which the tally ignores. */
async function probe(target: Target, queues: readonly string[]): Promise<void> {
  const publisher = await target.publisher(() => {});
  const confirms = queues.map(queue => new Promise(done => publisher.publish(queue, Buffer.alloc(0), done)));
  if ((await Promise.all(confirms)).includes(false)) throw new Error('a queue refuses messages');
}

/** Gives up at the first request without an answer. */
async function removeAll(target: Target, queues: readonly string[]): Promise<void> {
  for (const queue of queues)
    await answered(
      target.remove(queue).catch(() => {}),
      STALL_TIMEOUT_MS,
    );
}

/** Waits for confirms and messages as long as some arrive. */
async function settle(
  tally: Tally,
  publishers: readonly LoadPublisher[],
  isRead: boolean,
  watch: (forMs: number, isDone: () => boolean) => Promise<void>,
): Promise<void> {
  const left = (): number => publishers.reduce((sum, { unconfirmed }) => sum + unconfirmed, isRead ? tally.unread : 0);
  for (let before = Number.POSITIVE_INFINITY; left() > 0 && left() < before;) {
    before = left();
    await watch(STALL_TIMEOUT_MS, () => left() === 0);
  }
}

function add(sum: PeriodCounts, last: PeriodCounts): void {
  for (const key of ['published', 'confirmed', 'refused', 'received'] as const) sum[key] += last[key];
  sum.confirms.add(last.confirms);
  sum.deliveries.add(last.deliveries);
}
