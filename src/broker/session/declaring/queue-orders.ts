import { failed } from '../../../lib/result.ts';
import { shortened } from '../../../message/text.ts';
import { isRelease, isReleaseNumber, RELEASE_BYTES_MAX } from '../../../message/worker-release.ts';
import type { Actor } from '../../audit/audit-trail.ts';
import type { PartitionCommand } from '../../gateway/ask-home.ts';
import type { ClusterGateway } from '../../gateway/gateway.ts';
import type { QueueOrder, Result } from '../../port/broker.ts';
import { type BrokerError, noSuch } from '../../port/broker-error.ts';
import { STREAM_NAME_LENGTH_MAX } from '../../port/stream.ts';
import type { QueueRecord } from '../../records/topology-records.ts';
import { checkNoHistory } from '../../topology/history-queues.ts';
import { checkOnePartition } from '../../topology/queue-partitions.ts';
import { checkNotStream } from '../../topology/stream-requests.ts';
import type { SessionQueues } from './session-queues.ts';
import { checkRate } from './session-requests.ts';

type Gateway = Pick<ClusterGateway, 'settings' | 'version'>;

interface Order<Given> {
  /** Why the queue cannot have it. */
  readonly refusal: (queue: QueueRecord, given: Given, gateway: Gateway) => BrokerError | undefined;
  readonly event: (given: Given) => Parameters<Actor['did']>[0];
  readonly command: (given: Given) => PartitionCommand;
}

const row = <Given>(order: Order<Given>): Order<Given> => order;

/** Must be refused here, because the leader of a shard expels a node that sends such a release. */
const noRelease = (release: string): BrokerError => ({
  code: 'invalid',
  text: `'${shortened(release, RELEASE_BYTES_MAX)}' is not a release; a release is a number such as 1.43`,
});

/** All that operators can order about the deliveries of a queue. */
export const QUEUE_ORDERS = {
  /** A paused queue accepts messages and delivers none. */
  pause: row<boolean>({
    refusal: ({ vhost, name }) => checkNoHistory(vhost, name),
    event: isPaused => ({ event: isPaused ? 'queue.paused' : 'queue.resumed' }),
    command: isPaused => ({ kind: 'pause', isPaused }),
  }),
  /**
   * The maximum number of messages that the queue delivers in a second. It replaces that of the arguments and policies, and must not exceed
   * that of operator policies. Undefined: restores that of the arguments and policies.
   */
  rate: row<number | undefined>({
    refusal: (queue, perSecond, { settings }) =>
      checkNoHistory(queue.vhost, queue.name) ??
      checkNotStream(queue, 'a rate') ??
      (perSecond === undefined
        ? undefined
        : (checkOnePartition(queue, 'a rate') ?? checkRate(perSecond, settings.rateMaxOf(queue)))),
    event: perSecond => ({ event: 'queue.rate.changed', after: `${perSecond ?? 'no rate'}` }),
    command: perSecond => ({ kind: 'set-rate', perSecond: perSecond ?? 0 }),
  }),
  /** The waiting messages that need this release of their workers go to all consumers. */
  forgetRelease: row<string>({
    refusal: (queue, release) =>
      checkNotStream(queue, 'a release of workers') ?? (isReleaseNumber(release) ? undefined : noRelease(release)),
    event: release => ({ event: 'queue.release.forgotten', after: release }),
    command: release => ({ kind: 'forget-release', release }),
  }),
  /** In a queue with `x-release-start`, this release of the workers gets all messages that it can take, or none. */
  shareRelease: row<{ readonly release: string; readonly hasAll: boolean }>({
    refusal: (queue, { release }, { settings }) => {
      if (!isRelease(release)) return noRelease(release);
      if (settings.of(queue).releaseStart !== undefined) return undefined;
      const text = `queue '${queue.name}' gives all releases as many messages as they can take: it has no release-start`;
      return { code: 'invalid', text };
    },
    event: ({ release, hasAll }) => ({
      event: 'queue.release.shared',
      after: `${release}: ${hasAll ? 'all' : 'none'}`,
    }),
    command: given => ({ kind: 'share-release', ...given }),
  }),
  /** Takes the jobs of the lease with this id from their worker (R41). */
  releaseLease: row<number>({
    refusal: queue => checkNotStream(queue, 'a lease'),
    event: id => ({ event: 'queue.lease.released', before: `${id}` }),
    command: id => ({ kind: 'release-lease', id }),
  }),
  /** Deletes the offset that readers of a stream have stored under this name. */
  deleteOffset: row<string>({
    refusal: ({ vhost }, name) =>
      name.length > STREAM_NAME_LENGTH_MAX ? noSuch('stored offset', { vhost, name }) : undefined,
    event: name => ({ event: 'queue.offset.deleted', before: name }),
    command: name => ({ kind: 'delete-offset', name }),
  }),
};

type Orders = typeof QUEUE_ORDERS;

export const order = <Name extends keyof Orders>(
  name: Name,
  given: Parameters<Orders[Name]['event']>[0],
): QueueOrder => ({ name, given });

/** Carries an order out in all partitions of the queue. Returns the queue. */
export async function carryOut(
  { name: order, given }: QueueOrder,
  name: string,
  {
    queues,
    gateway,
    by,
  }: { readonly queues: SessionQueues; readonly gateway: Gateway; readonly by: Actor | undefined },
): Promise<Result<QueueRecord>> {
  const { refusal, event, command } = QUEUE_ORDERS[order as keyof Orders] as Order<unknown>;
  const found = queues.find(name);
  if (!found.ok) return found;
  const queue = found.value;
  const refused = refusal(queue, given, gateway);
  if (refused !== undefined) return failed(refused);
  const outcome = await queues.askAll(queue, command(given));
  if (outcome !== undefined) return queues.gone(queue, outcome);
  by?.did({ ...event(given), vhost: queue.vhost, object: queue.name });
  return found;
}
