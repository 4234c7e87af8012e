import type { Actor } from '../broker/audit/audit-trail.ts';
import type { MemberStanding } from '../broker/operators/member-row.ts';
import type { ShardRecovery, ShardRecoveryRequest } from '../broker/operators/shard-recovery.ts';
import type {
  CancelledSwitchover,
  DroppingQueue,
  SwitchoverRequest,
  SwitchoverResult,
} from '../broker/operators/standby-row.ts';
import type { Result } from '../broker/port/broker.ts';
import type { QueueRecord } from '../broker/records/topology-records.ts';
import type { ManagementDependencies } from './management.ts';

interface Work<Request, Answer> {
  /** Called first, if the event tells what was before. */
  readonly before?: (deps: ManagementDependencies, request: Request) => string | Promise<string>;
  /** The event of the audit trail. Undefined: nothing has changed. */
  readonly event: (request: Request, answer: Answer, before: string) => Parameters<Actor['did']>[0] | undefined;
}

const work = <Request, Answer = void>(row: Work<Request, Answer>): Work<Request, Answer> => row;

/** The commands of operators for nodes and shards. Changes of the topology and of parameters are not here. */
const CLUSTER_WORK = {
  /** Moves a queue to the shard with the lowest load. */
  relocateQueue: work<QueueRecord>({
    event: ({ vhost, name: object }) => ({ event: 'queue.relocated', vhost, object }),
  }),
  /** Changes the number of partitions of a queue while it is in use. */
  changePartitions: work<{ readonly queue: QueueRecord; readonly count: number }>({
    event: ({ queue: { vhost, name: object }, count }) => ({
      event: 'queue.parts.changed',
      vhost,
      object,
      after: `${count}`,
    }),
  }),
  /** Starts or cancels the removal of a node's replicas, or removes an empty node from the cluster. */
  changeMember: work<{ readonly name: string; readonly standing: MemberStanding }>({
    before: async ({ queries }, { name }) =>
      (await queries.members()).find(one => one.name === name)?.isLeaving ? 'leaving' : 'staying',
    event: ({ name: object, standing: after }, _, before) =>
      before === after ? undefined : { event: 'member.changed', object, before, after },
  }),
  /** Lets a shard without a majority continue from its best replica, or only tells how it would. */
  recoverShard: work<ShardRecoveryRequest, ShardRecovery>({
    event: ({ shard, acceptsLoss }, { node: after }) =>
      acceptsLoss ? { event: 'shard.recovered', object: `${shard}`, after } : undefined,
  }),
  /** Changes nothing. */
  previewSwitchover: work<void, readonly DroppingQueue[]>({ event: () => undefined }),
  /** Lets clients finish their messages, and then refuses them until a standby has taken over or declined. */
  switchover: work<SwitchoverRequest, SwitchoverResult>({
    event: ({ name: object }) => ({ event: 'cluster.handed-over', object }),
  }),
  /** Asks the standby with this name to take over. The new primary records that itself. */
  finishSwitchover: work<string>({ event: () => undefined }),
  /** Lets the cluster serve clients again, during or after `switchover`. */
  cancelSwitchover: work<void, CancelledSwitchover>({
    event: (_, { standby: object }) =>
      object === undefined ? undefined : { event: 'cluster.hand-over.cancelled', object },
  }),
  /** Ends an upgrade: all nodes must run the new release, and none can return to the old one. Resolves with the resulting version. */
  finishUpgrade: work<void, number>({
    before: ({ gateway }) => `version ${gateway.version}`,
    event: (_, version, before) => {
      const after = `version ${version}`;
      return before === after ? undefined : { event: 'cluster.upgraded', before, after };
    },
  }),
};

type Rows = typeof CLUSTER_WORK;
export type ClusterWork = {
  readonly [Name in keyof Rows]: Rows[Name] extends Work<infer Request, infer Answer>
    ? (request: Request) => Promise<Result<Answer>>
    : never;
};

/** Work that leaves events in the operator's name. */
export function auditedWork(deps: ManagementDependencies, by: Actor): ClusterWork {
  const rows = Object.entries(CLUSTER_WORK) as unknown as readonly [keyof Rows, Work<unknown, unknown>][];
  const audited = rows.map(([name, { before, event }]) => {
    const run = async (request: unknown): Promise<Result<unknown>> => {
      const earlier = (await before?.(deps, request)) ?? '';
      const done = await (deps.work[name] as (request: unknown) => Promise<Result<unknown>>)(request);
      const entry = done.ok ? event(request, done.value, earlier) : undefined;
      if (entry !== undefined) by.did(entry);
      return done;
    };
    return [name, run];
  });
  return Object.fromEntries(audited) as ClusterWork;
}
