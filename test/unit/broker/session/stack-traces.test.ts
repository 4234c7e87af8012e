import { expect, it } from 'vitest';
import { begin, Client, gateway, service } from '../../../harness/broker/session-client.ts';

it.each([
  ['as a rule', () => {}, true],
  ['during an alarm', () => service.hold({ kind: 'alarm', text: 'low on disk' }), false],
])('a failure is stored, and its stack trace only if the shard can take it: %s', async (_, prepare, isStored) => {
  begin();
  const client = await Client.connect({
    connect: (request, listener) => service.connect({ ...request, clientName: 'pay-2' }, listener),
  });
  await client.declare('q');
  client.publish('q', 'job');
  const { handle, number } = (await client.get('q', 1))!;
  prepare();
  client.session.settle(handle, number, number, 'fail', { reason: 'refused', stackTrace: 'at pay' });
  await gateway.settle();
  const { id } = gateway.topology.queue('/', 'q')!;
  const [message] = gateway.machine('shard').browser.messages(id, undefined, { countMax: 1, bytesMax: 1 }).messages;
  expect([message!.returns, message!.notes?.stackTrace !== undefined]).toEqual([1, isStored]);
});
