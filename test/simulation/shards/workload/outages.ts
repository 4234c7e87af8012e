import type { Random } from '../../../../src/lib/random.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import { isExempt } from '../model/model-circuits.ts';
import type { OutageSwarm } from '../swarm.ts';
import type { Gone, WorkloadPart } from './part.ts';
import type { Workload } from './workload.ts';

const FAILURES = [Settlement.failed, Settlement.failed, Settlement.return, Settlement.postponed] as const;
/** The last outage begins when all other faults have ended, and lasts up to this time. */
const LAST_MS_MAX = 10_000;
/** One in this many messages is invalid. */
const INVALID = 13;

/** The settings of every second queue, in runs with outages. */
export const circuitOf = (
  swarm: OutageSwarm | undefined,
  place: number,
  singleActive: boolean,
): Pick<QueueConfig, 'circuitBreaker' | 'deliveryLimit'> =>
  swarm === undefined || singleActive || place % 2 === 1
    ? {}
    : { circuitBreaker: swarm.circuitBreaker, deliveryLimit: swarm.deliveryLimit };

/** A provider that the consumers of queues with a circuit breaker need. Without it they fail all messages. */
export class Outages implements WorkloadPart {
  readonly departures = ['discarded'] as const;
  readonly #workload: Workload;
  readonly #random: Random;
  #isDown = false;
  #isCalm = false;

  constructor(workload: Workload) {
    this.#workload = workload;
    this.#random = workload.cluster.world.random('outages');
    this.#schedule();
  }

  nodeLost(): void {}

  calmDown(): void {
    this.#isCalm = true;
    if (this.#workload.swarm.outages === undefined) return;
    this.#set(true);
    this.#workload.cluster.world.after(this.#random.next() * LAST_MS_MAX, () => this.#set(false));
  }

  pending(): string | undefined {
    return this.#isDown ? 'the provider is down' : undefined;
  }

  /** A queue gives up a message that has failed too often. */
  objection({ message, delivery }: Gone): string | undefined {
    const { auditor } = this.#workload;
    const { queues } = auditor.model(this.#workload.homeOf(message.queue))!;
    const config = queues.get(message.queue)?.config;
    if (delivery === undefined || config?.deliveryLimit === undefined) return 'its queue has no delivery limit';
    const failures = message.attempts - message.pardons;
    if (failures < config.deliveryLimit) return `it had failed ${failures} times before`;
    return isExempt(auditor.delivery(delivery)!.consumer) ? undefined : auditor.rests.objection(message);
  }

  /** How a consumer of such a queue fails its messages; undefined: it does not. */
  failureOf({ circuitBreaker }: QueueConfig, consumer: number, ids: readonly number[]): Settlement | undefined {
    const { outages } = this.#workload.swarm;
    if (circuitBreaker === undefined || outages === undefined) return undefined;
    const isBroken = outages.brokenConsumer === consumer || ids.some(id => id % INVALID === 0);
    if (!this.#isDown && (this.#isCalm || !isBroken)) return undefined;
    return FAILURES[this.#random.integer(0, FAILURES.length - 1)]!;
  }

  #schedule(): void {
    const { outages } = this.#workload.swarm;
    if (outages === undefined) return;
    const { min, max } = this.#isDown ? outages.downMs : outages.upMs;
    this.#workload.cluster.world.after(min + (max - min) * this.#random.next(), () => {
      if (this.#isCalm) return;
      this.#set(!this.#isDown);
      this.#schedule();
    });
  }

  #set(isDown: boolean): void {
    this.#isDown = isDown;
    this.#workload.cluster.world.log(isDown ? 'the provider is down' : 'the provider is up');
  }
}
