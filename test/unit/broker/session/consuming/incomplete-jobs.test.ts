import { expect, it } from 'vitest';
import { messageStatus } from '../../../../../src/broker/operators/message-status.ts';
import { encodeProperties } from '../../../../../src/message/properties.ts';
import { table, text } from '../../../../harness/broker/metadata.ts';
import { plainPublish } from '../../../../harness/broker/plain-publish.ts';
import { begin, Client, gateway, service } from '../../../../harness/broker/session-client.ts';

const reason = 'the job may be incomplete: it was late';

it('keeps a job done that a worker of 1.1.0 calls incomplete', async () => {
  begin();
  const client = await Client.connect({
    connect: (request, listener) => service.connect({ ...request, clientName: 'reporter' }, listener),
  });
  await client.declare('jobs', { arguments: table({ 'x-track': text('1h') }) });
  const properties = encodeProperties({ messageId: 'job' });
  client.session.publish({ ...plainPublish('jobs', 'x', { sequence: 0 }), properties });
  await client.consume('jobs', 1);
  client.session.settle(1, 1, 1, 'settle', { reason });
  const status = await gateway.answer(messageStatus(gateway, gateway.topology.queue('/', 'jobs')!, 'job', false));
  expect([status?.state, status?.reason]).toEqual(['done', reason]);
});
