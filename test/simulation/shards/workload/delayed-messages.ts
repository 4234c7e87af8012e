import type { Random } from '../../../../src/lib/random.ts';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { Settlement, type Settlement as SettlementType } from '../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import type { DelaySwarm } from '../swarm.ts';
import type { End, WorkloadPart } from './part.ts';
import type { QueueRecord } from './topology.ts';
import type { Workload } from './workload.ts';

const BACK = [Settlement.return, Settlement.failed, Settlement.postponed, Settlement.released] as const;
/** Between two attempts to resume a queue, in the end. */
const RESUME_MS = 50;

/** The settings of all queues, in runs with delayed retries. */
export const retriesOf = (swarm: DelaySwarm | undefined): Pick<QueueConfig, 'retries'> =>
  swarm === undefined ? {} : { retries: { minMs: swarm.pauseMs, multiplier: 2, maxMs: swarm.pauseMs * 4, jitter: 50 } };

/** Draws the time of day before which the next message for these queues is not delivered. */
export function drawNotBefore(workload: Workload, records: readonly QueueRecord[], random: Random): number | undefined {
  const { rests } = workload.swarm;
  if (rests === undefined || random.next() >= rests.later) return undefined;
  const times = records.map(({ id }) => workload.auditor.model(workload.homeOf(id))?.reachedDayMs ?? 0);
  return Math.ceil(Math.min(...times)) + random.integer(1, rests.laterMsMax);
}

/** How a message goes back. */
export const drawReturn = (swarm: DelaySwarm | undefined, random: Random): SettlementType =>
  swarm === undefined ? Settlement.return : BACK[random.integer(0, BACK.length - 1)]!;

/** An operator who pauses queues, and resumes them. */
export class Pauses implements WorkloadPart {
  readonly departures: readonly End[] = [];
  readonly #workload: Workload;
  readonly #random: Random;
  #isCalm = false;

  constructor(workload: Workload) {
    this.#workload = workload;
    this.#random = workload.cluster.world.random('pauses');
    this.#schedule();
  }

  nodeLost(): void {}

  calmDown(): void {
    this.#isCalm = true;
  }

  pending(): string | undefined {
    const paused = this.#paused();
    return paused && `${paused} is paused`;
  }

  objection(): string {
    return 'pauses end nothing';
  }

  #paused(): string | undefined {
    if (this.#workload.swarm.rests === undefined) return undefined;
    const { cluster, auditor } = this.#workload;
    for (const group of cluster.groups) {
      for (const { isPaused, config } of auditor.model(group)?.queues.values() ?? []) if (isPaused) return config.name;
    }
    return undefined;
  }

  #schedule(): void {
    const { rests } = this.#workload.swarm;
    if (rests === undefined) return;
    this.#workload.cluster.world.after(this.#isCalm ? RESUME_MS : this.#random.next() * rests.pauseEveryMs, () => {
      const paused = this.#paused();
      const names = this.#workload.shardNames;
      if (paused !== undefined) this.#set(paused, false);
      else if (!this.#isCalm) this.#set(names[this.#random.integer(0, names.length - 1)]!, true);
      this.#schedule();
    });
  }

  #set(name: string, isPaused: boolean): void {
    const connection = this.#workload.connect(this.#random);
    connection?.node.enter(() => {
      const record = this.#workload.find(connection, name);
      if (record === undefined || !this.#workload.isAlive(connection)) return;
      this.#workload
        .stream(connection, record)
        .request(out => writeCommand(out, { kind: 'pause', queue: record.id, isPaused }), undefined);
    });
  }
}
