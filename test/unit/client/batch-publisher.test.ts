import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import {
  BatchPublisher,
  type ParentCalls,
  type PartQueue,
  type SavedBatch,
} from '../../../src/client/jobs/batch-publisher.ts';

const PARTS = 3_500;
const ITEMS = Array.from({ length: PARTS }, (_, i) => i);

/** The queues of a parent and of its parts. The latter drops no duplicate, as after its window. */
class Queues {
  readonly stored: unknown[] = [];
  readonly #ids = new Set<string>();
  #saved: SavedBatch | undefined;
  recorded = 0;
  unconfirmedMax = 0;
  trackedSince = new Date(0);
  /** What happens to the first publish of the final job, or just after the save before it. The client is at the next node at once. */
  outage: 'lost' | 'stored' | 'promotion' | 'promotion after the save' | undefined;
  #stream = new AbortController();

  #reconnect(): void {
    this.outage = undefined;
    this.#stream.abort();
    this.#stream = new AbortController();
  }

  #store(data: unknown, id: string): void {
    this.#ids.add(id);
    this.stored.push(data);
  }

  /** Resolves when the attempt has ended, or has died after this number of publishes. */
  attempt(diesAfter = Number.POSITIVE_INFINITY, items: Iterable<number> = ITEMS): Promise<void> {
    const death = Promise.withResolvers<void>();
    let [published, unconfirmed, hasJob] = [0, 0, true];
    const call = async <Value>(effect: () => Value): Promise<Value> => {
      if (published >= diesAfter) return new Promise(() => death.resolve());
      const value = effect();
      await nextTurn();
      return value;
    };
    const stateOf = (state: string) => ({
      state,
      time: new Date(1),
      trackedSince: this.trackedSince,
      isCancelled: false,
    });
    const parent: ParentCalls = {
      id: 'parent',
      queue: 'parents',
      rootId: 'parent',
      saved: this.#saved,
      newBatchId: () => 'batch',
      save: state => (hasJob ? call(() => (this.#saved = state)) : Promise.reject(new Error('the job is lost'))),
      status: () => call(() => stateOf('running')),
      record: (kind, { total }) =>
        call(() => {
          this.recorded = total;
          if (kind !== 'whole' || this.outage !== 'promotion after the save') return;
          hasJob = false;
          this.#reconnect();
        }),
      cancel: () => Promise.reject(new Error('nobody has cancelled the parent')),
    };
    const parts: PartQueue = {
      queue: { name: 'parts', status: id => call(() => stateOf(this.#ids.has(id) ? 'done' : 'unknown')) },
      publish: async (data, options) => {
        const outage = data === 'final' && this.outage;
        if (outage) {
          hasJob = outage !== 'promotion';
          if (outage === 'stored') this.#store(data, options!.id);
          this.#reconnect();
        }
        // Otherwise, the client sends the job to the next node.
        if (options!.signal?.aborted) throw new Error('unconfirmed');
        this.unconfirmedMax = Math.max(this.unconfirmedMax, ++unconfirmed);
        await call(() => {
          published++;
          this.#store(data, options!.id);
        });
        // A confirm takes longer than the calls of the parent.
        for (let turn = 0; turn < 3; turn++) await nextTurn();
        unconfirmed--;
      },
    };
    const publisher = new BatchPublisher(parent, parts, () => this.#stream.signal);
    return Promise.race([publisher.publish(items, 'final', 'final'), death.promise]);
  }
}

it.each([[[]], [[0]], [[1_000]], [[1_999, 0]], [[2_000, 1]], [[2_700, 500]], [[PARTS]], [[PARTS + 1]]])(
  'publishes each job once, two rounds at a time, if attempts die after %j publishes',
  async deaths => {
    const queues = new Queues();
    for (const diesAfter of deaths) {
      await queues.attempt(diesAfter);
      // A cancellation must find all parts.
      expect(queues.recorded).toBeGreaterThanOrEqual(Math.min(queues.stored.length, PARTS));
    }
    await queues.attempt();
    expect([queues.stored.join(), queues.recorded, queues.unconfirmedMax]).toEqual([`${ITEMS},final`, PARTS, 2_000]);
  },
);

it('fails if the queue has forgotten parts that are in doubt, but not after an error of the items', async () => {
  function* broken() {
    yield* ITEMS.slice(0, 2_500);
    throw new Error('the database is down');
  }
  const [crashed, failed] = [new Queues(), new Queues()];
  await crashed.attempt(1_500);
  await expect(failed.attempt(undefined, broken())).rejects.toThrow('is down');
  for (const queues of [crashed, failed]) queues.trackedSince = new Date(2);
  await expect(crashed.attempt()).rejects.toThrow('no longer knows');
  await failed.attempt();
  expect(failed.stored.join()).toBe(`${ITEMS},final`);
});

it.concurrent.for([
  ['lost', 'done', [1, 'final']],
  ['stored', 'done', [1, 'final']],
  ['promotion', 'the job is lost', [1]],
  ['promotion after the save', 'the job is lost', [1]],
] as const)(
  'sends the final job once after an outage, but not to a promoted standby, which may lack the parts: %s',
  async ([outage, end, stored], { expect }) => {
    const queues = Object.assign(new Queues(), { outage });
    const ended = await queues.attempt(undefined, [1]).then(
      () => 'done',
      ({ message }) => message,
    );
    expect([ended, queues.stored]).toEqual([end, stored]);
  },
);
