import { expect, it } from 'vitest';
import { parseDefinitions } from '../../../../src/admin/definitions/parser.ts';
import type { ImportedEntry } from '../../../../src/cli/lib/imported-definitions.ts';
import { movedDefinitions } from '../../../../src/cli/migration/moved-definitions.ts';
import {
  missingPermissions,
  planMove,
  warningsOnExport,
  warningsOnImport,
  warningsOnLinks,
} from '../../../../src/cli/migration/plan.ts';
import type { SideQueue } from '../../../../src/cli/migration/side.ts';

const DOCUMENT = {
  rabbitmq_version: '3.10.8',
  users: [
    { name: 'app', password_hash: '', tags: '' },
    { name: 'known', password_hash: '', tags: '' },
  ],
  vhosts: [{ name: '/' }, { name: 'shop' }],
  exchanges: [
    { vhost: '/', name: 'recent', type: 'x-recent-history', durable: true, auto_delete: false, arguments: {} },
  ],
  parameters: [
    {
      vhost: '/',
      component: 'shovel',
      name: 'own',
      value: { 'src-uri': 'amqp://', 'src-queue': 'a', bridge: 'to-here' },
    },
  ],
  queues: [
    { vhost: '/', name: 'lazy', durable: true, auto_delete: false, arguments: { 'x-queue-mode': 'lazy' } },
    { vhost: '/', name: 'auto', durable: true, auto_delete: true, arguments: {} },
    { vhost: 'shop', name: 'orders', durable: true, auto_delete: false, arguments: {} },
  ],
  bindings: ['lazy', 'auto', 'exclusive'].map(destination => ({
    vhost: '/',
    source: 'amq.topic',
    destination,
    destination_type: 'queue',
    routing_key: '#',
    arguments: {},
  })),
};

const queue = (name: string, more: Partial<SideQueue> = {}): SideQueue => ({
  vhost: '/',
  name,
  isStream: false,
  isOfClient: false,
  messages: 10,
  bytes: 100,
  limit: undefined,
  consumers: 0,
  isPublishedTo: false,
  ...more,
});

const namesIn = (list: unknown): unknown[] => (list as { name: string }[]).map(({ name }) => name);

it('definitions that move contain nothing that clients declare themselves, and no bridges', () => {
  const moved = movedDefinitions(DOCUMENT, { vhost: undefined, there: {} });
  expect(namesIn(moved.queues)).toEqual(['lazy', 'orders']);
  expect((moved.bindings as { destination: string }[]).map(({ destination }) => destination)).toEqual(['lazy']);
  expect(moved.parameters).toEqual([]);
});

it('those of one virtual host move alone', () => {
  const moved = movedDefinitions(DOCUMENT, { vhost: 'shop', there: {} });
  expect([namesIn(moved.vhosts), namesIn(moved.queues), moved.exchanges, moved.bindings]).toEqual([
    ['shop'],
    ['orders'],
    [],
    [],
  ]);
});

const definitionsOf = (document: object) => {
  const parsed = parseDefinitions(document, { vhost: undefined });
  if (!parsed.ok) throw new Error(parsed.error.join());
  return parsed.value;
};

it('a plan names what is different, what stays and what clients declare again, and counts the rest', () => {
  const checked: ImportedEntry[] = [
    { item: "exchange 'recent' in vhost '/'", outcome: 'unsupported', detail: 'there is no such type' },
    { item: "queue 'lazy' in vhost '/'", outcome: 'created', detail: '' },
    { item: "queue 'orders' in vhost 'shop'", outcome: 'failed', detail: 'too many' },
  ];
  const queues = [
    queue('lazy'),
    queue('auto', { isOfClient: true }),
    queue('log', { isStream: true }),
    queue('orders', { vhost: 'shop' }),
  ];
  const plan = planMove(warningsOnImport(definitionsOf(DOCUMENT), checked), queues);
  expect(plan.rows.map(({ item, verdict, why }) => `${verdict}: ${item}: ${why.slice(0, 40)}`)).toEqual([
    "left: exchange 'recent' in vhost '/': there is no such type",
    "different: queue 'lazy' in vhost '/': x-queue-mode has no effect here. Bodies ",
    "left: queue 'orders' in vhost 'shop': too many",
    'meanwhile: callers and the workers that answer them: replies do not cross: move them together',
    "client: queue 'auto' in vhost '/': the queue ends with its client, which de",
    "left: queue 'log' in vhost '/': the messages of a stream stay: have publ",
  ]);
  expect([namesIn(plan.queues), plan.messages, plan.bytes]).toEqual([['lazy'], 10, 100]);
});

it('a plan names unavailable queues, and those whose limits the messages of both sides exceed', () => {
  const limit = { messages: 1_000, bytes: undefined };
  const { rows } = planMove([], [queue('down', { messages: undefined }), queue('short', { limit })]);
  expect(rows.slice(1).map(({ item, verdict, why }) => `${verdict}: ${item}: ${why.slice(0, 35)}`)).toEqual([
    "first: queue 'down' in vhost '/': the broker does not say how many me",
    "meanwhile: queue 'short' in vhost '/': the limit of 1000 messages counts o",
  ]);
});

it('a plan says what helps a queue with an argument that is not supported', () => {
  const checked: ImportedEntry[] = [
    { item: "queue 'lazy' in vhost '/'", outcome: 'unsupported', detail: "argument 'x-new' is not supported" },
  ];
  expect(warningsOnImport(definitionsOf(DOCUMENT), checked)).toMatchObject([
    {
      verdict: 'left',
      why: expect.stringMatching(/^argument 'x-new' is not supported: declare the queue here without/),
    },
  ]);
});

it('a plan names shovels and federation links, with the commands that end them', () => {
  const parameters = [
    { vhost: '/', component: 'shovel', name: "it's", value: {} },
    { vhost: 'shop', component: 'federation-upstream', name: 'hq', value: {} },
    { vhost: 'shop', component: 'federation-upstream-set', name: 'all', value: [] },
  ];
  const itemsOf = (vhost?: string): string[] => warningsOnLinks({ parameters }, vhost).map(({ item }) => item);
  expect(itemsOf()).toEqual([
    `rabbitmqctl clear_parameter -p / shovel 'it'\\''s'`,
    'rabbitmqctl clear_parameter -p shop federation-upstream hq',
  ]);
  expect(itemsOf('shop')).toHaveLength(1);
});

it('a plan names virtual hosts in which the user of the bridges may do nothing', () => {
  const others = {
    vhosts: [{ name: '/' }, { name: 'shop' }],
    permissions: [{ user: 'admin', vhost: '/', configure: '.*', write: '.*', read: '.*' }],
  };
  expect(missingPermissions(others, 'admin', [queue('a'), queue('b', { vhost: 'shop' })])).toEqual([
    { item: "vhost 'shop'", verdict: 'first', why: "user 'admin' has no permissions there: give it all of them" },
  ]);
});

it('a plan for the way back names exchanges whose type is missing there', () => {
  const document = {
    exchanges: [{ vhost: '/', name: 'later', type: 'x-delayed-message', arguments: { 'x-delayed-type': 'direct' } }],
  };
  expect(warningsOnExport(definitionsOf(document), new Set(['direct']))).toEqual([
    { item: "exchange 'later' in vhost '/'", verdict: 'left', why: "there is no exchange type 'x-delayed-message'" },
  ]);
});

const TO_EXCHANGE = { 'src-uri': 'amqp://', 'src-queue': 'out', 'dest-uri': 'amqp://', 'dest-exchange': 'events' };
const TO_QUEUE = { 'src-uri': 'amqp://', 'src-queue': 'out', 'dest-uri': 'amqp://', 'dest-queue': 'in' };
const DROPPING = { ...TO_EXCHANGE, 'dest-unroutable': 'drop' };

it.each([
  ['RabbitMQ', 'Warren', TO_EXCHANGE, DROPPING],
  ['RabbitMQ', 'Warren', TO_QUEUE, TO_QUEUE],
  ['Warren', 'RabbitMQ', DROPPING, TO_EXCHANGE],
  ['Warren', 'Warren', TO_EXCHANGE, TO_EXCHANGE],
  ['Warren', 'Warren', DROPPING, DROPPING],
])('from %s to %s, the shovel %j becomes %j', (from, to, value, copied) => {
  const shovel = { vhost: '/', component: 'shovel', name: 's' };
  const document = { product_name: from, parameters: [{ ...shovel, value }] };
  const moved = movedDefinitions(document, { vhost: undefined, there: { product_name: to } });
  expect(moved.parameters).toEqual([{ ...shovel, value: copied }]);
});
