import { commandIn, formatCount, type Problem } from '../../broker/operators/problem.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ShardLeaderRole } from '../../cluster/shard/shard-leader-role.ts';
import type { QueueId } from '../../lib/ids.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { trackedIdOf } from '../../message/properties.ts';
import { REPEATED_MIN } from '../../queue/commands/limits.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import type { RecentAttempts, RecentFailure } from '../../queue/state/recent-attempts.ts';
import type { QueuedMessage } from '../../queue/views/browse.ts';
import { readBlocks } from './message-blocks.ts';

const ONE = { countMax: 1, bytesMax: Number.POSITIVE_INFINITY };
/** The delivery limit of quorum queues in RabbitMQ 4. */
const ADVISED_LIMIT = 20;
const LIMIT = 'delivery-limit';

/** A job that has failed very often, and is still in its queue. */
export interface RepeatedJob {
  readonly vhost: string;
  readonly queue: string;
  readonly failures: number;
  /** The message id, or else the correlation id. */
  readonly id: string | undefined;
  readonly reason: string | undefined;
  readonly hasDeadLetterExchange: boolean;
  /** The priority with which a new policy overrides the delivery limits of the present ones. */
  readonly priority: number;
}

/** A queue or a partition that this node leads. */
export interface LedQueue {
  readonly leader: ShardLeaderRole;
  readonly id: QueueId;
  readonly whole: QueueRecord;
  readonly attempts: Readonly<RecentAttempts>;
}

/** The messages of these failures that are still in the queue. */
export const stillQueued = (
  { browser }: ShardMachine,
  id: QueueId,
  failures: readonly RecentFailure[],
): QueuedMessage[] =>
  failures
    .filter(({ end }) => end === 'requeued')
    .flatMap(from => browser.messages(id, from, ONE).messages.filter(({ position }) => position === from.position));

/** The most failures of a job that has failed recently, and is delivered again without a delay. */
export function mostFailures(machine: ShardMachine, queue: QueueId): number {
  const failed = stillQueued(machine, queue, machine.browser.attempts(queue)?.jobs ?? []);
  return Math.max(0, ...failed.filter(({ restsUntilMs }) => restsUntilMs === undefined).map(({ returns }) => returns));
}

export async function repeatedJobIn(node: ClusterNode, queue: LedQueue): Promise<RepeatedJob | undefined> {
  const { leader, id, whole, attempts } = queue;
  const [job] = stillQueued(leader.machine, id, attempts.repeated === undefined ? [] : [attempts.repeated]);
  if (job === undefined || job.returns < REPEATED_MIN) return undefined;
  const [block] = await readBlocks(leader.bodies, [job.body], 0, 0);
  const { settings } = node.replicas.metadata.machine;
  const { policy, additive = [] } = settings.policies.ofQueue(whole);
  const limiting = [policy, ...additive].flatMap(one => (one && LIMIT in one.definition ? one.priority + 1 : []));
  return {
    vhost: whole.vhost,
    queue: whole.name,
    failures: job.returns,
    id: block && trackedIdOf(decodeMessageBlock(block).properties),
    reason: job.failure?.reason,
    hasDeadLetterExchange: settings.of(whole).deadLetter !== undefined,
    priority: Math.max(0, ...limiting),
  };
}

export function repeatedJobProblem(job: RepeatedJob): Problem {
  const { vhost, queue, failures, id, reason, hasDeadLetterExchange, priority } = job;
  const details = `; ${id === undefined ? 'it has no id' : `its id is ${id}`}${reason ? `; last reason: ${reason}` : ''}`;
  const target = `${queue}.failed`;
  // Without a dead-letter exchange, the limit would drop the job.
  const route = hasDeadLetterExchange ? {} : { 'dead-letter-exchange': '', 'dead-letter-routing-key': target };
  const policy = JSON.stringify({ [LIMIT]: ADVISED_LIMIT, ...route });
  const pattern = `^${queue.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}$`;
  const command = `policies set --apply-to queues --additive${priority === 0 ? '' : ` --priority ${priority}`}`;
  return {
    level: 'warning',
    text: `a job in queue ${queue} has failed ${formatCount(failures)} times`,
    failure: { text: details, vhost, queues: [queue] },
    next: `${hasDeadLetterExchange ? '' : `declare the queue ${target}, and `}set a delivery limit, so that such jobs are dead-lettered`,
    command: commandIn(vhost, command, `limit-${queue}`, pattern, policy),
    about: { kind: 'queue', vhost, name: queue },
    kind: 'repeated-job',
  };
}
