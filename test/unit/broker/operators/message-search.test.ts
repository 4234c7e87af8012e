import { expect, it } from 'vitest';
import {
  type Doubt,
  isSearch,
  type MessageSearch,
  messageMatcher,
  type SoughtMessage,
} from '../../../../src/broker/operators/message-search.ts';
import { utf8Encode } from '../../../../src/lib/bytes.ts';
import { deadLetterOf } from '../../../../src/message/death-headers.ts';
import type { FieldTable } from '../../../../src/message/field-table.ts';
import { type BasicProperties, decodeProperties, encodeProperties } from '../../../../src/message/properties.ts';

const DIED_MS = 1_000_000;
const CAME_MS = 2_000_000;
const HEADERS: FieldTable = new Map([
  ['customer', { type: 'int32', value: 4711 }],
  ['shop', { type: 'string', value: 'north' }],
  ['raw', { type: 'bytes', value: utf8Encode('abc') }],
]);
const PUBLISHED: BasicProperties = { messageId: 'm-1', correlationId: 'c-1', headers: HEADERS };

function letterOf(published: BasicProperties): SoughtMessage {
  const { properties, routingKey } = deadLetterOf(encodeProperties(published), {
    queue: 'payments',
    reason: 'rejected',
    exchange: 'shop',
    routingKey: 'payment.card',
    timeMs: DIED_MS,
    deadLetterRoutingKey: 'payments.failed',
    deadLetterExchange: '',
    failure: { worker: 'worker-7', reason: 'Timeout at bank 0815' },
  });
  const body = [utf8Encode('sum: '), utf8Encode('12')];
  return { routingKey, properties: decodeProperties(properties)!, body, arrival: [CAME_MS, CAME_MS] };
}

const LETTER = letterOf(PUBLISHED);

it.each<[string, MessageSearch, boolean | Doubt]>([
  ['a header with its value', { where: { customer: '4711' } }, true],
  ['all of its headers', { where: { customer: '4711', shop: 'south' } }, false],
  ['a part of a value', { where: { customer: '471' } }, false],
  ['bytes that are text', { where: { raw: 'abc' } }, true],
  ['a header with any value', { where: { customer: '' } }, true],
  ['a header that it does not have', { where: { client: '' } }, false],
  ['a value in any header', { where: { '': '4711' } }, true],
  ['a value in no header', { where: { '': '4712' } }, false],
  ['its message id', { where: { '': 'm-1' } }, true],
  ['the id of its job', { where: { '@id': 'm-1' } }, true],
  ['a job whose id is in a header', { where: { '@id': '4711' } }, false],
  ['a job whose id is its correlation id, if it has a message id', { where: { '@id': 'c-1' } }, false],
  ['its correlation id', { where: { '': 'c-1' } }, true],
  ['its routing key', { key: 'payments.*' }, true],
  ['the key that it was published with', { key: '*.card' }, true],
  ['another key', { key: 'card' }, false],
  ['an earlier death', { beforeMs: DIED_MS }, false],
  ['a death before a time in its second', { beforeMs: DIED_MS + 1 }, 'time'],
  ['a death until now', { beforeMs: DIED_MS + 1_000 }, true],
  ['a death since then', { afterMs: DIED_MS }, true],
  ['a later death', { afterMs: DIED_MS + 1_000 }, false],
  ['its reason', { failure: { reason: 'Timeout at bank 0815' } }, true],
  ['another number', { failure: { reason: 'Timeout at bank 7' } }, 'reason'],
  ['exactly another number', { failure: { reason: 'Timeout at bank 7', isExact: true } }, false],
  ['why it died', { reason: 'rejected' }, true],
  ['another reason', { reason: 'expired' }, false],
  ['a text over the parts of its body', { text: ': 1' }, true],
  ['another text', { text: '13' }, false],
  ['a text in another case', { text: 'SUM' }, false],
  ['a text in any case', { text: 'SUM', match: 'part' }, true],
  ['a part of a value', { where: { customer: '71' }, match: 'part' }, true],
  ['another part of a value', { where: { customer: '72' }, match: 'part' }, false],
  ['a part of any header', { where: { '': 'NORT' }, match: 'part' }, true],
  ['a part of an id', { where: { '': 'M-' }, match: 'part' }, true],
  ['a part of the routing key', { where: { '': 'payments.f' }, match: 'part' }, true],
  ['a value in the body', { where: { '': 'm: 1' }, match: 'part' }, true],
  ['a part of why it failed', { where: { '': 'at bank 0815' }, match: 'part' }, true],
  ['the reason of a death in any header', { where: { '': 'reject' }, match: 'part' }, false],
  ['a part that is nowhere', { where: { '': '4712' }, match: 'part' }, false],
])('looks for %s', (_, search, isFound) => {
  expect(messageMatcher(search)(LETTER)).toBe(isFound);
  expect(isSearch(search)).toBe(true);
});

it('takes the time at which it came for that of a death which x-death does not have, or of none', () => {
  const again = letterOf(LETTER.properties);
  expect([messageMatcher({ afterMs: CAME_MS })(again), messageMatcher({ beforeMs: CAME_MS })(again)]).toEqual([
    true,
    false,
  ]);
  const alive = { ...LETTER, properties: PUBLISHED };
  expect([messageMatcher({ afterMs: CAME_MS })(alive), messageMatcher({ beforeMs: CAME_MS })(alive)]).toEqual([
    true,
    false,
  ]);
  const dated = { ...LETTER, properties: { ...PUBLISHED, timestamp: 1_000n } };
  expect(messageMatcher({ beforeMs: DIED_MS + 1_000 })(dated)).toBe(true);
});

it('means all messages without anything to look for', () => {
  expect([isSearch({}), isSearch({ where: {} }), messageMatcher({})(LETTER)]).toEqual([false, false, true]);
  expect([isSearch({ also: [{ where: {} }] }), isSearch({ also: [{}, { key: '#' }] })]).toEqual([false, true]);
});

it('finds a text of a stack trace only by a search in the whole message', () => {
  const stackTrace = 'Error: bounced\n    at send (ada@example.com)';
  const plain: SoughtMessage = { routingKey: 'mails', properties: {}, body: [], arrival: [0, 0] };
  const retry = { ...plain, standing: { isReady: false, returns: 1, stackTrace } };
  const headers: FieldTable = new Map([['x-failure-trace', { type: 'string', value: stackTrace }]]);
  const messages = [retry, { ...plain, properties: { headers } }, plain];
  expect(messages.map(messageMatcher({ where: { '': 'ADA@' }, match: 'part' }))).toEqual([true, true, false]);
  expect(messages.map(messageMatcher({ text: 'ada@' }))).toEqual([false, false, false]);
});
