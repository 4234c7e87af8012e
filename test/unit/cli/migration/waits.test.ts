import { expect, it } from 'vitest';
import { warningsOnCelery, warningsOnWaits } from '../../../../src/cli/migration/plan.ts';
import { nextForAll, nextStep } from '../../../../src/cli/migration/progress.ts';
import { expirySettings } from '../../../../src/cli/migration/queue-settings.ts';
import type { SideQueue } from '../../../../src/cli/migration/side.ts';
import { isDueMuchLater, waitKindsOf, waitsAmong } from '../../../../src/cli/migration/waits.ts';

const TTL = { 'x-message-ttl': 60_000 };
const DLX = { 'x-dead-letter-exchange': '' };

function queue(given: Record<string, unknown>, more: Partial<SideQueue> & { delayed?: number } = {}): SideQueue {
  const times = { ...expirySettings(given, {}), delayed: more.delayed ?? 0, nextDueMs: 5_000 };
  const plain = { isStream: false, isOfClient: false, bytes: 0, limit: undefined, isPublishedTo: false };
  return { vhost: '/', name: 'q', ...plain, messages: 3, consumers: 0, times, ...more };
}

it.each([
  [queue({}), []],
  [queue({ ...TTL, ...DLX }), ['timer']],
  [queue({ ...TTL, ...DLX }, { consumers: undefined }), ['timer']],
  [queue({ ...TTL, ...DLX }, { messages: 0 }), []],
  [queue({ ...TTL, ...DLX }, { consumers: 1 }), ['expiry']],
  [queue(TTL), ['expiry']],
  [queue(DLX), ['own-timer']],
  [queue(DLX, { consumers: 1 }), []],
  [queue(DLX, { delayed: 3 }), ['delay']],
  [queue(TTL, { delayed: 1 }), ['delay', 'expiry']],
])('finds what the messages of a queue wait for: %#', (old, kinds) => {
  expect(waitKindsOf({ old })).toEqual(kinds);
});

it('takes the shorter TTL of the arguments and the policies', () => {
  const policy = { 'message-ttl': 5, 'dead-letter-exchange': 'x' };
  expect(expirySettings(TTL, policy)).toEqual({ ttlMs: 5, hasDeadLetterExchange: true });
});

it('names the time by which all timers have run out, also through the levels of Celery', () => {
  const whyOf = (...olds: SideQueue[]) =>
    waitsAmong(
      olds.map(old => ({ old })),
      [],
      0,
    )[0]!.why;
  const timer = queue({ ...TTL, ...DLX });
  expect(whyOf(timer)).toContain('by 1970-01-01T00:01:00Z');
  expect(whyOf(timer, { ...timer, name: 'celery_delayed_6' })).toContain('by 1970-01-01T00:02:00Z');
  expect(whyOf(queue({ ...DLX, 'x-message-ttl': 2 ** 53 }))).toMatch(/empty on the old broker$/);
});

it('status does not advise to finish while messages would be late', () => {
  const old = queue({ ...TTL, ...DLX });
  const row = {
    vhost: '/',
    name: 'q',
    old,
    there: old,
    young: undefined,
    here: undefined,
    bridge: { state: 'running' },
  };
  expect(nextStep(row)).toMatch(/^wait until it is empty/);
  expect(nextForAll([row], 'old', 0, waitsAmong([row], [], 0))).toMatch(/do not finish yet/);
  expect(nextForAll([], 'old', 0, waitsAmong([], ['later'], 0))).toMatch(/do not finish yet/);
  expect(nextForAll([], 'old', 0, waitsAmong([{ old: queue(TTL) }], [], 0))).toMatch(/finish takes the rest/);
});

it('plan also names timers that are empty, and the revocations of Celery', () => {
  const rows = warningsOnWaits([queue({ ...TTL, ...DLX }, { messages: 0 }), queue(TTL, { messages: 0 })], [], 0);
  expect(rows).toEqual([{ item: "queue 'q' in vhost '/'", verdict: 'last', why: expect.stringMatching(/empty now/) }]);
  const definitions = { exchanges: [{ vhost: 'shop', name: 'celery.pidbox' }] };
  expect([undefined, 'shop', '/'].map(only => warningsOnCelery(definitions, only).length)).toEqual([1, 1, 0]);
});

it("gives up at once only on delayed messages that are not due soon, even if the broker's clock is minutes ahead", () => {
  const isLaterAt = (nowMs: number, delayed = 3): boolean => isDueMuchLater({ old: queue({}, { delayed }) }, nowMs);
  expect([isLaterAt(-3_600_000), isLaterAt(-3_600_000, 2), isLaterAt(-180_000)]).toEqual([true, false, false]);
});
