import { expect, it } from 'vitest';
import { queryLeader } from '../../../../src/admin/messages/query-leader.ts';

/** Asks a queue that has a leader again after this time. */
async function askedBefore(leaderMs: number) {
  let nowMs = 0;
  const after = (ms: number, callback: () => void) => {
    nowMs += ms;
    queueMicrotask(callback);
    return () => {};
  };
  const ask = async () => (nowMs < leaderMs ? undefined : ({ found: 'half' } as never));
  const home = { kind: 'shard', group: 1 } as never;
  const deps = { queries: { ask }, clock: { after } };
  const answer = await queryLeader(deps, 'message-progress', { home, name: 'q' }, { position: 1 });
  return answer.ok ? answer.value.found : answer.error;
}

it('a query waits for the next leader, but not for ever', async () => {
  expect(await askedBefore(2_000)).toBe('half');
  expect(await askedBefore(60_000)).toMatchObject({ code: 'unavailable' });
});
