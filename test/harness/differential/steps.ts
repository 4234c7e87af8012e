import { type Step, USER_PASSWORD } from './session.ts';
import type { Table, Value } from './wire.ts';

/** The names, values and steps from which programs are made. */

export type Choices<T> = Readonly<Record<string, readonly T[]>>;

export const S = (value: string): Value => ['S', value];
export const I = (value: number): Value => ['I', value];
const utf8 = (text: string): string => Buffer.from(text).toString('latin1');
export const VALUES: readonly Value[] = [
  ...['b', 'B', 's', 'u', 'I', 'i', 'l', 'f', 'd', 'T'].map((type): Value => [type, 100]),
  I(0),
  I(1),
  I(-1),
  I(255),
  I(256),
  I(2 ** 31 - 1),
  ['l', 2 ** 32],
  ['l', 315360000001],
  ['l', '9223372036854775807'],
  ['d', 1.5],
  ['D', [0, 100]],
  S('100'),
  S(''),
  S('true'),
  S('word'),
  ['x', 'word'],
  ['t', true],
  ['t', false],
  ['V', null],
  ['A', []],
  ['A', [S('a')]],
  ['F', {}],
];
export const ODD_NAMES = [
  ' ~',
  'a b~',
  'a/b~',
  'a\nb~',
  'a~\r\n',
  'a\tb~',
  'a\0b~',
  utf8('ü€😀~'),
  '\xff\xfe~',
  `${'n'.repeat(248)}~`,
  'amq.~',
  'amq~',
  'AMQ.~',
  'amq.gen-~',
  '#.*~',
  '"\\~',
  '%2F~',
  '../~',
  'warren.~',
  'mqtt-subscription-~',
  'amq.rabbitmq.reply-to',
  'amq.rabbitmq.reply-to.~',
  '',
];
/** RabbitMQ's arguments, each with right values. */
export const QUEUE_ARGS: Choices<Value> = {
  'x-message-ttl': [I(600000), I(0)],
  'x-expires': [I(600000), I(700000)],
  'x-max-length': [I(2), I(1), I(0)],
  'x-max-length-bytes': [I(5), I(1000)],
  'x-overflow': ['reject-publish', 'drop-head', 'reject-publish-dlx'].map(S),
  'x-dead-letter-exchange': [S('e2~'), S('')],
  'x-dead-letter-routing-key': [S('q3~'), S('a')],
  'x-dead-letter-strategy': ['at-least-once', 'at-most-once'].map(S),
  'x-max-priority': [I(5), I(10)],
  'x-single-active-consumer': [
    ['t', true],
    ['t', false],
  ],
  'x-delivery-limit': [I(1), I(0), I(20)],
  'x-queue-mode': ['lazy', 'default'].map(S),
  'x-queue-version': [I(2), I(1)],
  'x-consumer-timeout': [I(600000), I(700000)],
  'x-queue-leader-locator': ['balanced', 'client-local', 'random', 'least-leaders'].map(S),
  'x-queue-master-locator': ['min-masters', 'client-local'].map(S),
  'x-max-in-memory-length': [I(10), I(20)],
  'x-max-in-memory-bytes': [I(10), I(20)],
  'x-quorum-initial-group-size': [I(3), I(1)],
  'x-quorum-target-group-size': [I(3), I(1)],
  'x-max-age': ['7D', '168h', '1Y'].map(S),
  'x-stream-max-segment-size-bytes': [I(1e6), I(2e6)],
  'x-stream-filter-size-bytes': [I(32), I(64)],
  'x-initial-cluster-size': [I(3), I(1)],
  'x-ha-policy': [S('all'), S('nodes')],
  'x-queue-type': ['classic', 'quorum', 'rabbit_classic_queue', 'rabbit_quorum_queue', 'undefined', 'Quorum'].map(S),
  owner: [S('a'), S('b')],
  'x-max-retries': [I(3), I(5)],
};
export const CONSUMER_ARGS: Choices<Value> = {
  'x-priority': [I(5), I(0)],
  'x-cancel-on-ha-failover': [['t', true]],
  'x-consumer-timeout': [I(600000)],
  'x-stream-offset': ['first', 'next', 'last', '1h'].map(S),
  'x-stream-filter': [S('a')],
  'x-stream-match-unfiltered': [['t', true]],
  'x-credit': [['F', { credit: I(1), drain: ['t', false] }]],
  'x-other': [],
};
export const EXCHANGE_ARGS: Choices<Value> = {
  'alternate-exchange': [S('e2~'), S('e3~')],
  'hash-header': [S('h')],
  'hash-property': [S('message_id')],
  'x-delayed-type': [S('direct')],
  'x-expires': [I(1000)],
  'x-ha-policy': [S('all')],
  owner: [S('a'), S('b')],
};
export const PROPS: Choices<unknown> = {
  expiration: [
    '600000',
    '0',
    '',
    '-1',
    '-0',
    '+600000',
    '0600000',
    '600000.0',
    ' 600000',
    '6e5',
    'soon',
    '4294967296',
    '315360000000',
    '315360000001',
  ],
  userId: ['guest', '', 'other'],
  deliveryMode: [2, 1, 0, 3],
  priority: [1, 9, 0, 255],
  timestamp: [0, 1700000000, 1700000000000, '18446744073709551615'],
  replyTo: ['q2~', '', 'amq.rabbitmq.reply-to', 'amq.rabbitmq.reply-to.x'],
  messageId: ['id', '', '\xff'],
  correlationId: ['c', '', '\xff\0'],
  contentType: ['text/plain', '', utf8('ü')],
  contentEncoding: ['gzip', ''],
  type: ['t', ''],
  appId: ['a'],
  clusterId: ['c'],
};
export const HEADERS = [
  'h',
  '',
  'x-other',
  'CC',
  'BCC',
  'x-death',
  'x-delay',
  'x-delivery-count',
  'x-first-death-queue',
  'x-last-death-reason',
  'x-received-from',
  'x-stream-offset',
  'x-stream-filter-value',
  'x-deduplication-header',
  'x-opt-delivery-time',
  'x-acquired-count',
];
export const TYPES = ['direct', 'fanout', 'topic', 'headers'];
export const KEYS = [
  'a',
  'b',
  'a.b',
  '',
  'a.b.c',
  '.',
  'a.',
  '.a',
  'a..b',
  '*',
  '#',
  'a.*',
  'a.#',
  '#.b',
  '*.*',
  '#.#',
  '*.#',
  'a*',
  'A',
];

/** RabbitMQ's keys of policies, each with a right value. */
export const POLICY_KEYS: Readonly<Record<string, number | string>> = {
  'message-ttl': 600000,
  expires: 600000,
  'max-length': 5,
  'max-length-bytes': 500,
  overflow: 'reject-publish',
  'dead-letter-exchange': 'e',
  'dead-letter-routing-key': 'k',
  'dead-letter-strategy': 'at-least-once',
  'alternate-exchange': 'e',
  'delivery-limit': 5,
  'consumer-timeout': 600000,
  'queue-mode': 'lazy',
  'queue-version': 2,
  'queue-leader-locator': 'balanced',
  'queue-master-locator': 'min-masters',
  'max-age': '7D',
  'max-in-memory-length': 5,
  'max-in-memory-bytes': 500,
  'target-group-size': 3,
  'initial-cluster-size': 3,
  'stream-max-segment-size-bytes': 1e6,
  'stream-filter-size-bytes': 32,
  'ha-mode': 'all',
};

/** An empty `type` is the default one. */
export const queue = (type: string, args: Table = {}, name = 'q1~'): Step => ({
  op: 'queue.declare',
  queue: name,
  durable: true,
  args: { ...(type && { 'x-queue-type': S(type) }), ...args },
});
export const exchange = (type: string, args: Table = {}, name = 'e1~'): Step => ({
  op: 'exchange.declare',
  exchange: name,
  type,
  durable: true,
  args,
});
export const publish = (props: Step['props'] = {}, key = 'q1~', to = ''): Step => ({
  op: 'basic.publish',
  exchange: to,
  key,
  mandatory: true,
  props,
  body: 'm',
});
export const bind = (key: string, args: Table = {}, name = 'q1~', to = 'e1~'): Step => ({
  op: 'queue.bind',
  queue: name,
  exchange: to,
  key,
  args,
});
export const get = (name = 'q1~'): Step => ({ op: 'basic.get', queue: name });
export const consume = (args: Table = {}, name = 'q1~'): Step => ({
  op: 'basic.consume',
  queue: name,
  consumer: 'c1',
  args,
});
export const prefetch = (count: number): Step => ({ op: 'basic.qos', count });
export const count = (name = 'q1~'): Step => ({ op: 'queue.declare', queue: name, passive: true });
export const http = (method: string, path: string, json?: unknown): Step => ({ op: 'http', method, path, json });
export const deadLettersTo = (name: string): Table => ({
  'x-dead-letter-exchange': S(''),
  'x-dead-letter-routing-key': S(name),
});
export const REJECT: Step = { op: 'basic.reject', tag: 'last' };
export const WAIT: Step = { op: 'wait' };
export const PUT_USER = http('PUT', 'users/u~', { password: USER_PASSWORD, tags: '' });
