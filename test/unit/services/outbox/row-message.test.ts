import { describe, expect, it } from 'vitest';
import { utf8Encode } from '../../../../src/lib/bytes.ts';
import { decodeProperties } from '../../../../src/message/properties.ts';
import type { ClaimedRow } from '../../../../src/services/outbox/row.ts';
import { messageIn } from '../../../../src/services/outbox/row-message.ts';
import { valueOrError } from '../../../harness/results.ts';

const NOW_MS = 1_800_000_000_000;
const ROW: ClaimedRow = {
  id: '17',
  number: 3,
  publisher: 5,
  exchange: 'orders',
  routingKey: 'paid',
  group: undefined,
  contentType: undefined,
  headers: undefined,
  messageId: undefined,
  deliverMs: undefined,
  createdMs: NOW_MS,
  bodyBytes: 1,
  body: undefined,
};

const messageOf = (row: Partial<ClaimedRow>) =>
  valueOrError(messageIn({ ...ROW, ...row }, utf8Encode('x'), { shovel: 'shop', tag: 1, nowMs: () => NOW_MS }));

function propertiesOf(row: Partial<ClaimedRow>) {
  const message = messageOf(row);
  if (typeof message === 'string') throw new Error(message);
  return decodeProperties(message.properties)!;
}

describe('the message of a row', () => {
  it('is persistent, and has an id that its row always gets again', () => {
    expect(propertiesOf({})).toMatchObject({ deliveryMode: 2, messageId: `shop.17.${NOW_MS}` });
    expect(propertiesOf({ messageId: 'mine', contentType: 'text/plain' })).toMatchObject({
      messageId: 'mine',
      contentType: 'text/plain',
    });
  });

  it('has its group and its delivery time in headers, next to those of the row', () => {
    const { headers } = propertiesOf({ group: 'DE-1', deliverMs: NOW_MS + 1_000, headers: '{"a":"b"}' });
    expect([...headers!.keys()].sort()).toEqual(['a', 'x-group', 'x-opt-delivery-time']);
  });

  it('keeps all digits of 64-bit integers in its headers', () => {
    const { headers } = propertiesOf({
      headers: '{"id":9223372036854775807,"in":[-9007199254740993],"text":"9007199254740993"}',
    });
    expect(Object.fromEntries(headers!)).toEqual({
      id: { type: 'int64', value: 9223372036854775807n },
      in: { type: 'array', value: [{ type: 'int64', value: -9007199254740993n }] },
      text: { type: 'string', value: '9007199254740993' },
    });
  });

  it.each([
    [{ headers: '[1]' }, /^headers: must be an object$/],
    [{ headers: '{' }, /headers must be JSON/],
    [{ headers: '{"id":9223372036854775808}' }, /headers: argument 'id' is an integer with more than 64 bits/],
    [{ routingKey: 'x'.repeat(256) }, /routing_key of 256 bytes/],
    [{ messageId: 'x'.repeat(256) }, /message_id/],
    [{ deliverMs: NOW_MS * 2 }, /at most a year/],
    [{ headers: '{"x-opt-deferred-time":"soon"}' }, /x-opt-deferred-time, must be at most a year/],
  ])('cannot be made of %j', (row, reason) => {
    expect(messageOf(row)).toMatch(reason);
  });
});
