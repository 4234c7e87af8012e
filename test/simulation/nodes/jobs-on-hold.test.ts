import { expect, it } from 'vitest';
import { StoredIdentity } from '../../../src/broker/access/stored-users.ts';
import { brokerErrorText } from '../../../src/broker/port/broker-error.ts';
import { OLDEST_VERSION } from '../../../src/lib/versions.ts';
import { BATCH_HEADER } from '../../../src/message/batch.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { ShellCluster } from './shell-cluster.ts';
import { WatchedCluster } from './watched-cluster.ts';

it('refuses jobs on hold and batches until the upgrade is finished', async () => {
  const shell = await ShellCluster.formed({ version: OLDEST_VERSION });
  const { management } = new WatchedCluster(shell);
  const client = await shell.client('node-0');
  const access = management.accessOf(new StoredIdentity('guest', client.gateway.access), '/');
  for (const [header, settings, more] of [
    ['customer', { 'on-failure': 'hold' }, {}],
    ['customer', undefined, { 'x-on-failure': text('hold') }],
    [BATCH_HEADER, undefined, {}],
  ] as const) {
    const request = {
      vhost: '/',
      name: 'jobs',
      settings,
      arguments: table({ 'x-group-header': text(header), ...more }),
    };
    const declared = await client.answer(
      'the declaration',
      management.jobQueues.declare(request, access, queue => client.session.declareQueue(queue)),
    );
    expect(declared.ok ? 'accepted' : brokerErrorText(declared.error)).toMatch(/upgrade|not implemented|not supported/);
  }
});
