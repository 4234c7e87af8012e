import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { connectTo, post } from '../../../../src/cli/work/handler-call.ts';
import { parseEndpoint } from '../../../../src/service-definitions/shovel/http-address.ts';

/** Posts a job to a handler that reads only its first bytes. `respond` gets both ends of the connection. */
async function answerTo(jobBytes: number, respond: (handler: Socket, sidecar: Socket) => void) {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const address = parseEndpoint(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
  if (!address.ok) throw new Error(address.error);
  const [[handler], opened] = await Promise.all([once(server, 'connection'), connectTo(address.value)]);
  if (!opened.ok) throw new Error(opened.error);
  onTestFinished(() => void handler.destroy());
  handler.on('error', () => {}).once('data', () => respond(handler.pause(), opened.value));
  return post(opened.value, address.value, { 'content-length': `${jobBytes}` }, new Uint8Array(jobBytes), 1_000);
}

const WITH_LENGTH = 'HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n';
const WITHOUT_LENGTH = 'HTTP/1.0 200 OK\r\n\r\n';
const resetAfter = (text: string) => (handler: Socket) => handler.write(text, () => handler.resetAndDestroy());

it.each([10, 20_000_000])('counts a complete response to a job of %i bytes that was not read', async bytes => {
  const body = { start: Buffer.from('done'), bytes: 4 };
  expect(await answerTo(bytes, resetAfter(`${WITH_LENGTH}done`))).toMatchObject({
    value: { status: 200, body, mayLackEnd: false },
  });
  expect(await answerTo(bytes, resetAfter(`${WITHOUT_LENGTH}done`))).toMatchObject({ value: { status: 200, body } });
  expect(await answerTo(bytes, resetAfter(`${WITH_LENGTH}do`))).toMatchObject({ error: { isReset: false } });
  expect(await answerTo(bytes, handler => handler.resetAndDestroy())).toMatchObject({ error: { isReset: true } });
});

it('doubts a body without a length that a reset has ended', async () => {
  const answer = await answerTo(10, (handler, sidecar) => {
    sidecar.once('data', () => handler.resetAndDestroy());
    handler.write(`${WITHOUT_LENGTH}do`);
  });
  expect(answer).toMatchObject({ value: { status: 200, mayLackEnd: true } });
});

it('does not take its own abort for the end of a body without a length', async () => {
  const answer = await answerTo(10, (handler, sidecar) => {
    sidecar.once('data', () => sidecar.destroy(new Error('too late')));
    handler.write(`${WITHOUT_LENGTH}do`);
  });
  expect(answer).toMatchObject({ error: { reason: 'too late' } });
});
