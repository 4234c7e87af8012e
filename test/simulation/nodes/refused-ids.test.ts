import { expect, it } from 'vitest';
import { ID_HEADER } from '../../../src/message/job-key.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { bodiesIn } from './task-controllers.ts';
import { Scene } from './watched-scene.ts';

/** A queue with one id, and no other reason to refuse messages. No node has room for further ids until `makeRoom` is called. */
async function withoutRoomForIds() {
  const scene = await Scene.begin();
  const { shell } = scene;
  await scene.queue('q', {
    'x-message-deduplication': { type: 'boolean', value: true },
    'x-cache-ttl': int(86_400_000),
    'x-group-header': text('group'),
  });
  await scene.publish('q', 1, { [ID_HEADER]: text('known') });
  await bodiesIn(shell, 'q');
  const setBudget = async (bytes: number): Promise<void> => {
    for (const node of shell.running()) node.memory.recordBudget = bytes;
    await shell.world.run(15_000);
  };
  await setBudget(1);
  return { scene, makeRoom: () => setBudget(2 ** 30) };
}

it('lets no message of a group overtake one whose id was refused', async () => {
  const { scene, makeRoom } = await withoutRoomForIds();
  const { client, shell } = scene;
  const send = async (number: number): Promise<void> => {
    const headers = table({ [ID_HEADER]: text(`${number}`), group: text('g') });
    const producerSequence = { publisher: [7, 0], number, settledTo: 0, isInOrder: true } as const;
    client.publish('q', `${number}`, '', {
      headers: () => headers,
      properties: encodeProperties({ headers }),
      producerSequence,
    });
    await shell.world.run(1_000);
  };
  await send(1);
  await makeRoom();
  for (const number of [2, 1, 2]) await send(number);
  const worker = await scene.worker('q');
  await shell.world.run(1_000);
  expect(worker.bodies).toEqual(['1', '2']);
});

it('keeps a delayed message whose id is refused, and reports it', async () => {
  const { scene, makeRoom } = await withoutRoomForIds();
  const { client, shell } = scene;
  await client.declareExchange('later', 'x-delayed-message', table({ 'x-delayed-type': text('fanout') }));
  await client.bind('q', 'later', '');
  await scene.publish('', 1, { [ID_HEADER]: text('new'), 'x-delay': int(100) }, 'later');
  await shell.world.run(5_000);
  expect(shell.log.join('\n')).toContain('delayed messages of an exchange cannot be sent: a target queue is full');
  await makeRoom();
  expect(await bodiesIn(shell, 'q')).toEqual(['0']);
});
