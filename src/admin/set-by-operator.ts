import type { Result } from '../broker/port/broker.ts';
import type { QueueRecord } from '../broker/records/topology-records.ts';
import { order } from '../broker/session/declaring/queue-orders.ts';
import { isRelease } from '../message/worker-release.ts';
import type { Management } from './management.ts';
import type { SetByOperator } from './messages/stored-piece.ts';

/** Makes the settings of operators for a queue of a backup. Must be called before its messages are restored. */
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
    // An old backup can have any string as a release.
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
