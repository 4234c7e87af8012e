import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { succeeded } from '../../lib/result.ts';
import { isSuperseded, type LastJob, returnIdOf } from '../../message/job-key.ts';
import { isLiving } from '../../queue/rules/remembering/tracking.ts';
import { messageStates, type StatesGateway } from '../messages/message-states.ts';

/** A job with a key that is about to enter a queue. */
export interface KeyedArrival {
  readonly target: QueueRecord;
  readonly key: string;
  readonly id: string;
  /** Only a job with `keepLast` has it. */
  readonly publishedMs: number | undefined;
}

/** The number of keys that are looked up at the same time. */
const TOGETHER = 100;

async function lastJobWith(
  gateway: StatesGateway,
  { target, key }: KeyedArrival,
): Promise<Result<LastJob | undefined>> {
  const statesOf = (id: string) => messageStates(gateway, [target], id, false);
  const byKey = await statesOf(key);
  if (!byKey.ok) return byKey;
  const id = byKey.value.keyedJobIds?.get(target.name);
  // Before version 78, the key of a job was its id.
  if (id === undefined)
    return succeeded(
      byKey.value.found.some(isLiving) ? { id: key, isInQueue: true, publishedMs: undefined } : undefined,
    );
  const [states, returned] = await Promise.all([statesOf(id), statesOf(returnIdOf(id))]);
  if (!states.ok) return states;
  if (!returned.ok) return returned;
  const [record] = returned.value.found;
  return succeeded({ id, isInQueue: states.value.found.some(isLiving), publishedMs: record && Number(record.reason) });
}

/** Yields those of the arrivals with one key that their queue would leave out. */
function* leftOut(arrivals: readonly KeyedArrival[], known: LastJob | undefined): Generator<KeyedArrival> {
  let last = known;
  for (const arrival of arrivals) {
    const { id, publishedMs } = arrival;
    if (last && (publishedMs === undefined ? last.isInQueue : isSuperseded(id, publishedMs, last))) yield arrival;
    else last = { id, isInQueue: true, publishedMs };
  }
}

/** Returns the arrivals that their queues would leave out, because of a job in the queue or an earlier arrival with the same key. */
export async function withTakenKeys(
  gateway: StatesGateway,
  arrivals: readonly KeyedArrival[],
): Promise<Result<ReadonlySet<KeyedArrival>>> {
  const checked = arrivals.filter(({ target }) => gateway.settings.of(target).track !== undefined);
  const groups = [...Map.groupBy(checked, ({ target, key }) => `${target.id} ${key}`).values()];
  const left = new Set<KeyedArrival>();
  for (let at = 0; at < groups.length; at += TOGETHER) {
    const some = groups.slice(at, at + TOGETHER);
    for (const [i, last] of (await Promise.all(some.map(([first]) => lastJobWith(gateway, first!)))).entries()) {
      if (!last.ok) return last;
      for (const arrival of leftOut(some[i]!, last.value)) left.add(arrival);
    }
  }
  return succeeded(left);
}
