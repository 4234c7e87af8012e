import { connectionId } from '../../../admin/lists/connection-id.ts';
import type { ConnectionOwner } from '../../../broker/records/topology-records.ts';
import { keyOfWorker, nameOfWorker } from '../../../broker/session/consuming/suspended-workers.ts';
import {
  type ChannelRow,
  type ConnectionRow,
  type ConsumerRow,
  connectionName,
} from '../../../broker/session/listing/client-listing.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { answerList, answerWhole } from '../requests/list-answer.ts';
import { badRequest, notAuthorised, notFound, unavailable } from '../requests/refusal.ts';
import { compareTexts, visible } from '../requests/vhost-scope.ts';
import { channelJson, channelName, connectionJson, consumerJson, getterJson } from '../rows/client-rows.ts';

const CLOSED_TOGETHER = 100;

/** Without the tag `monitoring`, users see only their own connections and channels. */
export function seen<Row extends { readonly user: string; readonly vhost: string }>(call: Call, rows: readonly Row[]) {
  const { caller } = call;
  const isMonitor = caller.has('monitoring');
  const own = isMonitor ? rows : rows.filter(({ user }) => user === caller.user);
  // With the tag `monitoring`, users also see clients in vhosts where they have no permission.
  return isMonitor && call.path.vhost === undefined ? own : visible(call, own);
}

const connectionsOf = async (call: Call): Promise<readonly ConnectionRow[]> =>
  seen(call, await call.management.allClients('connections'));

const answerConnections = (call: Call, items: readonly ConnectionRow[]) =>
  answerList(call, {
    items,
    rowOf: row => connectionJson(call, row),
    nameOf: connectionName,
    otherNameOf: ({ clientName }) => clientName,
    compare: (a, b) => compareTexts(connectionName(a), connectionName(b)),
  });

const listConnections = action('management', async (call: Call) => answerConnections(call, await connectionsOf(call)));

const listConnectionsOfUser = action('management', async (call: Call) => {
  const rows = await connectionsOf(call);
  return answerConnections(
    call,
    rows.filter(({ user }) => user === call.path.user),
  );
});

/** Names of connections contain spaces, which some clients encode as in a form. */
export const meant = (name: string | undefined): string | undefined => name?.replaceAll('+', ' ');

/** Clients of two nodes may have the same name if they are behind proxies on the same machines as the nodes. */
async function connectionsNamed({ management, path }: Call): Promise<readonly ConnectionRow[]> {
  const rows = await management.allClients('connections');
  const wanted = meant(path.connection);
  return rows.filter(one => connectionName(one) === wanted || connectionId(one.owner) === wanted);
}

async function findConnection(call: Call): Promise<ConnectionRow> {
  const [row] = await connectionsNamed(call);
  if (row === undefined) throw notFound(`connection '${call.path.connection}'`);
  if (row.user !== call.caller.user && !call.caller.has('monitoring')) {
    throw notAuthorised('User not authorised to access object');
  }
  return row;
}

async function closeConnection(call: Call, { owner, user }: ConnectionRow): Promise<void> {
  if (user !== call.caller.user && !call.caller.has('administrator')) {
    throw notAuthorised('User not authorised to access object');
  }
  const given = call.query.reason ?? call.headers['x-reason'];
  const reason = typeof given === 'string' && given !== '' ? given : 'Closed via management plugin';
  const outcome = await call.management.closeConnection(connectionId(owner), reason);
  if (outcome === 'unreachable') throw unavailable('the node of the connection does not answer');
}

const closeOne = action('management', async (call: Call) => {
  const { length } = await connectionsNamed(call);
  if (length > 1) {
    throw badRequest(`${length} connections have this name; close one by its id with 'warren connections close'`);
  }
  const row = await findConnection(call);
  const suspendSeconds = suspendSecondsOf(call);
  if (suspendSeconds !== undefined && !call.caller.has('administrator')) {
    throw notAuthorised('Only administrators may suspend a client');
  }
  const reason = suspendSeconds ? await whyNotSuspended(call, row) : undefined;
  if (suspendSeconds !== undefined && reason === undefined) {
    await call.management.lists.suspendWorker(nameOfWorker(row), suspendSeconds * 1_000);
  }
  await closeConnection(call, row);
  return reason === undefined ? NO_CONTENT : ok({ suspended: false, reason });
});

/** A client cannot be suspended if it is not distinguishable from others after it has connected again. */
async function whyNotSuspended({ management }: Call, row: ConnectionRow): Promise<string | undefined> {
  const name = nameOfWorker(row);
  const [key, id] = [keyOfWorker(name), connectionId(row.owner)];
  let others = 0;
  // The cached list may lack workers that have just connected.
  for await (const { rows } of management.clients('connections')) {
    others += rows.filter(one => keyOfWorker(nameOfWorker(one)) === key && connectionId(one.owner) !== id).length;
  }
  if (others === 0) return undefined;
  const same = `${others === 1 ? 'another connection has' : `${others} other connections have`} the same name (${name.worker}), user (${name.user}) and host (${name.host})`;
  return `${same}, and would be suspended, too; give each worker a name of its own`;
}

/** The seconds in the query; undefined if there are none. */
function suspendSecondsOf({ query: { rest } }: Call): number | undefined {
  if (rest === undefined) return undefined;
  if (!/^\d{1,5}$/.test(rest)) throw badRequest(`rest is '${rest}'; it must be a number of seconds up to 99999`);
  return Number(rest);
}

const closeAllOfUser = action('management', async (call: Call) => {
  const rows = await call.management.allClients('connections');
  const own = rows.filter(({ user }) => user === call.path.user);
  for (let at = 0; at < own.length; at += CLOSED_TOGETHER) {
    await Promise.all(own.slice(at, at + CLOSED_TOGETHER).map(row => closeConnection(call, row)));
  }
  return NO_CONTENT;
});

type Connections = ReadonlyMap<string, ConnectionRow>;

const byId = async ({ management }: Call): Promise<Connections> =>
  new Map((await management.allClients('connections')).map(row => [connectionId(row.owner), row]));

const connectionOf = (connections: Connections, { owner }: { readonly owner: ConnectionOwner }) =>
  connections.get(connectionId(owner));

async function answerChannels(call: Call, isWanted: (row: ChannelRow) => boolean) {
  const connections = await byId(call);
  const nameOf = (row: ChannelRow): string => channelName(connectionOf(connections, row), row);
  return answerList(call, {
    items: seen(call, await call.management.allClients('channels')).filter(isWanted),
    rowOf: row => channelJson(call, row, connectionOf(connections, row)),
    nameOf,
    otherNameOf: row => connectionOf(connections, row)?.clientName,
    compare: (a, b) => compareTexts(nameOf(a), nameOf(b)),
  });
}

const listChannels = action('management', (call: Call) => answerChannels(call, () => true));

const listChannelsOfConnection = action('management', async (call: Call) => {
  const id = connectionId((await findConnection(call)).owner);
  return answerChannels(call, ({ owner }) => connectionId(owner) === id);
});

const NEWER_AMQP = 'AMQP 1-0';

/** The sessions of a connection with AMQP 1.0, each with the links on which it receives messages. */
const listSessions = action('management', async (call: Call) => {
  const { owner, protocol } = await findConnection(call);
  if (protocol !== NEWER_AMQP) throw badRequest('connection does not use AMQP 1.0');
  const id = connectionId(owner);
  const isOfConnection = (row: { readonly owner: ConnectionOwner }): boolean => connectionId(row.owner) === id;
  const consumers = (await call.management.allClients('consumers')).filter(isOfConnection);
  const sessions = (await call.management.allClients('channels')).filter(isOfConnection);
  return ok(
    sessions.map(({ channel, unacked }) => ({
      channel_number: channel,
      outgoing_unsettled_map_size: unacked,
      outgoing_links: consumers
        .filter(row => row.channel === channel)
        .map(({ tag, queue }) => ({ link_name: tag, queue_name: queue })),
    })),
  );
});

const showChannel = action('management', async (call: Call) => {
  const connections = await byId(call);
  const rows = seen(call, await call.management.allClients('channels'));
  const row = rows.find(one => channelName(connectionOf(connections, one), one) === meant(call.path.channel));
  if (row === undefined) throw notFound(`channel '${call.path.channel}'`);
  const [id, connection] = [connectionId(row.owner), connectionOf(connections, row)];
  const consumers = (await call.management.allClients('consumers')).filter(
    ({ owner, channel }) => channel === row.channel && connectionId(owner) === id,
  );
  return ok({
    ...channelJson(call, row, connection),
    consumer_details: consumers.map(consumer => consumerJson(call, consumer, connection)),
  });
});

/** Returns all consumers of the cluster, each with its connection. */
export async function allConsumers(call: Call): Promise<readonly ConnectedConsumer[]> {
  const connections = await byId(call);
  const rows = await call.management.allClients('consumers');
  return rows.map(row => ({ ...row, connection: connectionOf(connections, row) }));
}

/** Returns the clients with unacknowledged messages that they got from the queue without a consumer. */
export async function gettersOf(call: Call, queue: { readonly vhost: string; readonly name: string }) {
  const connections = await byId(call);
  const channels = (await call.management.allClients('channels')).filter(({ vhost }) => vhost === queue.vhost);
  return channels.flatMap(row =>
    (row.got ?? [])
      .filter(got => got.queue === queue.name)
      .map(got => getterJson(call, row, got, connectionOf(connections, row))),
  );
}

interface ConnectedConsumer extends ConsumerRow {
  readonly connection: ConnectionRow | undefined;
}

const listConsumers = action('management', async (call: Call) => {
  const rows = (await allConsumers(call)).map(row => ({ ...row, user: row.connection?.user ?? '' }));
  return answerWhole(call, {
    items: seen(call, rows),
    rowOf: row => consumerJson(call, row, row.connection),
    nameOf: ({ tag }) => tag,
    compare: (a, b) => compareTexts(a.queue, b.queue) || compareTexts(a.tag, b.tag),
  });
});

const allConnections = { about: 'Lists the connections to all nodes', GET: listConnections };
const allChannels = { about: 'Lists the channels of all connections', GET: listChannels };

const everyConsumer = { about: 'Lists the consumers of all channels', GET: listConsumers };

export const CLIENTS = declared({
  '/connections': allConnections,
  '/vhosts/:vhost/connections': allConnections,
  '/connections/:connection': {
    about:
      '`GET` returns a connection; `DELETE` closes it, and with `?rest=600` also suspends deliveries to its client for 600 seconds, even if it reconnects',
    GET: action('management', async (call: Call) => ok(connectionJson(call, await findConnection(call)))),
    DELETE: closeOne,
  },
  '/connections/:connection/channels': { about: 'Lists the channels of a connection', GET: listChannelsOfConnection },
  '/connections/:connection/sessions': { about: 'Lists the sessions of an AMQP 1.0 connection', GET: listSessions },
  '/connections/username/:user': {
    about: '`GET` lists the connections of a user, `DELETE` closes them',
    GET: listConnectionsOfUser,
    DELETE: closeAllOfUser,
  },
  '/channels': allChannels,
  '/vhosts/:vhost/channels': allChannels,
  '/channels/:channel': { about: 'Returns a channel, with its consumers', GET: showChannel },
  '/consumers': everyConsumer,
  '/consumers/:vhost': everyConsumer,
});
