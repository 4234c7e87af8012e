import { expect, it } from 'vitest';
import { queryLeader } from '../../../../src/admin/messages/query-leader.ts';

/** Asks a queue that has a leader again after this time. Each try takes `tryMs`. */
async function askedBefore(leaderMs: number, tryMs = 0) {
  let nowMs = 0;
  const after = (ms: number, callback: () => void) => {
    nowMs += ms;
    queueMicrotask(callback);
    return () => {};
  };
  const ask = async () => {
    nowMs += tryMs;
    return nowMs < leaderMs ? undefined : ({ found: 'half' } as never);
  };
  const home = { kind: 'shard', group: 1 } as never;
  const deps = { queries: { ask }, clock: { after, monotonicMs: () => nowMs } };
  const answer = await queryLeader(deps, 'message-progress', { home, name: 'q' }, { position: 1 });
  return answer.ok ? answer.value.found : answer.error;
}

it('a query waits for the next leader, but not for ever', async () => {
  expect(await askedBefore(2_000)).toBe('half');
  expect(await askedBefore(60_000)).toMatchObject({ code: 'unavailable' });
  expect(await askedBefore(30_000, 5_000)).toMatchObject({ code: 'unavailable' });
});
