/**
 * A queue of a million messages that all fail with a reason and wait for their next attempt: memory for each message, and CPU time of
 * the shard machine, with reasons and without. Prints a table: `npm run bench -- failures`.
 */

import { ByteWriter } from '../src/lib/bytes.ts';
import { consumerId, incarnation, nodeId, queueId } from '../src/lib/ids.ts';
import { NEWEST_VERSION } from '../src/lib/versions.ts';
import { writeCommand } from '../src/queue/commands/command-table.ts';
import { writeEnqueue, writeSettle } from '../src/queue/commands/command-writers.ts';
import { Settlement } from '../src/queue/commands/commands.ts';
import { writeBatch, writePayloadHeader } from '../src/queue/commands/entry-codec.ts';
import { ShardMachine } from '../src/queue/shard-machine.ts';
import { checkInvariants } from '../test/harness/queue/invariants.ts';

const MESSAGES = 1_000_000;
const BATCH = 1_000;
const ROUNDS = 3;
const QUEUE = queueId(1);
const CONSUMER = consumerId(1);
const PAUSE_MS = 3_600_000;

type Write = (out: ByteWriter) => void;

class Driver {
  readonly machine = new ShardMachine();
  #sequence = 1;
  #index = 0;
  applyUs = 0;

  run(writes: readonly Write[]): void {
    const commands = new ByteWriter();
    for (const write of writes) write(commands);
    const payload = new ByteWriter();
    writePayloadHeader(payload, 1_800_000_000_000);
    const header = { node: nodeId(1), incarnation: incarnation(1), seenThrough: this.#sequence - 1, topologyIndex: 1 };
    const commandCount = writes.length;
    writeBatch(payload, { ...header, firstSequence: this.#sequence, commandCount }, commands.view());
    this.#sequence += commandCount;
    const bytes = payload.finish();
    const before = process.cpuUsage();
    this.machine.apply({ index: ++this.#index, term: 1 }, bytes);
    const { user, system } = process.cpuUsage(before);
    this.applyUs += user + system;
  }
}

/** Buffers are released after a collection, not in it. */
async function usedBytes(): Promise<number> {
  for (let i = 0; i < 3; i++) {
    (globalThis as { gc?: () => void }).gc?.();
    await new Promise(resolve => setImmediate(resolve));
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

const MESSAGE = {
  exchange: new Uint8Array(0),
  routingKey: new Uint8Array(8),
  properties: new Uint8Array(4),
  body: [new Uint8Array(100)],
};

/** `reasonOf`: undefined for messages that fail without a word. */
async function measure(reasonOf: ((number: number) => string) | undefined): Promise<{ bytes: number; ns: number }> {
  const start = await usedBytes();
  const driver = new Driver();
  const config = { vhost: '/', name: 'jobs', autoDelete: false, exclusive: false, singleActive: false };
  driver.run([
    out => writeCommand(out, { kind: 'require-version', version: NEWEST_VERSION }),
    out => writeCommand(out, { kind: 'ensure-queue', queue: QUEUE, config }),
    out =>
      writeCommand(out, {
        kind: 'consume',
        consumer: CONSUMER,
        queue: QUEUE,
        tag: '',
        exclusive: false,
        priority: 0,
        prefetch: 0,
        deliverThrough: 2 ** 40,
        bytesThrough: 2 ** 50,
      }),
  ]);
  for (let sent = 0; sent < MESSAGES; sent += BATCH) {
    driver.run(Array.from({ length: BATCH }, () => (out: ByteWriter) => writeEnqueue(out, [QUEUE], MESSAGE)));
    driver.run(
      Array.from({ length: BATCH }, (_, i) => (out: ByteWriter) => {
        const number = sent + i + 1;
        const attempt = reasonOf && { worker: 'worker-7', reason: reasonOf(number) };
        writeSettle(out, Settlement.postponed, CONSUMER, [number, number], { pauseMs: PAUSE_MS, attempt });
      }),
    );
  }
  const bytes = (await usedBytes()) - start;
  checkInvariants(driver.machine);
  return { bytes: Math.round(bytes / MESSAGES), ns: Math.round((driver.applyUs * 1_000) / MESSAGES) };
}

const SCENARIOS = {
  'without a reason': undefined,
  'one reason with a number': (number: number) => `timeout at the bank after ${number} ms`,
  '3,000 reasons': (number: number) =>
    `error ${'abcdefghijklmno'.slice(number % 15)}-${(number % 200).toString(36).replace(/\d/g, 'z')}`,
};

await measure(undefined);
const rounds: { bytes: number; ns: number }[][] = [];
for (let round = 0; round < ROUNDS; round++) {
  const results: { bytes: number; ns: number }[] = [];
  for (const scenario of Object.values(SCENARIOS)) results.push(await measure(scenario));
  rounds.push(results);
}
const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[ROUNDS >> 1]!;
console.table(
  Object.fromEntries(
    Object.keys(SCENARIOS).map((name, i) => [
      name,
      {
        'bytes per message': median(rounds.map(round => round[i]!.bytes)),
        'ns per message': median(rounds.map(round => round[i]!.ns)),
      },
    ]),
  ),
);
