import {
  type AnswerOf,
  type Asked,
  type AskLeader,
  LEADER_QUERIES,
  type LeaderQuery,
  type RequestOf,
} from '../../broker/operators/leader-queries.ts';
import { placesOf, type QueueHome } from '../../broker/records/topology-records.ts';
import type { TopologyView } from '../../broker/topology/topology.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ShardLeaderRole } from '../../cluster/shard/shard-leader-role.ts';
import type { QueueId } from '../../lib/ids.ts';
import { ANSWERS_OF_MOVED, ANSWERS_OF_PARTITIONS } from './ask-partitions.ts';

/** `queue` is missing in queries about all queues of a shard. */
export type Received<Name extends LeaderQuery> = RequestOf<Name> & Pick<Asked, 'isPart'> & { readonly queue: QueueId };

/** A shard whose messages can be read: on its leader, or in the data directory of a stopped node. */
export type ShardData = Pick<ShardLeaderRole, 'machine' | 'bodies' | 'isServing'>;

/** Undefined if the leader cannot answer yet. */
type Answered<Name extends LeaderQuery> = AnswerOf<Name> | undefined;

export type LeaderAnswers = {
  readonly [Name in LeaderQuery]: (
    leader: ShardLeaderRole,
    request: Received<Name>,
  ) => Answered<Name> | Promise<Answered<Name>>;
};

/** Message blocks are base64 between nodes, because answers are JSON. */
type Row = { readonly block?: Uint8Array | string };

function convertBlocks(answer: unknown, convert: (block: never) => Uint8Array | string): unknown {
  const { rows } = (answer ?? {}) as { readonly rows?: readonly Row[] };
  if (rows?.[0]?.block === undefined) return answer;
  return { ...(answer as object), rows: rows.map(row => ({ ...row, block: convert(row.block as never) })) };
}

const encode = (answer: unknown): unknown =>
  convertBlocks(answer, (block: Uint8Array) => Buffer.from(block).toString('base64'));
const decode = (answer: unknown): unknown => convertBlocks(answer, (block: string) => Buffer.from(block, 'base64'));

/** Lets this node answer the queries about the queues that it leads, and returns the function that asks the leader of any queue. */
export function askLeader(node: ClusterNode, answers: LeaderAnswers): AskLeader {
  const { calls, replicas } = node;
  for (const name of Object.keys(answers) as LeaderQuery[]) {
    const handle = async (request: Received<typeof name> & { readonly home: QueueHome }) => {
      const leader = node.leaderOf(request.home);
      return encode(leader && (await answers[name](leader, request as never)));
    };
    calls.answer(name, handle, LEADER_QUERIES[name].since);
  }
  const askOne: AskLeader = async (name, { id, home, isPart }, request) => {
    const sent = { ...request, queue: id as QueueId, home, ...(isPart && { isPart }) };
    return decode(await calls.leader(home, name, sent)) as AnswerOf<typeof name> | undefined;
  };
  return askAllPlaces(() => replicas.metadata.machine.topology, askOne);
}

/** Returns the function that asks all partitions of a queue, and combines their answers. `askOne` asks one home. */
export function askAllPlaces(topologyNow: () => TopologyView, askOne: AskLeader): AskLeader {
  return async (name, of, request) => {
    const topology = topologyNow();
    // The queue may have moved to another shard since the caller found it.
    const current = of.isPart || of.id === undefined ? undefined : topology.queueById(of.id);
    const whole = current && (current.siblings ? ANSWERS_OF_PARTITIONS : current.previous && ANSWERS_OF_MOVED)?.[name];
    if (whole === undefined) return askOne(name, current === undefined ? of : { ...of, home: current.home }, request);
    const partitions = placesOf(current!);
    const ask = (partition: number, asked: typeof request) =>
      askOne(name, { ...partitions[partition]!, isPart: true }, asked);
    const answer = await whole(partitions.length, request, ask);
    // A partition may have ended meanwhile. Its messages would be missing.
    return topology.queueById(current!.id) === current ? answer : undefined;
  };
}
