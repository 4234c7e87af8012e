import { expect, it } from 'vitest';
import { text } from '../../../src/message/field-table.ts';
import { ID_HEADER, KEY_HEADER, keyOf, RUN_HEADER, SCHEDULE_HEADER } from '../../../src/message/job-key.ts';
import { callHeaders } from '../../../src/services/webhooks/call-headers.ts';

const OWN = { [KEY_HEADER]: 'k', [RUN_HEADER]: 'id' };
const CASES: [string, string, Record<string, string>, string | undefined][] = [
  ['a job with its own id', 'id', OWN, 'k'],
  ['its published retry', 'id#retry-1', OWN, 'k'],
  ['another job with its headers', 'child', OWN, undefined],
  ['a job of 1.1.0', 'k', OWN, 'k'],
  ['a run of 1.1.0', 'k', { [RUN_HEADER]: 'run', [ID_HEADER]: 'k', [SCHEDULE_HEADER]: 's' }, 'k'],
  ['a run without a key', 'run', { [SCHEDULE_HEADER]: 's' }, undefined],
];

it.each(CASES)('finds the key of %s, and sends it to webhooks', (_, messageId, values, key) => {
  expect(keyOf(messageId, name => values[name])).toBe(key);
  const headers = new Map(Object.entries(values).map(([name, value]) => [name, text(value)]));
  const message = { properties: { messageId, headers }, body: [], bodyBytes: 0, id: messageId };
  const destination = { addressHeader: undefined, keyHeader: undefined, headers: new Map(), secrets: [] };
  const sent = callHeaders('mine', { url: 'https://a.example/', login: undefined }, destination, message, 17);
  expect(sent['webhook-key']).toBe(key);
});
