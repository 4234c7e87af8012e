import { expect, it } from 'vitest';
import type { Home } from '../../../../../src/broker/gateway/gateway.ts';
import { SessionQueues } from '../../../../../src/broker/session/declaring/session-queues.ts';
import { declareQueueIn, int, table } from '../../../../harness/broker/metadata.ts';
import { begin, Client, gateway } from '../../../../harness/broker/session-client.ts';

/** A queue with three partitions, and the requests of a session whose home differs in some functions. */
async function begun(messages: number, changes: (home: Home) => Partial<Home>, changed = async () => {}) {
  begin();
  const client = await Client.connect();
  await client.declare('q', { arguments: table({ 'x-parts': int(3) }) });
  for (let i = 0; i < messages; i++) client.publish('q', `${i}`);
  await gateway.settle();
  const queue = gateway.topology.queue('/', 'q')!;
  const home = gateway.home(queue.home)!;
  const own = changes(home);
  const changing = new Proxy(home, {
    get: (of, name) => {
      const value = name in own ? own[name as keyof Home] : Reflect.get(of, name, of);
      return typeof value === 'function' ? value.bind(of) : value;
    },
  });
  const { topology, settings, self } = gateway;
  const owner = { ...self, connection: 1 };
  const queues = new SessionQueues({ vhost: '/', owner }, { topology, settings, home: () => changing, changed });
  return { queue, queues };
}

it('counts each partition once if one of them must be asked again', async () => {
  let asked = 0;
  const { queue, queues } = await begun(48, home => ({
    request: (write, answer) => {
      // The node of the last partition knows the queue a moment later.
      if (++asked === 3) answer!({ kind: 'stale-topology' });
      else home.request(write, answer);
    },
  }));
  expect(await gateway.answer(queues.count(queue))).toMatchObject({ value: { messageCount: 48 } });
  expect(asked).toBe(6);
});

it('waits for held publishes to any partition', async () => {
  let isHeld = true;
  const changed = async (): Promise<void> => {
    isHeld = false;
  };
  const { queue, queues } = await begun(
    5,
    home => ({
      hasHeld: id => isHeld && id === queue.siblings![1]!.id,
      request: (write, answer) => {
        expect(isHeld).toBe(false);
        home.request(write, answer);
      },
    }),
    changed,
  );
  expect(await gateway.answer(queues.count(queue))).toMatchObject({ value: { messageCount: 5 } });
  expect(isHeld).toBe(false);
});

it('refuses a new queue with partitions and a circuit breaker, but not the declaration of one that exists', async () => {
  begin();
  const client = await Client.connect();
  const withParts = (count: number) => ({ arguments: table({ 'x-parts': int(count), 'x-circuit-breaker': int(5) }) });
  expect(await client.declare('new', withParts(3))).toMatchObject({
    error: { code: 'invalid', text: expect.stringMatching(/^invalid arg 'x-parts' .* circuit breaker/) },
  });
  expect(gateway.topology.queue('/', 'new')).toBeUndefined();
  expect(await client.declare('new', withParts(1))).toMatchObject({ ok: true });
  declareQueueIn(gateway.topology, 'stored', { durable: true, ...withParts(3) });
  expect(await client.declare('stored', withParts(3))).toMatchObject({ ok: true });
});
