import { assert } from '../../lib/assert.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import type { BrokerError } from './broker-error.ts';

/** The maximum length of an AMQP short string: names of exchanges, queues and virtual hosts, and routing keys. */
export const NAME_BYTES_MAX = 255;
export const RESERVED_PREFIX = 'amq.';
export const DEFAULT_VHOST = '/';
export const DEFAULT_EXCHANGE = '';
/** The name of the default exchange in permissions and paths. Its real name is empty. */
export const DEFAULT_EXCHANGE_ALIAS = 'amq.default';
/** Receives copies of traced messages. Clients can only bind to it. */
export const TRACE_EXCHANGE = 'amq.rabbitmq.trace';
/** RabbitMQ can publish its log there. In Warren, it gets no messages, and is created when a client first declares or binds it. */
export const LOG_EXCHANGE = 'amq.rabbitmq.log';
/** Receives events about clients and declarations if the configuration enables it. Clients can only bind to it. */
export const EVENT_EXCHANGE = 'amq.rabbitmq.event';
/** The pseudo queue for the channel's own replies (RabbitMQ, "Direct Reply-to"). With a dot and a token, it is the queue of one channel. */
export const REPLY_QUEUE = 'amq.rabbitmq.reply-to';
export const REPLY_QUEUE_PREFIX = `${REPLY_QUEUE}.`;

/** The prefix of queue names that the broker has generated. */
export const GENERATED_PREFIX = 'amq.gen-';
const GENERATED_BYTES = 16;
const BASE64_URL = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** `what` is the beginning of the text: `queue name of 300 bytes; at most 255`. */
export function checkNameLength(what: string, name: string): BrokerError | undefined {
  // A UTF-16 unit has at most three bytes in UTF-8, so short names need not be encoded.
  if (name.length * 3 <= NAME_BYTES_MAX) return undefined;
  const bytes = utf8Encode(name).length;
  if (bytes <= NAME_BYTES_MAX) return undefined;
  return { code: 'invalid', text: `${what} of ${bytes} bytes; at most ${NAME_BYTES_MAX}` };
}

/** Like `checkNameLength`, for a name that must not be empty. */
export const checkName = (what: string, name: string): BrokerError | undefined =>
  name === '' ? { code: 'invalid', text: `${what} is empty` } : checkNameLength(what, name);

/** RabbitMQ's error for a client that declares something under `amq.`. */
export function checkNotReserved(kind: 'exchange' | 'queue', name: string): BrokerError | undefined {
  if (!name.startsWith(RESERVED_PREFIX)) return undefined;
  return { code: 'access-refused', text: `${kind} name '${name}' contains reserved prefix 'amq.*'` };
}

/** RabbitMQ removes carriage returns and line feeds from names that are declared, bound or deleted. */
export function withoutLineBreaks(name: string): string {
  return name.includes('\n') || name.includes('\r') ? name.replace(/[\r\n]/g, '') : name;
}

/** `amq.gen-` and 16 random bytes as 22 characters of URL-safe base64. */
export function generatedQueueName(random: Uint8Array): string {
  assert(random.length === GENERATED_BYTES, () => `${random.length} random bytes; ${GENERATED_BYTES} wanted`);
  let name = GENERATED_PREFIX;
  for (let at = 0; at < GENERATED_BYTES; at += 3) {
    const bits = (random[at]! << 16) | ((random[at + 1] ?? 0) << 8) | (random[at + 2] ?? 0);
    const characters = at + 3 <= GENERATED_BYTES ? 4 : 2;
    for (let i = 0; i < characters; i++) name += BASE64_URL[(bits >> (18 - 6 * i)) & 63];
  }
  return name;
}

/** The queue for the replies to one channel. It has the form of RabbitMQ's names: an owner, a dot, and padded base64. */
export const replyQueueName = (generated: string): string =>
  `${REPLY_QUEUE_PREFIX}warren.${generated.slice(GENERATED_PREFIX.length)}==`;

/** The object as in RabbitMQ's texts: `queue 'q' in vhost '/'`. */
export const described = (kind: 'exchange' | 'queue', vhost: string, name: string): string =>
  `${kind} '${name}' in vhost '${vhost}'`;
