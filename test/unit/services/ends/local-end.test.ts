import { beforeEach, expect, it } from 'vitest';
import { EMPTY_TABLE, type FieldValue } from '../../../../src/message/field-table.ts';
import { decodeProperties, encodeProperties } from '../../../../src/message/properties.ts';
import { parseShovel } from '../../../../src/service-definitions/shovel/definition.ts';
import { messageOf, openLocalTarget } from '../../../../src/services/ends/local-end.ts';
import { begin, Client, gateway, service } from '../../../harness/broker/session-client.ts';

beforeEach(() => begin());

const text = (value: string): FieldValue => ({ type: 'string', value });

/** Other brokers take these: the headers mean nothing there. */
it.each<readonly [string, ReadonlyMap<string, FieldValue>]>([
  ['a time in seconds', new Map([['x-opt-delivery-time', { type: 'int64', value: 1_700_000_000n }]])],
  ['a time in words', new Map([['x-opt-delivery-time', text('tomorrow')]])],
  ['a time in ten years', new Map([['x-opt-delivery-time', { type: 'int64', value: BigInt(Date.now() * 2) }]])],
  ['no list of copies', new Map([['CC', text('orders')]])],
  ['more than a frame takes', new Map([['note', text('x'.repeat(200_000))]])],
])('a message with %s arrives as it is', async (_, headers) => {
  const reader = await Client.connect();
  await reader.declare('q', { arguments: EMPTY_TABLE });
  const value = { 'src-uri': 'amqp://', 'src-queue': 'a', 'dest-uri': 'amqp://', 'dest-queue': 'q' };
  const parsed = parseShovel('s', value);
  if (!parsed.ok) throw new Error(parsed.error.join());
  const { destination } = parsed.value;
  const address = { kind: 'local', vhost: '/', login: undefined, shown: '' } as const;
  const nothing = { held: () => {}, lost: () => {} };
  const opening = openLocalTarget({ broker: service, name: 'test' }, address, destination, nothing);
  await gateway.settle();
  const opened = await opening;
  if (!opened.ok) throw new Error(opened.error);
  const decided = new Promise<string | undefined>(resolve => {
    const properties = encodeProperties({ headers });
    opened.value.publish({ exchange: '', routingKey: 'q', properties, body: [], bodyBytes: 0 }, resolve);
  });
  await gateway.settle();
  expect(await decided).toBeUndefined();
  const got = await gateway.answer(reader.session.get({ queue: 'q', autoAck: true, consumer: 1 }));
  if (!got.ok || got.value.empty) throw new Error('nothing arrived');
  expect(decodeProperties(messageOf(got.value.delivery).properties)?.headers).toEqual(headers);
});
