import { Settlement } from '../../../queue/commands/commands.ts';
import { RECENT_DELIVERY_MS } from '../../../queue/commands/limits.ts';

/** Deliveries within this time count as being as old as the first of them. */
const STEP_MS = 100;

/** Tells which deliveries of a consumer may have caused its graceful shutdown (`queue/rules/failing/isolation.ts`), without a time for each. */
export class RecentDeliveries {
  readonly #monotonicMs: () => number;
  /** The first delivery of each step, in ascending order. */
  readonly #steps: { readonly number: number; readonly atMs: number }[] = [];
  #stepEndMs = Number.NEGATIVE_INFINITY;

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Called when the client gets a delivery. Numbers must ascend. */
  add(number: number): void {
    const atMs = this.#monotonicMs();
    if (atMs < this.#stepEndMs) return;
    this.#stepEndMs = atMs + STEP_MS;
    this.#steps.push({ number, atMs });
    while (this.#steps[0]!.atMs <= atMs - RECENT_DELIVERY_MS) this.#steps.shift();
  }

  /** Splits deliveries that end with a graceful shutdown: the client has only kept the older ones, and may have failed by the recent ones. */
  *split(first: number, last: number): Iterable<readonly [how: Settlement, range: number[]]> {
    const fromMs = this.#monotonicMs() - RECENT_DELIVERY_MS;
    const recent = Math.max(first, this.#steps.find(({ atMs }) => atMs > fromMs)?.number ?? last + 1);
    if (first < recent) yield [Settlement.spared, [first, Math.min(last, recent - 1)]];
    if (recent <= last) yield [Settlement.ended, [recent, last]];
  }
}
