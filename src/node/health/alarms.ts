import { type NodeMemory, surplusOfRecords } from '../../broker/operators/node-memory.ts';
import type { Logger } from '../../lib/logger.ts';

/** Reasons why publishers on this node wait. */
export interface Alarms {
  readonly nodesShortOfSpace: readonly number[];
  readonly isShortOfMemory: boolean;
}

/** Returns the text for clients, in RabbitMQ's words. Undefined without an alarm. */
export function alarmText({ nodesShortOfSpace, isShortOfMemory }: Alarms): string | undefined {
  const low = [...(nodesShortOfSpace.length > 0 ? ['disk'] : []), ...(isShortOfMemory ? ['memory'] : [])];
  return low.length > 0 ? `low on ${low.join(' & ')}` : undefined;
}

/** Writes a log line when an alarm begins or ends. */
export class AlarmLog {
  readonly #logger: Logger;
  readonly #memory: () => NodeMemory;
  #nodesShortOfSpace = '';
  #isShortOfMemory = false;

  constructor(logger: Logger, memory: () => NodeMemory) {
    this.#memory = memory;
    this.#logger = logger;
  }

  reconcile({ nodesShortOfSpace, isShortOfMemory }: Alarms): void {
    const nodes = nodesShortOfSpace.join(', ');
    if (nodes !== this.#nodesShortOfSpace) {
      this.#nodesShortOfSpace = nodes;
      if (nodes === '') this.#logger.info({}, 'disk space is sufficient again: publishers continue');
      else
        this.#logger.error(
          { nodes: nodesShortOfSpace },
          'low on disk space: all publishers are blocked until there is more',
        );
    }
    if (isShortOfMemory === this.#isShortOfMemory) return;
    this.#isShortOfMemory = isShortOfMemory;
    if (isShortOfMemory) this.#logShortMemory();
    else this.#logger.info({}, 'memory is sufficient again: publishers continue');
  }

  #logShortMemory(): void {
    const memory = this.#memory();
    this.#logger.error(memory, 'low on memory: publishers on this node are stopped until there is more');
    const surplus = surplusOfRecords(memory);
    if (surplus !== undefined) this.#logger.error({}, `this node ${surplus.text}; ${surplus.next}`);
  }
}
