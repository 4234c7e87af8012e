import { type ChannelModel, type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib';
import { connect as connectWarren } from '../../../src/client/client.ts';
import type { DevCluster } from '../nodes/warren-cluster.ts';
import { delay, eventually } from '../waiting.ts';

const QUEUE = 'batches';
const PARKED = 'batches.parked';
const HEADER = 'x-group';
const BARRIER = 'x-group-barrier';
/** Messages of one batch that consumers may have at a time. */
const CONCURRENCY = 5;
const RETRIES = 3;
const PREFETCH = 100;
/** Publishes in a row. */
const PART = 5_000;
const WORK_MS = 5;
const PAUSE_MS = 200;
const TIMEOUT_MS = 60_000;

interface BatchOptions {
  readonly batches: number;
  /** The number of parts of each batch. One more message waits for them. */
  readonly parts: number;
  readonly workers: number;
  /** How often a node is killed: the queue's leader, and others in turn. */
  readonly kills: number;
  readonly progress?: (text: string) => void;
}

/** The number of times that each forbidden event happened. */
interface BatchFaults {
  /** Batches whose last message was never done. */
  lost: number;
  /** Last messages that came before a part had ended, or while a worker had one. */
  early: number;
  /** Parts that came after the last message of their batch. */
  late: number;
  /** Messages that came while as many of their batch were with workers as may be. */
  crowded: number;
  /** Last messages that came again though they were done, and no acknowledgement can have been lost. */
  repeated: number;
  /** Parts that were neither done nor parked. */
  missing: number;
  /** Messages that were left in the queue. */
  left: number;
}

/** In 100 parts, one fails each time and is parked, and five fail once. */
const failuresOf = (part: number): number => (part % 100 === 7 ? RETRIES + 1 : part % 20 === 3 ? 1 : 0);

/** Records which parts of many batches workers have done, and when the last message of each arrives. */
class BatchLedger {
  readonly faults = { early: 0, late: 0, crowded: 0, repeated: 0 };
  ended = 0;
  finished = 0;
  readonly parts: number;
  /** By part: how often it has failed, or that it is done. */
  readonly #failures: Uint8Array;
  readonly #isDone: Uint8Array;
  readonly #heldOf: Uint32Array;
  /** By batch: how often its last message has come, and whether it is done. */
  readonly #lastCame: Uint8Array;
  readonly #isFinished: Uint8Array;

  constructor(batches: number, parts: number) {
    this.parts = parts;
    this.#failures = new Uint8Array(batches * parts);
    this.#isDone = new Uint8Array(batches * parts);
    this.#heldOf = new Uint32Array(batches);
    this.#lastCame = new Uint8Array(batches);
    this.#isFinished = new Uint8Array(batches);
  }

  take(batch: number, part: number, isRedelivered: boolean): void {
    const { faults, parts } = this;
    if (part === parts) {
      const places = Array.from({ length: parts }, (_, i) => batch * parts + i);
      const isOpen = places.some(place => this.#isDone[place] === 0 && failuresOf(place) <= RETRIES);
      if (isOpen || this.#heldOf[batch]! > 0) faults.early++;
      if (this.#isFinished[batch] === 1 && !isRedelivered) faults.repeated++;
      this.#lastCame[batch] = 1;
    } else if (this.#lastCame[batch] === 1) faults.late++;
    if (this.#heldOf[batch]! >= CONCURRENCY) faults.crowded++;
    this.#heldOf[batch]!++;
  }

  /** Whether the work on it fails this time. */
  fails(batch: number, part: number): boolean {
    const place = batch * this.parts + part;
    return part < this.parts && this.#failures[place]! < failuresOf(place);
  }

  failed(batch: number, part: number): void {
    this.#failures[batch * this.parts + part]!++;
    this.leave(batch);
  }

  done(batch: number, part: number): void {
    this.leave(batch);
    if (part === this.parts) {
      if (this.#isFinished[batch] === 0) this.finished++;
      this.#isFinished[batch] = 1;
      return;
    }
    const place = batch * this.parts + part;
    if (this.#isDone[place] === 0) this.ended++;
    this.#isDone[place] = 1;
  }

  leave(batch: number): void {
    this.#heldOf[batch]!--;
  }
}

/** Batches of parts, each with a message that waits for all of them, while nodes are killed and parts fail. */
export async function runBatchJobs(
  cluster: DevCluster,
  { batches, parts, workers: count, kills, progress = () => {} }: BatchOptions,
): Promise<BatchFaults> {
  const names = cluster.nodes.map(({ name }) => name);
  const setup = await connect(cluster.url(names[0]!));
  setup.on('error', () => {});
  const channel = await setup.createChannel();
  await channel.assertQueue(PARKED);
  await channel.assertQueue(QUEUE, {
    deadLetterExchange: '',
    deadLetterRoutingKey: PARKED,
    arguments: {
      'x-group-header': HEADER,
      'x-group-concurrency': CONCURRENCY,
      'x-group-turns': 'fair',
      'x-delayed-retry-min': 100,
      'x-delivery-limit': RETRIES,
    },
  });
  await setup.close();
  const ledger = new BatchLedger(batches, parts);
  let isOver = false;
  const workers = Array.from({ length: count }, (_, i) => work(cluster, ledger, i, () => isOver));
  const published = publish(cluster, batches, parts);
  for (let kill = 1; kill <= kills; kill++) {
    await cluster.allServing();
    await eventually(
      `part ${kill} of the batches`,

      () => ledger.finished >= ((kill - 0.5) * batches) / (kills + 1),
      { timeoutMs: 60 * TIMEOUT_MS, pauseMs: 5 },
    );
    const leader = await cluster.leaderOf(QUEUE);
    const victim = kill % 2 === 1 ? leader : names.find(name => name !== leader)!;
    cluster.kill(victim);
    progress(`killed ${victim} when ${ledger.finished} batches were finished`);
    await cluster.revive(victim);
  }
  await published;
  for (let before = -1; before < ledger.finished + ledger.ended && ledger.finished < batches;) {
    before = ledger.finished + ledger.ended;
    await eventually('another message to be done', () => ledger.finished + ledger.ended > before).catch(() => {});
  }
  const countOf = async (queue: string): Promise<number> => {
    const row = (await cluster.status()).queues?.find(({ name }) => name === queue);
    return (row?.ready ?? 0) + (row?.unacked ?? 0);
  };
  await eventually('an empty queue', async () => (await countOf(QUEUE)) === 0).catch(() => {});
  const [left, parked] = [await countOf(QUEUE), await countOf(PARKED)];
  progress(`${parked} parts are parked`);
  isOver = true;
  await Promise.all(workers);
  const missing = batches * parts - ledger.ended - parked;
  return { lost: batches - ledger.finished, ...ledger.faults, missing: Math.max(0, missing), left };
}

async function publish(cluster: DevCluster, batches: number, parts: number): Promise<void> {
  const warren = await connectWarren(
    cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    { timeoutMs: TIMEOUT_MS },
  );
  const queue = await warren.existingQueue(QUEUE);
  let waiting: Promise<void>[] = [];
  for (let batch = 0; batch < batches; batch++) {
    for (let part = 0; part <= parts; part++) {
      const body = Buffer.alloc(8);
      body.writeUInt32BE(batch);
      body.writeUInt32BE(part, 4);
      const headers = part === parts ? { [BARRIER]: true } : {};
      waiting.push(queue.publish(body, { group: `batch ${batch}`, headers }));
    }
    if (waiting.length < PART) continue;
    await Promise.all(waiting);
    waiting = [];
  }
  await Promise.all(waiting);
  await warren.close();
}

/** Works until all is over, and begins again at the next node when its connection ends. */
async function work(cluster: DevCluster, ledger: BatchLedger, at: number, isOver: () => boolean): Promise<void> {
  const urls = cluster.nodes.map(({ name }) => cluster.url(name));
  for (let next = at; !isOver(); next++) {
    try {
      const client = await connect(urls[next % urls.length]!, { timeout: 5_000, noDelay: true });
      client.on('error', () => {});
      await serve(client, await client.createConfirmChannel(), ledger, isOver);
    } catch {
      await delay(PAUSE_MS);
    }
  }
}

async function serve(
  client: ChannelModel,
  channel: ConfirmChannel,
  ledger: BatchLedger,
  isOver: () => boolean,
): Promise<void> {
  let isOpen = true;
  let held: { readonly batch: number; readonly part: number; readonly message: ConsumeMessage }[] = [];
  channel.on('error', () => {});
  client.once('close', () => {
    isOpen = false;
    for (const { batch } of held) ledger.leave(batch);
    held = [];
  });
  await channel.prefetch(PREFETCH);
  await channel.consume(QUEUE, message => {
    if (message === null || !isOpen) return;
    const [batch, part] = [message.content.readUInt32BE(0), message.content.readUInt32BE(4)];
    ledger.take(batch, part, message.fields.redelivered);
    held.push({ batch, part, message });
  });
  while (isOpen && !isOver()) {
    const taken = held;
    held = [];
    for (const { batch, part, message } of taken) {
      if (ledger.fails(batch, part)) {
        channel.nack(message, false, true);
        ledger.failed(batch, part);
      } else {
        channel.ack(message);
        ledger.done(batch, part);
      }
    }
    await delay(WORK_MS);
  }
  if (isOpen) await client.close();
}
