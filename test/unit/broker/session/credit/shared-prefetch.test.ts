import { expect, it } from 'vitest';
import { SeededRandom } from '../../../../../src/lib/random.ts';
import { begin, Client, clock, gateway, service, type Taken } from '../../../../harness/broker/session-client.ts';
import { runs } from '../../../../harness/runs.ts';

it('a shard that does not answer keeps no places of a prefetch from other consumers', async () => {
  begin();
  const client = await Client.connect();
  client.session.setPrefetch('session', 1);
  await client.declare('a');
  await client.declare('b', { durable: false });
  for (const queue of ['a', 'b']) for (let i = 0; i < 10; i++) client.publish(queue, `${queue}${i}`);
  await gateway.settle();
  await client.consume('a', 1);
  await client.consume('b', 2);
  await client.flush();
  let settled = 0;
  const work = async (turns: number): Promise<void> => {
    for (let i = 0; i < turns; i++) {
      for (; settled < client.taken.length; settled++) {
        const { handle, number } = client.taken[settled]!;
        client.session.settle(handle, number, number, 'settle');
      }
      await client.flush();
      clock.advance(1_000);
      service.checkTimeouts();
      await gateway.settle();
    }
  };
  // The home of queue b has no leader for a long time.
  gateway.stalled.add('volatile');
  await work(50);
  expect(client.taken.filter(({ handle }) => handle === 1)).toHaveLength(10);
  gateway.stalled.clear();
  await work(20);
  expect(client.taken).toHaveLength(20);
  expect(client.taken.every(({ redelivered }) => !redelivered)).toBe(true);
});

it('the prefetch of a session may change at any time: it is kept, and all messages come', async () => {
  for (let seed = 1; seed <= runs(60); seed++) await changeThePrefetch(seed);
});

/** Consumers come and go, the client settles some of its messages, and its prefetch changes. */
async function changeThePrefetch(seed: number): Promise<void> {
  begin();
  const random = new SeededRandom(seed);
  const client = await Client.connect();
  const queues = ['a', 'b', 'c'];
  for (const queue of queues) await client.declare(queue, { durable: random.integer(0, 3) > 0 });
  for (let i = 0; i < 150; i++) client.publish(queues[random.integer(0, 2)]!, String(i));
  const held = new Set<Taken>();
  const running: number[] = [];
  let handle = 0;
  let seen = 0;
  let most = Infinity;
  let limit = Infinity;
  const look = (): void => {
    for (; seen < client.taken.length; seen++) held.add(client.taken[seen]!);
    expect(held.size, `seed ${seed}`).toBeLessThanOrEqual(most);
    // After a change, the client may still have more.
    most = Math.max(limit, held.size);
  };
  const settle = (count: number): void => {
    for (const one of [...held].slice(0, count)) {
      held.delete(one);
      client.session.settle(one.handle, one.number, one.number, 'settle');
    }
  };
  const consume = async (): Promise<void> => {
    running.push(++handle);
    await client.consume(queues[handle % 3]!, handle, { window: random.integer(0, 5) });
  };
  for (let step = 0; step < 40; step++) {
    const action = step < 3 ? 0 : random.integer(0, 6);
    if (action === 0) await consume();
    else if (action === 1 && running.length > 1) await gateway.answer(client.session.cancel(running.shift()!));
    else if (action === 2) {
      const count = random.integer(0, 12);
      client.session.setPrefetch('session', count);
      limit = count || Infinity;
      most = Infinity;
    } else settle(random.integer(1, 8));
    await client.flush();
    look();
  }
  for (let i = 0; i < 3; i++) await consume();
  for (let i = 0; i < 200 && client.taken.length < 150; i++) {
    settle(99);
    clock.advance(100);
    if (i % 10 === 0) service.checkTimeouts();
    await client.flush();
    look();
  }
  expect(client.taken, `seed ${seed}`).toHaveLength(150);
}
