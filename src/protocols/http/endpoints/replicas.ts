import type { QueueRecord } from '../../../broker/records/topology-records.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, type HttpResponse, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { fields, string } from '../requests/fields.ts';
import { badRequest, notFound } from '../requests/refusal.ts';
import { memberNamed, rabbitName } from '../rows/node-names.ts';
import { findQueue } from './queues.ts';

const PLACED_BY_CLUSTER =
  "the cluster places replicas itself: set 'replicasPerShard' for their number, or remove a node with 'warren cluster remove'";

/** The shard of a queue. Undefined for a queue without replicas. */
async function shardOf({ management }: Call, { home }: QueueRecord) {
  const { nodes, shards } = await management.state();
  const shard = home.kind === 'shard' ? shards.find(({ id }) => id === home.group) : undefined;
  return shard && { ...shard, isUp: (name: string) => nodes.some(node => node.name === name && node.up) };
}

/** The fields of RabbitMQ's `quorum_status`. Only the leader's term and index are known here. */
const showReplicas = action('management', async (call: Call) => {
  const shard = await shardOf(call, findQueue(call));
  if (shard === undefined) throw badRequest('the queue has no replicas');
  return ok(
    shard.replicas.map(name => ({
      'Node Name': rabbitName(name),
      'Raft State': name === shard.leader ? 'leader' : shard.isUp(name) ? 'follower' : 'noproc',
      Membership: 'voter',
      ...(name === shard.leader && { 'Commit Index': shard.commit, Term: shard.term }),
    })),
  );
});

/** Succeeds if the node has a replica already, or has none, as requested. */
const changeReplica = (isWanted: boolean) =>
  action(
    'administrator',
    async (call: Call<{ readonly node: string }>) => {
      const member = memberNamed(call, await call.management.state(), call.body.node);
      const shard = await shardOf(call, findQueue(call));
      const hasReplica = member !== undefined && shard?.replicas.includes(member.name) === true;
      if (hasReplica !== isWanted) throw badRequest(PLACED_BY_CLUSTER);
      return NO_CONTENT;
    },
    fields({ node: string }),
  );

async function replicasOn(call: Call): Promise<number> {
  const state = await call.management.state();
  const member = memberNamed(call, state, call.path.node!);
  if (member === undefined) throw notFound(`node '${call.path.node}'`);
  return state.shards.filter(({ replicas }) => replicas.includes(member.name)).length;
}

/** New nodes get replicas without a request. */
const grow = action('administrator', async (call: Call): Promise<HttpResponse> => {
  await replicasOn(call);
  return NO_CONTENT;
});

const shrink = action('administrator', async (call: Call): Promise<HttpResponse> => {
  if ((await replicasOn(call)) > 0) throw badRequest(PLACED_BY_CLUSTER);
  return NO_CONTENT;
});

/** Requests of RabbitMQ's tools for the replicas of quorum queues. */
export const REPLICAS = declared({
  '/queues/quorum/:vhost/:queue/status': { about: 'Lists the nodes with replicas of a queue', GET: showReplicas },
  '/queues/quorum/:vhost/:queue/replicas/add': {
    about:
      'Changes nothing, because the cluster places replicas itself; succeeds if the given node already has a replica of the queue',
    POST: changeReplica(true),
  },
  '/queues/quorum/:vhost/:queue/replicas/delete': {
    about:
      'Changes nothing, because the cluster places replicas itself; succeeds if the given node has no replica of the queue',
    DELETE: changeReplica(false),
  },
  '/queues/quorum/replicas/on/:node/grow': {
    about: 'Has no effect, because new nodes get replicas without a request',
    POST: grow,
  },
  '/queues/quorum/replicas/on/:node/shrink': {
    about: 'Changes nothing, because the cluster places replicas itself; succeeds if the given node has no replicas',
    DELETE: shrink,
  },
});
