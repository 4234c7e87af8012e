import { expect, it } from 'vitest';
import { inBackupOrder, type QueueWithSettings } from '../../../../src/cli/lib/backup-order.ts';

it('reads each queue before the one that gets its dead letters', () => {
  const queues: QueueWithSettings[] = [
    { vhost: '/', name: 'jobs.failed' },
    { vhost: '/', name: 'dead' },
    { vhost: '/', name: 'jobs' },
    { vhost: '/', name: 'declared', arguments: { 'x-dead-letter-exchange': '' } },
    { vhost: '/', name: 'ruled', effective_policy_definition: { 'dead-letter-exchange': 'dead' } },
  ];
  const names = inBackupOrder(queues, queues).map(({ name }) => name);
  expect(names).toEqual(['declared', 'ruled', 'dead', 'jobs', 'jobs.failed']);
});
