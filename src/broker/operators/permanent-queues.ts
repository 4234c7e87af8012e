import type { ClusterGateway } from '../gateway/gateway.ts';

/** Whether a queue exists and stays. One with `x-expires` is deleted with its messages, also right after a publish. */
export function isPermanent(
  { topology, settings }: Pick<ClusterGateway, 'topology' | 'settings'>,
  vhost: string,
  name: string,
): boolean {
  const queue = topology.queue(vhost, name);
  return queue !== undefined && settings.of(queue).expiresMs === undefined;
}
