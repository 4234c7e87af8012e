import { deepStrictEqual } from 'node:assert';
import { consumerId, groupId, type QueueId, queueId } from '../../../src/lib/ids.ts';
import type { ProducerSequence } from '../../../src/message/message-block.ts';
import { writeCommand } from '../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../src/queue/commands/command-writers.ts';
import { checkInvariants } from './invariants.ts';
import { ALICE, BOB, message, outcomes, QUEUE, type ShardDriver, type Write } from './shard-driver.ts';

export const OTHER = queueId(8);
export const SOURCE = queueId(20);

export const count: Write = out => writeCommand(out, { kind: 'count', queue: QUEUE });
export const marked =
  (number: number, ...queues: QueueId[]): Write =>
  out => {
    const producerSequence: ProducerSequence = { publisher: [7, 9], number, settledTo: 0 };
    writeEnqueue(out, queues, { ...message(`message ${number}`), producerSequence });
  };
export const deadLetter =
  (number: number, ...queues: QueueId[]): Write =>
  out =>
    writeEnqueue(out, queues, { ...message(`letter ${number}`), letter: { source: SOURCE, number } });

/** Has the queue leave, when all senders have stopped to publish. */
export const depart = (shard: ShardDriver, ...nodes: (typeof ALICE)[]) => leave(shard, 'depart', nodes);
export const divide = (shard: ShardDriver, ...nodes: (typeof ALICE)[]) => leave(shard, 'divide', nodes);

function leave(shard: ShardDriver, kind: 'depart' | 'divide', nodes: readonly (typeof ALICE)[]) {
  const senders = nodes.map(node => {
    const { incarnation: started, nextSequence } = shard.sender(node);
    return { node, incarnation: started, through: nextSequence - 1 };
  });
  return shard.lead(out => writeCommand(out, { kind, queue: QUEUE, to: groupId(2), senders })).departures;
}

export const stateOf = (shard: ShardDriver): Uint8Array => [...shard.machine.departures()][0]!.state;
export const adopt =
  (state: Uint8Array): Write =>
  out =>
    writeCommand(out, { kind: 'adopt', queue: QUEUE, state });

/** Moves the queue from one shard to another. */
export function move(from: ShardDriver, to: ShardDriver, by = depart): void {
  deepStrictEqual(by(from, ALICE, BOB), [{ queue: QUEUE, obstacle: undefined }]);
  from.restore();
  deepStrictEqual(outcomes(to.run(ALICE, adopt(stateOf(from)))), []);
  to.restore();
  checkInvariants(from.machine);
  checkInvariants(to.machine);
}

export const NO_CREDIT = { prefetch: 0, deliverThrough: 0, bytesThrough: 0 };
export const credit =
  (consumer: number): Write =>
  out =>
    writeCommand(out, {
      kind: 'credit',
      consumer: consumerId(consumer),
      prefetch: 0,
      deliverThrough: 100,
      bytesThrough: 10_000,
    });
export const followed: Write = out => writeCommand(out, { kind: 'followed', queue: QUEUE });

/** What the leader of the old shard tells the new one. */
export const told =
  (shard: ShardDriver, move = 1): Write =>
  out =>
    writeCommand(out, {
      kind: 'part-numbers',
      queue: QUEUE,
      move,
      numbers: shard.machine.browser.partitionNumbers(QUEUE),
    });

export const readyOf = (shard: ShardDriver, queue = QUEUE): number | undefined =>
  shard.machine.queueCounts(queue)?.ready;
