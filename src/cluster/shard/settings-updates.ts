import type { QueueId } from '../../lib/ids.ts';
import type { QueueConfig } from '../../queue/commands/queue-config.ts';

/** The settings of queues, as this node knows them from group 0. */
export interface SettingsSource {
  /** Changes whenever settings may have changed. */
  readonly version: number;
  /** Returns the queue's settings if they are newer than this revision. Undefined also for an unknown queue. */
  newerThan(revision: number, queue: QueueId): QueueConfig | undefined;
  /** Returns the settings for the dead letters of a deleted queue. `config` has the last settings of the queue. */
  ofDeleted(config: QueueConfig): QueueConfig;
}

export interface SettingsUpdatesDependencies {
  readonly source: SettingsSource;
  readonly queues: () => Iterable<QueueId>;
  /** The revision of the settings that the shard has of a queue; undefined if the queue was deleted. */
  readonly revisionOf: (queue: QueueId) => number | undefined;
  /** Returns false if there is no room now. */
  readonly propose: (updates: ReadonlyMap<QueueId, QueueConfig>) => boolean;
  readonly monotonicMs: () => number;
}

/** The maximum number of queues whose settings are proposed together, and the maximum time for finding their settings (R10). */
const STEP_QUEUES_MAX = 100;
const STEP_MS_MAX = 4;

/**
 * Tells the shard of changed settings. Nodes also do that before they use a queue, but some queues are unused. A round through all queues
 * begins when a leader begins, and when settings change. Each applied entry starts the next step of the round.
 */
export class SettingsUpdates {
  readonly #deps: SettingsUpdatesDependencies;
  /** The remaining queues of a round, and the version of the settings for which it began. */
  #left: Iterator<QueueId> | undefined;
  #version = -1;
  /** Changes that were found but not proposed yet. */
  #updates = new Map<QueueId, QueueConfig>();

  constructor(deps: SettingsUpdatesDependencies) {
    this.#deps = deps;
  }

  stop(): void {
    this.#left = undefined;
    this.#version = -1;
    this.#updates = new Map();
  }

  /** Checks new queues, which the round may miss. The node that declared them may not have known the newest settings. */
  check(queues: readonly QueueId[]): void {
    for (const queue of queues) this.#check(queue);
  }

  step(): void {
    const { source, queues } = this.#deps;
    if (this.#version !== source.version) {
      this.#version = source.version;
      this.#updates = new Map();
      this.#left = queues()[Symbol.iterator]();
    }
    if (this.#left !== undefined) this.#collectUpdates(this.#left);
    if (this.#updates.size > 0 && this.#deps.propose(this.#updates)) this.#updates = new Map();
  }

  #collectUpdates(left: Iterator<QueueId>): void {
    const { monotonicMs } = this.#deps;
    const deadlineMs = monotonicMs() + STEP_MS_MAX;
    while (this.#updates.size < STEP_QUEUES_MAX && monotonicMs() < deadlineMs) {
      const { done, value: queue } = left.next();
      if (done === true) {
        if (this.#updates.size === 0) this.#left = undefined;
        return;
      }
      this.#check(queue);
    }
  }

  #check(queue: QueueId): void {
    const revision = this.#deps.revisionOf(queue);
    const config = revision === undefined ? undefined : this.#deps.source.newerThan(revision, queue);
    if (config !== undefined) this.#updates.set(queue, config);
  }
}
