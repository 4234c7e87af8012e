import { connectionId } from '../../../admin/lists/connection-id.ts';
import { messageCounters } from '../../../admin/lists/counters.ts';
import { splitAddress } from '../../../broker/port/connection-link.ts';
import { readTable } from '../../../broker/records/field-table-codec.ts';
import {
  type ChannelRow,
  type ConnectionRow,
  type ConsumerRow,
  connectionName,
  type GotRow,
} from '../../../broker/session/listing/client-listing.ts';
import { ByteReader } from '../../../lib/bytes.ts';
import type { Call } from '../requests/endpoint.ts';
import { tableJson } from '../requests/json.ts';
import { counterFields } from './counter-fields.ts';
import { rabbitName } from './node-names.ts';
import { erlangTime } from './queue-row.ts';

export const channelName = (
  connection: ConnectionRow | undefined,
  { owner, channel }: ChannelRow | ConsumerRow,
): string => `${connection === undefined ? connectionId(owner) : connectionName(connection)} (${channel})`;

export function connectionJson({ management, rates }: Call, row: ConnectionRow) {
  const { owner, user, vhost, protocol, clientName, details, state, channels, connectedAtMs, link } = row;
  const peer = splitAddress(row.peerAddress);
  const local = splitAddress(link?.localAddress);
  const name = connectionName(row);
  const bytes = { recv_oct: link?.received ?? 0, send_oct: link?.sent ?? 0 };
  return {
    name,
    user,
    vhost,
    node: rabbitName(management.nodeName(owner.node)),
    state,
    channels,
    type: 'network',
    protocol,
    peer_host: peer.host,
    peer_port: peer.port,
    host: local.host,
    port: local.port,
    connected_at: connectedAtMs,
    id: connectionId(owner),
    user_provided_name: clientName,
    container_id: details?.containerId,
    client_properties: {
      product: details?.product,
      version: details?.version,
      platform: details?.platform,
      connection_name: clientName,
    },
    timeout: details?.heartbeatSeconds ?? 0,
    channel_max: details?.channelMax ?? 0,
    frame_max: details?.frameBytesMax ?? 0,
    auth_mechanism: details?.mechanism ?? 'PLAIN',
    ssl: link?.tls !== undefined,
    ssl_protocol: link?.tls?.version ?? null,
    ssl_cipher: link?.tls?.cipher ?? null,
    peer_cert_subject: null,
    peer_cert_issuer: null,
    peer_cert_validity: null,
    recv_cnt: link?.packets.received ?? 0,
    send_cnt: link?.packets.sent ?? 0,
    send_pend: link?.pending ?? 0,
    ...counterFields(bytes, rates.ratesOf(`connection ${connectionId(owner)}`, bytes)),
  };
}

const connectionDetails = (row: ConnectionRow | undefined) => {
  const { host, port } = splitAddress(row?.peerAddress);
  const name = row === undefined ? '' : connectionName(row);
  return { name, peer_host: host, peer_port: port, user_provided_name: row?.clientName };
};

export function channelJson(call: Call, row: ChannelRow, connection: ConnectionRow | undefined) {
  const { owner, traffic = {} } = row;
  const counters = messageCounters(traffic);
  return {
    name: channelName(connection, row),
    number: row.channel,
    connection_details: connectionDetails(connection),
    user: row.user,
    vhost: row.vhost,
    node: rabbitName(call.management.nodeName(owner.node)),
    state: 'running',
    consumer_count: row.consumers,
    prefetch_count: row.prefetch,
    global_prefetch_count: row.globalPrefetch,
    queues: row.queues,
    messages_unacknowledged: row.unacked,
    unacknowledged_since: sinceText(call.clock, row.heldForMs),
    messages_unconfirmed: row.unconfirmed,
    messages_uncommitted: 0,
    acks_uncommitted: 0,
    confirm: row.unconfirmed > 0 || traffic.confirmed !== undefined,
    transactional: false,
    message_stats: counterFields(
      counters,
      call.rates.ratesOf(`channel ${connectionId(owner)} ${row.channel}`, counters),
    ),
  };
}

function channelDetails(
  management: Call['management'],
  row: ConsumerRow | ChannelRow,
  connection: ConnectionRow | undefined,
) {
  const { name, ...peer } = connectionDetails(connection);
  return {
    name: channelName(connection, row),
    number: row.channel,
    connection_name: name,
    node: rabbitName(management.nodeName(row.owner.node)),
    user: connection?.user ?? '',
    ...peer,
  };
}

/** The deliveries to the consumers of a queue, by channel. */
export function deliveriesJson(
  { management, rates }: Call,
  rows: readonly (ConsumerRow & { readonly connection: ConnectionRow | undefined })[],
) {
  const channels = new Map<string, (typeof rows)[number][]>();
  for (const row of rows) channels.getOrInsertComputed(`${connectionId(row.owner)} ${row.channel}`, () => []).push(row);
  return [...channels].map(([key, consumers]) => {
    const [first] = consumers;
    const counters = { deliver_get: 0, deliver: 0, deliver_no_ack: 0, ack: 0 };
    for (const { autoAck, delivered = 0, unacked } of consumers) {
      counters.deliver_get += delivered;
      counters[autoAck ? 'deliver_no_ack' : 'deliver'] += delivered;
      if (!autoAck) counters.ack += delivered - unacked;
    }
    const stats = counterFields(counters, rates.ratesOf(`deliveries ${first!.vhost} ${first!.queue} ${key}`, counters));
    return { channel_details: channelDetails(management, first!, first!.connection), stats };
  });
}

const SECOND_MS = 1_000;

/** Rounded to seconds, because nodes check their clients only periodically. */
const sinceText = (clock: Call['clock'], forMs: number | undefined): string | undefined =>
  forMs === undefined ? undefined : erlangTime(Math.floor((clock.wallMs() - forMs) / SECOND_MS) * SECOND_MS);

const untilText = (clock: Call['clock'], forMs: number | undefined): string | undefined =>
  forMs === undefined ? undefined : erlangTime(Math.round((clock.wallMs() + forMs) / SECOND_MS) * SECOND_MS);

/** A client that holds messages of a queue without a consumer. */
export const getterJson = (
  { management, clock }: Call,
  row: ChannelRow,
  { unacked, heldForMs }: GotRow,
  connection: ConnectionRow | undefined,
) => ({
  channel_details: channelDetails(management, row, connection),
  messages_unacknowledged: unacked,
  unacknowledged_since: sinceText(clock, heldForMs),
});

export function consumerJson({ management, clock }: Call, row: ConsumerRow, connection: ConnectionRow | undefined) {
  return {
    consumer_tag: row.tag,
    queue: { name: row.queue, vhost: row.vhost },
    channel_details: channelDetails(management, row, connection),
    ack_required: !row.autoAck,
    exclusive: row.exclusive,
    prefetch_count: row.prefetch,
    messages_unacknowledged: row.unacked,
    unacknowledged_since: sinceText(clock, row.heldForMs),
    messages_succeeded: row.outcomes.succeeded,
    messages_failed: row.outcomes.failed,
    active: row.active,
    rests_until: untilText(clock, row.restsForMs),
    activity_status: !row.active ? 'waiting' : row.singleActiveOf === undefined ? 'up' : 'single_active',
    arguments: tableJson(readTable(new ByteReader(row.arguments))),
    consumer_timeout: row.timeoutMs,
    offset_lag: row.lag,
  };
}
