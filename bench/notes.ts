/**
 * Memory of the notes of messages in one shard, up to the maximum number, and the answer to the next one. `npm run bench -- notes`, the last
 * line is JSON.
 */

import { ByteWriter } from '../src/lib/bytes.ts';
import { consumerId, incarnation, nodeId, queueId } from '../src/lib/ids.ts';
import { NEWEST_VERSION } from '../src/lib/versions.ts';
import { NOTES_MAX } from '../src/message/note-limits.ts';
import { writeCommand } from '../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../src/queue/commands/command-writers.ts';
import { writeBatch, writePayloadHeader } from '../src/queue/commands/entry-codec.ts';
import { ShardMachine } from '../src/queue/shard-machine.ts';
import { ShardState } from '../src/queue/state/shard-state.ts';

const BATCH = 1_000;
const QUEUE = queueId(1);
const WORKER = consumerId(1);
const NONE = new Uint8Array(0);
const MESSAGE = { exchange: NONE, routingKey: NONE, properties: new Uint8Array(2), body: [new Uint8Array(100)] };

async function heldBytes(): Promise<number> {
  // Memory outside the heap is freed after the collection.
  for (let times = 0; times < 3; times++) {
    globalThis.gc?.();
    await new Promise(resolve => setTimeout(resolve, 100));
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

const machine = new ShardMachine(new ShardState(NEWEST_VERSION));
const out = new ByteWriter();
let [sequence, index] = [1, 0];

/** Returns the number of refused commands. */
function apply(commandCount: number, write: (out: ByteWriter) => void): number {
  const commands = new ByteWriter();
  write(commands);
  out.reset();
  writePayloadHeader(out, 0);
  const batch = { firstSequence: sequence, commandCount, seenThrough: sequence - 1, topologyIndex: 1 };
  writeBatch(out, { node: nodeId(1), incarnation: incarnation(1), ...batch }, commands.view());
  sequence += commandCount;
  const { answers } = machine.apply({ index: ++index, term: 1 }, out.finish());
  return answers.flatMap(({ outcomes }) => outcomes).filter(({ outcome }) => outcome.kind === 'refused').length;
}

/** Each message gets the note with its number. */
function attach(note: 'progress' | 'annotations', first: number, count: number): number {
  return apply(count, commands => {
    for (let number = first; number < first + count; number++) {
      const resultOf = { consumer: WORKER, number, note, percent: number % 101 };
      writeEnqueue(commands, [QUEUE], { ...MESSAGE, resultOf });
    }
  });
}

const config = { vhost: '/', name: 'jobs', autoDelete: false, exclusive: false, singleActive: false };
apply(1, commands => writeCommand(commands, { kind: 'ensure-queue', queue: QUEUE, config }));
const limits = { prefetch: 0, deliverThrough: 2 ** 40, bytesThrough: 2 ** 50 };
const consumer = { consumer: WORKER, queue: QUEUE, tag: '', exclusive: false, priority: 0, ...limits };
apply(1, commands => writeCommand(commands, { kind: 'consume', ...consumer }));
for (let sent = 0; sent < NOTES_MAX + BATCH; sent += BATCH) {
  apply(BATCH, commands => {
    for (let i = 0; i < BATCH; i++) writeEnqueue(commands, [QUEUE], MESSAGE);
  });
}
const before = await heldBytes();
const bytesEach: Record<string, number> = {};
for (const note of ['progress', 'annotations'] as const) {
  for (let noted = 0; noted < NOTES_MAX; noted += BATCH) attach(note, noted + 1, BATCH);
  bytesEach[note] = Math.round(((await heldBytes()) - before) / NOTES_MAX);
}
const refused = attach('progress', NOTES_MAX + 1, BATCH);
console.log(`bytes for each message with progress, and with annotations as well: ${JSON.stringify(bytesEach)}`);
console.log(`of ${BATCH} further ones, ${refused} were refused`);
console.log(JSON.stringify({ bench: 'notes', node: process.version, messages: NOTES_MAX, bytesEach, refused }));
