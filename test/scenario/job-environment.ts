import { assert } from '../../src/lib/assert.ts';
import { consumerId } from '../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../src/queue/commands/command-table.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import type { ShardEffects } from '../../src/queue/commands/effects.ts';
import { failuresIn, isIsolatedIn, isProbeIn } from '../../src/queue/commands/limits.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../harness/queue/shard-driver.ts';

/**
 * One queue of a real shard, which restarts from a checkpoint after each entry. The commands of a transcript:
 *
 *   queue SETTING=NUMBER...     declares the queue
 *   publish JOB...
 *   start WORKER PREFETCH
 *   ack JOB..., fail JOB...     the worker that holds the job acknowledges or requeues it
 *   crash WORKER
 *   shutdown WORKER             a graceful one, shortly after its start
 *   wait SECONDS
 */
export class JobEnvironment {
  readonly #driver = new ShardDriver();
  /** The name of each consumer, from 1. */
  readonly #workers = [''];
  readonly #held = new Map<string, { readonly consumer: number; readonly number: number }>();
  #nowMs = 1_000;
  #state = { isOpen: false, halfOpen: 0, givenUp: 0 };

  execute(line: string): string[] {
    const [command, ...words] = line.split(' ');
    const [first = '', second] = words;
    const consumer = this.#workers.lastIndexOf(first);
    const close: Write = out => writeCommand(out, { kind: 'close', consumer: consumerId(consumer) });
    switch (command) {
      case 'queue':
        return this.#run(
          declare(
            QUEUE,
            Object.fromEntries(words.map(word => word.split('=')).map(([name, value]) => [name, Number(value)])),
          ),
        );
      case 'publish':
        return this.#run(...words.map(job => enqueue(job)));
      case 'start':
        return this.#run(consume(this.#workers.push(first) - 1, { worker: first, prefetch: Number(second) }));
      case 'ack':
      case 'fail':
        return words.flatMap(job => {
          const held = this.#held.get(job);
          assert(held !== undefined && this.#held.delete(job), () => `no worker holds ${job}`);
          return this.#run(
            settle(command === 'ack' ? Settlement.settle : Settlement.failed, held.consumer, held.number, held.number),
          );
        });
      case 'crash':
        return this.#run(close);
      case 'shutdown':
        return this.#run(settle(Settlement.ended, consumer, 1, 1_000), close);
      case 'wait':
        return this.#wait(this.#nowMs + Number(first) * 1_000);
      default:
        throw new Error(`unknown command: ${line}`);
    }
  }

  #wait(untilMs: number): string[] {
    const lines: string[] = [];
    while (this.#driver.machine.nextDeadlineMs <= untilMs) {
      this.#nowMs = Math.max(this.#nowMs, this.#driver.machine.nextDeadlineMs);
      lines.push(...this.#apply(() => this.#driver.lead(writeContinue)));
    }
    this.#nowMs = untilMs;
    return lines;
  }

  #run(...writes: readonly Write[]): string[] {
    return this.#apply(() => this.#driver.run(ALICE, ...writes));
  }

  /** Returns the changes of the queue, and then its deliveries. */
  #apply(write: () => ShardEffects): string[] {
    const driver = this.#driver;
    driver.waitedMs = this.#nowMs - driver.index;
    const effects = write();
    checkInvariants(driver.machine);
    driver.restore();
    const deliveries = driver.deliveries(effects).map(({ consumer, number, body }, i) => {
      this.#held.set(body, { consumer, number });
      const count = effects.deliveries.deliveryCounts[i]!;
      const marks = `${isIsolatedIn(count) ? ' suspect' : ''}${isProbeIn(count) ? ' x-probe' : ''}`;
      return `${body} -> ${this.#workers[consumer]} failures=${failuresIn(count)}${marks}`;
    });
    return [...this.#changes(), ...deliveries].map(text => `${(this.#nowMs - 1_000) / 1_000} s: ${text}`);
  }

  *#changes(): Iterable<string> {
    const { machine } = this.#driver;
    const { circuitOpenSinceMs, consumersOnTrial: halfOpen = 0 } = machine.queueCounts(QUEUE)!;
    const before = this.#state;
    const now = {
      isOpen: circuitOpenSinceMs !== undefined,
      halfOpen,
      givenUp: machine.queueEndings(QUEUE)!.deliveryLimit,
    };
    this.#state = now;
    if (now.isOpen !== before.isOpen) yield `the circuit ${now.isOpen ? 'opens' : 'closes'}`;
    if (now.halfOpen !== before.halfOpen) yield `half-open consumers: ${now.halfOpen}`;
    if (now.givenUp !== before.givenUp) yield 'the job reaches the delivery limit';
  }
}
