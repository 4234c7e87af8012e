import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { HttpServer } from '../../../../src/protocols/http/http-server.ts';

/** Starts a server, and returns its port. */
async function serve(pathPrefix = ''): Promise<number> {
  const page = { directory: '', issuer: () => undefined, sessionKey: new Uint8Array(32) };
  const http = new HttpServer({ clock: new SystemClock(), management: () => undefined, pathPrefix, page } as never);
  const server = createServer(socket => http.accept(socket));
  onTestFinished(async () => {
    server.close();
    await http.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

it.each(['', '/broker', '/api'])('refuses a malformed path with the path prefix "%s"', async pathPrefix => {
  const port = await serve(pathPrefix);
  const answer = await fetch(`http://127.0.0.1:${port}${pathPrefix}/api/queues/100%`);
  expect([answer.status, await answer.json()]).toMatchObject([400, { reason: 'the path is malformed' }]);
});

const HEADERS_BYTES_MAX = 128 * 1024;

it.each([
  ['input that is not HTTP', 400, 'Bad Request', 'Client Error', 'no request\r\n\r\n'],
  [
    'too large headers',
    431,
    'Request Header Fields Too Large',
    'Exceeded maximum allowed HTTP header size',
    `GET / HTTP/1.1\r\nx: ${'a'.repeat(HEADERS_BYTES_MAX)}`,
  ],
])('answers %s with %i, and closes the connection', async (_, statusCode, error, message, request) => {
  const socket = connect(await serve(), '127.0.0.1');
  socket.write(request);
  const [head, body = ''] = (await text(socket)).split('\r\n\r\n');
  expect(head?.split('\r\n')).toEqual([
    `HTTP/1.1 ${statusCode} ${error}`,
    `Content-Length: ${body.length}`,
    'Content-Type: application/json',
  ]);
  expect(JSON.parse(body)).toEqual({ error, message, statusCode });
});
