import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { ExpiringCache } from '../../lib/brief-memory.ts';
import type { Clock } from '../../lib/clock.ts';

/** The maximum number of ended sessions. Beyond it, the oldest are forgotten, and can be used until they expire. */
const ENDED_MAX = 10_000;

type Ended = readonly [id: string, endMs: number];

/** Login sessions that users have ended, known to all running nodes until the session would have expired. */
export class EndedLogins {
  readonly #node: ClusterNode;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #ended = new ExpiringCache<true>(0, ENDED_MAX);

  constructor(node: ClusterNode, clock: Pick<Clock, 'wallMs'>) {
    this.#node = node;
    this.#clock = clock;
    node.calls.handle('session-ended', (ended: Ended) => this.#note(ended));
  }

  has(id: string): boolean {
    return this.#ended.get(id, this.#clock.wallMs()) === true;
  }

  /** Resolves when all nodes know. */
  async end(id: string, endMs: number): Promise<void> {
    await this.#node.calls.all('session-ended', [id, endMs]);
  }

  #note([id, endMs]: Ended): true {
    const nowMs = this.#clock.wallMs();
    // A session is still valid at its last millisecond.
    this.#ended.set(id, true, nowMs, endMs + 1 - nowMs);
    return true;
  }
}
