import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { succeeded } from '../../lib/result.ts';
import { isLiving } from '../../queue/rules/remembering/tracking.ts';
import { messageStates, type StatesGateway } from '../messages/message-states.ts';

/** A job with a key that is about to enter a queue. */
export interface KeyedArrival {
  readonly target: QueueRecord;
  readonly key: string;
}

/** The number of keys that are looked up at the same time. */
const TOGETHER = 100;

async function isHeld(gateway: StatesGateway, { target, key }: KeyedArrival): Promise<Result<boolean>> {
  const byKey = await messageStates(gateway, [target], key, false);
  // Before version 78, the key of a job was its id.
  const id = byKey.ok ? byKey.value.keyedJobIds?.get(target.name) : undefined;
  const states = id === undefined ? byKey : await messageStates(gateway, [target], id, false);
  return states.ok ? succeeded(states.value.found.some(isLiving)) : states;
}

/** Returns the arrivals that their queues would leave out, because a job in the queue or an earlier arrival has the same key. */
export async function withTakenKeys(
  gateway: StatesGateway,
  arrivals: readonly KeyedArrival[],
): Promise<Result<ReadonlySet<KeyedArrival>>> {
  const checked = arrivals.filter(({ target }) => gateway.settings.of(target).track !== undefined);
  const groups = [...Map.groupBy(checked, ({ target, key }) => `${target.id} ${key}`).values()];
  const left = new Set(groups.flatMap(group => group.slice(1)));
  for (let at = 0; at < groups.length; at += TOGETHER) {
    const firsts = groups.slice(at, at + TOGETHER).map(([first]) => first!);
    for (const [i, held] of (await Promise.all(firsts.map(first => isHeld(gateway, first)))).entries()) {
      if (!held.ok) return held;
      if (held.value) left.add(firsts[i]!);
    }
  }
  return succeeded(left);
}
