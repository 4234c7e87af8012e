import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { create } from '@bufbuild/protobuf';
import { Server, ServerCredentials, type ServerWritableStream, type sendUnaryData, status } from '@grpc/grpc-js';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Link } from '../../../src/client/link/link.ts';
import { AdminService, type CallApiRequest, type CallApiResponse } from '../../../src/gen/warren/v1/admin_pb.ts';
import { grpcMethod, METHODS } from '../../../src/grpc-wire/service-methods.ts';
import { SystemClock } from '../../../src/lib/clock.ts';

const { callApi } = AdminService.method;

/** A link with a timeout of five seconds, to a node that keeps the first request for nine seconds and then fails. */
async function linkToFailingNode(): Promise<Link> {
  let aheadMs = 0;
  const clock = new (class extends SystemClock {
    override monotonicMs = (): number => super.monotonicMs() + aheadMs;
  })();
  const server = new Server();
  const answer = (call: ServerWritableStream<CallApiRequest, CallApiResponse>): void => {
    if (aheadMs === 0) call.emit('error', { code: status.UNAVAILABLE });
    else call.write(create(callApi.output, { body: Buffer.from('"done"') }), () => call.end());
    aheadMs = 9_000;
  };
  const hello = (_: unknown, reply: sendUnaryData<unknown>): void => reply(null, create(METHODS.describeQueue.output));
  server.addService({ answer: grpcMethod(callApi), hello: grpcMethod(METHODS.describeQueue) }, { answer, hello });
  const port = await new Promise(resolve =>
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, bound) => resolve(bound)),
  );
  const options = { login: 'guest:guest', vhost: '/', name: undefined, tls: undefined, timeoutMs: 5_000 };
  const link = new Link({ ...options, addresses: [`127.0.0.1:${port}`] }, clock);
  onTestFinished(() => {
    link.close();
    server.forceShutdown();
  });
  return link;
}

it('repeats no request after the timeout', async () => {
  await expect((await linkToFailingNode()).api('GET', 'result')).rejects.toMatchObject({ code: 'UNAVAILABLE' });
});

it('keeps the pauses between attempts short while it hurries', async () => {
  const server = createServer(socket => socket.destroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const addresses = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const options = { login: 'guest:guest', vhost: '/', name: undefined, tls: undefined, timeoutMs: 300_000, addresses };
  const link = new Link(options, new SystemClock());
  onTestFinished(() => void server.close());
  const pauses = vi.spyOn(link, 'pause').mock;
  link.hurry(options.timeoutMs);
  const ended = link.connection().catch(error => error);
  await expect.poll(() => pauses.calls.length).toBeGreaterThanOrEqual(4);
  link.close();
  expect(Math.max(...pauses.calls.map(([pauseMs]) => pauseMs))).toBe(250);
  expect(await ended).toMatchObject({ code: 'CLOSED' });
});
