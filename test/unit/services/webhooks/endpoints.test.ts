import { describe, expect, it } from 'vitest';
import { type Endpoint, Endpoints } from '../../../../src/services/webhooks/endpoints.ts';
import type { Verdict } from '../../../../src/services/webhooks/responses.ts';

const at = (path: string, origin = 'https://a.example'): Endpoint => ({ origin, url: origin + path, shown: origin });
const [A, NEIGHBOUR] = [at('/a'), at('/b')];
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

const ACCEPTED: Verdict = { how: 'settle', status: 200 };
const BROKEN: Verdict = { how: 'fail', reason: 'down', down: 'url' };
const UNREACHABLE: Verdict = { how: 'fail', reason: 'down', down: 'host' };
const later = (pauseMs?: number): Verdict => ({ how: 'later', pauseMs, reason: '429' });

let messages = 0;
const begin = (endpoints: Endpoints, nowMs: number, endpoint = A) => endpoints.begin(endpoint, `${messages++}`, nowMs);
const call = (endpoints: Endpoints, verdict: Verdict, nowMs: number, endpoint = A): boolean =>
  endpoints.end(begin(endpoints, nowMs, endpoint), verdict, nowMs);

/** Calls an endpoint once a second, whenever it may be called. Returns the number of calls, and of those that count. */
function callFor(endpoints: Endpoints, verdict: Verdict, fromMs: number, toMs: number) {
  let [calls, counted] = [0, 0];
  for (let nowMs = fromMs; nowMs < toMs; nowMs += Math.max(1_000, endpoints.probeInMs(A, nowMs))) {
    calls++;
    if (call(endpoints, verdict, nowMs)) counted++;
  }
  return { calls, counted };
}

describe.each([
  ['a URL', BROKEN, false],
  ['a host', UNREACHABLE, true],
])('%s that is down', (_, verdict, isHost) => {
  it('gets few calls in an hour, and few failures count', () => {
    const { calls, counted } = callFor(new Endpoints(() => true), verdict, 0, HOUR_MS);
    expect(calls).toBeLessThan(25);
    expect(counted).toBe(4);
  });

  it('works again after one call', () => {
    const endpoints = new Endpoints(() => true);
    for (let i = 0; i < 5; i++) call(endpoints, verdict, i);
    expect(endpoints.backingOff()).toEqual([{ endpoint: A.origin, sinceMs: 4, reason: 'down' }]);
    expect(endpoints.mayCall(NEIGHBOUR, 5)).toBe(!isHost);
    expect([endpoints.mayCall(A, 5_003), endpoints.mayCall(A, 5_004)]).toEqual([false, true]);
    const probe = begin(endpoints, 5_004);
    expect(endpoints.mayCall(A, 5_005)).toBe(false);
    endpoints.end(probe, ACCEPTED, 5_010);
    expect([endpoints.mayCall(A, 5_010), endpoints.backingOff()]).toEqual([true, []]);
  });

  it('does not back off longer because of calls that began before', () => {
    const endpoints = new Endpoints(() => true);
    const calls = Array.from({ length: 10 }, () => begin(endpoints, 0));
    expect(calls.filter(one => endpoints.end(one, verdict, 1))).toHaveLength(4);
    expect(endpoints.probeInMs(A, 1)).toBe(5_000);
  });

  it('does not back off because of one message', () => {
    const endpoints = new Endpoints(() => true);
    for (let i = 0; i < 50; i++) expect(endpoints.end(endpoints.begin(A, 'poison', i), verdict, i)).toBe(true);
    expect(endpoints.backingOff()).toEqual([]);
  });

  it.each([
    [true, 3_600],
    [false, 12],
  ])(
    'has its failures counted after a day; if the queue gives messages up (%s), with %i calls an hour',
    (givesUp, calls) => {
      const endpoints = new Endpoints(() => givesUp);
      expect(callFor(endpoints, verdict, 0, DAY_MS).counted).toBe(4);
      expect(callFor(endpoints, verdict, DAY_MS + HOUR_MS, DAY_MS + 2 * HOUR_MS)).toEqual({ calls, counted: calls });
    },
  );
});

describe('an endpoint that asks for a pause', () => {
  it('gets it, but at most five minutes, and its neighbours do not wait', () => {
    const endpoints = new Endpoints(() => true);
    expect(call(endpoints, later(7_000), 0)).toBe(false);
    expect([endpoints.probeInMs(A, 0), endpoints.mayCall(NEIGHBOUR, 0)]).toEqual([7_000, true]);
    call(endpoints, later(HOUR_MS), 7_000);
    expect(endpoints.probeInMs(A, 7_000)).toBe(300_000);
  });

  it.each([ACCEPTED, BROKEN, later(1_000), later()])('keeps it after the late answer %j', late => {
    const endpoints = new Endpoints(() => true);
    const earlier = begin(endpoints, 0);
    call(endpoints, later(30_000), 0);
    endpoints.end(earlier, late, 1);
    expect(endpoints.probeInMs(A, 0)).toBe(30_000);
  });

  it('without a time gets growing pauses, and then more and more calls', () => {
    const endpoints = new Endpoints(() => true);
    const pauses = [0, 1_000, 3_000].map(nowMs => [call(endpoints, later(), nowMs), endpoints.probeInMs(A, nowMs)]);
    expect(pauses).toEqual([
      [false, 1_000],
      [false, 2_000],
      [false, 4_000],
    ]);
    const limits = Array.from({ length: 200 }, () => call(endpoints, ACCEPTED, 7_000) && endpoints.callsMax(A));
    expect([limits[0], limits[1], limits.at(-1)]).toEqual([2, 3, 100]);
  });
});

it('a bounded number of endpoints is remembered', () => {
  const endpoints = new Endpoints(() => true);
  for (let i = 0; i < 10_100; i++) call(endpoints, later(5_000), i, at(`/${i}`));
  expect(endpoints.backingOff()).toHaveLength(10_000);
});
