import { isStream } from '../../broker/arguments/queue-type.ts';
import { locationsOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { MOVE_REFUSALS, type MoveRefusal } from '../../cluster/membership/refusals.ts';
import type { ShardLeaderRole } from '../../cluster/shard/shard-leader-role.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { IdleConsumer, QueueExplanation } from '../../queue/views/explain.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';
import type { DueWork } from './due-work.ts';
import { EXPLAINED_MAX } from './leader-responses.ts';

/** The number of queues between two turns of the event loop (R10). */
const QUEUES_PER_TURN = 200;

export interface DueInShardsDependencies {
  readonly queries: Pick<ClusterQueries, 'ask' | 'lists'>;
  readonly nextTurn: () => Promise<void>;
}

/** A queue with ready messages, and its consumers that hold no message and have no credit. */
interface WithoutCredit {
  readonly work: DueWork;
  readonly queue: QueueId;
  readonly consumers: readonly IdleConsumer[];
}

/** Lists the due work of the queues that this node leads. */
export async function* dueInShards(node: ClusterNode, deps: DueInShardsDependencies): AsyncGenerator<DueWork> {
  const { topology } = node.replicas.metadata.machine;
  const withoutCredit: WithoutCredit[] = [];
  let seen = 0;
  for (const leader of [...node.shardLeaders()]) {
    if (!leader.isServing) continue;
    yield* dueDeadLetters(leader);
    yield* dueMoves(leader, id => topology.queueById(id));
    for (const id of [...leader.machine.queueIds()]) {
      if (++seen % QUEUES_PER_TURN === 0) await deps.nextTurn();
      const delays = dueDelays(leader, id);
      if (delays !== undefined) yield delays;
      const record = topology.queueById(id);
      if (record === undefined) continue;
      const whole = topology.queueById(record.partOf ?? id) ?? record;
      if (!mayDeliver(leader, id, whole)) continue;
      const work = await dueDeliveries(leader, id, whole, node, deps);
      if (work !== undefined && 'consumers' in work) withoutCredit.push(work);
      else if (work !== undefined) yield work;
    }
  }
  yield* duePartitions(node);
  yield* withLostCredit(withoutCredit.slice(0, EXPLAINED_MAX), deps);
}

/** Dead letters are due until they have left. Those with a known refusal have a problem of their own. */
function* dueDeadLetters({ machine, deadLetters }: ShardLeaderRole): Generator<DueWork> {
  const stuck = new Set(Array.from(deadLetters.stuck(), ({ box }) => box));
  const due = [...machine.deadLetterBoxes()].filter(box => box.size > 0 && !stuck.has(box));
  for (const { queue, config, lastNumber, size } of due) {
    const { vhost, name, delays } = config;
    const id = `letters ${queue} ${machine.isSealed(queue)}`;
    yield { kind: delays === true ? 'exchange' : 'letters', vhost, name, id, done: lastNumber - size };
  }
}

/** A deadline that has passed is due until a later one follows it. */
function dueDelays({ machine, timeMs }: ShardLeaderRole, queue: QueueId): DueWork | undefined {
  const passed = machine.browser.passedDeadline(queue, timeMs);
  if (passed === undefined) return undefined;
  const { vhost, name, delays } = passed.config;
  const id = `deadline ${queue} ${machine.isSealed(queue)}`;
  return { kind: delays === true ? 'exchange' : 'delays', vhost, name, id, done: passed.atMs };
}

/** A move is due until the other shard has the queue, and again when the last message has left the former shard. */
function* dueMoves(
  { machine }: ShardLeaderRole,
  recordOf: (id: QueueId) => QueueRecord | undefined,
): Generator<DueWork> {
  const emptied = [...machine.leftPartitions()].filter(({ left }) => left === undefined);
  for (const { queue: id } of [...machine.departures(), ...emptied]) {
    const record = recordOf(id);
    if (record !== undefined) yield { kind: 'move', vhost: record.vhost, name: record.name, id, done: record.moves };
  }
}

/** A change of the number of partitions waits on purpose for a task, for earlier messages to leave, and while an operator has set a rate. */
const AWAITED: ReadonlySet<MoveRefusal | undefined> = new Set([
  'task',
  'moved',
  'messages',
  'groups',
  'length',
  'ids',
  'delayed',
  'rate',
] as const);

async function* duePartitions(node: ClusterNode): AsyncGenerator<DueWork> {
  const changing = node.replicas.metadata.machine.topology.changingQueues();
  for (const { id, vhost, name, home, partCount = 1, siblings = [] } of changing) {
    if (node.leaderOf(home) === undefined) continue;
    const refusal = await node.members.partitionChanges.refusalOf(id);
    if (AWAITED.has(refusal)) continue;
    const reason = refusal && MOVE_REFUSALS[refusal];
    // Several changes can end between two rounds. Each added partition has a new id, so the last one tells them apart.
    yield { kind: 'partitions', vhost, name, id: siblings.at(-1)?.id ?? id, done: partCount, reason };
  }
}

/** Whether messages wait for nothing but a consumer with room: no limit, canary, probe or single active consumer holds them back. */
export const waitsForRoom = ({ waiting, consumers }: QueueExplanation): boolean =>
  waiting.some(({ reason }) => reason === 'no-consumer' || reason === 'consumers') &&
  consumers.every(({ reason }) => reason === 'prefetch' || reason === 'credit' || reason === 'next');

export const hasUnacked = ({ consumers }: QueueExplanation): boolean => consumers.some(({ unacked }) => unacked > 0);

const hasOnlyDelayed = (partition: QueueExplanation): boolean =>
  partition.waiting.every(({ reason }) => ['delay', 'group-pause', 'on-hold', 'group-on-hold'].includes(reason)) &&
  !hasUnacked(partition);

/** If a moved queue has one order or one count, idle consumers stay in the former shard while it has other than delayed messages. */
const keepsConsumers = (partition: QueueExplanation): boolean =>
  hasUnacked(partition) || partition.waiting.some(({ reason }) => reason !== 'delay');

const hasIdleConsumer = ({ consumers }: QueueExplanation): boolean =>
  consumers.some(({ reason, unacked }) => reason === 'none' && unacked === 0);

function mayDeliver({ machine }: ShardLeaderRole, queue: QueueId, whole: QueueRecord): boolean {
  if (!machine.hasConsumers(queue) && locationsOf(whole).length === 1) return false;
  const { ready = 0, behind = 0 } = machine.queueCounts(queue) ?? {};
  return ready > behind;
}

/** Deliveries are due if a message is ready and a consumer has room for it, here or in another partition of the queue. */
async function dueDeliveries(
  leader: ShardLeaderRole,
  queue: QueueId,
  whole: QueueRecord,
  node: ClusterNode,
  { queries }: DueInShardsDependencies,
): Promise<DueWork | WithoutCredit | undefined> {
  const { machine } = leader;
  const locations = locationsOf(whole);
  const here = machine.browser.explain(queue, EXPLAINED_MAX)!;
  const { delivered, got } = machine.queueTraffic(queue)!;
  const done = delivered + got + machine.queueEndings(queue)!.expired;
  const id = `${queue} ${machine.isSealed(queue)}`;
  const work = { kind: 'deliveries', vhost: whole.vhost, name: whole.name, id, done } as const;
  if (here.consumers.some(({ reason }) => reason === 'next')) return work;
  const isHeld = here.consumers.some(({ reason }) => reason === 'moving' || reason === 'regrouping');
  const consumers = here.consumers.filter(({ reason, unacked }) => reason === 'credit' && unacked === 0);
  if (isStream(whole.arguments) && consumers.length > 0) return { work, queue, consumers };
  if (!isHeld && !(waitsForRoom(here) && (consumers.length > 0 || here.consumers.length === 0))) return undefined;
  const others = await Promise.all(
    locations
      .filter(location => location.id !== queue || node.leaderOf(location.home) !== leader)
      .map(location => queries.ask('explanation', { ...location, isPart: true }, {})),
  );
  // New messages wait on purpose while consumers work on the earlier ones in another partition.
  if (isHeld) return others.every(other => other !== undefined && hasOnlyDelayed(other)) ? work : undefined;
  const isMoved = whole.previous !== undefined;
  if (others.some(other => other && hasIdleConsumer(other) && !(isMoved && keepsConsumers(other)))) return work;
  return consumers.length === 0 ? undefined : { work, queue, consumers };
}

/** A consumer without credit has room if its own node knows no reason to give none. */
async function* withLostCredit(
  queues: readonly WithoutCredit[],
  { queries }: DueInShardsDependencies,
): AsyncGenerator<DueWork> {
  if (queues.length === 0) return;
  const waits = new Map<string, boolean>();
  for (const [node, clients] of await queries.lists.clientsOf(queues.map(({ queue }) => queue))) {
    for (const { incarnation, consumer, wait } of clients) {
      const key = `${node} ${incarnation} ${consumer}`;
      waits.set(key, waits.get(key) === true || wait !== undefined);
    }
  }
  for (const { work, consumers } of queues) {
    if (consumers.some(({ node, incarnation, consumer }) => waits.get(`${node} ${incarnation} ${consumer}`) === false))
      yield work;
  }
}
