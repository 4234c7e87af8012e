import { expect, it } from 'vitest';
import { joined } from '../../../../src/admin/messages/followed-retries.ts';
import type { QueueStatus } from '../../../../src/admin/messages/message-states.ts';

const ended = (queue: string, state: QueueStatus['state'], atMs: number, reason?: string): QueueStatus => ({
  id: 'pay',
  queue,
  state,
  atMs,
  reason,
  tookMs: 1,
  attempts: 1,
  isCancelled: false,
  knownSinceMs: 0,
});

it('joins a retry in another queue whose shard is some milliseconds behind, but not a job that ended long before', () => {
  const retried = ended('jobs', 'rejected', 100_000, 'retried after OSError');
  expect(joined([retried, ended('slow', 'done', 99_990)])).toMatchObject([{ queue: 'slow', attempts: 2 }]);
  expect(joined([retried, ended('slow', 'done', 1_000)])).toMatchObject([{ attempts: 1 }, { attempts: 1 }]);
});
