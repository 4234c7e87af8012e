import { expect, it } from 'vitest';
import { messageGroupsOf, publishIdsOf } from '../../../../../src/broker/session/publishing/publish-ids.ts';
import { partitionKeyOf } from '../../../../../src/broker/session/publishing/targets.ts';
import { utf8Encode } from '../../../../../src/lib/bytes.ts';
import { digestOf } from '../../../../../src/lib/digest.ts';
import type { FieldValue } from '../../../../../src/message/field-table.ts';
import { encodeProperties } from '../../../../../src/message/properties.ts';

const idOf = (field: FieldValue) =>
  publishIdsOf({ headers: () => new Map([['id', field]]) }, encodeProperties({}), ['id'])?.[0]?.digest;

it.each<[FieldValue, string | undefined]>([
  [{ type: 'string', value: '42' }, '42'],
  [{ type: 'bytes', value: utf8Encode('42') }, '42'],
  [{ type: 'int64', value: 42n }, '42'],
  [{ type: 'uint8', value: 42 }, '42'],
  [{ type: 'double', value: 4.2 }, '4.2'],
  [{ type: 'decimal', scale: 1, value: 42 }, '4.2'],
  [{ type: 'boolean', value: true }, 'true'],
  [{ type: 'void' }, undefined],
  [{ type: 'string', value: '' }, undefined],
  [{ type: 'bytes', value: new Uint8Array(0) }, undefined],
  [{ type: 'array', value: [] }, undefined],
  [{ type: 'table', value: new Map() }, undefined],
])('takes %o for the id %s', (field, id) => {
  expect(idOf(field)).toEqual(id === undefined ? undefined : digestOf(utf8Encode(id)));
});

it('takes the property or, where there is none, a header for the message id', () => {
  const headers = () => new Map([['message-id', { type: 'string', value: 'header' } as const]]);
  const digest = (id: string) => [{ header: 'message-id', digest: digestOf(utf8Encode(id)) }];
  const of = (properties: object) => publishIdsOf({ headers }, encodeProperties(properties), ['message-id']);
  expect(of({ messageId: 'property' })).toEqual(digest('property'));
  expect(of({})).toEqual(digest('header'));
});

it('puts a message with nothing in the header into no group', () => {
  const groupsOf = (field: FieldValue) =>
    messageGroupsOf({ headers: () => new Map([['account', field]]) }, ['account']);
  expect(groupsOf({ type: 'string', value: 'a' })).toMatchObject([{ header: 'account' }]);
  expect(groupsOf({ type: 'string', value: '' })).toBeUndefined();
  expect(groupsOf({ type: 'void' })).toBeUndefined();
});

it('tells groups apart that had one number before, and keeps their partition', () => {
  const groupsOf = (value: string) =>
    messageGroupsOf({ headers: () => new Map([['account', { type: 'string', value }]]) }, ['account'])!;
  const [one, other] = [groupsOf('customer-33931'), groupsOf('customer-70211')];
  const partitionOf = (messageGroups: typeof one) => partitionKeyOf({ messageGroups }, { groupHeader: 'account' });
  expect(other).not.toEqual(one);
  expect([partitionOf(one), partitionOf(other)]).toEqual([one[0]!.number >>> 0, one[0]!.number >>> 0]);
});
