import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { succeeded } from '../../lib/result.ts';
import { isSuperseded, type LastJob, publishTimeIdOf } from '../../message/job-key.ts';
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
  const [states, time] = await Promise.all([statesOf(id), statesOf(publishTimeIdOf(id))]);
  if (!states.ok) return states;
  if (!time.ok) return time;
  const [record] = time.value.found;
  return succeeded({ id, isInQueue: states.value.found.some(isLiving), publishedMs: record && Number(record.reason) });
}

/** Returns those of the arrivals with one key that their queue would leave out. */
async function leftOut(gateway: StatesGateway, arrivals: readonly KeyedArrival[]): Promise<Result<KeyedArrival[]>> {
  const known = await lastJobWith(gateway, arrivals[0]!);
  if (!known.ok) return known;
  let last = known.value;
  const left: KeyedArrival[] = [];
  for (const arrival of arrivals) {
    const { target, id, publishedMs } = arrival;
    let isLeft = last?.isInQueue === true;
    if (last !== undefined && publishedMs !== undefined) {
      const states = await messageStates(gateway, [target], id, false);
      if (!states.ok) return states;
      isLeft = isSuperseded({ id, publishedMs, hasEnded: states.value.found.length > 0 }, last);
    }
    if (isLeft) left.push(arrival);
    else last = { id, isInQueue: true, publishedMs };
  }
  return succeeded(left);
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
    for (const found of await Promise.all(some.map(group => leftOut(gateway, group)))) {
      if (!found.ok) return found;
      for (const arrival of found.value) left.add(arrival);
    }
  }
  return succeeded(left);
}
