import { DeadLetterCounts, type DeadLetterStrategy } from '../broker/operators/dead-letter-counts.ts';
import { queueKind } from '../broker/session/listing/traffic.ts';
import type { TopologyView } from '../broker/topology/topology.ts';
import type { QueueId } from '../lib/ids.ts';
import type { Logger } from '../lib/logger.ts';
import { DeadLetterEnd } from '../queue/commands/commands.ts';
import type { ShardEffects } from '../queue/commands/effects.ts';
import { configOfDeadLetters, type QueueConfig } from '../queue/commands/queue-config.ts';
import { DroppingQueues } from './dropping-queues.ts';

export interface DeadLetterWatchDependencies {
  readonly topology: () => Pick<TopologyView, 'queueById'>;
  readonly logger: Logger;
  readonly monotonicMs: () => number;
}

/** Counts the messages that queues led by this node give up, for operators. */
export class DeadLetterWatch {
  readonly counts = new DeadLetterCounts();
  readonly dropping: DroppingQueues;
  readonly #topology: DeadLetterWatchDependencies['topology'];

  constructor({ topology, logger, monotonicMs }: DeadLetterWatchDependencies) {
    this.#topology = topology;
    this.dropping = new DroppingQueues(logger, monotonicMs);
  }

  /** Delayed messages of an exchange are not dead letters. */
  heard({ givenUp, deadLettersEnded }: Pick<ShardEffects, 'givenUp' | 'deadLettersEnded'>): void {
    for (const deaths of givenUp) {
      const { id, config, reason, isKept, count } = deaths;
      if (config.delays === true) continue;
      this.counts.add(this.#kindOf(id), strategyOf(isKept ? configOfDeadLetters(config)! : config), reason, count);
      if (!isKept) this.dropping.dropped(deaths, reason, count);
    }
    for (const ended of deadLettersEnded) {
      const { id, config, how, count } = ended;
      if (config.delays === true) continue;
      const what = how === DeadLetterEnd.delivered ? 'confirmed' : how === DeadLetterEnd.cycle ? 'cycled' : 'dropped';
      this.counts.add(this.#kindOf(id), strategyOf(config), what, count);
      if (what === 'cycled') this.dropping.dropped(ended, 'cycle', count);
      if (what !== 'dropped') continue;
      this.dropping.dropped(ended, this.#topology().queueById(id) === undefined ? 'deleted' : 'no-way', count);
    }
  }

  /** Deleted queues are no longer known, and count as classic. */
  #kindOf(id: QueueId) {
    const record = this.#topology().queueById(id);
    return record === undefined ? 'classic' : queueKind(record);
  }
}

const strategyOf = ({ deadLetter }: QueueConfig): DeadLetterStrategy =>
  deadLetter === undefined ? 'disabled' : deadLetter.atMostOnce ? 'at_most_once' : 'at_least_once';
