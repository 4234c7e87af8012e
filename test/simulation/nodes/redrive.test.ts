import { expect, it } from 'vitest';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { groupId } from '../../../src/lib/ids.ts';
import { int, table } from '../../harness/broker/metadata.ts';
import { upTo } from '../../harness/runs.ts';
import { BODIES, MESSAGES, Redriven } from './redriven.ts';

it.each([
  ['', {}],
  [' with parts', { settings: table({ 'x-parts': int(3) }) }],
  [' in two shards', { hasMoved: true }],
])(
  'no message is in two queues%s when the node that moves them is lost and the task is stopped',
  async (_, options) => {
    for (let seed = 1; seed <= upTo(6); seed++) {
      const redriven = await Redriven.begin(seed, options);
      const { moved, left } = await redriven.loseWorker(true);
      expect([seed, [...moved, ...left].sort()]).toEqual([seed, BODIES.toSorted()]);
      expect([seed, redriven.ended]).toMatchObject([seed, { state: 'stopped', done: moved.length }]);
    }
  },
);

it('the next node moves the rest of a queue in two shards', async () => {
  const redriven = await Redriven.begin(1, { hasMoved: true });
  const { moved, left } = await redriven.loseWorker(false);
  expect([moved.toSorted(), left]).toEqual([BODIES.toSorted(), []]);
  expect(redriven.ended).toMatchObject({ state: 'done', done: MESSAGES });
});

it('goes on while its target moves from shard to shard', async () => {
  const redriven = await Redriven.begin(1, { request: { rate: 100 } });
  const { cluster } = redriven;
  const { world } = cluster;
  const consumer = await cluster.client('node-1');
  await consumer.consume('target', 1);
  consumer.onDelivery = received => consumer.settle(received);
  let moves = 0;
  while (redriven.ended === undefined) {
    const home = cluster.homeOf('target');
    const leader = cluster.leaderOf(home)!.cluster!;
    const { id } = leader.replicas.metadata.machine.topology.queue(DEFAULT_VHOST, 'target')!;
    const move = { queue: id, to: groupId((home % 3) + 1) };
    const refusal = await world.answer('it moves or not', leader.members.queueMoves.move(move, leader.self));
    if (refusal === undefined) moves++;
    await world.run(500);
  }
  expect(redriven.ended).toMatchObject({ state: 'done', done: MESSAGES });
  expect(moves).toBeGreaterThan(1);
  await world.run(1_000);
  expect(consumer.bodies.sort()).toEqual(BODIES.toSorted());
});

it('counts chosen messages that are not there, also in parts that do not exist', async () => {
  const redriven = await Redriven.begin(1, {
    request: { positions: [64 * 100_000, 99_999] },
    settings: table({ 'x-parts': int(3) }),
  });
  await redriven.cluster.world.until('the bulk operation ends', () => redriven.ended !== undefined);
  expect(redriven.ended).toMatchObject({
    state: 'done',
    done: 0,
    remarks: ['2 had left the queue or were with a consumer'],
  });
});

it('moves the chosen delayed messages that follow one which has arrived after the start', async () => {
  const redriven = await Redriven.begin(1, { request: { positions: [MESSAGES - 1, 0, 1, 2] }, hasLateHalf: true });
  await redriven.cluster.world.until('the bulk operation ends', () => redriven.ended !== undefined);
  expect(redriven.ended).toMatchObject({ state: 'done', done: 3 });
});
