import { bindingRowsOfExchange } from '../../../admin/lists/topology-rows.ts';
import type { PolicyWords } from '../../../admin/parameters/parameter-administration.ts';
import type { ExchangeRecord } from '../../../broker/records/topology-records.ts';
import { inSession, orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, created, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { condition, fields, flag, string, table, withDefault } from '../requests/fields.ts';
import { tableJson } from '../requests/json.ts';
import { answerList } from '../requests/list-answer.ts';
import { columnsOf, picked } from '../requests/list-query.ts';
import { notFound } from '../requests/refusal.ts';
import { compareNames, exchangeNamed, vhostOf, visible } from '../requests/vhost-scope.ts';
import { counterFields } from '../rows/counter-fields.ts';
import { answerBindings } from './bindings.ts';
import { PUBLISH } from './messages.ts';

/** Returns a function that creates the rows of these exchanges, with message rates. */
async function rowsOf(call: Call, records: readonly ExchangeRecord[]) {
  const traffic = await call.management.exchangeTraffic(records);
  return (record: ExchangeRecord) => {
    const { published = 0, routed = 0, dropped = 0, returned = 0, lostKeys } = traffic.get(record.id) ?? {};
    const counters = {
      publish_in: published,
      publish_out: routed,
      drop_unroutable: dropped,
      return_unroutable: returned,
    };
    const rates = call.rates.ratesOf(`exchange ${record.id}`, counters);
    const lost = lostKeys === undefined || lostKeys.length === 0 ? {} : { unroutable_keys: lostKeys };
    return { ...exchangeJson(call, record), message_stats: counterFields(counters, rates), ...lost };
  };
}

const exchangeJson = ({ management }: Call, record: ExchangeRecord) => ({
  name: record.name,
  vhost: record.vhost,
  type: record.type,
  durable: record.durable,
  auto_delete: record.autoDelete,
  internal: record.internal,
  arguments: tableJson(record.arguments),
  ...policiesJson(management.parameters.ofExchange(record)),
});

const policiesJson = ({ policy, additivePolicies }: PolicyWords) => ({
  policy: policy ?? null,
  additive_policies: additivePolicies,
});

function findExchange(call: Call): ExchangeRecord {
  const [vhost, name] = [vhostOf(call), exchangeNamed(call.path.exchange!)];
  const found = call.management.topology.exchange(vhost, name);
  if (found === undefined) throw notFound({ code: 'no-exchange', vhost, name });
  return found.record;
}

const listExchanges = action('management', (call: Call) => {
  let rowOf: Awaited<ReturnType<typeof rowsOf>>;
  return answerList(call, {
    items: visible(call, call.management.topology.exchanges(call.path.vhost)),
    rowOf: record => rowOf(record),
    nameOf: ({ name }) => name,
    compare: compareNames,
    prepare: async records => {
      rowOf = await rowsOf(call, records);
    },
  });
});

const showExchange = action('management', async (call: Call) => {
  const record = findExchange(call);
  const row = (await rowsOf(call, [record]))(record);
  const columns = columnsOf(call.query);
  return ok(picked(row, columns));
});

const declareExchange = action(
  'management',
  async call => {
    const vhost = vhostOf(call);
    const name = exchangeNamed(call.path.exchange!);
    const isThere = call.management.topology.exchange(vhost, name) !== undefined;
    const { auto_delete: autoDelete, ...properties } = call.body;
    const request = { name, passive: false, autoDelete, ...properties };
    await inSession(call, vhost, async session => orRefuse(await session.declareExchange(request)));
    return isThere ? NO_CONTENT : created();
  },
  fields({
    type: withDefault('direct', string),
    durable: withDefault(false, flag),
    auto_delete: withDefault(false, flag),
    internal: withDefault(false, flag),
    arguments: table,
  }),
);

const deleteExchange = action('management', async (call: Call) => {
  const exchange = findExchange(call);
  const { vhost, name } = exchange;
  const request = { name, ifUnused: condition(call.query, 'if-unused') };
  orRefuse(await call.management.removals.checkContainer({ vhost, exchange }, call.query.shown));
  await inSession(call, vhost, async session => orRefuse(await session.deleteExchange(request)));
  return NO_CONTENT;
});

const previewRemoval = action('management', async (call: Call) => {
  const exchange = findExchange(call);
  return ok(orRefuse(await call.management.removals.ofContainer({ vhost: exchange.vhost, exchange })));
});

/** As in RabbitMQ, a missing exchange is no error. */
const listBindingsOf = (end: 'source' | 'destination') =>
  action('management', (call: Call) => {
    const { topology } = call.management;
    const exchange = topology.exchange(vhostOf(call), exchangeNamed(call.path.exchange!));
    return answerBindings(call, exchange === undefined ? [] : bindingRowsOfExchange(topology, exchange.record, end));
  });

const allExchanges = { about: 'Lists all exchanges, or those of a virtual host', GET: listExchanges };

export const EXCHANGES = declared({
  '/exchanges': allExchanges,
  '/exchanges/:vhost': allExchanges,
  '/exchanges/:vhost/:exchange': {
    about: '`GET` returns an exchange, `PUT` declares it, `DELETE` deletes it',
    GET: showExchange,
    PUT: declareExchange,
    DELETE: deleteExchange,
  },
  '/warren/exchanges/:vhost/:exchange/removal': {
    about: '[Counts the delayed messages](reference/http-api.md#dry-runs) that would be deleted with an exchange',
    GET: previewRemoval,
  },
  '/exchanges/:vhost/:exchange/publish': { about: 'Publishes a message, and answers when it is stored', POST: PUBLISH },
  '/exchanges/:vhost/:exchange/bindings/source': {
    about: 'Lists the bindings whose source is this exchange',
    GET: listBindingsOf('source'),
  },
  '/exchanges/:vhost/:exchange/bindings/destination': {
    about: 'Lists the bindings whose destination is this exchange',
    GET: listBindingsOf('destination'),
  },
});
