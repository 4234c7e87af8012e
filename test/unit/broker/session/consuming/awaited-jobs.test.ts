import { beforeEach, expect, it } from 'vitest';
import type { FieldTable } from '../../../../../src/message/field-table.ts';
import { begin, Client, countOf, gateway, service } from '../../../../harness/broker/session-client.ts';

beforeEach(() => begin());

const EXPIRES: FieldTable = new Map([['x-expires', { type: 'int32', value: 30_000 }]]);

it('a queue does not expire while a worker polls it at a node that stops', async () => {
  const client = await Client.connect();
  await client.declare('running');
  await client.declare('polled', { arguments: EXPIRES });
  for (const queue of ['running', 'polled']) client.publish(queue, 'a');
  await client.consume('running', 1);
  await client.flush();
  expect(service.finishJobs(true)).toMatchObject([{ queue: 'running', jobs: 1 }]);
  for (let i = 0; i < 3; i++) {
    gateway.clock.advance(18_000);
    await gateway.settle();
    const got = await gateway.answer(client.session.get({ queue: 'polled', autoAck: false, consumer: 2 }));
    expect(got).toEqual({ ok: true, value: { empty: true } });
  }
  expect(await countOf('polled')).toBe('1/0');
});
