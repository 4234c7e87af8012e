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

/** What the queue knows of the job with this id. */
async function knownJob(
  gateway: StatesGateway,
  queue: QueueRecord,
  id: string,
): Promise<Result<LastJob & { readonly hasState: boolean }>> {
  const statesOf = (asked: string) => messageStates(gateway, [queue], asked, false);
  const [states, time] = await Promise.all([statesOf(id), statesOf(publishTimeIdOf(id))]);
  if (!states.ok) return states;
  if (!time.ok) return time;
  const [record] = time.value.found;
  const times = record && { publishedMs: Number(record.reason), arrivedMs: record.atMs };
  return succeeded({
    id,
    isInQueue: states.value.found.some(isLiving),
    hasState: states.value.found.length > 0,
    times,
  });
}

async function lastJobWith(
  gateway: StatesGateway,
  { target, key }: KeyedArrival,
): Promise<Result<LastJob | undefined>> {
  const byKey = await messageStates(gateway, [target], key, false);
  if (!byKey.ok) return byKey;
  const id = byKey.value.keyedJobIds?.get(target.name);
  // Before version 78, the key of a job was its id.
  if (id === undefined)
    return succeeded(byKey.value.found.some(isLiving) ? { id: key, isInQueue: true, times: undefined } : undefined);
  return knownJob(gateway, target, id);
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
    let times: LastJob['times'];
    if (publishedMs !== undefined) {
      const own = await knownJob(gateway, target, id);
      if (!own.ok) return own;
      times = own.value.times ?? { publishedMs, arrivedMs: Number.POSITIVE_INFINITY };
      const arrivedMs = own.value.hasState && own.value.times === undefined ? 0 : times.arrivedMs;
      isLeft = last !== undefined && isSuperseded({ id, publishedMs, arrivedMs }, last);
    }
    if (isLeft) left.push(arrival);
    else last = { id, isInQueue: true, times };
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
