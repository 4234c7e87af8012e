import type { EndpointInBackoff } from '../../broker/operators/shovel-row.ts';
import type { Verdict } from './responses.ts';

/** When this many different messages in a row got no answer, or one of 5xx, an endpoint backs off. */
const FAILURES_MAX = 5;
/** The time before the first probe: after failures, and after a 429 that names no time. Each further one is twice as long. */
const BACKOFF_MS_MIN = 5_000;
export const SLOW_DOWN_MS_MIN = 1_000;
export const BACKOFF_MS_MAX = 300_000;
/** After a backoff of this length, failures count for their messages again, as with a circuit breaker. */
const OUTAGE_TIMEOUT_MS = 86_400_000;
/** The maximum number of calls in flight to one URL. After a backoff it is 2, and each success adds one. */
export const URL_CALLS_MAX = 100;
const CALLS_AFTER_BACKOFF = 2;
/** The maximum number of hosts, and that of URLs, whose failures are remembered. Beyond it, the one that has not failed for longest is forgotten. */
const ENDPOINTS_MAX = 10_000;

/** The endpoint of a call. */
export interface Endpoint {
  /** Scheme, host and port. Only a failed connection counts against them, because many customers may share them. */
  readonly origin: string;
  /** The whole URL, against which everything else counts. */
  readonly url: string;
  /** The name for operators, without secrets. */
  readonly shown: string;
}

/** A time in which an endpoint gets single calls as probes. */
interface Backoff {
  readonly sinceMs: number;
  /** The time between the last two probes. */
  lengthMs: number;
  probeMs: number;
  isHalfOpen: boolean;
  /** Whether the endpoint has asked for the pause, so that only a probe ends it. */
  isAsked: boolean;
}

/** The failures of a host or of a URL. */
interface EndpointFailures {
  /** The messages that have failed since the last success. */
  readonly row: Set<string>;
  backoff: Backoff | undefined;
  callsMax: number;
  shown: string;
  reason: string;
}

/** A call in flight. */
export interface EndpointCall {
  readonly endpoint: Endpoint;
  /** Identifies the message. */
  readonly message: string;
  /** The backoffs that end if the call succeeds. */
  readonly probes: readonly Backoff[];
}

/** The hosts and URLs of a shovel that have failed, or have asked for a pause. */
export class Endpoints {
  readonly #hosts = new Map<string, EndpointFailures>();
  readonly #urls = new Map<string, EndpointFailures>();
  readonly #givesUp: () => boolean;

  /** `givesUp`: whether the queue dead-letters messages that fail too often. If so, an endpoint that is gone gets a call for each attempt. */
  constructor(givesUp: () => boolean) {
    this.#givesUp = givesUp;
  }

  isBackingOff(endpoint: Endpoint, nowMs: number): boolean {
    return this.#backoffsOf(endpoint, nowMs).length > 0;
  }

  /** The time until the next probe of an endpoint that backs off. 0: it does not back off, or its probe is due or in flight. */
  probeInMs(endpoint: Endpoint, nowMs: number): number {
    return this.#backoffsOf(endpoint, nowMs).reduce((most, { probeMs }) => Math.max(most, probeMs - nowMs), 0);
  }

  mayCall(endpoint: Endpoint, nowMs: number): boolean {
    return this.#backoffsOf(endpoint, nowMs).every(({ probeMs, isHalfOpen }) => !isHalfOpen && probeMs <= nowMs);
  }

  /** The maximum number of calls in flight to the URL. */
  callsMax({ url }: Endpoint): number {
    return this.#urls.get(url)?.callsMax ?? URL_CALLS_MAX;
  }

  begin(endpoint: Endpoint, message: string, nowMs: number): EndpointCall {
    const probes = this.#backoffsOf(endpoint, nowMs);
    for (const backoff of probes) backoff.isHalfOpen = true;
    return { endpoint, message, probes };
  }

  /** Returns whether a failure counts for the message. It does not while the endpoint backs off. */
  end(call: EndpointCall, verdict: Verdict, nowMs: number): boolean {
    const { origin, url, shown } = call.endpoint;
    for (const backoff of call.probes) backoff.isHalfOpen = false;
    if (verdict.how === 'fail' && verdict.down === 'host') {
      return failed(failuresOf(this.#hosts, origin, origin, verdict.reason), call, nowMs);
    }
    this.#hosts.delete(origin);
    if (verdict.how === 'later') {
      return asked(failuresOf(this.#urls, url, shown, verdict.reason), call, verdict.pauseMs, nowMs);
    }
    if (verdict.how === 'fail' && verdict.down === 'url') {
      return failed(failuresOf(this.#urls, url, shown, verdict.reason), call, nowMs);
    }
    const problem = this.#urls.get(url);
    if (problem !== undefined && isOverAfter(problem, call, nowMs)) this.#urls.delete(url);
    return true;
  }

  /** The endpoints that back off; those that have backed off longest are the first. */
  backingOff(): readonly EndpointInBackoff[] {
    return [...this.#hosts.values(), ...this.#urls.values()]
      .flatMap(({ backoff, shown, reason }) => (backoff ? [{ endpoint: shown, sinceMs: backoff.sinceMs, reason }] : []))
      .sort((one, other) => one.sinceMs - other.sinceMs);
  }

  /** The backoffs that hold back calls. */
  #backoffsOf({ origin, url }: Endpoint, nowMs: number): readonly Backoff[] {
    if (this.#hosts.size + this.#urls.size === 0) return [];
    return [this.#hosts.get(origin)?.backoff, this.#urls.get(url)?.backoff].filter(
      (backoff): backoff is Backoff =>
        backoff !== undefined && (backoff.isAsked || !isTooLong(backoff, nowMs) || !this.#givesUp()),
    );
  }
}

const isTooLong = ({ sinceMs }: Backoff, nowMs: number): boolean => nowMs - sinceMs >= OUTAGE_TIMEOUT_MS;

function failuresOf(
  known: Map<string, EndpointFailures>,
  key: string,
  shown: string,
  reason: string,
): EndpointFailures {
  const problem = known.get(key) ?? { row: new Set(), backoff: undefined, callsMax: URL_CALLS_MAX, shown, reason };
  problem.reason = reason;
  known.delete(key);
  known.set(key, problem);
  if (known.size > ENDPOINTS_MAX) known.delete(known.keys().next().value!);
  return problem;
}

const newBackoff = (nowMs: number): Backoff => ({
  sinceMs: nowMs,
  lengthMs: 0,
  probeMs: nowMs,
  isHalfOpen: false,
  isAsked: false,
});

/** The next probe never comes earlier than before. */
function prolong(backoff: Backoff, lengthMs: number, nowMs: number): void {
  backoff.lengthMs = Math.min(lengthMs, BACKOFF_MS_MAX);
  backoff.probeMs = Math.max(backoff.probeMs, nowMs + backoff.lengthMs);
}

/** Notes a call without an answer, or with 5xx. Returns whether it counts for the message. */
function failed(problem: EndpointFailures, { message, probes }: EndpointCall, nowMs: number): boolean {
  const isBegin = problem.backoff === undefined;
  if (isBegin && problem.row.add(message).size < FAILURES_MAX) return true;
  problem.backoff ??= newBackoff(nowMs);
  const { backoff } = problem;
  // Calls that began before the backoff tell nothing new.
  if (isBegin || probes.includes(backoff)) {
    backoff.isAsked &&= backoff.probeMs > nowMs;
    prolong(backoff, Math.max(2 * backoff.lengthMs, BACKOFF_MS_MIN), nowMs);
  }
  return isTooLong(backoff, nowMs);
}

/** Notes that the endpoint wants no calls. Returns whether this counts for the message. */
function asked(
  problem: EndpointFailures,
  { probes }: EndpointCall,
  pauseMs: number | undefined,
  nowMs: number,
): boolean {
  problem.backoff ??= newBackoff(nowMs);
  const { backoff } = problem;
  if (pauseMs !== undefined) prolong(backoff, pauseMs, nowMs);
  else if (!backoff.isAsked || probes.includes(backoff))
    prolong(backoff, Math.max(2 * backoff.lengthMs, SLOW_DOWN_MS_MIN), nowMs);
  backoff.isAsked = true;
  return isTooLong(backoff, nowMs);
}

/** Notes an answer that shows that the URL works. Returns whether nothing is left to remember. */
function isOverAfter(problem: EndpointFailures, { probes }: EndpointCall, nowMs: number): boolean {
  const { backoff } = problem;
  if (backoff?.isAsked === true && (!probes.includes(backoff) || backoff.probeMs > nowMs)) return false;
  problem.row.clear();
  problem.backoff = undefined;
  problem.callsMax = backoff === undefined ? problem.callsMax + 1 : CALLS_AFTER_BACKOFF;
  return problem.callsMax >= URL_CALLS_MAX;
}
