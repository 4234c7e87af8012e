import { commandIn, formatCount, type Problem } from '../../broker/operators/problem.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import type { QueuedMessage } from '../../queue/views/browse.ts';

/** A job with this number of failures is reported. */
export const REPEATED_MIN = 100;
/** Failed jobs keep their places, so they are among the first messages of their queue. Later ones are not read. */
const FIRST = { countMax: 200, bytesMax: Number.POSITIVE_INFINITY };
/** The delivery limit of quorum queues in RabbitMQ 4. */
const ADVISED_LIMIT = 20;

/** A job that has failed very often, and is still in its queue. */
export interface RepeatedJob {
  readonly vhost: string;
  readonly queue: string;
  readonly failures: number;
  /** The message id, or else the correlation id. */
  readonly id: string | undefined;
  readonly reason: string | undefined;
  readonly hasDeadLetterExchange: boolean;
}

export interface FirstMessages {
  readonly messages: readonly QueuedMessage[];
  /** Whether all are delayed and others follow, so that failing jobs may be out of sight. */
  readonly areAllDelayed: boolean;
}

export function firstMessages({ browser }: ShardMachine, queue: QueueId): FirstMessages {
  const { messages, next } = browser.messages(queue, undefined, FIRST);
  return {
    messages,
    areAllDelayed: next !== undefined && messages.every(({ restsUntilMs }) => restsUntilMs !== undefined),
  };
}

export const isRepeated = ({ returns }: QueuedMessage): boolean => returns >= REPEATED_MIN;

/** The most failures of a job that is delivered again without a delay. */
export function mostFailures(machine: ShardMachine, queue: QueueId): number {
  if ((machine.queueTraffic(queue)?.returned ?? 0) === 0) return 0;
  const undelayed = firstMessages(machine, queue).messages.filter(({ restsUntilMs }) => restsUntilMs === undefined);
  return Math.max(0, ...undelayed.map(({ returns }) => returns));
}

export function repeatedJobProblem(job: RepeatedJob): Problem {
  const { vhost, queue, failures, id, reason, hasDeadLetterExchange } = job;
  const details = `; ${id === undefined ? 'it has no id' : `its id is ${id}`}${reason ? `; last reason: ${reason}` : ''}`;
  const target = `${queue}.failed`;
  // Without a dead-letter exchange, the limit would drop the job.
  const route = hasDeadLetterExchange ? {} : { 'dead-letter-exchange': '', 'dead-letter-routing-key': target };
  const policy = JSON.stringify({ 'delivery-limit': ADVISED_LIMIT, ...route });
  const pattern = `^${queue.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}$`;
  return {
    level: 'warning',
    text: `a job in queue ${queue} has failed ${formatCount(failures)} times`,
    failure: { text: details, vhost, queues: [queue] },
    next: `${hasDeadLetterExchange ? '' : `declare the queue ${target}, and `}set a delivery limit, so that such jobs are dead-lettered`,
    command: commandIn(vhost, 'policies set --apply-to queues --additive', `limit-${queue}`, pattern, policy),
    about: { kind: 'queue', vhost, name: queue },
    kind: 'repeated-job',
  };
}
