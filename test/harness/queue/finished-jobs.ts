import type { Digest } from '../../../src/lib/digest.ts';
import type { QueueId } from '../../../src/lib/ids.ts';
import { ResultMode, TRACKED_ID } from '../../../src/message/message-block.ts';
import { writeEnqueue } from '../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../src/queue/commands/queue-config.ts';
import { ALICE, consume, declare, message, type ShardDriver, settle, type Write } from './shard-driver.ts';
import { statusOfId } from './shard-views.ts';

export const WEEK_MS = 7 * 24 * 3_600_000;
export const RECORDS = { track: { ms: WEEK_MS, idsMax: 1_000_000 }, history: { maxAgeMs: WEEK_MS } };
const PER_SECOND = 100;
const JOB = message('job');

export const idOf = (number: number): Digest => [
  Math.imul(number, 0x9e3779b1) >>> 0,
  Math.imul(number, 0x85ebca6b) >>> 8,
  8,
];

/** A queue whose jobs, numbered from 1 on, are done with a result: 100 per second. */
export class FinishedJobs {
  readonly #driver: ShardDriver;
  readonly #queue: QueueId;

  constructor(driver: ShardDriver, queue: QueueId, count: number, config: Partial<QueueConfig> = RECORDS) {
    this.#driver = driver;
    this.#queue = queue;
    driver.run(ALICE, declare(queue, config), consume(queue, { queue }));
    for (let first = 1; first <= count; first += PER_SECOND) {
      const all = (more: object): Write[] =>
        Array.from({ length: PER_SECOND }, (_, i) => out => {
          const ids = [TRACKED_ID, 'id'].map(header => ({ header, digest: idOf(first + i) }));
          writeEnqueue(out, [queue], { ...JOB, ids, ...more });
        });
      driver.waitedMs += 1_000;
      driver.run(ALICE, ...all({}));
      const results = all({ resultOf: { consumer: 0, number: ResultMode.final } });
      driver.run(ALICE, ...results, settle(Settlement.settle, queue, first, first + PER_SECOND - 1));
    }
  }

  get memory() {
    return [...this.#driver.machine.queueMemories()].find(({ id }) => id === this.#queue)!;
  }

  /** The records that the queue still has of a job. */
  recordsOf(number: number): string[] {
    const { machine } = this.#driver;
    const { published } = machine.queueTraffic(this.#queue)!;
    return [
      ...(statusOfId(machine, this.#queue, idOf(number))!.state === 'done' ? ['state'] : []),
      ...(number > published - (machine.queueCounts(this.#queue)!.historyMessages ?? 0) ? ['history'] : []),
      ...(machine.resultOf(this.#queue, idOf(number)) === undefined ? [] : ['result']),
    ];
  }
}
