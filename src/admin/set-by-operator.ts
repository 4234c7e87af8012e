import type { Result } from '../broker/port/broker.ts';
import type { QueueRecord } from '../broker/records/topology-records.ts';
import { order } from '../broker/session/declaring/queue-orders.ts';
import { isRelease } from '../message/worker-release.ts';
import type { Management } from './management.ts';

/** Settings of a queue that operators have made by command. They do not follow from its arguments and policies. */
export interface SetByOperator {
  readonly paused: boolean;
  /** The maximum number of messages delivered per second. */
  readonly rate?: number | undefined;
  readonly parts?: number | undefined;
  /** The releases of workers that get no messages. */
  readonly stoppedReleases: readonly string[];
}

/** Returns these settings for a backup. Undefined: there are none. */
export async function setByOperator(
  management: Management,
  queue: QueueRecord,
): Promise<Result<SetByOperator | undefined>> {
  const stopped = await management.stored.stoppedReleases(queue);
  if (!stopped.ok) return stopped;
  const { counts } = (await management.queueRows([queue]))(queue);
  const settings = management.parameters.settingsOf(queue, counts?.rateLimit);
  const own = settings.find(({ name, source }) => name === 'x-rate-limit' && source === 'operator');
  const paused = counts?.pausedSinceMs !== undefined;
  const rate = own && counts?.rateLimit;
  const parts = queue.partsChange?.wanted;
  const isSet = paused || rate !== undefined || parts !== undefined || stopped.value.length > 0;
  return { ok: true, value: isSet ? { paused, rate, parts, stoppedReleases: stopped.value } : undefined };
}

/** Makes these settings for a queue of a backup. Must be called before its messages are restored. */
export async function setAgain(
  management: Management,
  queue: QueueRecord,
  { paused, rate, parts, stoppedReleases }: SetByOperator,
): Promise<Result<void>> {
  const { vhost, name } = queue;
  const hasCanary = management.parameters
    .settingsOf(queue, undefined)
    .some(setting => setting.name === 'x-release-start');
  const stop = (release: string) => () =>
    management.orderQueue(vhost, name, order('shareRelease', { release, hasAll: false }));
  const changes = [
    // Warren 0.3.0 has accepted any string as a release.
    ...(hasCanary ? stoppedReleases.filter(isRelease).map(stop) : []),
    paused ? () => management.orderQueue(vhost, name, order('pause', true)) : undefined,
    rate === undefined ? undefined : () => management.orderQueue(vhost, name, order('rate', rate)),
    parts === undefined ? undefined : () => management.work.changePartitions({ queue, count: parts }),
  ];
  for (const change of changes) {
    const changed = await change?.();
    if (changed?.ok === false) return changed;
  }
  return { ok: true, value: undefined };
}
