import { expect, it } from 'vitest';
import { Clearings } from '../../../src/admin/tasks/clearings.ts';
import { deleteAsShown, purgeAsShown } from '../../../src/broker/operators/shown-queues.ts';
import { DEFAULT_VHOST as vhost } from '../../../src/broker/port/names.ts';
import { OLDEST_VERSION, VERSIONS } from '../../../src/lib/versions.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { PURGED_MAX } from '../../../src/queue/commands/limits.ts';
import type { ClearingKind } from '../../../src/service-definitions/requests/clearing-request.ts';
import type { TaskKey } from '../../../src/service-definitions/task.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { SITE, untilFollowed } from './operator.ts';
import { bodiesIn, endOfTask } from './task-controllers.ts';
import { equip } from './watched-cluster.ts';
import { Scene } from './watched-scene.ts';

/** Messages arrive between a dry run and its request. */

const user = 'guest';
const MORE = { ok: false, error: { code: 'more-than-shown' } };

async function publish(scene: Scene, prefix: string, count: number, priority = 0): Promise<void> {
  for (let i = 0; i < count; i++) {
    const headers = table({ group: text(`${i % 2}`) });
    const properties = encodeProperties({ priority, headers });
    await scene.shell.world.until('there is room', () => scene.client.connection.mayPublish);
    scene.client.publish('q', `${prefix}${i}`, '', { properties, headers: () => headers });
  }
  await scene.shell.world.until('the confirms', () => scene.client.unanswered === 0);
}

const look = (scene: Scene, kind: ClearingKind, queues = ['q']) =>
  scene.done(scene.watched.management.clearings.dryRun({ kind, vhost, queues, user }));

function toClear(scene: Scene, shown: string) {
  const queue = scene.watched.management.removals.toClear(scene.recordOf('q'), shown);
  if (!queue.ok) throw new Error(queue.error.code);
  return { ...queue.value, session: scene.client.session };
}

async function endOf(scene: Scene, task: TaskKey) {
  await scene.shell.world.until('the bulk operation ends', () => endOfTask(scene.shell, task) !== undefined);
  return endOfTask(scene.shell, task)!;
}

const KINDS: [string, Record<string, FieldValue>][] = [
  ['nothing special', {}],
  ['priorities', { 'x-max-priority': int(5) }],
  ['groups', { 'x-group-header': text('group') }],
  ['partitions', { 'x-parts': int(3) }],
];

it.each(KINDS)('a purge leaves the later messages of a queue with %s, even if it finds fewer', async (_, settings) => {
  const scene = await Scene.begin();
  await scene.queue('q', settings);
  await publish(scene, 'old', 6);
  const { messages, shown } = await look(scene, 'purge-queues');
  await scene.client.get('q', true);
  await publish(scene, 'new', 4, 5);
  expect([messages, await scene.done(purgeAsShown(toClear(scene, shown)))]).toEqual([6, { messageCount: 5 }]);
  expect(await scene.client.count('q')).toBe(4);
});

it('a purge of many messages runs in steps', async () => {
  const scene = await Scene.begin({ nodes: 1 });
  await scene.queue('q');
  await publish(scene, 'old', 2 * PURGED_MAX + 500);
  const { messages, shown } = await look(scene, 'purge-queues');
  await publish(scene, 'new', 2);
  expect(await scene.done(purgeAsShown(toClear(scene, shown)))).toEqual({ messageCount: messages });
  expect(await bodiesIn(scene.shell, 'q')).toEqual(['new0', 'new1']);
});

it('a purge takes no more than it has shown if running jobs have returned', async () => {
  const scene = await Scene.begin();
  await scene.queue('q');
  await publish(scene, 'old', 5);
  await scene.client.get('q');
  const { queues, shown } = await look(scene, 'purge-queues');
  expect(queues).toEqual([{ name: 'q', messages: 4, running: 1 }]);
  await scene.client.answer('it ends', scene.client.session.close());
  scene.client.session = scene.client.connection.openSession(scene.client);
  expect(await scene.done(purgeAsShown(toClear(scene, shown)))).toEqual({ messageCount: 4 });
});

it('a purge leaves the later messages of a queue that has moved, and a bulk operation is refused', async () => {
  const scene = await Scene.begin();
  const { redrives } = scene.watched.management;
  await scene.queue('q');
  await publish(scene, 'old', 3);
  const order = { vhost, queue: 'q', user, search: { key: '#' } };
  const bulk = await scene.done(redrives.dryRun('delete', order, undefined));
  const { shown } = await look(scene, 'purge-queues');
  await publish(scene, 'new', 1);
  await scene.move('q');
  await publish(scene, 'newer', 1);
  expect(await scene.client.answer('an answer', redrives.delete({ ...order, shown: bulk.shown }))).toMatchObject(MORE);
  expect(await scene.done(purgeAsShown(toClear(scene, shown)))).toEqual({ messageCount: 3 });
  expect(await scene.client.count('q')).toBe(2);
});

it.each(KINDS)('a bulk deletion leaves the later messages of a queue with %s', async (_, settings) => {
  const scene = await Scene.begin();
  const { redrives } = scene.watched.management;
  await scene.queue('q', settings);
  await publish(scene, 'old', 6);
  const order = { vhost, queue: 'q', user, search: { key: '#' } };
  const { shown } = await scene.done(redrives.dryRun('delete', order, undefined));
  await publish(scene, 'new', 4, 5);
  expect(await endOf(scene, await scene.done(redrives.delete({ ...order, shown })))).toMatchObject({ done: 6 });
  expect(await scene.client.count('q')).toBe(4);
});

it('before the upgrade is finished, the purge of a queue that has grown is refused', async () => {
  const scene = await Scene.begin();
  await scene.queue('q');
  await publish(scene, 'old', 2);
  const purge = (shown: string) =>
    scene.client.answer('an answer', purgeAsShown({ ...toClear(scene, shown), version: VERSIONS.v2_0_0 - 1 }));
  const { shown } = await look(scene, 'purge-queues');
  await publish(scene, 'new', 1);
  expect(await purge(shown)).toMatchObject(MORE);
  expect(await purge((await look(scene, 'purge-queues')).shown)).toMatchObject({ value: { messageCount: 3 } });
});

it.each(['purge-queues', 'delete-queues'] as const)(
  'before the upgrade is finished, no task %s starts if a queue has grown, because a node of 1.1.0 may run it',
  async kind => {
    const scene = await Scene.begin({ nodes: 1 });
    await scene.queue('q');
    const { tasks, removals } = scene.watched.management;
    const clearings = new Clearings(
      { topology: scene.client.gateway.topology, version: OLDEST_VERSION },
      tasks,
      removals,
    );
    const start = (shown: string) =>
      scene.client.answer('an answer', clearings.start({ kind, vhost, queues: ['q'], user }, shown));
    const { shown } = await look(scene, kind);
    await publish(scene, 'new', 1);
    expect(await start(shown)).toMatchObject(MORE);
    expect(await start((await look(scene, kind)).shown)).toMatchObject({ ok: true });
  },
);

it.each(KINDS)('a queue with %s is not deleted if it has grown, also by running jobs', async (_, settings) => {
  const scene = await Scene.begin();
  await scene.queue('q', settings);
  await publish(scene, 'old', 2);
  const { shown } = await look(scene, 'delete-queues');
  await publish(scene, 'new', 1);
  await scene.client.get('q');
  expect(await scene.client.answer('an answer', deleteAsShown(toClear(scene, shown)))).toMatchObject(MORE);
  const again = await look(scene, 'delete-queues');
  expect(again.queues).toEqual([{ name: 'q', messages: 3, running: 1 }]);
  await scene.done(deleteAsShown(toClear(scene, again.shown)));
});

it('the shard refuses a deletion if a message arrives after the check of the node', async () => {
  const scene = await Scene.begin();
  await scene.queue('q');
  const queue = toClear(scene, (await look(scene, 'delete-queues')).shown);
  const summary = await scene.client.answer('the summary', queue.summarize());
  await publish(scene, 'new', 1);
  const deleted = deleteAsShown({ ...queue, summarize: async () => summary });
  expect(await scene.client.answer('an answer', deleted)).toMatchObject(MORE);
  expect(await bodiesIn(scene.shell, 'q')).toEqual(['new0']);
});

it('a task deletes the queues that have not grown, and names the others', async () => {
  const scene = await Scene.begin();
  const queues = ['other', 'q'];
  for (const name of queues) await scene.queue(name);
  const { shown } = await look(scene, 'delete-queues', queues);
  await publish(scene, 'new', 1);
  const task = scene.watched.management.clearings.start({ kind: 'delete-queues', vhost, queues, user }, shown);
  expect(await endOf(scene, await scene.done(task))).toMatchObject({
    done: 1,
    remarks: ["queue 'q' now has 1 to delete instead of 0; nothing was changed"],
  });
  expect([scene.recordOf('other'), await bodiesIn(scene.shell, 'q')]).toEqual([undefined, ['new0']]);
});

it('a dry run does not stand for a new queue with the same name, and other strings are refused', async () => {
  const scene = await Scene.begin({ nodes: 1 });
  await scene.queue('q');
  await publish(scene, 'old', 1);
  const { shown } = await look(scene, 'delete-queues');
  await scene.done(deleteAsShown(toClear(scene, shown)));
  await scene.queue('q');
  expect(() => toClear(scene, shown)).toThrow('more-than-shown');
  for (const wrong of ['', '7', 'undefined', `${shown}~`, '__proto__-1~'])
    expect(() => toClear(scene, wrong)).toThrow('invalid');
});

it('a dry run outlasts a failover, but not the take-over by a standby, which uses its log indexes again', async () => {
  const scene = await Scene.begin();
  const { shell } = scene;
  shell.follow(SITE);
  await scene.queue('q', { 'x-history-max-age': text('1h') });
  await scene.queue('copies');
  await untilFollowed(shell);
  shell.kill(SITE);
  for (let i = 0; i < 20; i++) await publish(scene, `lost${i}-`, 1);
  const order = { vhost, queue: 'q', user, search: { key: '#' } };
  const replay = { vhost, queue: 'q', user, to: 'copies', rate: undefined, messages: {}, allStates: true };
  const { shown } = await look(scene, 'purge-queues');
  const replayed = await scene.done(scene.watched.management.replays.dryRun(replay, undefined));
  const leader = shell.leaderOf(shell.homeOf('q'))!.name;
  shell.kill(leader);
  await shell.world.run(10_000);
  const other = scene.watched.nodes[shell.names.findIndex(name => name !== leader)]!.management;
  const counted = other.redrives.dryRun('delete', { ...order, shown }, undefined);
  expect(await shell.world.answer('a dry run', counted)).toMatchObject({ ok: true, value: { shown } });

  for (const name of shell.names) if (name !== leader) shell.kill(name);
  await shell.failOver(SITE);
  shell.start(SITE);
  await shell.allReady();
  const { removals, redrives, clearings, replays } = equip(shell, shell.node(SITE)).management;
  const client = await shell.client(SITE);
  await shell.world.until('it may publish', () => client.connection.mayPublish);
  client.publish('q', 'new');
  await shell.world.until('the confirm', () => client.unanswered === 0);
  const responses = Promise.all([
    removals.toClear(client.gateway.topology.queue(vhost, 'q')!, shown),
    redrives.delete({ ...order, shown }),
    clearings.start({ kind: 'purge-queues', vhost, queues: ['q'], user }, shown),
    replays.start({ ...replay, shown: replayed.shown }),
  ]);
  const ends = await shell.world.answer('the responses', responses);
  await shell.world.run(2_000);
  expect([await client.count('q'), await client.count('copies')]).toEqual([1, 0]);
  expect(ends).toMatchObject([MORE, MORE, MORE, MORE]);
});
