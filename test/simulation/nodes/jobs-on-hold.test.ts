import { expect, it } from 'vitest';
import { StoredIdentity } from '../../../src/broker/access/stored-users.ts';
import { brokerErrorText } from '../../../src/broker/port/broker-error.ts';
import { OLDEST_VERSION } from '../../../src/lib/versions.ts';
import { BARRIER_HEADER, BATCH_HEADER } from '../../../src/message/batch.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { WANTED_MAX } from '../../../src/service-definitions/requests/redrive-request.ts';
import { IN_FLIGHT_MAX } from '../../../src/services/redrive/queue-source.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { ShellCluster } from './shell-cluster.ts';
import { WatchedCluster } from './watched-cluster.ts';
import { Scene } from './watched-scene.ts';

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

it.each([
  [undefined, 0],
  [WANTED_MAX + 1, 2],
])('delivers no final job between two portions of a deletion (count: %s)', async (count, left) => {
  const scene = await Scene.begin();
  await scene.queue('parts', {
    'x-group-header': text(BATCH_HEADER),
    'x-group-concurrency': int(1_000),
    'x-delayed-retry-min': int(86_400_000),
  });
  for (const [batch, parts] of [['may', WANTED_MAX] as const, ['june', 1] as const]) {
    await scene.publish('parts', parts, { shop: text('a'), [BATCH_HEADER]: text(batch) });
    await scene.publish('parts', 1, { shop: text('a'), [BATCH_HEADER]: text(batch), [BARRIER_HEADER]: text('true') });
  }
  const worker = await scene.worker('parts', 'return', 1_000);
  await scene.shell.world.run(2_000);
  const failures = worker.received.length;
  const { redrives, tasks } = scene.watched.management;
  const task = await scene.done(
    redrives.delete({ vhost: '/', queue: 'parts', user: 'guest', search: { where: { shop: 'a' } }, count }),
  );
  const end = await scene.client.answer('the deletion', tasks.ended(task, 60_000));
  expect([failures, worker.received.length]).toEqual([WANTED_MAX + 1, WANTED_MAX + 1]);
  expect(end).toMatchObject({ state: 'done', done: WANTED_MAX + 3 - left });
});

it('moves no job of a batch, because its final job would run without the parts that have left', async () => {
  const scene = await Scene.begin();
  await scene.queue('sink');
  await scene.queue('parts', { 'x-group-header': text(BATCH_HEADER), 'x-delayed-retry-min': int(86_400_000) });
  await scene.publish('parts', 1, { [BATCH_HEADER]: text('may') });
  await scene.publish('parts', IN_FLIGHT_MAX);
  await scene.publish('parts', 1, { [BATCH_HEADER]: text('may'), [BARRIER_HEADER]: text('true') });
  const worker = await scene.worker('parts', 'return', 1_000);
  await scene.shell.world.run(2_000);
  const failures = worker.received.length;
  const { redrives, tasks } = scene.watched.management;
  const task = await scene.done(redrives.move({ vhost: '/', queue: 'parts', user: 'guest', to: 'sink' }));
  const end = await scene.client.answer('the move', tasks.ended(task, 60_000));
  await scene.shell.world.run(2_000);
  expect([failures, worker.received.length]).toEqual([IN_FLIGHT_MAX + 1, IN_FLIGHT_MAX + 1]);
  expect(end).toMatchObject({
    state: 'done',
    done: IN_FLIGHT_MAX,
    remarks: [expect.stringMatching(/^2 stay: .* batch/)],
  });
});

it('restores the results of an unfinished batch from a backup of any age, and keeps them', async () => {
  const scene = await Scene.begin();
  const { client, shell } = scene;
  const { results, stored } = scene.watched.management;
  const headers = table({ [BATCH_HEADER]: text('may') });
  const sizes = { small: 1, large: 100_000, single: 1 };
  const declare = () => scene.queue('parts', { 'x-group-header': text(BATCH_HEADER), 'x-track': text('2s') });
  await declare();
  for (const messageId of ['small', 'large'])
    client.publish('parts', '', '', { headers: () => headers, properties: encodeProperties({ headers, messageId }) });
  await shell.world.until('the confirms', () => client.unanswered === 0);
  for (const [id, size] of Object.entries(sizes))
    await scene.done(
      results.write(scene.recordOf('parts'), id, { contentType: '', body: new Uint8Array(size) }, false),
    );
  const backup = await client.answer('the backup', Array.fromAsync(stored.readJobStates()));
  await scene.done(client.session.deleteQueue({ name: 'parts', ifUnused: false, ifEmpty: false }));
  await shell.world.run(3_000);

  await declare();
  const storer = stored.jobStateStorer();
  for (const one of backup) await scene.done(storer.store('/', 'parts', (await scene.done(Promise.resolve(one))).page));
  await scene.publish('parts', 1, { [BATCH_HEADER]: text('may'), [BARRIER_HEADER]: text('true') });
  await shell.world.run(5_000);
  const { found } = await scene.done(results.read(scene.recordOf('parts'), Object.keys(sizes)));
  expect(found.map(({ index }) => index)).toEqual([0, 1]);
});
