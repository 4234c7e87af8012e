import { expect, it } from 'vitest';
import { StoredIdentity } from '../../../src/broker/access/stored-users.ts';
import { brokerErrorText } from '../../../src/broker/port/broker-error.ts';
import { EMPTY_TABLE } from '../../../src/message/field-table.ts';
import { FrameKind } from '../../../src/replication/transport/frames.ts';
import { ShellCluster } from './shell-cluster.ts';
import { WatchedCluster } from './watched-cluster.ts';

/** Group 0 answers a change without waiting for a node that has no routing lease, even if that node has asked (R2). */
it.each([
  ['new queues', []],
  ['existing queues', ['jobs', 'jobs.failed']],
])('a node that is behind answers a declaration with its settings: %s', async (_, existing) => {
  const shell = await ShellCluster.formed();
  const late = shell.names.findIndex(name => name !== shell.leaderOf()!.name);
  const { management } = new WatchedCluster(shell).nodes[late]!;
  const client = await shell.client(shell.names[late]!);
  for (const name of existing) await client.declare(name);
  const access = management.accessOf(new StoredIdentity('guest', client.gateway.access), '/');

  shell.network.loses = (kind, _payload, { lane, to }) =>
    kind === FrameKind.leaseRenewal || (lane === 'log' && to === shell.names[late]);
  await shell.world.until('the lease has expired', () => !client.gateway.mayRoute());
  const request = { vhost: '/', name: 'jobs', settings: { 'delayed-retry-min': 7 }, arguments: EMPTY_TABLE };
  const answer = management.jobQueues.declare(request, access, queue => client.session.declareQueue(queue));
  await shell.world.run(1_000);
  shell.network.loses = undefined;

  const declared = await client.answer('the declaration', answer);
  expect(declared.ok ? [...declared.value.effective.keys()] : brokerErrorText(declared.error)).toContain(
    'x-delayed-retry-min',
  );
});
