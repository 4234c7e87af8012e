import { expect, it } from 'vitest';
import type { MetadataGroup } from '../../../../src/cluster/metadata/metadata-group.ts';
import { QueueMover } from '../../../../src/cluster/metadata/queue-mover.ts';
import { ShardClient } from '../../../../src/cluster/shard/shard-client.ts';
import { groupId, incarnation, nodeId, queueId } from '../../../../src/lib/ids.ts';
import { LIMITS } from '../../../../src/node/config/limits.ts';
import { checkBatch, PAYLOAD_HEADER_BYTES_MAX } from '../../../../src/queue/commands/entry-codec.ts';
import { MOVED_STATE_BYTES_MAX } from '../../../../src/queue/commands/limits.ts';
import { partitionNumbers } from '../../../../src/queue/commands/partition-numbers.ts';
import { ProposalBuffer } from '../../../../src/replication/replica/proposal-buffer.ts';
import { message } from '../../../harness/queue/shard-driver.ts';

it.each([
  ['the queue has moved again', { moves: 2, previous: {} }],
  // The new shard may have given the queue away, and wait until this one takes it back.
  ['group 0 has ended the part', { moves: 1 }],
])('tells the new shard nothing of a partition that has ended before: %s', async (_, moved) => {
  const queue = queueId(2);
  const record = { id: queue, home: { kind: 'shard', group: groupId(3) }, ...moved };
  const ended: unknown[] = [];
  const mover = new QueueMover({
    metadata: () =>
      ({
        machine: { topology: { queueById: () => record } },
        driver: { applied: { index: 7 } },
      }) as unknown as MetadataGroup,
    gateway: () => ({
      home: () => {
        throw new Error('the new shard must hear nothing of an earlier part');
      },
      mayRoute: () => true,
      changePlaces: async partition => {
        ended.push(partition);
        return { ok: true, value: undefined };
      },
    }),
  });
  // The last leader was lost after group 0 had ended the partition.
  expect(await mover.endPartition({ queue, move: 1, left: undefined }, partitionNumbers({}, []))).toEqual({
    topologyIndex: 7,
    isDeleted: false,
  });
  expect(ended).toEqual([]);
});

it.each([
  { known: {}, move: 1, left: 'messages' },
  { known: { moves: 1 }, move: 2, left: 'letters' },
  // Group 0 would name the partition for ever.
  { known: { moves: 1 }, move: 2, left: undefined },
  { known: { moves: 1, previous: {} }, move: 2, left: undefined },
] as const)('does not end a partition before this node has applied its move: %j', async ({ known, move, left }) => {
  const queue = queueId(2);
  const record = { id: queue, home: { kind: 'shard', group: groupId(3) }, ...known };
  const tell = (): never => {
    throw new Error('nobody must hear of the part');
  };
  const mover = new QueueMover({
    metadata: () =>
      ({
        machine: { topology: { queueById: () => record } },
        driver: { applied: { index: 7 } },
      }) as unknown as MetadataGroup,
    gateway: () => ({ home: tell, mayRoute: () => true, changePlaces: tell }),
  });
  expect(await mover.endPartition({ queue, move, left }, partitionNumbers({}, []))).toBeUndefined();
});

it('tells a long list of groups less often than a short one, and the last numbers at once', async () => {
  const queue = queueId(2);
  const record = { id: queue, home: { kind: 'shard', group: groupId(3) }, moves: 1, previous: {} };
  let told = 0;
  const request = (_write: unknown, decided: () => void): void => {
    told++;
    decided();
  };
  const home = { request } as unknown as ShardClient;
  const mover = new QueueMover({
    metadata: () =>
      ({
        machine: { topology: { queueById: () => record } },
        driver: { applied: { index: 7 } },
      }) as unknown as MetadataGroup,
    gateway: () => ({
      home: () => home,
      mayRoute: () => true,
      changePlaces: async () => ({ ok: true, value: undefined }),
    }),
  });
  const look = (groups: number, left?: 'messages') =>
    mover.endPartition(
      { queue, move: 1, left },
      partitionNumbers(
        {},
        Array.from({ length: groups }, (_, i) => i),
      ),
    );
  for (let groups = 5_000; groups > 4_960; groups--) await look(groups, 'messages');
  expect(told).toBe(2);
  expect(await look(0)).toEqual({ topologyIndex: 7, isDeleted: false });
  expect(told).toBe(3);
  for (let groups = 100; groups > 90; groups--) await look(groups, 'messages');
  expect(told).toBe(13);
});

it('the largest state of a queue fits into an entry, whatever else waits for the shard', () => {
  const { batchBytesMax, sendBufferBytesMax: bytesMax, sendBufferCommandsMax: commandsMax, entryBytesMax } = LIMITS;
  const start = { node: nodeId(1), incarnation: incarnation(1) };
  const client = new ShardClient(
    { ...start, batchBytesMax, bytesMax, commandsMax, attachTimeoutMs: 100, reportAfterMs: 100 },
    {
      topologyIndex: () => 1,
      leader: () => undefined,
      isShortOfMemory: () => false,
      wake: () => {},
      monotonicMs: () => 0,
      mayServe: () => true,
      fenced: () => {},
    },
  );
  const [queue, from, to] = [queueId(2), groupId(1), groupId(2)];
  const topology = { queueById: () => ({ home: { kind: 'shard', group: from } }) };
  const mover = new QueueMover({
    metadata: () => ({ machine: { topology }, driver: {} }) as unknown as MetadataGroup,
    gateway: () => ({
      home: () => client,
      mayRoute: () => true,
      changePlaces: async () => ({ ok: true, value: undefined }),
    }),
  });
  for (let i = 0; i < 10; i++) client.publish([queueId(1)], message(new Uint8Array(11_000)), undefined, 0);
  const state = new Uint8Array(MOVED_STATE_BYTES_MAX);
  // Five empty partitions, and the number of the move.
  new DataView(state.buffer).setUint32(20, 1);
  void mover.bring({ queue, to, state }, from, false);
  client.publish([queueId(1)], message(new Uint8Array(11_000)), undefined, 0);
  const proposals = new ProposalBuffer(
    { entryBytesMax, waitingBytesMax: LIMITS.proposalBytesMax, headBytesMax: PAYLOAD_HEADER_BYTES_MAX },
    { allocate: bytes => new Uint8Array(bytes), head: () => new Uint8Array(PAYLOAD_HEADER_BYTES_MAX) },
  );
  let commands = 0;
  client.sendBuffer.flush({
    batch: (_, batch) => {
      const check = checkBatch(batch);
      commands += check.ok ? check.value.commandCount : 0;
      return proposals.add(batch);
    },
  });
  expect([commands, client.sendBuffer.hasUnsent]).toEqual([12, false]);
});
