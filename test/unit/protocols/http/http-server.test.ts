import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { HttpServer } from '../../../../src/protocols/http/http-server.ts';

it.each(['', '/broker', '/api'])('refuses a malformed path with the path prefix "%s"', async pathPrefix => {
  const page = { directory: '', issuer: () => undefined, sessionKey: new Uint8Array(32) };
  const http = new HttpServer({ clock: new SystemClock(), management: () => undefined, pathPrefix, page } as never);
  const server = createServer(socket => http.accept(socket));
  onTestFinished(async () => {
    server.close();
    await http.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const answer = await fetch(`http://127.0.0.1:${port}${pathPrefix}/api/queues/100%`);
  expect([answer.status, await answer.json()]).toMatchObject([400, { reason: 'the path is malformed' }]);
});
