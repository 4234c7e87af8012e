import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { CheckedPublishes } from '../../../src/client/jobs/checked-publishes.ts';
import { Notices } from '../../../src/client/link/notices.ts';
import { BACKGROUND, pause } from '../../../src/lib/clock.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function queue() {
  const events: string[] = [];
  const notices = new Notices({ onError: ({ code }) => events.push(code) });
  const publishes = new CheckedPublishes({ ...BACKGROUND, notices }, 'invoices');
  return {
    publish(name: string, checkMs: number, { group, signal }: { group?: string; signal?: AbortSignal } = {}): void {
      publishes
        .publish({ check: pause(BACKGROUND, checkMs), group, signal, send: async () => void events.push(name) })
        .catch(({ code }) => events.push(`${name} ${code}`));
    },
    after: (ms: number) => vi.advanceTimersByTimeAsync(ms).then(() => events.splice(0)),
  };
}

it('sends jobs in the order of their calls, without those that are given up', async () => {
  const { publish, after } = queue();
  const end = new AbortController();
  publish('slow', 4_000);
  publish('hanging', 60_000, end);
  publish('checked', 0, end);
  publish('last', 0);
  expect(await after(1_000)).toEqual([]);
  end.abort();
  expect(await after(0)).toEqual(['hanging ABORTED', 'checked ABORTED']);
  expect([await after(3_000), await after(60_000)]).toEqual([['slow', 'last'], []]);
});

it('lets only jobs of other groups overtake a check that hangs', async () => {
  const { publish, after } = queue();
  publish('a1', 60_000, { group: 'a' });
  publish('a2', 0, { group: 'a' });
  publish('b', 1, { group: 'b' });
  publish('none', 0);
  expect(await after(5_000)).toEqual(['WARNING', 'b', 'none']);
  publish('a3', 0, { group: 'a' });
  publish('c', 0, { group: 'c' });
  expect(await after(1)).toEqual(['c']);
  expect(await after(55_000)).toEqual(['a1', 'a2', 'a3']);
  publish('a4', 100, { group: 'a' });
  publish('d', 0, { group: 'd' });
  expect(await after(100)).toEqual(['a4', 'd']);
});
