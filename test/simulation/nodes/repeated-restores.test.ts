import { expect, it } from 'vitest';
import type { SingleQueue } from '../../../src/admin/messages/single-queue-restore.ts';
import type { StoredPiece } from '../../../src/admin/messages/stored-piece.ts';
import { brokerErrorText } from '../../../src/broker/port/broker-error.ts';
import { producerSequenceOf } from '../../../src/message/publish-numbers.ts';
import { LASTING_PUBLISHERS_MAX } from '../../../src/queue/commands/limits.ts';
import { text } from '../../harness/broker/metadata.ts';
import { Scene } from './watched-scene.ts';

const LOCATION = { vhost: '/', queue: 'mails', exchange: undefined };
const REFUSED = expect.stringMatching(/another restore has stored messages.*--again/);

/** A queue whose three messages are in a backup. */
async function backedUp(nodes: number, settings?: Parameters<Scene['queue']>[1]) {
  const scene = await Scene.begin({ nodes });
  const { client, shell } = scene;
  const { stored } = scene.watched.management;
  await scene.queue('mails', settings);
  await shell.world.until('it may publish', () => client.connection.mayPublish);
  await scene.publish('mails', 3);
  const pieces: StoredPiece[] = await client.answer(
    'the backup',
    Array.fromAsync(stored.read(LOCATION)).then(pages => pages.flatMap(page => (page.ok ? page.value : []))),
  );
  const backedUpAtMs = client.node.clock.wallMs();
  /** Returns the number of stored messages, or the refusal. An ordinary queue is purged first. */
  async function restore(more: Partial<SingleQueue> = {}, count = pieces.length): Promise<number | string> {
    if (settings === undefined) await scene.done(client.session.purgeQueue('mails'));
    await shell.world.run(1_000);
    const single = { digest: Uint8Array.of(1), again: false, backedUpAtMs, ...more };
    const result = await client.answer('the restore', stored.storer().store(LOCATION, pieces.slice(0, count), single));
    return result.ok ? result.value.stored : brokerErrorText(result.error);
  }
  return { scene, restore };
}

async function forgetPublishers(scene: Scene): Promise<void> {
  for (let publisher = 1; publisher <= LASTING_PUBLISHERS_MAX; publisher++)
    scene.client.publish('mails', 'of an outbox', '', {
      producerSequence: producerSequenceOf({ publisher, number: 1 }),
    });
  await scene.shell.world.until('the confirms', () => scene.client.unanswered === 0);
}

it('refuses a repetition when the shard has forgotten the first restore', async () => {
  const { scene, restore } = await backedUp(1);
  expect([await restore(), await restore()]).toEqual([3, 0]);
  await forgetPublishers(scene);
  expect([await restore(), await restore({ allStates: true })]).toEqual([REFUSED, REFUSED]);
  expect(await restore({ again: true })).toBe(3);
});

it('refuses another backup from before a restore, also after a move, but not a later one', async () => {
  const { scene, restore } = await backedUp(3);
  expect(await restore()).toBe(3);
  await scene.done(scene.client.session.purgeQueue('mails'));
  await scene.move('mails');
  await scene.shell.world.run(5_000);
  const digest = Uint8Array.of(2);
  expect(await restore({ digest })).toEqual(REFUSED);
  expect(await restore({ digest, backedUpAtMs: scene.client.node.clock.wallMs() })).toBe(3);
});

it('continues an interrupted restore of a stream, and stores none of its messages twice', async () => {
  const { scene, restore } = await backedUp(1, { 'x-queue-type': text('stream') });
  expect(await restore()).toMatch(/still has 3 messages.*--all-states/);
  const allStates = true;
  expect([await restore({ allStates }, 1), await restore({ allStates }), await restore()]).toEqual([1, 2, 0]);
  expect(await restore({ allStates, digest: Uint8Array.of(2) })).toEqual(REFUSED);
  await forgetPublishers(scene);
  expect(await restore({ allStates })).toEqual(REFUSED);
  expect(await restore({ allStates, again: true })).toBe(3);
});

it('lets the messages of a stream expire at their maximum age although a restore has added others', async () => {
  const { scene, restore } = await backedUp(1, { 'x-queue-type': text('stream'), 'x-max-age': text('10s') });
  await scene.shell.world.run(5_000);
  expect(await restore({ allStates: true })).toBe(3);
  await scene.shell.world.run(7_000);
  const pages = await scene.client.answer('a backup', Array.fromAsync(scene.watched.management.stored.read(LOCATION)));
  expect(pages.flatMap(page => (page.ok ? page.value : []))).toHaveLength(3);
});
