import { beforeEach, describe, expect, it } from 'vitest';
import type { FieldTable } from '../../../../../src/message/field-table.ts';
import { int, table } from '../../../../harness/broker/metadata.ts';
import { plainPublish } from '../../../../harness/broker/plain-publish.ts';
import { policySet } from '../../../../harness/broker/policy-commands.ts';
import { begin, Client, clock, countOf, gateway, service } from '../../../../harness/broker/session-client.ts';

beforeEach(() => begin());

/** Seconds go by, in each of which the node looks at its clients. */
function pass(seconds: number): void {
  for (let i = 0; i < seconds; i++) {
    clock.advance(1_000);
    service.checkTimeouts();
  }
}

const seconds = (count: number): FieldTable => table({ 'x-consumer-timeout': int(count * 1_000) });

async function consumerOf(queue: string, queueArguments: FieldTable = new Map(), own: FieldTable = new Map()) {
  const client = await Client.connect();
  await client.declare(queue, { arguments: queueArguments });
  client.publish(queue, 'a');
  const request = { queue, consumer: 1, tag: '', autoAck: false, exclusive: false, arguments: own, window: undefined };
  await gateway.answer(client.session.consume(request));
  expect(client.taken).toHaveLength(1);
  return client;
}

describe('a client that does not acknowledge', () => {
  it('has no limit by default', async () => {
    const client = await consumerOf('q');
    pass(100_000);
    expect(client.timeouts).toEqual([]);
  });

  it.each([
    ['the node', 20, undefined, undefined, 20],
    ['its queue', 20, 40, undefined, 40],
    ['the consumer', 20, 40, 60, 60],
    ['none, as its queue has no limit', 20, 0, undefined, undefined],
  ])('is told so after the time that comes from %s', async (_from, node, queue, consumer, expected) => {
    begin({ consumerTimeoutMs: node * 1_000 });
    const client = await consumerOf(
      'q',
      queue === undefined ? undefined : seconds(queue),
      consumer === undefined ? undefined : seconds(consumer),
    );
    pass((expected ?? 100) - 1);
    expect(client.timeouts).toEqual([]);
    pass(3);
    expect(client.timeouts[0]).toBe(expected && expected * 1_000);
  });

  it('is told so by a policy that came later, and no more when that is gone', async () => {
    const client = await consumerOf('q');
    pass(100);
    await gateway.changeParameter(policySet('short', { 'consumer-timeout': 10_000 }));
    pass(9);
    expect(client.timeouts).toEqual([]);
    pass(3);
    expect(client.timeouts[0]).toBe(10_000);
    client.timeouts.length = 0;
    await gateway.changeParameter({ kind: 'clear-parameter', vhost: '/', component: 'policy', name: 'short' });
    pass(100);
    expect(client.timeouts).toEqual([]);
  });

  it('is not meant if it has done so, wherever the message came from', async () => {
    begin({ consumerTimeoutMs: 20_000 });
    const client = await consumerOf('q');
    client.session.settle(1, 1, 1, 'settle');
    await client.declare('other');
    client.publish('other', 'b');
    await gateway.settle();
    expect((await client.get('other', 2))?.body).toBe('b');
    pass(19);
    expect(client.timeouts).toEqual([]);
    pass(3);
    expect(client.timeouts[0]).toBe(20_000);
    client.timeouts.length = 0;
    client.session.settle(2, 1, 1, 'settle');
    pass(100);
    expect(client.timeouts).toEqual([]);
  });

  it('has its whole time again when it saves progress, wherever the message came from', async () => {
    begin({ consumerTimeoutMs: 20_000 });
    const client = await consumerOf('q');
    await client.declare('other');
    client.publish('other', 'b');
    await gateway.settle();
    await client.get('other', 2);
    const save = (consumer: number): void => {
      const resultOf = { consumer, number: 1, note: 'progress' } as const;
      expect(client.session.publish({ ...plainPublish('', 'half of it', { sequence: 0 }), resultOf })).toBe('routed');
    };
    for (let times = 0; times < 3; times++) {
      pass(18);
      for (const consumer of [1, 2]) save(consumer);
    }
    pass(18);
    expect(client.timeouts).toEqual([]);
    pass(4);
    expect(client.timeouts[0]).toBe(20_000);
  });

  it('loses its messages with its session', async () => {
    begin({ consumerTimeoutMs: 20_000 });
    const client = await consumerOf('q');
    pass(22);
    expect(client.timeouts).not.toEqual([]);
    await gateway.answer(client.session.close());
    client.timeouts.length = 0;
    pass(50);
    expect(client.timeouts).toEqual([]);
    expect(await countOf('q')).toBe('1/0');
  });
});
