import {
  type Asked,
  type AskLeader,
  LEADER_QUERIES,
  type LeaderQuery,
  type RequestOf,
  type ResponseOf,
} from '../../broker/operators/leader-queries.ts';
import { locationsOf, type QueueHome } from '../../broker/records/topology-records.ts';
import type { TopologyView } from '../../broker/topology/topology.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ShardLeaderRole } from '../../cluster/shard/shard-leader-role.ts';
import type { QueueId } from '../../lib/ids.ts';
import { RESPONSES_OF_MOVED, RESPONSES_OF_PARTITIONS } from './ask-partitions.ts';

/** `queue` is missing in queries about all queues of a shard. */
export type Received<Name extends LeaderQuery> = RequestOf<Name> &
  Partial<Pick<Asked, 'isPart' | 'home'>> & { readonly queue: QueueId };

/** A shard whose messages can be read: on its leader, or in the data directory of a stopped node. */
export type ShardData = Pick<ShardLeaderRole, 'machine' | 'bodies' | 'isServing'>;

/** Undefined if the leader cannot respond yet. */
type OptionalResponse<Name extends LeaderQuery> = ResponseOf<Name> | undefined;

export type LeaderResponses = {
  readonly [Name in LeaderQuery]: (
    leader: ShardLeaderRole,
    request: Received<Name>,
  ) => OptionalResponse<Name> | Promise<OptionalResponse<Name>>;
};

/** Message blocks are base64 between nodes, because responses are JSON. */
type Row = { readonly block?: Uint8Array | string };

function convertBlocks(response: unknown, convert: (block: never) => Uint8Array | string): unknown {
  const { rows } = (response ?? {}) as { readonly rows?: readonly Row[] };
  if (rows?.[0]?.block === undefined) return response;
  return { ...(response as object), rows: rows.map(row => ({ ...row, block: convert(row.block as never) })) };
}

const encode = (response: unknown): unknown =>
  convertBlocks(response, (block: Uint8Array) => Buffer.from(block).toString('base64'));
const decode = (response: unknown): unknown => convertBlocks(response, (block: string) => Buffer.from(block, 'base64'));

/** Lets this node handle the queries about the queues that it leads, and returns the function that asks the leader of any queue. */
export function askLeader(node: ClusterNode, responses: LeaderResponses): AskLeader {
  const { calls, replicas } = node;
  for (const name of Object.keys(responses) as LeaderQuery[]) {
    const handle = async (request: Received<typeof name> & { readonly home: QueueHome }) => {
      const leader = node.leaderOf(request.home);
      return encode(leader && (await responses[name](leader, request as never)));
    };
    calls.handle(name, handle, LEADER_QUERIES[name].since);
  }
  const askOne: AskLeader = async (name, { id, home, isPart }, request) => {
    const sent = { ...request, queue: id as QueueId, home, ...(isPart && { isPart }) };
    return decode(await calls.leader(home, name, sent)) as ResponseOf<typeof name> | undefined;
  };
  return askAllLocations(() => replicas.metadata.machine.topology, askOne);
}

/** Returns the function that asks all partitions of a queue, and combines their responses. `askOne` asks one home. */
export function askAllLocations(topologyNow: () => TopologyView, askOne: AskLeader): AskLeader {
  return async (name, of, request) => {
    const topology = topologyNow();
    // The queue may have moved to another shard since the caller found it.
    const current = of.isPart || of.id === undefined ? undefined : topology.queueById(of.id);
    const whole =
      current && (current.siblings ? RESPONSES_OF_PARTITIONS : current.previous && RESPONSES_OF_MOVED)?.[name];
    if (whole === undefined) return askOne(name, current === undefined ? of : { ...of, home: current.home }, request);
    const partitions = locationsOf(current!);
    const ask = (partition: number, asked: typeof request) =>
      askOne(name, { ...partitions[partition]!, isPart: true }, asked);
    const response = await whole(partitions.length, request, ask);
    // A partition may have ended meanwhile. Its messages would be missing.
    return topology.queueById(current!.id) === current ? response : undefined;
  };
}
