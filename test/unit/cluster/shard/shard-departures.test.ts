import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { type PartitionEnd, ShardDepartures } from '../../../../src/cluster/shard/shard-departures.ts';
import { groupId, incarnation } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { ALICE, consume, declare, enqueue, QUEUE, ShardDriver } from '../../../harness/queue/shard-driver.ts';

it('a shard that is no longer led here refuses to give a queue away, at once', async () => {
  const { machine } = new ShardDriver();
  const departures = new ShardDepartures({
    machine,
    isRecovered: () => false,
    propose: () => true,
    bring: async () => 0,
    endPartition: async () => undefined,
  });
  const leave = () => departures.leave({ kind: 'depart', queue: QUEUE, to: groupId(2), senders: [] });
  departures.reconcile();
  const asked = leave();
  departures.stop();
  expect(await asked).toBe('publishes');
  expect(await leave()).toBe('publishes');
});

it('an answer from before another leader does not end the partition that a later move has left', async () => {
  const shard = new ShardDriver();
  shard.run(ALICE, declare(), enqueue('a'));
  const { nextSequence } = shard.sender(ALICE);
  const senders = [{ node: ALICE, incarnation: incarnation(1), through: nextSequence - 1 }];
  shard.run(ALICE, consume(1));
  senders[0]!.through++;
  shard.lead(out => writeCommand(out, { kind: 'divide', queue: QUEUE, to: groupId(2), senders }));
  shard.lead(out => writeCommand(out, { kind: 'departed', queue: QUEUE, topologyIndex: 1 }));
  const answers: ((end: PartitionEnd) => void)[] = [];
  let proposed = 0;
  const departures = new ShardDepartures({
    machine: shard.machine,
    isRecovered: () => false,
    propose: () => ++proposed > 0,
    bring: async () => 0,
    endPartition: () => new Promise(resolve => void answers.push(resolve)),
  });
  departures.reconcile();
  departures.stop();
  departures.reconcile();
  expect(answers.length).toBe(2);
  answers[0]!({ topologyIndex: 5, isDeleted: false });
  await nextTurn();
  expect(proposed).toBe(0);
  answers[1]!({ topologyIndex: 6, isDeleted: false });
  await nextTurn();
  expect(proposed).toBe(1);
});

it.each([false, true])(
  'messages in a partition that group 0 has ended stay, unless the shard was recovered: %s',
  async isRecovered => {
    const shard = new ShardDriver();
    shard.run(ALICE, out => writeCommand(out, { kind: 'require-version', version: VERSIONS.v72 }));
    shard.run(ALICE, declare(), enqueue('a'));
    const senders = [{ node: ALICE, incarnation: incarnation(1), through: shard.sender(ALICE).nextSequence - 1 }];
    shard.lead(out => writeCommand(out, { kind: 'divide', queue: QUEUE, to: groupId(2), senders }));
    shard.lead(out => writeCommand(out, { kind: 'departed', queue: QUEUE, topologyIndex: 1 }));
    expect(shard.machine.isSealed(QUEUE)).toBe(true);
    new ShardDepartures({
      machine: shard.machine,
      isRecovered: () => isRecovered,
      propose: write => {
        shard.lead(write);
        return true;
      },
      bring: async () => 0,
      endPartition: async () => ({ topologyIndex: 5, isDeleted: false }),
    }).reconcile();
    await nextTurn();
    expect(shard.machine.isSealed(QUEUE)).toBe(!isRecovered);
  },
);
