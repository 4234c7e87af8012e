import { beforeEach, describe, expect, it } from 'vitest';
import { begin, Client, clock, countOf, gateway, service } from '../../../../harness/broker/session-client.ts';

beforeEach(() => begin());

/** Can take everything but what begins with `large`. */
async function smallClient(): Promise<Client> {
  const client = await Client.connect();
  client.isRefused = body => body.startsWith('large');
  return client;
}

async function pass(ms: number): Promise<void> {
  clock.advance(ms);
  service.offerRefused();
  await gateway.settle();
}

const bodies = (client: Client): string[] => client.taken.map(({ body }) => body);

describe('a message that a client cannot take', () => {
  it.each([1, 0])('lets what is behind it come, with a prefetch of %s', async window => {
    const client = await smallClient();
    await client.declare('q');
    for (const body of ['large', 'a', 'b']) client.publish('q', body);
    await client.consume('q', 1, { window });
    await client.flush();
    expect(bodies(client)).toEqual(window === 0 ? ['a', 'b'] : ['a']);
    client.session.settle(1, 2, 2, 'settle');
    await gateway.settle();
    expect(bodies(client)).toEqual(['a', 'b']);
  });

  it('is there for others soon, also for those with a lower priority', async () => {
    const client = await smallClient();
    await client.declare('q');
    client.publish('q', 'large');
    await client.consume('q', 1, { priority: 10 });
    const other = await Client.connect();
    await other.consume('q', 1);
    expect(bodies(other)).toEqual([]);
    await pass(1_000);
    expect(bodies(other)).toEqual(['large']);
    expect(client.refused).toEqual(['large']);
    await pass(50);
    client.publish('q', 'a');
    await gateway.settle();
    expect(bodies(client)).toEqual(['a']);
  });

  it('reaches others as if never delivered, and is not counted if that would lose it', async () => {
    const client = await smallClient();
    await client.declare('q', { arguments: new Map([['x-delivery-limit', { type: 'int32', value: 0 }]]) });
    client.publish('q', 'large');
    await client.consume('q', 1, { priority: 10 });
    for (let times = 0; times < 3; times++) {
      await pass(64_000);
      await pass(50);
    }
    expect(client.refused.length).toBeGreaterThan(2);
    const other = await Client.connect();
    await other.consume('q', 1);
    await gateway.answer(client.connection.close());
    expect(other.taken.map(({ body, redelivered }) => [body, redelivered])).toEqual([['large', false]]);
  });

  it('makes its consumer no greedier by coming back', async () => {
    const client = await smallClient();
    await client.declare('q');
    client.publish('q', `large${'.'.repeat(900)}`);
    await client.consume('q', 1);
    for (let times = 0; times < 10; times++) {
      await pass(64_000);
      await pass(50);
    }
    expect(client.refused.length).toBeGreaterThan(5);
    // A client that does not read gets what its socket has room for: 1,000 bytes and the message that passes them.
    for (let i = 0; i < 9; i++) client.publish('q', `a${'.'.repeat(600)}`);
    await gateway.settle();
    expect(client.taken.length).toBe(2);
  });

  it('does not go round and round between the queue and its only consumer, and is never lost', async () => {
    const client = await smallClient();
    await client.declare('q');
    client.publish('q', 'large');
    await client.consume('q', 1, { autoAck: true });
    // Nothing leaves for the socket meanwhile.
    for (let seconds = 0; seconds < 600; seconds++) await pass(1_000);
    // After 1, 2, 4 ... and then every 64 seconds.
    expect(client.refused.length).toBeGreaterThan(8);
    expect(client.refused.length).toBeLessThan(20);
    await gateway.answer(client.session.cancel(1));
    await gateway.settle();
    expect(await countOf('q')).toBe('1/0');
  });

  it('goes back when its consumer ends, however that happens', async () => {
    const client = await smallClient();
    await client.declare('q');
    for (const body of ['large', 'a', 'large']) client.publish('q', body);
    await client.consume('q', 1, { window: 1 });
    await gateway.answer(client.connection.close());
    expect(await countOf('q')).toBe('3/0');
    await pass(100_000);
    expect(await countOf('q')).toBe('3/0');
  });

  it('makes room for as many bytes as it has', async () => {
    const client = await smallClient();
    await client.declare('q');
    for (const body of [`large${'.'.repeat(40_000)}`, 'a']) client.publish('q', body);
    await client.consume('q', 1);
    expect(bodies(client)).toEqual(['a']);
  });

  it('is not settled with what leaves for the socket around it', async () => {
    const client = await smallClient();
    await client.declare('q');
    for (const body of ['a', 'large', 'b', 'large']) client.publish('q', body);
    await client.consume('q', 1, { autoAck: true });
    await pass(1_000);
    await client.flush();
    expect(bodies(client)).toEqual(['a', 'b']);
    await gateway.answer(client.connection.close());
    expect(await countOf('q')).toBe('2/0');
  });

  it('does not count for the prefetch of a session', async () => {
    const client = await smallClient();
    client.session.setPrefetch('session', 1);
    await client.declare('q');
    for (const body of ['large', 'a', 'b']) client.publish('q', body);
    await client.consume('q', 1);
    expect(bodies(client)).toEqual(['a']);
    client.session.settle(1, 2, 2, 'settle');
    await gateway.settle();
    expect(bodies(client)).toEqual(['a', 'b']);
  });

  it('does not bring others while all clients of the node are suspended', async () => {
    const client = await smallClient();
    await client.declare('q');
    client.publish('q', 'large');
    await client.consume('q', 1);
    service.setSuspended(true);
    client.publish('q', 'a');
    await pass(50);
    expect(bodies(client)).toEqual([]);
    service.setSuspended(false);
    await pass(50);
    expect(bodies(client)).toEqual(['a']);
  });

  it('is one of a thousand at most', async () => {
    const client = await smallClient();
    await client.declare('q');
    for (let i = 0; i < 1_001; i++) client.publish('q', 'large');
    await client.consume('q', 1);
    for (let i = 0; i < 300; i++) await client.flush();
    expect([client.refused.length, client.refused.at(-1)]).toEqual([1_001, 'full']);
  });

  it('is not settled with what leaves for the socket when there are too many, either', async () => {
    const client = await smallClient();
    await client.declare('q');
    for (let i = 0; i < 1_500; i++) client.publish('q', 'large');
    await client.consume('q', 1, { autoAck: true });
    for (let i = 0; i < 300; i++) await client.flush();
    expect(client.refused).toContain('full');
    await gateway.answer(client.connection.close());
    expect(await countOf('q')).toBe('1500/0');
  });
});
