import { expect, it } from 'vitest';
import type { KeptOrder } from '../../../src/admin/messages/kept-messages.ts';
import { DEFAULT_VHOST as vhost } from '../../../src/broker/port/names.ts';
import { retryIdOf } from '../../../src/message/job-id.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { text } from '../../harness/broker/metadata.ts';
import { bodiesIn, endOfTask } from './task-controllers.ts';
import { Scene } from './watched-scene.ts';

/** The history has three attempts of the job `a`, whose worker publishes its retries as Celery does, and then the job `b`. */
async function historyWith(settings: object, reason?: string): Promise<Scene> {
  const scene = await Scene.begin();
  const { client, shell } = scene;
  await scene.queue('jobs', { 'x-history-max-age': text('7D'), ...settings });
  await scene.queue('target');
  const publish = async (messageId: string): Promise<void> => {
    await shell.world.until('it may publish', () => client.connection.mayPublish);
    client.publish('jobs', messageId, '', { properties: encodeProperties({ messageId }) });
    await shell.world.run(1_000);
  };
  const worker = await scene.worker('jobs', 'keep', 1);
  await publish('a');
  for (const retry of [retryIdOf('a', 1), retryIdOf('a', 2), undefined]) {
    const got = worker.received.at(-1)!;
    if (retry !== undefined) await publish(retry);
    worker.session.settle(got.handle, got.number, got.number, 'settle', retry && reason ? { reason } : undefined);
    await shell.world.run(100);
  }
  await publish('b');
  return scene;
}

async function replayed(scene: Scene, messages: KeptOrder): Promise<string[]> {
  const { replays } = scene.watched.management;
  const order = { vhost, queue: 'jobs', user: 'guest', to: 'target', messages, rate: undefined, allStates: true };
  const dry = await scene.done(replays.dryRun(order, undefined));
  const task = await scene.done(replays.start(order));
  await scene.shell.world.until('the replay ends', () => endOfTask(scene.shell, task) !== undefined);
  const bodies = await bodiesIn(scene.shell, 'target');
  expect(dry.found).toBe(bodies.length);
  const left = dry.attempts ? [expect.stringMatching(`^${dry.attempts} stays?: further attempts`)] : [];
  expect(endOfTask(scene.shell, task)!.notes).toEqual(left);
  return bodies;
}

const from = (first: number, end: number): KeptOrder => ({ offsets: [{ first, end }] });

it.each(['retried after a fault', undefined])(
  'replays a job once whose worker says %s, also if the range has only some attempts',
  async reason => {
    const scene = await historyWith({ 'x-track': text('1D') }, reason);
    expect(await replayed(scene, {})).toEqual(['a#retry-2', 'b']);
    expect(await replayed(scene, from(1, 4))).toEqual(['a#retry-2', 'b']);
    expect(await replayed(scene, from(0, 2))).toEqual(['a']);
    expect(await replayed(scene, { text: 'retry-1' })).toEqual(['a#retry-1']);
    expect(await replayed(scene, from(1, 2))).toEqual(['a#retry-1']);
  },
);

it.each([{}, { 'x-track': text('10s') }])(
  'replays the first attempt if the queue does not know the job: %j',
  async settings => {
    const scene = await historyWith(settings);
    await scene.shell.world.run(20_000);
    expect(await replayed(scene, {})).toEqual(['a', 'b']);
  },
);

it('takes no further attempt of a forgotten job, once its first one is back in the queue', async () => {
  const scene = await historyWith({ 'x-track': text('10s') });
  const { replays } = scene.watched.management;
  await scene.shell.world.run(20_000);
  const order = { vhost, queue: 'jobs', user: 'guest', to: undefined, messages: from(0, 1), rate: undefined };
  const task = await scene.done(replays.start(order));
  await scene.shell.world.until('the replay ends', () => endOfTask(scene.shell, task) !== undefined);
  expect(await replayed(scene, {})).toEqual(['a', 'b']);
});
