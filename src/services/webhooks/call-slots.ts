import type { Endpoint } from './endpoints.ts';

/** The maximum size of the messages that a shovel holds. Above it, the queue delivers no more. */
export const BYTES_MAX = 64 * 1024 * 1024;
/** A URL takes at most this part of the free bytes, and so do all waiting messages of `BYTES_MAX`. */
const BYTES_SHARE = 1 / 4;
/** For each this number of slots, a URL leaves one slot free for each that it takes. */
const SLOTS_PER_SHARE = 100;
/** For the first call of a URL, the calls of its neighbours on the host count only in part, because they may hang. */
const FIRST_CALL_WEIGHT = 1 / 3;
/** A message that has waited this long for its endpoint returns to its queue. */
const WAIT_MS_MAX = 1_000;
/** The same with a shared limit. A permit must come back within the second in which it counts, or it would be used on top of the next ones. */
const LIMITED_WAIT_MS_MAX = 100;
/** The number of other lines that get their turn when a call has ended. */
const TURNS = 8;

/** A message that needs a call. */
export interface Callable {
  readonly endpoint: Endpoint;
  readonly bytes: number;
}

export interface CallSlotsDependencies<Job> {
  /** The number of calls in flight that the endpoint allows now. Undefined: it backs off, so that waiting is useless. */
  readonly allowed: (endpoint: Endpoint) => number | undefined;
  /** Begins the call. `ended` must follow, but not at once. */
  readonly begin: (job: Job) => void;
  /** Returns the message to its queue. */
  readonly defer: (job: Job) => void;
  readonly needsPermits?: (job: Job) => boolean;
}

interface Load {
  calls: number;
  bytes: number;
}

const NO_LOAD: Readonly<Load> = { calls: 0, bytes: 0 };

/**
 * Divides the concurrent calls of a shovel among many endpoints. A host or a URL may take another slot only while it has fewer than a part
 * of the free ones, so endpoints that hang never take all of them. Other messages wait in a short line for their URL, or return to the queue.
 */
export class CallSlots<Job extends Callable> {
  readonly #slotsMax: number;
  readonly #deps: CallSlotsDependencies<Job>;
  readonly #calls: Load = { ...NO_LOAD };
  readonly #waiting: Load = { ...NO_LOAD };
  readonly #hosts = new Map<string, Load>();
  readonly #urls = new Map<string, Load>();
  /** The waiting messages by URL. The line whose last turn is longest ago is the first. */
  readonly #lines = new Map<string, { readonly job: Job; readonly sinceMs: number }[]>();

  constructor(slotsMax: number, deps: CallSlotsDependencies<Job>) {
    this.#slotsMax = slotsMax;
    this.#deps = deps;
  }

  /** The maximum number of messages here. With one slot, none waits, which keeps the order. */
  get messagesMax(): number {
    return this.#slotsMax === 1 ? 1 : 2 * this.#slotsMax;
  }

  get hasWaiting(): boolean {
    return this.#lines.size > 0;
  }

  offer(job: Job, nowMs: number): void {
    const { url } = job.endpoint;
    const allowed = this.#deps.allowed(job.endpoint);
    const line = this.#lines.get(url) ?? [];
    const hasRoom = line.length < this.#slotsMax - this.#waiting.calls && this.#waiting.bytes < BYTES_MAX * BYTES_SHARE;
    if (allowed !== undefined && line.length === 0 && this.#hasSlot(job.endpoint, allowed)) this.#begin(job);
    else if (allowed === undefined || !hasRoom) this.#deps.defer(job);
    else {
      line.push({ job, sinceMs: nowMs });
      this.#lines.set(url, line);
      add(this.#waiting, job, 1);
    }
  }

  ended(job: Job, nowMs: number): void {
    this.#count(job, -1);
    this.#giveTurns(TURNS, nowMs);
    this.#serve(job.endpoint.url, nowMs);
  }

  /** Must be called regularly while messages wait. */
  reconcile(nowMs: number): void {
    this.#giveTurns(this.#lines.size, nowMs);
  }

  /** Removes all waiting messages. */
  takeWaiting(): readonly Job[] {
    const jobs = [...this.#lines.values()].flat().map(({ job }) => job);
    this.#lines.clear();
    Object.assign(this.#waiting, NO_LOAD);
    return jobs;
  }

  #giveTurns(count: number, nowMs: number): void {
    for (let left = Math.min(count, this.#lines.size); left > 0 && this.#calls.calls < this.#slotsMax; left--) {
      this.#serve(this.#lines.keys().next().value!, nowMs);
    }
  }

  #serve(url: string, nowMs: number): void {
    const line = this.#lines.get(url);
    if (line === undefined || this.#calls.calls >= this.#slotsMax) return;
    while (line.length > 0 && this.#calls.calls < this.#slotsMax) {
      const { job, sinceMs } = line[0]!;
      const allowed = this.#deps.allowed(job.endpoint);
      const hasPlace = allowed !== undefined && this.#hasSlot(job.endpoint, allowed);
      const waitMs = this.#deps.needsPermits?.(job) ? LIMITED_WAIT_MS_MAX : WAIT_MS_MAX;
      if (!hasPlace && allowed !== undefined && nowMs - sinceMs < waitMs) break;
      line.shift();
      add(this.#waiting, job, -1);
      if (hasPlace) this.#begin(job);
      else this.#deps.defer(job);
    }
    this.#lines.delete(url);
    if (line.length > 0) this.#lines.set(url, line);
  }

  #hasSlot({ origin, url }: Endpoint, allowed: number): boolean {
    const host = this.#hosts.get(origin) ?? NO_LOAD;
    const own = this.#urls.get(url) ?? NO_LOAD;
    // The calls to other URLs of the host reduce the free slots, so that one host cannot take all.
    const weight = own.calls === 0 ? FIRST_CALL_WEIGHT : 1;
    const slots = this.#slotsMax - this.#calls.calls - (host.calls - own.calls) * weight;
    const bytes = BYTES_MAX - this.#calls.bytes - (host.bytes - own.bytes) * weight;
    const share = Math.min(1, SLOTS_PER_SHARE / this.#slotsMax);
    return own.calls < Math.min(allowed, slots * share) && own.bytes < bytes * BYTES_SHARE;
  }

  #begin(job: Job): void {
    this.#count(job, 1);
    this.#deps.begin(job);
  }

  #count(job: Job, sign: 1 | -1): void {
    add(this.#calls, job, sign);
    addTo(this.#hosts, job.endpoint.origin, job, sign);
    addTo(this.#urls, job.endpoint.url, job, sign);
  }
}

function add(load: Load, { bytes }: Callable, sign: 1 | -1): void {
  load.calls += sign;
  load.bytes += sign * bytes;
}

function addTo(loads: Map<string, Load>, key: string, job: Callable, sign: 1 | -1): void {
  const load = loads.get(key) ?? { ...NO_LOAD };
  add(load, job, sign);
  if (load.calls === 0) loads.delete(key);
  else loads.set(key, load);
}
