import { expect, it } from 'vitest';
import { jobStates } from '../../../src/admin/messages/followed-retries.ts';
import type { StoredPiece } from '../../../src/admin/messages/stored-piece.ts';
import { DEFAULT_VHOST as vhost } from '../../../src/broker/port/names.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { text } from '../../harness/broker/metadata.ts';
import type { Received } from './shell-cluster.ts';
import { askAt, bodiesIn, endOfTask } from './task-controllers.ts';
import { Scene } from './watched-scene.ts';

/** A replay or a restore runs no job again that still waits or runs, or was cancelled. */

const JOBS = ['done', 'failed', 'running', 'cancelled', 'purged', 'waiting'];
const PLACE = { vhost, queue: 'q', exchange: undefined };

async function publish(scene: Scene, ids: readonly string[]): Promise<void> {
  await scene.shell.world.until('there is room', () => scene.client.connection.mayPublish);
  for (const id of ids) scene.client.publish('q', id, '', { properties: encodeProperties({ messageId: id }) });
  await scene.shell.world.until('the confirms', () => scene.client.unanswered === 0);
}

async function begin(): Promise<Scene> {
  const scene = await Scene.begin({ nodes: 1 });
  await scene.queue('q', { 'x-track': text('1D'), 'x-history-max-age': text('1D') });
  await scene.queue('target');
  await publish(scene, JOBS);
  return scene;
}

/** Brings each job into the state that its name says, and returns the running one. */
async function work(scene: Scene): Promise<Received> {
  const { client, shell, watched } = scene;
  await shell.world.run(2_000);
  for (const how of ['settle', 'discard'] as const) client.settle((await client.get('q')) as Received, how);
  const running = (await client.get('q')) as Received;
  const deps = { gateway: client.gateway, clock: client.node.clock, queries: { ask: askAt(shell, 'node-0') } };
  await scene.done(jobStates(deps, [scene.recordOf('q')], 'cancelled', true));
  const task = await scene.done(
    watched.management.redrives.delete({ vhost, queue: 'q', user: 'guest', search: { text: 'purged' } }),
  );
  await shell.world.until('the deletion', () => endOfTask(shell, task) !== undefined);
  return running;
}

it.each([
  [false, ['done', 'failed', 'purged']],
  [true, JOBS],
])('a replay with allStates %s takes what its dry run has shown: %j', async (allStates, expected) => {
  const scene = await begin();
  const running = await work(scene);
  const { replays } = scene.watched.management;
  const order = { vhost, queue: 'q', to: 'target', user: 'guest', messages: {}, rate: undefined, allStates };
  const { found, skipped, shown } = await scene.done(replays.dryRun(order, undefined));
  expect([found, skipped]).toEqual([expected.length, JOBS.length - expected.length]);
  await scene.shell.world.run(2_000);
  scene.client.settle(running);
  await publish(scene, ['later']);
  const task = await scene.done(replays.start({ ...order, shown }));
  await scene.shell.world.until('the replay', () => endOfTask(scene.shell, task) !== undefined);
  expect(await bodiesIn(scene.shell, 'target')).toEqual(expected);
});

it('a restore stores only the lost jobs, and the others on request', async () => {
  const scene = await begin();
  const { stored } = scene.watched.management;
  const backedUpAtMs = scene.client.node.clock.wallMs();
  const pieces = (await scene.client.answer('a page', stored.read(PLACE).next())).value.value as StoredPiece[];
  await work(scene);
  const restore = (more: object) =>
    scene.done(
      stored.storer().store(PLACE, pieces, { digest: new Uint8Array(1), again: false, backedUpAtMs, ...more }),
    );
  const onlyPurged = { stored: 1, leftOut: 5, skipped: 0, refused: 0 };
  expect(await restore({ dryRun: true })).toEqual(onlyPurged);
  expect(await restore({ dryRun: true, backedUpAtMs: backedUpAtMs + 3_600_000 })).toMatchObject({ stored: 3 });
  expect([await restore({}), await scene.client.count('q')]).toEqual([onlyPurged, 2]);
  expect(await restore({ allStates: true })).toEqual({ stored: 5, leftOut: 0, skipped: 1, refused: 0 });
});

it('a restore into a queue without x-track that still has messages is refused, unless it is meant', async () => {
  const scene = await Scene.begin({ nodes: 1 });
  await scene.queue('q');
  await publish(scene, ['running']);
  const { stored } = scene.watched.management;
  const single = { digest: new Uint8Array(1), again: false, backedUpAtMs: scene.client.node.clock.wallMs() };
  const pieces = (await scene.client.answer('a page', stored.read(PLACE).next())).value.value as StoredPiece[];
  await scene.client.get('q');
  const restore = (more: object) =>
    scene.client.answer('the restore', stored.storer().store(PLACE, pieces, { ...single, ...more }));
  expect(await restore({})).toMatchObject({ error: { text: expect.stringContaining('still has 1 message,') } });
  expect(await restore({ allStates: true })).toMatchObject({ value: { stored: 1 } });
  expect(await restore({})).toMatchObject({ value: { stored: 0, skipped: 1 } });
});
