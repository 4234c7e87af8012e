import { expect, it } from 'vitest';
import { persistentByDefault } from '../../../src/message/delivery-mode.ts';
import { text } from '../../../src/message/field-table.ts';
import { type BasicProperties, encodeProperties } from '../../../src/message/properties.ts';

it.each<BasicProperties>([
  {},
  { deliveryMode: 1 },
  { priority: 3 },
  { contentType: 'a', contentEncoding: 'b', headers: new Map([['c', text('d')]]), messageId: 'e' },
])('adds only a missing delivery mode to %j', properties => {
  expect(persistentByDefault(encodeProperties(properties))).toEqual(
    encodeProperties({ deliveryMode: 2, ...properties }),
  );
});
