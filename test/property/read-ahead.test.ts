import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { FieldTable } from '../../src/message/field-table.ts';
import { begin, Client, clock, gateway } from '../harness/broker/session-client.ts';
import { shardOverview } from '../harness/queue/shard-views.ts';
import { runs } from '../harness/runs.ts';

type Action =
  | { readonly do: 'publish' | 'pause' | 'stand-still'; readonly amount: number }
  | { readonly do: 'hurry' | 'settle' | 'return' | 'cancel' | 'leave'; readonly who: number }
  | { readonly do: 'window'; readonly who: number; readonly window: number };

const who = fc.nat({ max: 1 });
const window = fc.integer({ min: 1, max: 4 });
const action = (weight: number, arbitrary: fc.Arbitrary<Action>) => ({ weight, arbitrary });
const actionArb: fc.Arbitrary<Action> = fc.oneof(
  action(4, fc.record({ do: fc.constant('publish' as const), amount: fc.integer({ min: 1, max: 400 }) })),
  action(8, fc.record({ do: fc.constant('hurry' as const), who })),
  action(4, fc.record({ do: fc.constantFrom('settle' as const, 'return' as const), who })),
  action(2, fc.record({ do: fc.constantFrom('pause' as const, 'stand-still' as const), amount: fc.nat({ max: 100 }) })),
  action(2, fc.record({ do: fc.constantFrom('cancel' as const, 'leave' as const), who })),
  action(1, fc.record({ do: fc.constant('window' as const), who, window })),
);

/** Queues whose messages may wait on a node. */
const QUEUES: readonly FieldTable[] = [
  new Map(),
  new Map([['x-delivery-limit', { type: 'int32', value: 1_000 }]]),
  new Map([['x-single-active-consumer', { type: 'boolean', value: true }]]),
];

/** The messages that all clients of the queue have seen. */
class Seen {
  readonly bodies = new Set<string>();
  /** How often a client had a message and did not acknowledge it. */
  readonly returns = new Map<string, number>();
  /** Whether new messages are delivered in order, over all clients. */
  readonly isOrdered: boolean;
  lastFirst = -1;

  constructor(isOrdered: boolean) {
    this.isOrdered = isOrdered;
  }

  returned(body: string): void {
    this.returns.set(body, (this.returns.get(body) ?? 0) + 1);
  }
}

/** A client with one consumer at a time. */
class Worker {
  client: Client;
  readonly #seen: Seen;
  window: number;
  held: { readonly number: number; readonly body: string }[] = [];
  #handle = 1;
  #looked = 0;

  constructor(client: Client, window: number, seen: Seen) {
    this.client = client;
    this.window = window;
    this.#seen = seen;
  }

  async consume(): Promise<void> {
    await this.client.consume('q', this.#handle, { window: this.window });
    this.look();
  }

  /** Looks at what came since the last time. */
  look(): void {
    const { bodies, returns, isOrdered } = this.#seen;
    for (const { number, body, redelivered, deliveryCount } of this.client.taken.slice(this.#looked)) {
      expect(deliveryCount, `count of ${body}`).toBe(returns.get(body) ?? 0);
      expect(bodies.has(body) && !redelivered, `${body} comes twice`).toBe(false);
      const place = Number(body.slice(2));
      if (isOrdered && !redelivered) {
        expect(place, `${body} is overtaken`).toBeGreaterThan(this.#seen.lastFirst);
        this.#seen.lastFirst = place;
      }
      expect(this.held.length, `${body} comes on top of ${this.held.length}`).toBeLessThan(this.window);
      bodies.add(body);
      this.held.push({ number, body });
    }
    this.#looked = this.client.taken.length;
  }

  settle(count: number, how: 'settle' | 'return'): void {
    for (const { number, body } of this.held.splice(0, count)) {
      if (how === 'return') this.#seen.returned(body);
      this.client.session.settle(this.#handle, number, number, how);
      this.look();
    }
  }

  /** Acknowledges all that it has, again and again. */
  async hurry(): Promise<void> {
    for (let i = 0; i < 60; i++) {
      clock.advance(2);
      this.settle(this.held.length, 'settle');
      clock.advance(1);
      await this.client.flush();
      this.look();
    }
  }

  /** Cancels the consumer and starts another one. */
  async cancel(): Promise<void> {
    await gateway.answer(this.client.session.cancel(this.#handle));
    this.look();
    this.settle(this.held.length, 'settle');
    this.#handle++;
    await this.consume();
  }

  /** Closes the connection with all messages that it holds, and opens another one. */
  async leave(): Promise<void> {
    for (const { body } of this.held.splice(0)) this.#seen.returned(body);
    await gateway.answer(this.client.connection.close());
    this.client = await Client.connect();
    this.#looked = 0;
    await this.consume();
  }

  async setConsumerPrefetch(window: number): Promise<void> {
    // Messages beyond the reduced window were on their way.
    this.settle(this.held.length, 'settle');
    await this.client.flush();
    this.look();
    this.window = Math.max(this.window, window);
    this.client.session.setConsumerPrefetch(this.#handle, window);
    await gateway.settle();
    this.look();
    this.settle(this.held.length, 'settle');
    await gateway.settle();
  }
}

describe('messages that wait for a fast client on its node', () => {
  it('are never too many, never lost, never doubled, and come in order', async () => {
    let parked = 0;
    await fc.assert(
      fc.property(
        fc.array(window, { minLength: 1, maxLength: 2 }),
        fc.array(actionArb, { minLength: 5, maxLength: 40, size: 'max' }),
        fc.constantFrom(...QUEUES),
        async (windows, actions, queueArguments) => {
          begin();
          const seen = new Seen(windows.length === 1 || queueArguments.has('x-single-active-consumer'));
          let published = 0;
          const workers: Worker[] = [];
          for (const size of windows) workers.push(new Worker(await Client.connect(), size, seen));
          await workers[0]!.client.declare('q', { arguments: queueArguments });
          for (const worker of workers) await worker.consume();
          for (const one of actions) {
            const worker = workers['who' in one ? one.who % workers.length : 0]!;
            if (one.do === 'publish')
              for (let i = 0; i < one.amount; i++) workers[0]!.client.publish('q', `m-${published++}`);
            else if (one.do === 'pause') clock.advance(one.amount);
            else if (one.do === 'stand-still') clock.standStill(one.amount);
            else if (one.do === 'hurry') await worker.hurry();
            else if (one.do === 'cancel') await worker.cancel();
            else if (one.do === 'leave') await worker.leave();
            else if (one.do === 'window') await worker.setConsumerPrefetch(one.window);
            else worker.settle(1, one.do);
            await gateway.settle();
            for (const each of workers) each.look();
            const held = workers.reduce((sum, each) => sum + each.held.length, 0);
            parked += shardOverview(gateway.machine('shard')).messages.checkedOut - held;
          }
          const left = (): number => {
            const { ready, checkedOut } = shardOverview(gateway.machine('shard')).messages;
            return ready + checkedOut;
          };
          for (let turns = 0; left() > 0; turns++) {
            expect(turns, 'undelivered messages').toBeLessThan(100);
            for (const worker of workers) await worker.hurry();
          }
          expect(seen.bodies.size).toBe(published);
          expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ ready: 0, checkedOut: 0 });
        },
      ),
      { numRuns: runs(75) },
    );
    expect(parked).toBeGreaterThan(0);
  });
});
