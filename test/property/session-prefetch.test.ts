import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { begin, Client, gateway } from '../harness/broker/session-client.ts';
import { shardOverview } from '../harness/queue/shard-views.ts';
import { runs } from '../harness/runs.ts';

const QUEUES = ['a', 'b', 'c'] as const;

type Action =
  | { readonly do: 'publish'; readonly queue: number; readonly count: number }
  | { readonly do: 'consume'; readonly queue: number; readonly autoAck: boolean }
  | { readonly do: 'cancel' | 'settle' | 'return'; readonly which: number }
  | { readonly do: 'limit'; readonly limit: number }
  | { readonly do: 'flush' | 'turn' };

const queue = fc.nat({ max: QUEUES.length - 1 });
const actionArb: fc.Arbitrary<Action> = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({ do: fc.constant('publish' as const), queue, count: fc.integer({ min: 1, max: 6 }) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant('consume' as const),
      queue,
      autoAck: fc.nat({ max: 5 }).map(value => value === 5),
    }),
  },
  { weight: 8, arbitrary: fc.record({ do: fc.constant('settle' as const), which: fc.nat() }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constantFrom('cancel' as const, 'return' as const), which: fc.nat() }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('limit' as const), limit: fc.integer({ min: 1, max: 5 }) }) },
  { weight: 4, arbitrary: fc.record({ do: fc.constantFrom('flush' as const, 'turn' as const) }) },
);

/** A client whose consumers share a prefetch, and what it should see of it. */
class Worker {
  readonly client: Client;
  readonly consumers = new Map<number, { readonly queue: string; readonly autoAck: boolean; isCancelled: boolean }>();
  readonly held: { readonly handle: number; readonly number: number; readonly body: string }[] = [];
  readonly #seen = new Set<string>();
  readonly #returned = new Set<string>();
  /** By consumer: the last message that came to it for the first time. */
  readonly #lastFirst = new Map<number, number>();
  #taken = 0;
  #published = 0;
  /** The highest since the client last held no more than it may. */
  limit: number;

  constructor(client: Client, limit: number) {
    this.client = client;
    this.limit = limit;
    client.session.setPrefetch('session', limit);
  }

  /** Looks at what came since the last time. */
  look(): void {
    const { taken } = this.client;
    for (; this.#taken < taken.length; this.#taken++) {
      const { handle, number, body, redelivered } = taken[this.#taken]!;
      const consumer = this.consumers.get(handle)!;
      expect(consumer.isCancelled, `${body} comes to a cancelled consumer`).toBe(false);
      expect(redelivered, `${body} is marked`).toBe(this.#returned.has(body));
      expect(this.#seen.has(body) && !this.#returned.has(body), `${body} comes twice`).toBe(false);
      if (!this.#seen.has(body)) {
        const place = Number(body.split('-')[1]);
        // With others there, what was on its way to one of them may come later than what was behind it.
        const isAlone = [...this.consumers.values()].filter(one => one.queue === consumer.queue).length === 1;
        if (isAlone) expect(place, `${body} is overtaken`).toBeGreaterThan(this.#lastFirst.get(handle) ?? -1);
        this.#lastFirst.set(handle, place);
      }
      this.#seen.add(body);
      expect(this.held.length, `${body} comes on top of ${this.held.length}`).toBeLessThan(this.limit);
      if (!consumer.autoAck) this.held.push({ handle, number, body });
    }
  }

  async run(action: Action): Promise<void> {
    const { client, held } = this;
    switch (action.do) {
      case 'publish':
        for (let i = 0; i < action.count; i++) client.publish(QUEUES[action.queue]!, `m-${this.#published++}`);
        break;
      case 'consume': {
        const handle = this.consumers.size + 1;
        this.consumers.set(handle, { queue: QUEUES[action.queue]!, autoAck: action.autoAck, isCancelled: false });
        await client.consume(QUEUES[action.queue]!, handle, { autoAck: action.autoAck });
        break;
      }
      case 'cancel': {
        const alive = [...this.consumers].filter(([, { isCancelled }]) => !isCancelled);
        if (alive.length === 0) break;
        const [handle, consumer] = alive[action.which % alive.length]!;
        await gateway.answer(client.session.cancel(handle));
        this.look();
        consumer.isCancelled = true;
        break;
      }
      case 'settle':
      case 'return': {
        const [one] = held.length === 0 ? [] : held.splice(action.which % held.length, 1);
        if (one === undefined) break;
        if (action.do === 'return') this.#returned.add(one.body);
        client.session.settle(one.handle, one.number, one.number, action.do);
        break;
      }
      case 'limit':
        this.limit = action.limit;
        client.session.setPrefetch('session', action.limit);
        break;
      case 'flush':
        await client.flush();
        break;
      case 'turn':
        await gateway.settle();
        break;
    }
    this.look();
  }

  /** Everything that the client may have has come. */
  async checkServed(): Promise<void> {
    for (let i = 0; i < 3; i++) await client(this).flush();
    this.look();
    if (this.held.length >= this.limit) return;
    const { queues } = shardOverview(gateway.machine('shard'));
    for (const { name, ready } of queues) {
      const isConsumed = [...this.consumers.values()].some(one => one.queue === name && !one.isCancelled);
      if (isConsumed)
        expect(ready, `${ready} messages wait in ${name} with ${this.held.length} of ${this.limit}`).toBe(0);
    }
  }
}

const client = (worker: Worker): Client => worker.client;

describe('a prefetch that all consumers of a session share', () => {
  it('is never exceeded and never kept back, and marks nothing that the client has not seen', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 5 }),
        fc.array(actionArb, { minLength: 5, maxLength: 60, size: 'max' }),
        async (limit, actions) => {
          begin();
          const worker = new Worker(await Client.connect(), limit);
          for (const name of QUEUES) await worker.client.declare(name);
          for (const action of actions) await worker.run(action);
          await worker.checkServed();
        },
      ),
      { numRuns: runs(100) },
    );
  });
});
