/**
 * A worker needs two calls of the HTTP API, and can make them over AMQP, by publishing to the default exchange: `amq.lease` renews leases
 * (design rule R41), and `amq.job-queue` makes a queue a job queue. The HTTP API's handlers serve them. So both protocols have the same
 * limits and permissions, and this file only passes the request and the reply along.
 *
 * The channel waits for the reply, so it has one request at a time.
 */

import type { Identity } from '../../broker/port/identity.ts';
import { DEFAULT_EXCHANGE, REPLY_QUEUE } from '../../broker/port/names.ts';
import { concatBytes, utf8Decode, utf8Encode } from '../../lib/bytes.ts';
import type { FieldValue } from '../../message/field-table.ts';
import { decodeProperties, encodeProperties } from '../../message/properties.ts';
import { type AmqpError, amqpError } from './amqp-error.ts';
import { AmqpPublish } from './amqp-publish.ts';
import type { ChannelContext } from './channel-context.ts';
import { toAmqpError } from './error-text.ts';

const RENEWAL_KEY = 'amq.lease';
const JOB_QUEUE_KEY = 'amq.job-queue';
/** The server capability for `amq.job-queue`, and for deliveries that a consumer postpones (`announced-reasons.ts`). */
export const KNOWS_JOB_QUEUES = 'warren.job_queues';
/**
 * The name of the server capability which announces that lease renewals are accepted. A client can also set it as a message's `type`,
 * which marks the message as a renewal even if a queue named `amq.lease` exists.
 */
export const TAKES_RENEWALS = 'warren.amq.lease';

/** A request to the HTTP API. `path` is the path below `/api/`. */
export interface HttpCall {
  readonly method: 'POST' | 'PUT';
  readonly path: string;
  readonly body: Uint8Array;
}

/** The HTTP API's response: its status code and its JSON body. */
export interface ApiResponse {
  readonly status: number;
  readonly json: string;
}

export type AskApi = (
  client: { readonly identity: Identity; readonly peerAddress: string },
  call: HttpCall,
) => Promise<ApiResponse>;

/** Copies the body, because its buffers are reused (design rule R20). The body for `amq.job-queue` is the name of the queue. */
export function callOf(vhost: string, request: Pick<AmqpPublish, 'routingKey' | 'body'>): HttpCall {
  const encodedVhost = encodeURIComponent(vhost.toWellFormed());
  if (request.routingKey === RENEWAL_KEY)
    return { method: 'POST', path: `warren/leases/${encodedVhost}`, body: concatBytes(request.body) };
  const queue = encodeURIComponent(nameIn(request));
  return { method: 'PUT', path: `warren/job-queues/${encodedVhost}/${queue}`, body: new Uint8Array(0) };
}

/** More than the longest name of a queue, so a name that is cut is still refused. */
const NAME_READ_BYTES = 1_024;
/** Empty if the body is not UTF-8, because no path can have such a name. */
function nameIn({ body }: Pick<AmqpPublish, 'body'>): string {
  const name = utf8Decode(concatBytes(body).subarray(0, NAME_READ_BYTES));
  return name.isWellFormed() ? name : '';
}

const OK = 200;
const NOT_AUTHORISED = 401;

/** Whether a publish with this routing key is a request. If an import of definitions has created a queue with that name, it goes there. */
export const takesRequest = ({ askApi, session }: ChannelContext, key: string): boolean =>
  (key === RENEWAL_KEY || key === JOB_QUEUE_KEY) && askApi !== undefined && session.queueId(key) === undefined;

/** Whether the message's `type` marks it as a renewal. That works even if a queue named `amq.lease` exists. */
export const hasRenewalType = (
  { askApi }: ChannelContext,
  { exchange, routingKey, properties }: AmqpPublish,
): boolean =>
  routingKey === RENEWAL_KEY &&
  exchange === DEFAULT_EXCHANGE &&
  askApi !== undefined &&
  decodeProperties(properties)?.type === TAKES_RENEWALS;

/**
 * Makes the call, and sends the reply to the request's `replyTo`. If the client cannot get a reply there, it does nothing and returns
 * an error. `decided` is called with the outcome before the reply is sent.
 */
export function replyToRequest(
  context: ChannelContext,
  request: AmqpPublish,
  decided: (isAccepted: boolean) => void,
): AmqpError | undefined {
  const key = request.routingKey;
  if (key === JOB_QUEUE_KEY && nameIn(request) === '')
    return amqpError('precondition-failed', `${key}: the body must be the name of a queue, in UTF-8`);
  const { replyTo, correlationId } = decodeProperties(request.properties)!;
  const reply = new AmqpPublish();
  reply.exchange = DEFAULT_EXCHANGE;
  reply.routingKey = replyTo ?? '';
  if (replyTo === REPLY_QUEUE) {
    if (context.replyTo === undefined) return amqpError('precondition-failed', 'fast reply consumer does not exist');
  } else if (replyTo) {
    // Check that the client itself may publish to `replyTo`. Otherwise it could use requests to write to any queue.
    const refused = context.session.checkPublish(reply);
    if (refused !== undefined) return toAmqpError(refused);
  }
  context.wait(context.askApi!(request), response => {
    decided(response.status === OK);
    if (!replyTo) {
      if (response.status !== OK) context.fail(refusalOf(key, response));
      return;
    }
    const headers = new Map<string, FieldValue>([['status', { type: 'int32', value: response.status }]]);
    const body = utf8Encode(response.json);
    const correlation = correlationId === undefined ? {} : { correlationId };
    reply.properties = encodeProperties({ contentType: 'application/json', ...correlation, headers });
    reply.body.push(body);
    reply.bodyBytes = body.length;
    if (replyTo === REPLY_QUEUE) context.deliverReply(reply);
    // Drop the reply if this node has lost contact with the cluster, and so must not publish. The client then repeats the request.
    else if (context.broker.mayFinish) context.session.publish(reply);
  });
  return undefined;
}

function refusalOf(key: string, { status, json }: ApiResponse): AmqpError {
  const { reason } = JSON.parse(json) as { readonly reason: string };
  return amqpError(status === NOT_AUTHORISED ? 'access-refused' : 'precondition-failed', `${key}: ${reason}`);
}
