import { consumerId } from '../../../src/lib/ids.ts';
import { type Command, writeCommand } from '../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../src/queue/commands/commands.ts';
import { STEP_SHARES } from '../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../src/queue/commands/queue-config.ts';
import { divide, move } from './moves-driver.ts';
import {
  ALICE,
  consume,
  declare,
  get,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from './shard-driver.ts';

/** All protocols reach a shard as `credit` (consumers), `grant` (the prefetch of a channel), `drain` or `get`. */
export const WAYS = ['credit', 'grant', 'drain', 'get'] as const;
export type Way = (typeof WAYS)[number];

/** Workers by the second number of their release. `LOST` has the old release, and is lost with its jobs. */
export const [OLD, NEW, LOST] = [1, 2, 9];

export interface Job {
  readonly body?: string;
  readonly needs?: string | undefined;
  readonly group?: number;
}

/** A queue in a shard, and workers that ask for one job at a time. Each entry lines up one message, so a change of groups takes long. */
export class GateJobs {
  driver = new ShardDriver({ ...STEP_SHARES, regroups: 1 });
  former: ShardDriver | undefined;
  /** The bodies of the jobs that the new worker has got. */
  readonly got: string[] = [];
  readonly #way: Way;
  readonly #last = new Map<number, number>();
  #config: Partial<QueueConfig>;
  prefetch = 0;

  constructor(way: Way, config: Partial<QueueConfig>) {
    this.#way = way;
    this.#config = config;
    this.driver.run(ALICE, declare(QUEUE, config));
  }

  /** Changes settings, as a policy does. */
  configure(config: Partial<QueueConfig>): void {
    this.#config = { ...this.#config, ...config, revision: (this.#config.revision ?? 0) + 1 };
    this.driver.run(ALICE, declare(QUEUE, this.#config));
  }

  order(command: Command, driver = this.driver) {
    return driver.run(ALICE, out => writeCommand(out, command));
  }

  publish(count: number, job: (i: number) => Job = () => ({})): void {
    const writes = Array.from({ length: count }, (_, i): Write => {
      const { body = 'job', needs: release, group } = job(i);
      const messageGroups = group === undefined ? undefined : [{ header: 'account', number: group }];
      const needs = release === undefined ? undefined : { release, queue: 0 };
      return out => writeEnqueue(out, [QUEUE], { ...message(body), messageGroups, needs });
    });
    this.driver.run(ALICE, ...writes);
  }

  /** A worker that polls is connected when it has asked once, so the queue is paused meanwhile. */
  connect(worker: number): void {
    if (this.#way !== 'get') {
      this.driver.run(ALICE, consume(worker, { worker: `shop@1.${worker}`, deliverThrough: 0 }));
      return;
    }
    this.order({ kind: 'pause', queue: QUEUE, isPaused: true });
    this.ask(worker, undefined);
    this.order({ kind: 'pause', queue: QUEUE, isPaused: false });
  }

  /** `LOST` takes all jobs, is lost, and takes them again. They are suspects after `lose`. */
  takeTwice(): void {
    const take = consume(LOST, { worker: `shop@1.${OLD}` });
    this.driver.run(ALICE, take);
    this.lose();
    this.driver.run(ALICE, take);
    this.order({ kind: 'cancel', consumer: consumerId(LOST) });
  }

  lose(): void {
    this.order({ kind: 'close', consumer: consumerId(LOST) });
  }

  /** Moves the queue to another shard. Its messages stay in `former`. */
  move(): void {
    [this.former, this.driver] = [this.driver, new ShardDriver()];
    move(this.former, this.driver, divide);
    // The node knows of the move.
    this.former.sender(ALICE).topologyIndex = 2;
    this.former.lead(out => writeCommand(out, { kind: 'departed', queue: QUEUE, topologyIndex: 2 }));
  }

  /** The new worker polls the former shard. A node asks the new one only if the answer is `empty`. */
  isFormerEmpty(): boolean {
    const asked = this.former!.run(ALICE, get(NEW, QUEUE, false, undefined, undefined, `shop@1.${NEW}`));
    return outcomes(asked).at(-1)?.kind === 'empty';
  }

  /** The worker asks some times, and ends each job in this way; undefined: it keeps the job. Returns the number of jobs. */
  ask(worker: number, how: Settlement | undefined, times = 1): number {
    const { driver } = this;
    const credit = { consumer: consumerId(worker), prefetch: this.prefetch, bytesThrough: 2 ** 40 };
    const first = this.#last.get(worker) ?? 0;
    let last = first;
    for (let i = 0; i < times; i++) {
      const effects =
        this.#way === 'get'
          ? driver.run(ALICE, get(worker, QUEUE, false, undefined, undefined, `shop@1.${worker}`))
          : this.order({ kind: this.#way, ...credit, deliverThrough: last + 1 });
      driver.sender(ALICE).seenThrough = driver.sender(ALICE).nextSequence;
      if (this.#way !== 'get') this.order({ kind: 'credit', ...credit, deliverThrough: 0 });
      const answer = outcomes(effects).at(-1);
      for (const body of answer?.kind === 'message' ? [driver.bodyOf(answer.body)] : driver.bodies(effects)) {
        last++;
        if (worker === NEW) this.got.push(body);
        if (how !== undefined) driver.run(ALICE, settle(how, worker, last, last));
      }
    }
    this.#last.set(worker, last);
    return last - first;
  }

  /** The worker fails the last job that it has kept. */
  fail(worker: number): void {
    const last = this.#last.get(worker)!;
    this.driver.run(ALICE, settle(Settlement.failed, worker, last, last));
  }
}
