import type { QueueHome } from '../../broker/records/topology-records.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { ShardEffects } from '../../queue/commands/effects.ts';
import type { LimitUse } from '../../queue/rules/delivering/permits.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';

/** What queues of one home use of their shared limits. */
export interface LimitReport {
  /** The term of group 0 whose permits the home accepts. */
  readonly term: number;
  /** The last entry of the home that the report includes. */
  readonly entry: number;
  /** Without a use, the queue is gone, or shares no limit any more. */
  readonly queues: readonly { readonly id: QueueId; readonly use?: LimitUse | undefined }[];
  /** Whether this report and the next ones, until `rest` is 0, contain all queues with limits. */
  readonly isNew: boolean;
  /** The number of queues that a later report contains. */
  readonly rest: number;
}

/** A report and the home that it is about. */
export interface HomeReport extends LimitReport {
  readonly home: QueueHome;
}

/** The maximum number of queues in a report, which must fit into one frame, whatever their names. */
const QUEUES_MAX = 30;

/** Tells the node that gives the permits for shared limits what has changed in a home that this node leads (R36). */
export class LimitReporter {
  readonly #machine: ShardMachine;
  /** Returns false if the report must be sent again. */
  readonly #tell: (report: LimitReport) => Promise<boolean>;
  readonly #changed = new Set<QueueId>();
  /** Whether the receiver does not know all queues yet, even if there are none. */
  #isNew = false;
  #isTelling = false;
  #isLeading = false;

  constructor(machine: ShardMachine, tell: (report: LimitReport) => Promise<boolean>) {
    this.#machine = machine;
    this.#tell = tell;
  }

  /** Called when this node begins to lead, and when another node gives the permits. */
  tellAll(): void {
    this.#isLeading = true;
    const queues = this.#machine.browser.limitedQueues();
    for (const queue of queues) this.#changed.add(queue);
    this.#isNew = queues.length > 0 || this.#machine.browser.permitTerm > 0;
    this.reconcile();
  }

  stop(): void {
    this.#isLeading = false;
    this.#changed.clear();
    this.#isNew = false;
  }

  applied({ limited, hasNewLimiter }: Pick<ShardEffects, 'limited' | 'hasNewLimiter'>): void {
    if (limited.length === 0 && !hasNewLimiter) return;
    for (const queue of limited) this.#changed.add(queue);
    if (hasNewLimiter) this.tellAll();
    else this.reconcile();
  }

  /** Sends what has not been told yet. */
  reconcile(): void {
    if (!this.#isTelling && (this.#isNew || this.#changed.size > 0)) void this.#tellChanged();
  }

  async #tellChanged(): Promise<void> {
    this.#isTelling = true;
    let isHeard = true;
    while (isHeard && (this.#isNew || this.#changed.size > 0)) {
      const wasNew = this.#isNew;
      this.#isNew = false;
      const queues = [...this.#changed].slice(0, QUEUES_MAX);
      for (const queue of queues) this.#changed.delete(queue);
      const { applied, browser } = this.#machine;
      isHeard = await this.#tell({
        term: browser.permitTerm,
        entry: applied,
        queues: queues.map(id => ({ id, use: browser.limitUse(id) })),
        isNew: wasNew,
        rest: this.#changed.size,
      });
      if (isHeard || !this.#isLeading) continue;
      for (const queue of queues) this.#changed.add(queue);
      this.#isNew ||= wasNew;
    }
    this.#isTelling = false;
  }
}
