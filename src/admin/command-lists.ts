import type { Identity } from '../broker/port/identity.ts';
import { readTable } from '../broker/records/field-table-codec.ts';
import { ByteReader } from '../lib/bytes.ts';
import { connectionId } from './lists/connection-id.ts';
import { inPages } from './lists/pages.ts';
import type { Management } from './management.ts';

/** Some rows of a list, or the name of a node that did not answer. */
export interface ListPage<Row> {
  readonly rows: Row[];
  readonly silentNodes: string[];
}

/** Converts the items of each page to rows. Empty pages of nodes are left out. */
export async function* listed<Item, Row>(
  pages: AsyncIterable<readonly Item[] | { readonly rows: readonly Item[]; readonly silentNode: string | undefined }>,
  rowOf: (item: Item) => Row,
): AsyncGenerator<ListPage<Row>> {
  for await (const page of pages) {
    const { rows, silentNode } = 'rows' in page ? page : { rows: page, silentNode: undefined };
    if (silentNode !== undefined) yield { rows: rows.map(rowOf), silentNodes: [silentNode] };
    else if (rows.length > 0) yield { rows: rows.map(rowOf), silentNodes: [] };
  }
}

/**
 * The lists of `warren ... list`, for the HTTP API and the released methods of gRPC. Users with the tag `monitoring` see them for all
 * virtual hosts, so they have fewer fields than the lists of RabbitMQ's API. Clients are read from all nodes, never from a cache.
 */
export const COMMAND_LISTS = {
  vhosts: (management: Management) =>
    listed(management.accessRecords('vhost'), ({ vhost: name, description, tags, limits, isLeaving }) => {
      const { connectionsMax: maxConnections, queuesMax: maxQueues } = limits;
      return { name, description, tags: [...tags], maxConnections, maxQueues, isLeaving };
    }),
  exchanges: (management: Management, only?: string) =>
    listed(management.exchanges(only), exchange => {
      const { vhost, name, type, durable, autoDelete, internal, arguments: table } = exchange;
      const { policy } = management.parameters.ofExchange(exchange);
      return { vhost, name, type, durable, autoDelete, internal, arguments: table, policy };
    }),
  bindings: (management: Management, only?: string) => listed(management.bindings(only), ({ queue, ...row }) => row),
  connections: (management: Management, only?: string) =>
    listed(management.clients('connections', only), ({ owner, details, ...row }) => {
      const { user, vhost, protocol, peerAddress, clientName, state, channels, connectedAtMs } = row;
      const { product, version, platform, heartbeatSeconds, channelMax, frameBytesMax: frameMax } = details ?? {};
      const place = { id: connectionId(owner), node: management.nodeName(owner.node), user, vhost, peerAddress };
      const client = { protocol, clientName, product, version, platform, heartbeatSeconds, channelMax, frameMax };
      return { ...place, ...client, state, channels, connectedAtMs: Math.trunc(connectedAtMs) };
    }),
  channels: (management: Management, only?: string) =>
    listed(management.clients('channels', only), ({ owner, channel: number, ...row }) => {
      const { user, vhost, consumers, unacked, unconfirmed, prefetch, globalPrefetch } = row;
      const place = { connection: connectionId(owner), number, node: management.nodeName(owner.node), user, vhost };
      return { ...place, consumers, unacked, unconfirmed, prefetch, globalPrefetch };
    }),
  consumers: (management: Management, only?: string) =>
    listed(management.consumers(only), ({ owner, autoAck, outcomes, ...row }) => {
      const { vhost, queue, tag, channel, exclusive, prefetch, active, unacked, heldForMs, clientName } = row;
      const place = { vhost, queue, tag, connection: connectionId(owner), channel, clientName };
      const work = { active, unacked, heldForMs, succeeded: outcomes?.succeeded, failed: outcomes?.failed };
      const table = readTable(new ByteReader(row.arguments));
      return { ...place, ...work, ackRequired: !autoAck, exclusive, prefetch, arguments: table };
    }),
  shovels: async function* (management: Management, only: string | undefined, identity: Identity) {
    const sight = management.sightOf(identity);
    const shovels = (await management.shovels.list()).filter(({ vhost }) => vhost === (only ?? vhost));
    yield* listed(
      inPages(shovels, async () => {}),
      shovel => {
        const { vhost, name, state, reason, sourceUri = '', destinationUri = '', run } = sight.shovel(shovel);
        const { node, forwarded, pending, push } = run ?? {};
        const calls = { callsPerSecond: push?.callsPerSecond, endpointsResting: push?.restingCount };
        const dropped = shovel.definition?.destination.dropsUnroutable ? run?.dropped : undefined;
        return { vhost, name, state, reason, sourceUri, destinationUri, node, forwarded, dropped, pending, ...calls };
      },
    );
  },
};

export type ListRow<Name extends keyof typeof COMMAND_LISTS> =
  ReturnType<(typeof COMMAND_LISTS)[Name]> extends AsyncIterable<ListPage<infer Row>> ? Row : never;
