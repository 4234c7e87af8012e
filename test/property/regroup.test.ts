import { expect, it } from 'vitest';
import { consumerId } from '../../src/lib/ids.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { BATCH_HEADER } from '../../src/message/batch.ts';
import { type Command, writeCommand, writeContinue } from '../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import type { ShardEffects } from '../../src/queue/commands/effects.ts';
import { STEP_SHARES } from '../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../src/queue/commands/queue-config.ts';
import type { ShardMachine } from '../../src/queue/shard-machine.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  dump,
  expectEqualPages,
  get,
  message,
  outcomes,
  PageStore,
  pagesOf,
  QUEUE,
  restoreMachine,
  ShardDriver,
  settle,
  type Write,
} from '../harness/queue/shard-driver.ts';
import { seeds } from '../harness/runs.ts';

const RUNS = 15;

const write =
  (one: Command): Write =>
  out =>
    writeCommand(out, one);

/** A queue whose groups get other settings while everything else happens. Each entry lines up only a few messages. */
class Changing {
  readonly driver: ShardDriver;
  readonly #random: SeededRandom;
  readonly #shares;
  /** In a queue with batches, barriers move behind later messages. */
  readonly #header: string;
  /** A replica that restarts often, from the pages that the first one has written as changes. */
  #other: ShardMachine | undefined;
  readonly #store = new PageStore();
  #config: Partial<QueueConfig> = {};
  #revision = 0;
  #last = 0;
  #sent = 0;
  readonly #workers: number[] = [];
  #held: { readonly consumer: number; readonly number: number; readonly group: string }[] = [];

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#header = seed % 2 === 0 ? 'account' : BATCH_HEADER;
    this.#shares = { ...STEP_SHARES, regroups: this.#pick(1, 3, 8), drops: this.#pick(1, 10_000) };
    this.driver = new ShardDriver(this.#shares);
    this.#change();
  }

  #pick = <Value>(...values: readonly Value[]): Value => values[this.#random.integer(0, values.length - 1)]!;

  #run(...writes: readonly Write[]): ShardEffects {
    const { driver } = this;
    const effects = writes.length === 0 ? driver.lead(writeContinue) : driver.run(ALICE, ...writes);
    for (const { consumer, number, redelivered, body } of driver.deliveries(effects)) {
      const [group = '', release] = body.split(' ');
      const others = this.#held.filter(one => one.group === group).length;
      // groups.md: "an earlier one, which was requeued or has waited for a release, can still run beside them".
      const { groupConcurrency } = this.#config;
      const mayRunBeside = redelivered || (release && groupConcurrency === undefined);
      if (group !== '0' && !mayRunBeside) expect(others).toBeLessThan(groupConcurrency ?? 1);
      this.#held.push({ consumer, number, group });
    }
    checkInvariants(driver.machine);
    const at = { term: 1, index: driver.index };
    const cut = driver.machine.cut('changes', at);
    this.#store.write(pagesOf(cut));
    cut.completed();
    this.#other?.apply(at, driver.log.get(driver.index)!);
    if (this.#other !== undefined) expectEqualPages(dump(this.#other, driver.index), this.#store.sorted());
    if (this.#random.next() < 0.2) this.#other = restoreMachine(this.#store.sorted(), at, this.#shares);
    return effects;
  }

  #change(): void {
    this.#config = {
      groupConcurrency: this.#pick(undefined, 2, 4),
      deliveryLimit: 1_000,
      fairTurns: this.#pick(false, true),
      groupRate: this.#pick(undefined, undefined, undefined, 50),
      retries: this.#pick(undefined, { minMs: 20 }),
      length: this.#pick(undefined, undefined, { maxMessages: 12, overflow: 'drop-head' as const }),
    };
    this.#run(declare(QUEUE, { groupHeader: this.#header, revision: ++this.#revision, ...this.#config }));
  }

  #publish(): Write {
    const number = this.#random.integer(0, 4);
    this.#sent++;
    const fields = {
      messageGroups: number === 0 ? undefined : [{ header: this.#header, number }],
      isBarrier: this.#random.next() < 0.1,
      ttlMs: this.#pick(undefined, undefined, undefined, 0, 30, 500),
      needs: this.#pick(undefined, undefined, { release: '2.0', queue: 0 }),
    };
    return out => writeEnqueue(out, [QUEUE], { ...message(`${number} ${fields.needs?.release ?? ''}`), ...fields });
  }

  step(): void {
    const random = this.#random;
    const chance = random.next();
    if (chance < 0.3) this.#run(...Array.from({ length: random.integer(1, 4) }, () => this.#publish()));
    else if (chance < 0.36) this.#start(this.#pick('a@1.0', 'b@2.0'));
    else if (chance < 0.42) this.#end();
    else if (chance < 0.5) this.#get();
    else if (chance < 0.75) this.#settle(this.#pick(Settlement.settle, Settlement.failed, Settlement.released));
    else if (chance < 0.88) this.#wait(this.#pick(1, 1, 30, 600));
    else if (chance < 0.89) this.#run(write({ kind: 'purge', queue: QUEUE }));
    else if (chance < 0.93) this.#run(write({ kind: 'remove-messages', queue: QUEUE, positions: [this.#position()] }));
    else this.#change();
  }

  #position(): number {
    return Math.max(0, this.#sent - this.#random.integer(1, 20));
  }

  /** A client takes the next message, or an operator takes any, and returns it later. */
  #get(): void {
    const consumer = ++this.#last;
    const [outcome] = outcomes(this.#run(get(consumer, QUEUE, false, this.#pick(undefined, this.#position()))));
    if (outcome?.kind === 'message') this.#held.push({ consumer, number: outcome.number, group: 'any' });
  }

  #start(worker: string): void {
    this.#workers.push(++this.#last);
    this.#run(consume(this.#last, { prefetch: this.#pick(1, 1, 3), worker }));
  }

  /** Messages that are lost twice become suspects. */
  #end(): void {
    const ended = this.#workers.shift();
    if (ended === undefined) return;
    this.#held = this.#held.filter(({ consumer }) => consumer !== ended);
    this.#run(write({ kind: 'close', consumer: consumerId(ended) }));
  }

  #settle(how: Settlement): void {
    const [one] = this.#held.splice(this.#random.integer(0, this.#held.length - 1), 1);
    if (one !== undefined) this.#run(settle(how, one.consumer, one.number, one.number));
  }

  #wait(ms: number): void {
    this.driver.waitedMs += ms;
    this.#run();
  }

  /** Returns the number of messages that are left after the workers have done their best. */
  finish(): number {
    const left = (): number => {
      const { ready, unacked, resting } = this.driver.machine.queueCounts(QUEUE)!;
      return ready + unacked + resting;
    };
    this.#start('c@2.0');
    for (let i = 0; i < 1_000 && left() > 0; i++) {
      while (this.#held.length > 0) this.#settle(Settlement.settle);
      this.#wait(1_000);
    }
    return left();
  }
}

it('a queue that changes its groups in steps keeps their limits, delivers everything, and is the same after a restart', () => {
  for (const seed of seeds(RUNS)) {
    const queue = new Changing(seed);
    try {
      for (let i = 0; i < 150; i++) queue.step();
      expect(queue.finish()).toBe(0);
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
});
