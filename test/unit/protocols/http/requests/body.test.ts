import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { BodyReader } from '../../../../../src/protocols/http/requests/body.ts';

const MEGABYTE = new Uint8Array(1_000_000).fill(0x20);
const request = (megabytes: number): IncomingMessage =>
  Object.assign(Readable.from(Array.from({ length: megabytes }, () => MEGABYTE)), { headers: {} }) as never;

it('counts definitions until their import is over', async () => {
  const bodies = new BodyReader();
  const imported = (given: IncomingMessage, work = async () => {}) =>
    bodies.during(given, () => bodies.read(given, 'definitions').then(work));
  await imported(request(40), () => expect(imported(request(30))).rejects.toMatchObject({ status: 503 }));
  await imported(request(50));
});

const sent = (type: string, body: Uint8Array): IncomingMessage =>
  Object.assign(Readable.from([body]), { headers: { 'content-type': type } }) as never;

it.each([
  ['application/x-www-form-urlencoded', 'name=m%FCller'],
  [
    'multipart/form-data; boundary=b',
    '--b\r\ncontent-disposition: form-data; name="name"\r\n\r\nm\u00fcller\r\n--b--\r\n',
  ],
])('refuses a field of %s that is no UTF-8, and changes no name', async (type, text) => {
  const body = Buffer.from(text, 'latin1');
  await expect(new BodyReader().read(sent(type, body), undefined)).rejects.toMatchObject({
    status: 400,
    message: expect.stringContaining('the field name is not valid UTF-8'),
  });
});

it('refuses what a client breaks off like any other bad request', async () => {
  const broken = Object.assign(
    Readable.from(
      (async function* () {
        yield MEGABYTE;
        throw new Error('aborted');
      })(),
    ),
    { headers: {} },
  ) as never;
  await expect(new BodyReader().read(broken, 'definitions')).rejects.toMatchObject({ status: 400 });
});

it.each([
  ['message', 'more than 100 levels', `{'a': /* " */ ${'['.repeat(100)}`],
  ['definitions', 'more than 100 levels', `{"queues":${'['.repeat(100)}`],
  ['message', 'more than 250000 values', `[${'0,'.repeat(250_000)}0]`],
  ['message', 'more than 500000 commas', `'${'"'.repeat(500_000)}'`],
  ['message', 'more than 1000 fields', 'a=&'.repeat(1_001)],
  ['anonymous', 'more than 131072 bytes', ' '.repeat(140_000)],
] as const)('refuses a body (%s) with %s', async (kind, limit, text) => {
  const read = new BodyReader().read(sent('application/x-www-form-urlencoded', Buffer.from(text)), kind);
  await expect(read).rejects.toMatchObject({ status: 400, message: expect.stringContaining(limit) });
});

it('does not count brackets in strings', async () => {
  const value = { payload: '"[{'.repeat(30_000) };
  expect(await new BodyReader().read(sent('', Buffer.from(JSON.stringify(value))), 'message')).toEqual(value);
});
