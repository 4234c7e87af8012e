import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { publishIdsOf } from '../../src/broker/session/publishing/publish-ids.ts';
import { digestOf } from '../../src/lib/digest.ts';
import { TRACKED_ID } from '../../src/message/message-block.ts';
import { encodeProperties } from '../../src/message/properties.ts';
import { writeCommand } from '../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  dump,
  expectEqualPages,
  message,
  newMachine,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../harness/queue/shard-driver.ts';
import { runs } from '../harness/runs.ts';

const WORKER = 1;
const PREFETCH = 2;
/** The second failure is the last one. */
const DELIVERY_LIMIT = 1;

const id = fc.constantFrom('a', 'b', 'c');
const actionArb = fc.oneof(
  { weight: 4, arbitrary: fc.record({ do: fc.constant('submit' as const), id }) },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant('cancel' as const),
      id,
      how: fc.constantFrom('cancelled' as const, 'revoked' as const, 'spared' as const),
      // An equal number marks a repeated request.
      number: fc.integer({ min: 1, max: 4 }),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('settle' as const),
      nth: fc.nat(PREFETCH - 1),
      how: fc.constantFrom(Settlement.settle, Settlement.discard, Settlement.failed),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('restore' as const) }) },
);
type Action = typeof actionArb extends fc.Arbitrary<infer Drawn> ? Drawn : never;
type Of<Name extends Action['do']> = Extract<Action, { do: Name }>;

interface Job {
  readonly id: string;
  failures: number;
  /** 0: the job is ready. */
  delivery: number;
  isCancelled: boolean;
}

/** The rules of `docs/reference/job-state.md` for a plain list. Each method returns the command that has the same effect. */
class Model {
  jobs: Job[] = [];
  deadLetters = 0;
  readonly #marks = new Map<string, { readonly how: Of<'cancel'>['how'] | 'lifted'; readonly number: number }>();
  #deliveries = 0;

  get running(): Job[] {
    return this.jobs.filter(({ delivery }) => delivery > 0);
  }

  #isRevoked(id: string): boolean {
    return ['revoked', 'spared'].includes(this.#marks.get(id)?.how ?? '');
  }

  submit({ id }: Of<'submit'>): Write {
    const mark = this.#marks.get(id);
    if (!this.#isRevoked(id)) this.jobs.push({ id, failures: 0, delivery: 0, isCancelled: false });
    if (mark?.how === 'cancelled') this.#marks.set(id, { ...mark, how: 'lifted' });
    const ids = publishIdsOf({ headers: () => undefined }, encodeProperties({ messageId: id }), [TRACKED_ID]);
    return out => writeEnqueue(out, [QUEUE], { ...message(id), ids });
  }

  cancel({ id, how, number }: Of<'cancel'>): Write {
    if (this.#marks.get(id)?.number !== number) {
      this.#marks.set(id, { how: how === 'cancelled' && this.#isRevoked(id) ? 'revoked' : how, number });
      this.jobs = this.jobs.filter(job => job.id !== id || job.delivery > 0);
      for (const job of this.jobs) job.isCancelled ||= job.id === id;
    }
    const job = { queue: QUEUE, id: digestOf(id), number };
    if (how === 'spared') return out => writeCommand(out, { kind: 'revoke-job', ...job });
    return out => writeCommand(out, { kind: 'cancel-job', ...job, isRevoked: how === 'revoked', freesId: false });
  }

  settle({ nth, how }: Of<'settle'>): Write | undefined {
    const job = this.running[nth];
    if (job === undefined) return undefined;
    const { delivery } = job;
    const isGivenUp = how === Settlement.discard || (how === Settlement.failed && ++job.failures > DELIVERY_LIMIT);
    if (isGivenUp && (!job.isCancelled || this.#marks.get(job.id)?.how === 'spared')) this.deadLetters++;
    job.delivery = 0;
    if (how === Settlement.settle || isGivenUp || job.isCancelled) this.jobs = this.jobs.filter(one => one !== job);
    return settle(how, WORKER, delivery, delivery);
  }

  deliver(): void {
    for (const job of this.jobs)
      if (job.delivery === 0 && this.running.length < PREFETCH) job.delivery = ++this.#deliveries;
  }

  follow(action: Action): Write | undefined {
    if (action.do === 'submit') return this.submit(action);
    if (action.do === 'cancel') return this.cancel(action);
    return action.do === 'settle' ? this.settle(action) : undefined;
  }
}

it('cancellations and both kinds of revocation do what a plain list does, also across checkpoints', async () => {
  await fc.assert(
    fc.property(fc.array(actionArb, { minLength: 1, maxLength: 40, size: 'max' }), actions => {
      const [driver, model] = [new ShardDriver(), new Model()];
      const config = {
        track: { ms: 3_600_000, idsMax: 1_000 },
        deliveryLimit: DELIVERY_LIMIT,
        deadLetter: { exchange: '', routingKey: 'failed', atMostOnce: false },
      };
      driver.run(ALICE, declare(QUEUE, config), consume(WORKER, { prefetch: PREFETCH }));
      for (const action of actions) {
        const write = model.follow(action);
        model.deliver();
        if (write !== undefined) driver.run(ALICE, write);
        if (action.do === 'restore') driver.restore();
        checkInvariants(driver.machine);
        const { jobs, running, deadLetters } = model;
        const counts = { ready: jobs.length - running.length, unacked: running.length, deadLetters };
        expect(driver.machine.queueCounts(QUEUE)).toMatchObject(counts);
      }
      const replica = newMachine();
      for (const [index, payload] of driver.log) replica.apply({ index, term: 1 }, payload);
      expectEqualPages(dump(replica, driver.index), dump(driver.machine, driver.index));
    }),
    { numRuns: runs(150) },
  );
});
