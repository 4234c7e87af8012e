import {
  type ClusterIdentity,
  identityText,
  isSameCluster,
} from '../../service-definitions/shovel/cluster-identity.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import type { Move, WantedMove } from './bridges.ts';
import { sidesOf } from './progress.ts';
import { listed, type SideQueue } from './side.ts';

/**
 * Adds the identity of the other broker to a new move, because the address may lead to another broker later. Throws if the address leads to
 * this cluster, if a move with another broker has begun, or if the virtual host is missing.
 */
export async function recognised(
  client: AdminClient,
  wanted: WantedMove,
  begun: Pick<Move, 'other'> | undefined,
): Promise<WantedMove> {
  const { other, vhost } = wanted;
  const identity = await identityOf(client, other);
  const before = begun?.other.address.cluster;
  if (before !== undefined && !isSameCluster(before, identity)) {
    throw new AdminError(
      `${other.api.url} is that of ${identityText(identity)}, and a move from ${identityText(before)} has begun: finish that first, or name the same broker`,
    );
  }
  const vhosts = vhost === undefined ? [] : await sidesOf(client, wanted).old.vhosts();
  if (vhost !== undefined && !vhosts.includes(vhost)) {
    const there = listed(vhosts.map(name => `'${name}'`));
    throw new AdminError(`there is no virtual host '${vhost}' in ${sidesOf(client, wanted).old.name}: it has ${there}`);
  }
  return { ...wanted, other: other.of(identity) };
}

/** Throws if the address of the other broker now leads to another cluster. */
export async function recognise(client: AdminClient, { other, to }: Pick<Move, 'other' | 'to'>): Promise<void> {
  const identity = await identityOf(client, other);
  const before = other.address.cluster;
  if (before === undefined || isSameCluster(before, identity)) return;
  const remedy = `warren migrate begin --${to === 'here' ? 'from' : 'to'} amqp://USER@HOST`;
  throw new AdminError(
    `${other.api.url} now leads to ${identityText(identity)}, but the move began with ${identityText(before)}: give an address of that broker with ${remedy}`,
  );
}

/** Returns why this cluster cannot log in at the other broker, as the bridges of these queues must. Undefined if it can. */
export async function problemWith(
  client: AdminClient,
  other: Move['other'],
  queues: readonly SideQueue[],
): Promise<string | undefined> {
  const uri = other.uriOf(other.vhost ?? queues[0]?.vhost ?? '/');
  const { problem } = await client.api('POST', 'warren/cli/check-broker', { uri });
  return problem === undefined
    ? undefined
    : `${problem}: the nodes of this cluster must be able to log in at ${other.name}`;
}

async function identityOf(client: AdminClient, other: Move['other']): Promise<ClusterIdentity> {
  const identity = await other.identity();
  const { clusterId } = await client.call('getStatus', {});
  if (identity.id !== clusterId) return identity;
  throw new AdminError(
    `${other.api.url} leads to this cluster itself: name the other broker by an address of its own, with --from amqp://USER@HOST`,
  );
}
