import type { ClusterState } from '../../broker/operators/cluster-state.ts';
import type { QueueStatistics } from '../../broker/operators/queue-statistics.ts';
import type { ClientList, ClientRows } from '../../broker/session/listing/client-listing.ts';
import type { Clock } from '../../lib/clock.ts';
import type { QueueId } from '../../lib/ids.ts';

/** A response is cached this many times as long as its creation took, which limits the CPU time for any number of requests. */
const KEEP_FACTOR = 5;
const KEEP_MS_MAX = 5_000;

/** Caches a response for a moment. Requests that arrive during its creation share it. */
export class CachedResponse<Value> {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #make: () => Promise<Value>;
  #value: Promise<Value> | undefined;
  readonly #keepMs: number | undefined;
  #untilMs = 0;

  /** `keepMs` is a fixed time for the cache, however fast the response is created. */
  constructor(clock: Pick<Clock, 'monotonicMs'>, make: () => Promise<Value>, keepMs?: number) {
    this.#clock = clock;
    this.#make = make;
    this.#keepMs = keepMs;
  }

  get(): Promise<Value> {
    const beganMs = this.#clock.monotonicMs();
    if (this.#value !== undefined && beganMs < this.#untilMs) return this.#value;
    this.#untilMs = Number.POSITIVE_INFINITY;
    const value = this.#make();
    this.#value = value;
    value.then(
      () => {
        if (this.#value !== value) return;
        const endedMs = this.#clock.monotonicMs();
        this.#untilMs = endedMs + (this.#keepMs ?? Math.min((endedMs - beganMs) * KEEP_FACTOR, KEEP_MS_MAX));
      },
      () => {
        if (this.#value === value) this.#value = undefined;
      },
    );
    return value;
  }

  /** Drops the response after a change that later requests must see. */
  forget(): void {
    this.#value = undefined;
  }
}

/** Responses that are the same for all operators. */
export interface CachedResponses {
  readonly state: CachedResponse<ClusterState>;
  readonly clients: { readonly [List in ClientList]: CachedResponse<readonly ClientRows[List][]> };
  readonly counts: CachedResponse<ReadonlyMap<QueueId, QueueStatistics>>;
}
