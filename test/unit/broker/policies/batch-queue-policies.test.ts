import { expect, it } from 'vitest';
import { changeParameter, declareQueue } from '../../../../src/cluster/metadata/metadata-commands.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { BATCH_HEADER } from '../../../../src/message/batch.ts';
import { formedCluster, queueNamed, table, text } from '../../../harness/broker/metadata.ts';
import { policySet } from '../../../harness/broker/policy-commands.ts';

const REMOVING = { 'max-length': 10, overflow: 'drop-head', 'message-ttl': 1 };

it.each([
  ['policy', { ...REMOVING, 'on-failure': 'dead-letter' }],
  ['additive_policy', { ...REMOVING, 'on-failure': 'dead-letter' }],
  ['operator_policy', REMOVING],
])('no %s removes the parts of a batch, and its length limit refuses new ones', (component, definition) => {
  const log = formedCluster(3, VERSIONS.v2_0_0);
  for (const [name, header] of Object.entries({ parts: BATCH_HEADER, bookings: 'customer' })) {
    const queue = queueNamed(name, { durable: true, arguments: table({ 'x-group-header': text(header) }) });
    log.run(declareQueue({ ...queue, preferredShard: undefined }));
    log.run(changeParameter({ kind: 'set-parameter', vhost: '/', component: 'job-settings', name, value: '{}' }));
  }
  log.run(changeParameter({ ...policySet('all', definition, { pattern: '.*' }), component }));
  const configOf = (name: string) => log.machine.settings.of(log.machine.topology.queue('/', name)!);
  expect(configOf('parts')).toMatchObject({
    messageTtlMs: undefined,
    length: { maxMessages: 10, overflow: 'reject-publish' },
    holdsFailed: true,
  });
  expect(configOf('bookings')).toMatchObject({ messageTtlMs: 1, length: { overflow: 'drop-head' } });
});
