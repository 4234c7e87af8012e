import { commandIn, formatCount, type Problem } from '../../broker/operators/problem.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ShardLeaderRole } from '../../cluster/shard/shard-leader-role.ts';
import type { QueueId } from '../../lib/ids.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { trackedIdOf } from '../../message/properties.ts';
import { REPEATED_MIN } from '../../queue/commands/limits.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import { INTERRUPTION_GAP_MS, type RecentAttempts, type RecentFailure } from '../../queue/state/recent-attempts.ts';
import type { QueuedMessage } from '../../queue/views/browse.ts';
import { readBlocks } from './message-blocks.ts';

const ONE = { countMax: 1, bytesMax: Number.POSITIVE_INFINITY };
/** The delivery limit of quorum queues in RabbitMQ 4. */
const ADVISED_LIMIT = 20;
const LIMIT = 'delivery-limit';

/** A job that was in this number of graceful shutdowns in a row is reported. */
const SHUTDOWNS_MIN = 20;

/** The advice to the operator for a job that its consumers keep requeuing without reporting a failure. */
export const FAIL_INSTEAD =
  'a release does not count towards the delivery limit, so make the consumer fail the job: ' +
  'in AMQP 1.0 with the outcome modified and delivery-failed, in AMQP 0-9-1 with basic.reject';

/** A job that is still in its queue although it has very often failed, been released, or been interrupted by a graceful shutdown. */
export interface RepeatedJob {
  readonly vhost: string;
  readonly queue: string;
  readonly failures: number;
  /** Undefined: the job is reported for its failures. */
  readonly shutdowns: number | undefined;
  /** The number of times that the job was requeued without a failure, if that is why it is reported. */
  readonly releases?: number | undefined;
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
  failures: readonly Pick<RecentFailure, 'priority' | 'position' | 'end'>[],
): QueuedMessage[] =>
  failures
    .filter(({ end }) => end === 'requeued')
    .flatMap(from => browser.messages(id, from, ONE).messages.filter(({ position }) => position === from.position));

/** The most failures of a job that has failed recently, and is delivered again without a delay. */
export function mostFailures(machine: ShardMachine, queue: QueueId): number {
  const failed = stillQueued(machine, queue, machine.browser.attempts(queue)?.jobs ?? []);
  return Math.max(0, ...failed.filter(({ restsUntilMs }) => restsUntilMs === undefined).map(({ returns }) => returns));
}

/** The job that graceful shutdowns return again and again. Its handler may fail too late for these to count as crashes. */
export function loopingJobOf({ interrupted }: Readonly<RecentAttempts>, nowMs: number) {
  const isLooping = interrupted && interrupted.count >= SHUTDOWNS_MIN && nowMs - interrupted.atMs < INTERRUPTION_GAP_MS;
  return isLooping ? ({ ...interrupted, end: 'requeued' } as const) : undefined;
}

export async function repeatedJobIn(node: ClusterNode, queue: LedQueue): Promise<RepeatedJob | undefined> {
  const { leader, id, whole, attempts } = queue;
  const { repeated } = attempts;
  const releases = repeated?.releases || undefined;
  const failed = stillQueued(leader.machine, id, repeated === undefined ? [] : [repeated]).find(
    ({ returns }) => (releases ?? returns) >= REPEATED_MIN,
  );
  const looping = failed === undefined ? loopingJobOf(attempts, leader.timeMs) : undefined;
  const job = looping === undefined ? failed : stillQueued(leader.machine, id, [looping])[0];
  if (job === undefined) return undefined;
  const [block] = await readBlocks(leader.bodies, [job.body], 0, 0);
  const { settings } = node.replicas.metadata.machine;
  const { policy, additive = [] } = settings.policies.ofQueue(whole);
  const limiting = [policy, ...additive].flatMap(one => (one && LIMIT in one.definition ? one.priority + 1 : []));
  return {
    vhost: whole.vhost,
    queue: whole.name,
    failures: job.returns,
    shutdowns: looping?.count,
    releases: failed && releases,
    id: block && trackedIdOf(decodeMessageBlock(block).properties),
    reason: job.failure?.reason,
    hasDeadLetterExchange: settings.of(whole).deadLetter !== undefined,
    priority: Math.max(0, ...limiting),
  };
}

export function repeatedJobProblem(job: RepeatedJob): Problem {
  const { vhost, queue, failures, shutdowns, releases, id, reason, hasDeadLetterExchange, priority } = job;
  const details = `; ${id === undefined ? 'it has no id' : `its id is ${id}`}${reason ? `; last reason: ${reason}` : ''}`;
  const warning = {
    level: 'warning',
    failure: { text: details, vhost, queues: [queue] },
    about: { kind: 'queue', vhost, name: queue },
    kind: 'repeated-job',
  } as const;
  if (shutdowns !== undefined) {
    return {
      ...warning,
      text: `a job in queue ${queue} was returned by ${formatCount(shutdowns)} graceful shutdowns in a row`,
      next: 'find out why the consumers end; a handler that fails must catch the error and reject its job',
      command: commandIn(vhost, 'queues explain', queue),
    };
  }
  if (releases !== undefined) {
    return {
      ...warning,
      text: `a job in queue ${queue} was released ${formatCount(releases)} times`,
      next: FAIL_INSTEAD,
      command: commandIn(vhost, 'queues explain', queue),
    };
  }
  const target = `${queue}.failed`;
  // With a dead-letter exchange, rejected jobs are kept, too.
  const route = hasDeadLetterExchange ? {} : { 'dead-letter-exchange': '', 'dead-letter-routing-key': target };
  const policy = JSON.stringify({ [LIMIT]: ADVISED_LIMIT, ...route });
  const pattern = `^${queue.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}$`;
  const command = `policies set --apply-to queues --additive${priority === 0 ? '' : ` --priority ${priority}`}`;
  return {
    ...warning,
    text: `a job in queue ${queue} has failed ${formatCount(failures)} times`,
    next: `${hasDeadLetterExchange ? '' : `declare the queue ${target}, and `}set a delivery limit, so that such jobs are dead-lettered`,
    command: commandIn(vhost, command, `limit-${queue}`, pattern, policy),
  };
}
