import { splitAddress } from '../../../broker/port/connection-link.ts';
import { type ConnectionRow, connectionName } from '../../../broker/session/listing/client-listing.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { answerList } from '../requests/list-answer.ts';
import { notFound } from '../requests/refusal.ts';
import { compareTexts } from '../requests/vhost-scope.ts';
import { connectionJson } from '../rows/client-rows.ts';
import { rabbitName } from '../rows/node-names.ts';
import { meant, seen } from './clients.ts';

/** The connections with the stream protocol that the caller may see, or the one in the path. */
async function connectionsOf(call: Call): Promise<readonly ConnectionRow[]> {
  const all = seen(call, await call.management.allClients('connections')).filter(({ stream }) => stream !== undefined);
  const wanted = meant(call.path.connection);
  const rows = all.filter(row => wanted === undefined || connectionName(row) === wanted);
  if (wanted !== undefined && rows.length === 0) throw notFound(`connection '${wanted}'`);
  return rows;
}

const publishersOf = ({ stream }: ConnectionRow) =>
  stream!.publishers.map(({ id, name, ...row }) => ({ ...row, publisher_id: id, reference: name }));

const consumersOf = ({ stream }: ConnectionRow) =>
  stream!.consumers.map(({ id, isActive, lag, ...row }) => {
    const whenActive = row.properties['single-active-consumer'] === 'true' ? 'single_active' : 'up';
    return {
      ...row,
      subscription_id: id,
      offset_lag: lag,
      active: isActive,
      activity_status: isActive ? whenActive : 'waiting',
    };
  });

function connectionDetails({ management }: Call, row: ConnectionRow) {
  const { host, port } = splitAddress(row.peerAddress);
  const node = rabbitName(management.nodeName(row.owner.node));
  return { name: connectionName(row), node, user: row.user, peer_host: host, peer_port: port };
}

const listOf = <Row extends { readonly stream: string }>(rowsOf: (connection: ConnectionRow) => readonly Row[]) =>
  action('management', async (call: Call) => {
    const all = (await connectionsOf(call)).flatMap(connection => rowsOf(connection).map(row => ({ connection, row })));
    return answerList(call, {
      items: all.filter(({ row }) => row.stream === (call.path.stream ?? row.stream)),
      rowOf: ({ connection, row: { stream, ...fields } }) => ({
        ...fields,
        queue: { name: stream, vhost: connection.vhost },
        connection_details: connectionDetails(call, connection),
      }),
      nameOf: ({ row }) => row.stream,
      compare: (a, b) => compareTexts(a.row.stream, b.row.stream),
    });
  });

const connections = {
  about: 'Lists the connections that use the stream protocol of RabbitMQ',
  GET: action('management', async (call: Call) =>
    answerList(call, {
      items: await connectionsOf(call),
      rowOf: row => connectionJson(call, row),
      nameOf: connectionName,
      compare: (a, b) => compareTexts(connectionName(a), connectionName(b)),
    }),
  ),
};
const publishers = {
  about: 'Lists the publishers that use the stream protocol of RabbitMQ',
  GET: listOf(publishersOf),
};
const consumers = { about: 'Lists the consumers that use the stream protocol of RabbitMQ', GET: listOf(consumersOf) };

export const STREAM_CLIENTS = declared({
  '/stream/connections': connections,
  '/stream/connections/:vhost': connections,
  '/stream/connections/:vhost/:connection': {
    about: '`GET` returns a connection that uses the stream protocol of RabbitMQ, `DELETE` closes it',
    GET: action('management', async (call: Call) => ok(connectionJson(call, (await connectionsOf(call))[0]!))),
  },
  '/stream/publishers': publishers,
  '/stream/publishers/:vhost': publishers,
  '/stream/publishers/:vhost/:stream': publishers,
  '/stream/connections/:vhost/:connection/publishers': publishers,
  '/stream/consumers': consumers,
  '/stream/consumers/:vhost': consumers,
  '/stream/connections/:vhost/:connection/consumers': consumers,
});
