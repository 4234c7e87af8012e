import type { Schema } from '../../../src/protocols/http/open-api.ts';
import type { Call } from './scene.ts';

/** The requests of the earlier release's OpenAPI document that concern one virtual host: each field alone with each wrong value. */

interface Operation {
  readonly requestBody?: { readonly content: { readonly 'application/json': { readonly schema: Schema } } };
}
export interface OpenApi {
  readonly paths: Record<string, Record<string, Operation>>;
}

const WRONG = [undefined, null, true, 'true', '', '7', 0, 1, -1, 1.5, 2 ** 53, [], {}];

/** Good values by the names of fields and of the parameters of paths. Any other required value is `a`. */
const GOOD: Readonly<Record<string, unknown>> = {
  queue: 'orders',
  queues: ['orders'],
  names: ['orders'],
  ids: ['a'],
  exchange: 'shop',
  source: 'shop',
  destination: 'orders',
  to: 'jobs',
  user: 'guest',
  limit: 'max-queues',
  type: 'fanout',
  durable: true,
  arguments: { 'x-max-length': 5 },
  pattern: '.*',
  definition: { 'max-length': 5, 'message-ttl': 3_600_000 },
  settings: { 'delivery-limit': 3, track: '1h' },
  properties: { message_id: 'a', headers: { a: 1 } },
  payload_encoding: 'string',
  encoding: 'auto',
  ackmode: 'ack_requeue_false',
  action: 'purge',
  count: 1,
  value: 9,
  every: '1h',
  per_second: 5,
};

/** These requests stream, or take away what the comparison needs. */
const LEFT_OUT = /\/events$|^DELETE \/(vhosts|permissions)|\/deletion\/protection/;

function* variants(base: object, names: readonly string[]): Generator<object> {
  for (const name of [...names, 'unknown']) {
    for (const value of WRONG) yield { ...base, [name]: value };
    const inner: unknown = Reflect.get(base, name);
    if (inner?.constructor === Object)
      for (const value of variants(inner, Object.keys(inner))) yield { ...base, [name]: value };
  }
}

function bodiesOf({ requestBody }: Operation): (object | undefined)[] {
  if (requestBody === undefined) return [undefined];
  const { properties = {}, required = [] } = requestBody.content['application/json'].schema;
  const names = Object.keys(properties);
  const given = names.filter(name => name in GOOD || required.includes(name));
  const base = Object.fromEntries(given.map(name => [name, GOOD[name] ?? 'a']));
  return [base, ...variants(base, names)];
}

function pathOf(route: string): string {
  const declares = /^PUT \/\w+\/\{vhost\}\/\{(queue|exchange)\}$/.test(route);
  const queue = route.includes('/job-queues/') ? 'jobs' : route.endsWith('/redrive') ? 'orders.failed' : 'orders';
  const values: Record<string, unknown> = declares ? {} : { ...GOOD, queue };
  return route.split(' ')[1]!.replace(/\{(?!vhost)(\w+)\}/g, (_, name) => String(values[name] ?? 'a'));
}

export function* httpCalls({ paths }: OpenApi): Generator<Call> {
  for (const [template, item] of Object.entries(paths))
    for (const method of ['GET', 'PUT', 'POST', 'DELETE']) {
      const [route, operation] = [`${method} ${template}`, item[method.toLowerCase()]];
      if (operation === undefined || !route.includes('{vhost}') || LEFT_OUT.test(route)) continue;
      const path = pathOf(route);
      for (const body of bodiesOf(operation))
        yield {
          text: `${method} ${path} ${JSON.stringify(body) ?? ''}`,
          async run({ http, vhost }) {
            const { status, text } = await http.ask(method, `/api${path.replace('{vhost}', vhost)}`, body);
            if (status >= 400) throw new Error(`${status} ${text}`);
          },
        };
    }
}
