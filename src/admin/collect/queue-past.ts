import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { SamplesPage } from '../../cluster/shard/queue-samples.ts';
import type { NodeId, QueueId } from '../../lib/ids.ts';

/** The time during which a node without an answer is asked again. It may not be connected yet. */
const ASKED_MS = 60_000;
const QUEUES_MAX = 1_000;

interface Newcomers {
  readonly queues: readonly QueueId[];
  readonly untilMs: number;
  readonly answered: Set<NodeId>;
}

export interface QueuePastDependencies {
  readonly rates: Pick<ClusterNode['rates'], 'takeNewcomers' | 'learn'>;
  readonly calls: Pick<ClusterNode['calls'], 'call'>;
  readonly others: () => Iterable<NodeId>;
  /** Other nodes have samples of replicated queues only. */
  readonly isReplicated: (queue: QueueId) => boolean;
  readonly monotonicMs: () => number;
}

/**
 * Fetches earlier samples of queues from the other nodes, after this node has started or got a replica. Each node answers once for each
 * queue.
 */
export class QueuePast {
  readonly #deps: QueuePastDependencies;
  #newcomers: readonly Newcomers[] = [];
  #isAsking = false;

  constructor(deps: QueuePastDependencies) {
    this.#deps = deps;
  }

  /** Called every second. */
  async learn(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    const { rates, others, isReplicated, monotonicMs } = this.#deps;
    const nowMs = monotonicMs();
    const queues = rates.takeNewcomers().filter(isReplicated);
    const latest = queues.length === 0 ? [] : [{ queues, untilMs: nowMs + ASKED_MS, answered: new Set<NodeId>() }];
    this.#newcomers = [...this.#newcomers.filter(({ untilMs }) => nowMs < untilMs), ...latest];
    for (const { queues, answered } of this.#newcomers) {
      for (const node of [...others()]) {
        if (!answered.has(node) && (await this.#ask(node, queues))) answered.add(node);
      }
    }
    this.#isAsking = false;
  }

  async #ask(node: NodeId, queues: readonly QueueId[]): Promise<boolean> {
    for (let at = 0; at < queues.length;) {
      const asked = queues.slice(at, at + QUEUES_MAX);
      const page = (await this.#deps.calls.call(node, 'queue-past', asked)) as SamplesPage | undefined;
      if (page === undefined) return false;
      this.#deps.rates.learn(page);
      at += page.count;
    }
    return true;
  }
}
