import { type BindingRow, bindingRowsOfExchange, bindingRowsOfQueue } from '../../../admin/lists/topology-rows.ts';
import type { FieldTable } from '../../../message/field-table.ts';
import { inSession, orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, created, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { fields, string, table, withDefault } from '../requests/fields.ts';
import { answerWhole } from '../requests/list-answer.ts';
import { notFound } from '../requests/refusal.ts';
import { compareTexts, exchangeNamed, vhostOf, visible } from '../requests/vhost-scope.ts';
import { bindingJson, bindingNamed, propertiesKey } from '../rows/binding-row.ts';

const compareRows = (a: BindingRow, b: BindingRow): number =>
  compareTexts(a.vhost, b.vhost) ||
  compareTexts(a.source, b.source) ||
  compareTexts(a.destination, b.destination) ||
  compareTexts(a.routingKey, b.routingKey);

export const answerBindings = (call: Call, rows: readonly BindingRow[]) =>
  answerWhole(call, { items: rows, rowOf: bindingJson, nameOf: ({ routingKey }) => routingKey, compare: compareRows });

const listBindings = action('management', async (call: Call) => {
  const vhost = call.path.vhost === undefined ? undefined : vhostOf(call);
  const rows: BindingRow[] = [];
  for await (const page of call.management.bindings(vhost)) rows.push(...page);
  return answerBindings(call, visible(call, rows));
});

/** The two ends in a path such as `/bindings/:vhost/e/:source/q/:destination`. */
interface Ends {
  readonly vhost: string;
  readonly source: string;
  readonly destination: string;
  readonly kind: 'queue' | 'exchange';
}

function endsOf(call: Call, kind: Ends['kind']): Ends {
  const { source, destination } = call.path;
  return { vhost: vhostOf(call), source: exchangeNamed(source!), destination: destination!, kind };
}

/** Returns the bindings between two ends. As in RabbitMQ, there are none if an end is missing. */
function rowsBetween({ management: { topology } }: Call, { vhost, source, destination, kind }: Ends): BindingRow[] {
  const queue = kind === 'queue' ? topology.queue(vhost, destination) : undefined;
  const target = kind === 'exchange' ? topology.exchange(vhost, destination) : undefined;
  if ((queue ?? target) === undefined) return [];
  const rows =
    queue === undefined
      ? bindingRowsOfExchange(topology, target!.record, 'destination')
      : bindingRowsOfQueue(topology, queue);
  return rows.filter(row => row.source === source);
}

const listBetween = (kind: Ends['kind']) =>
  action('management', (call: Call) => answerBindings(call, rowsBetween(call, endsOf(call, kind))));

const bind = (kind: Ends['kind']) =>
  action(
    'management',
    async call => {
      const ends = endsOf(call, kind);
      const { vhost, source, destination } = ends;
      const { routing_key: routingKey, arguments: given } = call.body;
      await change(call, ends, { routingKey, arguments: given }, 'bind');
      const row = { vhost, source, destination, destinationType: kind, routingKey, arguments: given, queue: undefined };
      // Clients use the last part as the key, still encoded.
      return created(`${encodeURIComponent(destination)}/${encodeURIComponent(propertiesKey(row))}`);
    },
    fields({ routing_key: withDefault('', string), arguments: table }),
  );

function findBinding(call: Call, kind: Ends['kind']): { readonly ends: Ends; readonly row: BindingRow } {
  const ends = endsOf(call, kind);
  const row = bindingNamed(rowsBetween(call, ends), call.path.key!);
  if (row === undefined) throw notFound(`binding '${call.path.key}' there`);
  return { ends, row };
}

const showBinding = (kind: Ends['kind']) =>
  action('management', (call: Call) => ok(bindingJson(findBinding(call, kind).row)));

const unbind = (kind: Ends['kind']) =>
  action('management', async (call: Call) => {
    const { ends, row } = findBinding(call, kind);
    await change(call, ends, row, 'unbind');
    return NO_CONTENT;
  });

function change(
  call: Call,
  { vhost, source, destination, kind }: Ends,
  binding: { readonly routingKey: string; readonly arguments: FieldTable },
  how: 'bind' | 'unbind',
): Promise<void> {
  const { routingKey, arguments: table } = binding;
  const toQueue = { queue: destination, exchange: source, routingKey, arguments: table };
  const toExchange = { destination, source, routingKey, arguments: table };
  return inSession(call, vhost, async session => {
    if (kind === 'queue') orRefuse(await session[`${how}Queue`](toQueue));
    else orRefuse(await session[`${how}Exchange`](toExchange));
  });
}

const allBindings = { about: 'Lists all bindings, or those of a virtual host', GET: listBindings };

export const BINDINGS = declared({
  '/bindings': allBindings,
  '/bindings/:vhost': allBindings,
  '/bindings/:vhost/e/:source/q/:destination': {
    about: '`GET` lists the bindings between an exchange and a queue, `POST` adds one',
    GET: listBetween('queue'),
    POST: bind('queue'),
  },
  '/bindings/:vhost/e/:source/q/:destination/:key': {
    about: '`GET` returns a binding between an exchange and a queue, `DELETE` removes it',
    GET: showBinding('queue'),
    DELETE: unbind('queue'),
  },
  '/bindings/:vhost/e/:source/e/:destination': {
    about: '`GET` lists the bindings between two exchanges, `POST` adds one',
    GET: listBetween('exchange'),
    POST: bind('exchange'),
  },
  '/bindings/:vhost/e/:source/e/:destination/:key': {
    about: '`GET` returns a binding between two exchanges, `DELETE` removes it',
    GET: showBinding('exchange'),
    DELETE: unbind('exchange'),
  },
});
