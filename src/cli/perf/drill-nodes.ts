import { type Clock, pause } from '../../lib/clock.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { answered, type Target, targetAt } from './target.ts';

/** With this heartbeat, an AMQP connection notices a frozen node about as soon as `warren-client` does. */
const HEARTBEAT_S = 5;
/** After this time, a request goes to the next address. `warren-client` gives up a little sooner, and reports why. */
const ANSWER_MS = 35_000;
const CLOSE_MS = 3_000;
/** The pause between two connections doubles within these limits. */
const RETRY_MIN_MS = 25;
const RETRY_MAX_MS = 400;

const reasonOf = (error: NodeJS.ErrnoException): string => String(error.message || error.code);
const leave = (target: Target): Promise<void> => answered(target.close(), CLOSE_MS).catch(() => {});

/** The connections of a drill to the given addresses. */
export class DrillNodes {
  /** The reason for the last failure of a connection. The reader clears it. */
  failure: string | undefined;
  readonly #urls: readonly URL[];
  readonly #clock: Clock;
  readonly #kept = new Set<Target>();
  #isClosed = false;

  constructor(urls: readonly URL[], clock: Clock) {
    this.#urls = urls.map(url => new URL(url));
    this.#clock = clock;
    for (const { searchParams } of this.#urls)
      if (!searchParams.has('heartbeat')) searchParams.set('heartbeat', String(HEARTBEAT_S));
  }

  /** Sends a request to the address with this number, and to the following ones if it fails. */
  async ask(first: number, request: (target: Target) => Promise<void>): Promise<Result<void, string>> {
    const reasons = new Set<string>();
    // `warren-client` tries all addresses itself.
    const attempts = this.#urls[0]!.protocol.startsWith('grpc') ? 1 : this.#urls.length;
    for (let turn = first; turn < first + attempts; turn++) {
      const target = this.#targetAt(turn);
      const outcome = await answered(request(target), ANSWER_MS).then(succeeded, failed<Error>);
      await leave(target);
      if (outcome.ok) return outcome;
      this.failure = reasonOf(outcome.error);
      reasons.add(this.failure);
    }
    return failed([...reasons].join('; '));
  }

  /** Keeps one connection until `close`: each time that it is lost, `ended` is aborted, and `open` gets the next address. */
  async keep(
    first: number,
    open: (target: Target, lost: (reason: string) => void, ended: AbortSignal) => Promise<void>,
  ): Promise<void> {
    let retryMs = RETRY_MIN_MS;
    for (let turn = first; !this.#isClosed; turn++) {
      const target = this.#targetAt(turn);
      const end = new AbortController();
      const openedMs = this.#clock.monotonicMs();
      this.#kept.add(target);
      this.failure = await new Promise<string>(lost => {
        answered(open(target, lost, end.signal), ANSWER_MS).catch(error => lost(reasonOf(error)));
      });
      end.abort(this.failure);
      this.#kept.delete(target);
      void leave(target);
      const hasLasted = this.#clock.monotonicMs() - openedMs > RETRY_MAX_MS;
      retryMs = hasLasted ? RETRY_MIN_MS : Math.min(2 * retryMs, RETRY_MAX_MS);
      await pause(this.#clock, retryMs);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#kept].map(leave));
  }

  #targetAt(turn: number): Target {
    const first = turn % this.#urls.length;
    return targetAt([...this.#urls.slice(first), ...this.#urls.slice(0, first)], 'warren drill', reason => {
      this.failure = reason;
    });
  }
}
