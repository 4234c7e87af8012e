import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { groupId } from '../../src/lib/ids.ts';
import { int, table } from '../harness/broker/metadata.ts';
import { begin, Client, clock, countOf, gateway, service } from '../harness/broker/session-client.ts';
import { runs } from '../harness/runs.ts';

const RUNS = 30;

const QUEUES = ['plain', 'parts', 'later'];
const limitArb = fc.constantFrom(0, 1, 2, 5, 20, 60);
const handleArb = fc.integer({ min: 1, max: 4 });
const stepArb = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('publish' as const),
      queue: fc.nat({ max: 2 }),
      count: fc.integer({ min: 1, max: 40 }),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('consume' as const),
      handle: handleArb,
      queue: fc.nat({ max: 2 }),
      window: limitArb,
      how: fc.constantFrom('acks', 'acks', 'auto', 'credit'),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constant('settle' as const),
      which: fc.nat(),
      count: fc.integer({ min: 1, max: 30 }),
      how: fc.constantFrom('settle' as const, 'settle' as const, 'return' as const),
    }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('window' as const), handle: handleArb, limit: limitArb }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('prefetch' as const), limit: limitArb }) },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('credit' as const),
      handle: handleArb,
      limit: limitArb,
      drains: fc.boolean(),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('cancel' as const), handle: handleArb }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('rest' as const), isSuspended: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('divide' as const) }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('flush' as const) }) },
);
type Step = typeof stepArb extends fc.Arbitrary<infer S> ? S : never;

class Run {
  client!: Client;
  readonly how = new Map<number, string>();
  /** Credit that each consumer has left. */
  readonly credit = new Map<number, number>();
  readonly done = new Set<string>();
  published = 0;
  seen = 0;
  held: { handle: number; number: number; body: string }[] = [];

  async take(): Promise<void> {
    await gateway.settle();
    for (; this.seen < this.client.taken.length; this.seen++) {
      const { handle, number, body } = this.client.taken[this.seen]!;
      const how = this.how.get(handle)!;
      if (how === 'credit') {
        const left = this.credit.get(handle)! - 1;
        expect(left, 'credit').toBeGreaterThanOrEqual(0);
        this.credit.set(handle, left);
      }
      if (how === 'auto') {
        expect(this.done.has(body), body).toBe(false);
        this.done.add(body);
      } else this.held.push({ handle, number, body });
    }
  }

  async do(step: Step): Promise<void> {
    const { client } = this;
    const { session } = client;
    switch (step.do) {
      case 'publish':
        for (let i = 0; i < step.count; i++) client.publish(QUEUES[step.queue]!, `${++this.published}`);
        break;
      case 'consume': {
        if (this.how.has(step.handle) || this.held.some(({ handle }) => handle === step.handle)) return;
        this.how.set(step.handle, step.how);
        this.credit.set(step.handle, 0);
        const more = {
          autoAck: step.how === 'auto',
          isCredited: step.how === 'credit',
          window: step.how === 'credit' ? 0 : step.window,
        };
        const answer = await client.consume(QUEUES[step.queue]!, step.handle, more);
        expect(answer.ok).toBe(true);
        break;
      }
      case 'settle':
        for (const one of this.held.splice(step.which % (this.held.length || 1), step.count)) {
          session.settle(one.handle, one.number, one.number, step.how);
          if (step.how === 'return') continue;
          expect(this.done.has(one.body), one.body).toBe(false);
          this.done.add(one.body);
        }
        break;
      case 'window':
        if (this.how.get(step.handle) === 'acks') session.setConsumerPrefetch(step.handle, step.limit);
        break;
      case 'prefetch':
        session.setPrefetch('session', step.limit);
        break;
      case 'credit': {
        if (this.how.get(step.handle) !== 'credit') return;
        await this.take();
        this.credit.set(step.handle, step.limit);
        session.setCredit(step.handle, step.limit, step.drains ? () => {} : undefined);
        break;
      }
      case 'cancel': {
        if (!this.how.has(step.handle)) return;
        await this.take();
        const cancelled = session.cancel(step.handle);
        await this.take();
        await gateway.answer(cancelled);
        await client.flush();
        await this.take();
        this.how.delete(step.handle);
        break;
      }
      case 'rest':
        service.setSuspended(step.isSuspended);
        break;
      case 'divide': {
        const { id, siblings } = gateway.topology.queue('/', 'later')!;
        if (siblings !== undefined) return;
        gateway.topology.changePartitions({
          queue: id,
          after: 0,
          wanted: 3,
          partCount: 3,
          isHeld: false,
          groups: [2, 3].map(groupId),
        });
        service.queueMoved(id);
        break;
      }
      case 'flush':
        await client.flush();
    }
    await this.take();
  }

  /** All limits end, and the client settles everything. */
  async finish(): Promise<void> {
    const { client } = this;
    service.setSuspended(false);
    client.session.setPrefetch('session', 0);
    for (const [i] of QUEUES.entries())
      await this.do({ do: 'consume', handle: 10 + i, queue: i, window: 20, how: 'acks' });
    for (let idle = 0, rounds = 0; idle < 4;) {
      expect(++rounds, 'messages come back for ever').toBeLessThan(500);
      const before = this.seen;
      clock.advance(50);
      await client.flush();
      await this.take();
      await this.do({ do: 'settle', which: 0, count: 1_000, how: 'settle' });
      idle = before === this.seen ? idle + 1 : 0;
    }
    await gateway.settle();
    expect(this.done.size).toBe(this.published);
    for (const queue of QUEUES) expect(await countOf(queue)).toMatch(/^0\//);
  }
}

it('each message is processed once, whatever limits, partitions and consumers a client has', async () => {
  await fc.assert(
    fc.property(fc.array(stepArb, { minLength: 5, maxLength: 40, size: 'max' }), async steps => {
      begin({ aheadBytesFirst: 100_000 });
      const run = new Run();
      run.client = await Client.connect();
      await run.client.declare('plain');
      await run.client.declare('later');
      await run.client.declare('parts', { arguments: table({ 'x-parts': int(3) }) });
      for (const step of steps) await run.do(step);
      await run.finish();
    }),
    { numRuns: runs(RUNS) },
  );
});
