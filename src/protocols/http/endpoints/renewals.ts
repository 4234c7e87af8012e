/**
 * The renewals of AMQP consumers with `x-lease`. A renewal keeps only the deliveries that it names, so one that the worker has forgotten
 * cannot stay leased. The whole request is checked before any lease is touched.
 */

import { CONTENT_TYPE_BYTES_MAX } from '../../../broker/operators/message-status.ts';
import type { BrokerSession, LeasedSettle, Renewal } from '../../../broker/port/broker.ts';
import { failureReason } from '../../../message/failure-reason.ts';
import { leaseIdOf } from '../../../message/job-lease.ts';
import { encodeProperties } from '../../../message/properties.ts';
import { RECEIPT_HEADER, Receipts, readReceipt } from '../../../message/receipt.ts';
import { stackTraceOf } from '../../../message/stack-trace.ts';
import { inSession, orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { bytesOfBase64, fields, flag, listOf, oneOf, optional, string, withDefault } from '../requests/fields.ts';
import { badRequest, notAuthorised, refusalOf } from '../requests/refusal.ts';
import { vhostOf } from '../requests/vhost-scope.ts';

/** A request with more deliveries, or with those of more consumers, is refused. */
const DELIVERIES_MAX = 10_000;
const CONSUMERS_MAX = 100;

const OUTCOMES = { ack: 'settle', neutral: 'neutral', requeue: 'fail', reject: 'discard', release: 'spare' } as const;

const DELIVERY = fields({
  receipt: string,
  outcome: optional(oneOf('ack', 'neutral', 'requeue', 'reject', 'release')),
  reason: withDefault('', string),
  stack_trace: optional(string),
  progress: optional(string),
  result: optional(string),
  content_type: withDefault('application/json', string),
});
type Given = ReturnType<typeof DELIVERY.read>;
type Ending = Omit<LeasedSettle, 'first' | 'last'>;

/** The deliveries that a request names of one consumer, by their numbers. Those without an ending still run. */
interface NamedLease {
  readonly receipts: Receipts;
  readonly endings: Map<number, Ending | undefined>;
  readonly progresses: Renewal['progresses'][number][];
}

function endingOf({
  outcome,
  reason: given,
  stack_trace: trace,
  result,
  content_type: contentType,
}: Given): Ending | undefined {
  if (result !== undefined && outcome !== 'ack') throw badRequest("a result needs the outcome 'ack'");
  if (Buffer.byteLength(contentType) > CONTENT_TYPE_BYTES_MAX)
    throw badRequest(`content_type has more than ${CONTENT_TYPE_BYTES_MAX} bytes`);
  if (outcome === undefined) return undefined;
  const body = result === undefined ? undefined : bytesOfBase64(result);
  const reason = failureReason(given);
  return {
    how: OUTCOMES[outcome],
    failure: reason === undefined ? undefined : { reason, stackTrace: stackTraceOf(trace) },
    result: body && { properties: encodeProperties({ contentType }), body },
  };
}

function namedLeases({ broker, caller, management }: Call, vhost: string, deliveries: readonly Given[]): NamedLease[] {
  if (deliveries.length > DELIVERIES_MAX)
    throw badRequest(`the request has ${deliveries.length} deliveries; at most ${DELIVERIES_MAX}`);
  const holder = { clusterId: broker.serverInfo.clusterId, vhost, user: caller.user };
  const leases = new Map<string, NamedLease>();
  for (const [i, delivery] of deliveries.entries()) {
    const parts = readReceipt(delivery.receipt);
    if (parts === undefined) throw badRequest(`the receipt of delivery ${i + 1} is no value of ${RECEIPT_HEADER}`);
    const { number, secret, queue } = parts;
    const { receipts, endings, progresses } = leases.getOrInsertComputed(secret + queue, () => ({
      receipts: new Receipts(holder, queue, secret),
      endings: new Map(),
      progresses: [],
    }));
    if (leases.size > CONSUMERS_MAX) throw badRequest(`the receipts belong to more than ${CONSUMERS_MAX} consumers`);
    if (receipts.textOf(number) !== delivery.receipt)
      throw notAuthorised(
        `the receipt of delivery ${i + 1} was altered, or belongs to another user, virtual host or cluster`,
      );
    if (endings.has(number)) throw badRequest(`delivery ${i + 1} repeats the receipt of an earlier one`);
    endings.set(number, endingOf(delivery));
    if (delivery.progress !== undefined)
      progresses.push({ receipt: number, text: Buffer.from(delivery.progress), percent: undefined });
  }
  const access = management.accessOf(caller.identity, vhost);
  for (const { receipts } of leases.values()) {
    const refused = access.queue('read', receipts.queue);
    if (refused !== undefined) throw refusalOf(refused);
  }
  return [...leases.values()];
}

const isPlain = ({ failure, result }: Ending): boolean => failure === undefined && result === undefined;

/** The settlements of all deliveries up to the last named one, in as few ranges as possible. */
function settlesOf({ endings }: NamedLease): LeasedSettle[] {
  const settles: LeasedSettle[] = [];
  const add = (first: number, last: number, ending: Ending): void => {
    const before = settles.at(-1);
    const continues = before?.last === first - 1 && before.how === ending.how && isPlain(before) && isPlain(ending);
    if (continues) settles[settles.length - 1] = { ...before, last };
    else settles.push({ first, last, ...ending });
  };
  let next = 1;
  for (const [number, ending] of [...endings].sort(([a], [b]) => a - b)) {
    if (number > next) add(next, number - 1, { how: 'spare' });
    if (ending !== undefined) add(number, number, ending);
    next = number + 1;
  }
  return settles;
}

/** Resolves with whether the lease exists. */
async function renew(session: BrokerSession, lease: NamedLease): Promise<boolean> {
  const { receipts, endings, progresses } = lease;
  const [{ queue, key }, begunThrough] = [receipts, Math.max(...endings.keys())];
  const renewed = await session.renewLease({ queue, key, begunThrough, progresses, settles: settlesOf(lease) });
  // The queue is deleted, or has started from an older disk and does not know these receipts.
  if (!renewed.ok && ['no-queue', 'invalid'].includes(renewed.error.code)) return false;
  return orRefuse(renewed) !== undefined;
}

/** Asks the queue's leader, without an entry in the log. */
async function hasBegun({ management }: Call, vhost: string, { receipts }: NamedLease): Promise<boolean> {
  const queue = management.topology.queue(vhost, receipts.queue);
  return queue !== undefined && orRefuse(await management.begunLeases.of(queue)).has(leaseIdOf(receipts));
}

const renewLeases = action(
  'user',
  async call => {
    const vhost = vhostOf(call);
    const leases = namedLeases(call, vhost, call.body.deliveries);
    const renewAll = (session: BrokerSession) => Promise.all(leases.map(lease => renew(session, lease)));
    const exists = await (call.body.ask
      ? Promise.all(leases.map(lease => hasBegun(call, vhost, lease)))
      : inSession(call, vhost, renewAll, { isRenewal: true }));
    const leased = leases
      .filter((_, i) => exists[i])
      .flatMap(({ receipts, endings }) => {
        const timeoutMs = call.management.consumerTimeoutMs(vhost, receipts.queue);
        const running = [...endings].filter(([, ending]) => ending === undefined);
        return running.map(([number]) => ({ receipt: receipts.textOf(number), timeout_ms: timeoutMs }));
      });
    return ok({ leased });
  },
  fields({ deliveries: listOf(DELIVERY), ask: withDefault(false, flag) }),
);

/** Every user can ask, because the permission to read the queue decides. */
export const RENEWALS = declared({
  '/warren/leases/:vhost': {
    about:
      'Renews the [leases of AMQP consumers](reference/leases.md#amqp-consumers), and settles their deliveries; with `ask`, only tells which are leased',
    POST: { ...renewLeases, bodyKind: 'message' as const },
  },
});
