import { beforeEach, expect, it } from 'vitest';
import { int, table } from '../../../../harness/broker/metadata.ts';
import { begin, Client, clock, gateway, service } from '../../../../harness/broker/session-client.ts';

const QUEUES = ['a', 'b'];

/** Each queue has a job that two consumers have lost. */
beforeEach(async () => {
  begin();
  const shop = await Client.connect();
  for (const queue of QUEUES) {
    await shop.declare(queue, { arguments: new Map([['x-delivery-limit', { type: 'int32', value: 4 }]]) });
    shop.publish(queue, queue);
  }
  for (let crash = 0; crash < 2; crash++) await gateway.answer((await worker()).connection.close('failed'));
});

async function worker(): Promise<Client> {
  const client = await Client.connect();
  for (const [i, queue] of QUEUES.entries()) await client.consume(queue, i + 1);
  return client;
}

async function wait(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    for (const one of [clock, gateway.clock]) one.advance(1_000);
    service.offerRefused();
    await gateway.settle();
  }
}

const got = ({ taken }: Client): string[] => taken.map(({ body, deliveryCount }) => `${body} ${deliveryCount}`);

it('gives a connection its second isolated job when it has settled the first, and counts no failure meanwhile', async () => {
  const client = await worker();
  await wait(30);
  expect(got(client)).toEqual(['a 2']);
  client.session.settle(1, 1, 1, 'settle');
  await wait(3);
  expect(got(client)).toEqual(['a 2', 'b 2']);
});

it('does not give it while the connection keeps the first', async () => {
  const client = await worker();
  await wait(130);
  expect(got(client)).toEqual(['a 2']);
});

it('counts the calls on one socket as one connection', async () => {
  const call = async (peerAddress: string, queue: string): Promise<Client> => {
    const client = await Client.connect({
      connect: (request, listener) => service.connect({ ...request, peerAddress, sharesSocket: true }, listener),
    });
    await client.consume(queue, 1);
    return client;
  };
  const [first, second] = [await call('127.0.0.1:1', 'a'), await call('127.0.0.1:1', 'b')];
  await wait(3);
  expect([got(first), got(second)]).toEqual([['a 2'], []]);
  await gateway.answer(second.connection.close('failed'));
  expect(got(await call('127.0.0.1:2', 'b'))).toEqual(['b 2']);
});

it('counts no failure of the waiting job if the process crashes', async () => {
  await gateway.answer((await worker()).connection.close('failed'));
  const client = await Client.connect();
  expect(await client.get('b', 1)).toMatchObject({ deliveryCount: 2 });
  expect(await client.get('a', 2)).toBeUndefined();
  client.session.settle(1, 1, 1, 'settle');
  expect(await client.get('a', 2)).toMatchObject({ deliveryCount: 3 });
});

it.each([0, 1, 10])(
  'leaves the rate to other jobs while a suspect waits for a worker with %i consumers',
  async consumers => {
    const client = await Client.connect();
    const settings = table({ 'x-delivery-limit': int(4), 'x-rate-limit': int(1) });
    await client.declare('slow', { arguments: settings });
    client.publish('slow', 'suspect');
    for (let crash = 0; crash < 2; crash++) {
      const crashing = await Client.connect();
      await wait(2);
      expect(await crashing.get('slow', 1)).toBeDefined();
      await gateway.answer(crashing.connection.close('failed'));
    }
    await client.consume('a', 1);
    for (let i = 0; i < 20; i++) client.publish('slow', 'other');
    for (let i = 0; i < consumers; i++) await client.consume('slow', 2 + i);
    const work = async (seconds: number): Promise<string[]> => {
      const bodies: string[] = [];
      for (let second = 0; second < seconds; second++) {
        await wait(1);
        const taken = consumers === 0 ? [await client.get('slow', 2)] : client.taken.splice(0);
        for (const one of taken) if (one !== undefined && one.handle >= 2) bodies.push(one.body);
        await client.flush();
      }
      return bodies;
    };
    const bodies = await work(12);
    expect(bodies.length).toBeGreaterThanOrEqual(10);
    expect(bodies).not.toContain('suspect');
    client.session.settle(1, 1, 1, 'settle');
    expect(await work(3)).toContain('suspect');
  },
);
