import { expect, it } from 'vitest';
import type { FieldValue } from '../../../../src/message/field-table.ts';
import type { BasicProperties } from '../../../../src/message/properties.ts';
import {
  endpointSecret,
  keySecret,
  signaturesOf,
} from '../../../../src/service-definitions/shovel/webhook-signature.ts';
import { callHeaders } from '../../../../src/services/webhooks/call-headers.ts';

const ADDRESS = { url: 'https://a.example/', login: { user: 'a', password: 'b' } };
const PLAIN = { addressHeader: undefined, keyHeader: undefined, headers: new Map<string, string>(), secrets: [] };
const SECRET = 'whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw';
const SHARED = { ...PLAIN, addressHeader: 'callback', keyHeader: 'customer', secrets: [SECRET] };
const text = (value: string): FieldValue => ({ type: 'string', value });

it('has the headers of LavinMQ and of Standard Webhooks', () => {
  const headers = new Map<string, FieldValue>([
    ['a', text('b')],
    ['Count', { type: 'int64', value: 7n }],
    ['list', { type: 'array', value: [{ type: 'boolean', value: true }, { type: 'void' }] }],
    ['two words', text('left out')],
    ['lines', text('é\r\nx-evil: 1')],
  ]);
  const message = {
    properties: { contentType: 'text/plain', messageId: 'm.1', headers },
    body: [],
    bodyBytes: 0,
    id: 'm.1',
  };
  expect(callHeaders('mine', ADDRESS, PLAIN, message, 17)).toEqual({
    'user-agent': 'Warren',
    'content-length': '0',
    'content-type': 'text/plain',
    authorization: 'Basic YTpi',
    'x-shovel': 'mine',
    'x-message-id': 'm.1',
    'x-a': 'b',
    'x-count': '7',
    'x-list': '[true,null]',
    'x-lines': 'Ã©  x-evil: 1',
    'webhook-id': 'm%2E1',
    'webhook-timestamp': '17',
  });
});

const headersOf = (destination: Parameters<typeof callHeaders>[2], properties: BasicProperties) =>
  callHeaders(
    'mine',
    { ...ADDRESS, login: undefined },
    destination,
    { properties, body: [], bodyBytes: 0, id: '1' },
    17,
  );

it('signs with the secret of the shovel, of the address, or of the key', () => {
  const withKey = { headers: new Map([['customer', text('customer-17/2')]]) };
  const signed = [
    headersOf({ ...PLAIN, secrets: [SECRET] }, withKey),
    headersOf(SHARED, {}),
    headersOf(SHARED, withKey),
  ];
  const secrets = [SECRET, endpointSecret(SECRET, ADDRESS.url), keySecret(SECRET, 'customer-17/2')];
  expect(signed.map(headers => headers['webhook-signature'])).toEqual(
    secrets.map(secret => signaturesOf([secret], { id: '1', seconds: 17, body: [] })),
  );
  expect(keySecret(SECRET, ADDRESS.url)).not.toBe(endpointSecret(SECRET, ADDRESS.url));
});

it('leaves out the headers of the broker', () => {
  const own = [
    'x-death',
    'x-last-death-queue',
    'x-failure-reason',
    'x-sent-back',
    'x-mqtt-client-id',
    'CC',
    'callback',
    'customer',
  ];
  const headers = new Map([...own, 'x-event'].map(name => [name, text('a')]));
  expect(Object.keys(headersOf(SHARED, { headers })).filter(name => name.startsWith('x-'))).toEqual([
    'x-x-event',
    'x-shovel',
  ]);
});

it('no message replaces a fixed header', () => {
  const destination = {
    ...PLAIN,
    headers: new Map([
      ['authorization', 'Bearer t'],
      ['x-api-key', 'k'],
    ]),
  };
  const sent = headersOf(destination, { headers: new Map([['api-key', text('other')]]) });
  expect(sent).toMatchObject({ authorization: 'Bearer t', 'x-api-key': 'k' });
});

it.each([
  ['gzip', 'gzip'],
  ['deflate, br', 'deflate, br'],
  ['utf-8', undefined],
  ['binary', undefined],
])('the content encoding %s is sent as %s', (contentEncoding, sent) => {
  expect(headersOf(PLAIN, { contentEncoding })['content-encoding']).toBe(sent);
});
