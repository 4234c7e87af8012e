/** The headers of events, with the names and forms of RabbitMQ's plugin `rabbitmq_event_exchange`. */

import { erlangTerm, typeWord } from '../../message/erlang-term.ts';
import { type FieldTable, type FieldValue, text } from '../../message/field-table.ts';
import { QUEUE_TYPE, queueType } from '../arguments/queue-type.ts';
import { splitAddress } from '../port/connection-link.ts';
import {
  type ConnectionOwner,
  declaredArguments,
  type ExchangeRecord,
  type QueueRecord,
} from '../records/topology-records.ts';
import { type ConnectionRow, connectionName } from '../session/listing/client-listing.ts';

/** Headers without a value are left out. */
export type Headers = Readonly<Record<string, string | number | boolean | FieldTable | string[] | undefined>>;

/** RabbitMQ lists the entries of a table as Erlang terms. */
const entryText = ([name, field]: readonly [string, FieldValue]): FieldValue =>
  text(`{${erlangTerm(text(name))},${typeWord(field)},${erlangTerm(field)}}`);

function fieldOf(value: NonNullable<Headers[string]>): FieldValue {
  if (typeof value === 'string') return text(value);
  if (typeof value === 'boolean') return { type: 'boolean', value };
  if (typeof value === 'number') return { type: 'int64', value: BigInt(Math.round(value)) };
  return { type: 'array', value: Array.isArray(value) ? value.map(text) : Array.from(value, entryText) };
}

export const tableOf = (headers: Headers): FieldTable =>
  new Map(Object.entries(headers).flatMap(([name, value]) => (value === undefined ? [] : [[name, fieldOf(value)]])));

/** Stands for the id of an Erlang process, by which programs relate the events of a connection or of a channel. */
export const pidOf = ({ node, incarnation, connection }: ConnectionOwner, session = 0): string =>
  `<${node}.${incarnation}.${connection}.${session}>`;

/** Erlang's words for the parts of OpenSSL's name of a cipher suite, such as `TLS_AES_256_GCM_SHA384` or `ECDHE-RSA-AES128-SHA256`. */
export function tlsHeaders({ version, cipher: suite } = { version: '', cipher: '' }): Headers {
  const words = suite.toLowerCase().replace(/-|(?<=aes)(?=\d)/g, '_');
  const [, exchange = 'rsa', cipher, mode, hash] =
    /^(?:(.+)_)?(aes_\d+|chacha20)_(gcm|ccm|poly1305)?(.*)$/.exec(words) ?? [];
  return {
    ssl_protocol: version.toLowerCase(),
    ssl_key_exchange: cipher ? exchange.replace('tls', 'any') : '',
    ssl_cipher: cipher ? `${cipher}_${mode ?? 'cbc'}` : words,
    ssl_hash: mode ? 'aead' : (hash ?? ''),
  };
}

/** An IPv4 address is a tuple. */
const hostText = (host: string): string =>
  host.replace(/^(?:ipv4:|::ffff:)?(\d+)\.(\d+)\.(\d+)\.(\d+)$/, '{$1,$2,$3,$4}');

/** The headers that both events of a connection have. */
export function connectionHeaders(row: ConnectionRow, node: string): Headers {
  const { clientName, details } = row;
  const { product, version, platform } = details ?? {};
  return {
    name: connectionName(row),
    pid: pidOf(row.owner),
    node,
    user_provided_name: clientName,
    client_properties: tableOf({ connection_name: clientName, product, version, platform }),
  };
}

export function newConnectionHeaders(row: ConnectionRow, node: string): Headers {
  const { user, vhost, protocol, details, link } = row;
  const [own, peer] = [splitAddress(link?.localAddress), splitAddress(row.peerAddress)];
  return {
    ...connectionHeaders(row, node),
    type: 'network',
    protocol: protocol.replace(/^AMQP (.+)$/, (_, version: string) => `{${version.replaceAll('-', ',')}}`),
    host: hostText(own.host),
    port: own.port,
    peer_host: hostText(peer.host),
    peer_port: peer.port,
    ssl: link?.tls !== undefined,
    ...tlsHeaders(link?.tls),
    peer_cert_issuer: '',
    peer_cert_subject: '',
    peer_cert_validity: '',
    auth_mechanism: details?.mechanism,
    user,
    vhost,
    timeout: details?.heartbeatSeconds,
    frame_max: details?.frameBytesMax,
    channel_max: details?.channelMax,
    connected_at: row.connectedAtMs,
  };
}

export const queueHeaders = ({ name, vhost, arguments: table }: QueueRecord): Headers => ({
  name,
  vhost,
  type: `rabbit_${queueType(table)}_queue`,
});

/** As by default in RabbitMQ, a classic queue is said to live on `node`, where it was declared. */
export const newQueueHeaders = (queue: QueueRecord, node: string): Headers => ({
  ...queueHeaders(queue),
  durable: queue.durable,
  auto_delete: queue.autoDelete,
  exclusive: queue.exclusiveOwner !== undefined,
  ...(queueType(queue.arguments) === 'classic' && { owner_pid: '', leader: node, members: [node] }),
  ...(queue.exclusiveOwner && { owner_pid: pidOf(queue.exclusiveOwner) }),
  arguments: new Map(declaredArguments(queue)).set(QUEUE_TYPE, text(queueType(queue.arguments))),
});

export const newExchangeHeaders = (exchange: ExchangeRecord, policy = ''): Headers => ({
  name: exchange.name,
  vhost: exchange.vhost,
  type: exchange.type,
  durable: exchange.durable,
  auto_delete: exchange.autoDelete,
  internal: exchange.internal,
  arguments: exchange.arguments,
  policy,
});
