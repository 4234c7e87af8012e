import { expect, it } from 'vitest';
import type { SingleQueue } from '../../../src/admin/messages/single-queue-restore.ts';
import type { StoredPiece } from '../../../src/admin/messages/stored-piece.ts';
import { brokerErrorText } from '../../../src/broker/port/broker-error.ts';
import { producerSequenceOf } from '../../../src/message/publish-numbers.ts';
import { LASTING_PUBLISHERS_MAX } from '../../../src/queue/commands/limits.ts';
import { Scene } from './watched-scene.ts';

const LOCATION = { vhost: '/', queue: 'mails', exchange: undefined };
const REFUSED = expect.stringMatching(/another restore has stored messages.*--again/);

/** A queue whose three messages are in a backup, and were purged afterwards. */
async function backedUp(nodes: number) {
  const scene = await Scene.begin({ nodes });
  const { client, shell } = scene;
  const { stored } = scene.watched.management;
  await scene.queue('mails');
  await shell.world.until('it may publish', () => client.connection.mayPublish);
  await scene.publish('mails', 3);
  const pieces: StoredPiece[] = await client.answer(
    'the backup',
    Array.fromAsync(stored.read(LOCATION)).then(pages => pages.flatMap(page => (page.ok ? page.value : []))),
  );
  const backedUpAtMs = client.node.clock.wallMs();
  /** Returns the number of stored messages, or the refusal. */
  async function restore(more: Partial<SingleQueue> = {}): Promise<number | string> {
    await scene.done(client.session.purgeQueue('mails'));
    await shell.world.run(1_000);
    const single = { digest: Uint8Array.of(1), again: false, backedUpAtMs, ...more };
    const result = await client.answer('the restore', stored.storer().store(LOCATION, pieces, single));
    return result.ok ? result.value.stored : brokerErrorText(result.error);
  }
  return { scene, restore };
}

it('refuses a repetition when the shard has forgotten the first restore', async () => {
  const { scene, restore } = await backedUp(1);
  expect([await restore(), await restore()]).toEqual([3, 0]);
  for (let publisher = 1; publisher <= LASTING_PUBLISHERS_MAX; publisher++)
    scene.client.publish('mails', 'of an outbox', '', {
      producerSequence: producerSequenceOf({ publisher, number: 1 }),
    });
  await scene.shell.world.until('the confirms', () => scene.client.unanswered === 0);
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
