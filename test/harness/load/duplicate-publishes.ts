import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { connect, type Queue } from '../../../src/client/client.ts';
import { java, python } from '../../clients/programs.ts';
import { disown, own, signal } from '../nodes/owned-processes.ts';
import type { DevCluster } from '../nodes/warren-cluster.ts';
import { eventually } from '../waiting.ts';

const QUEUE = 'payments';
const CLIENTS = join(import.meta.dirname, '../../clients');
/** The deduplication window outlasts the run: on a busy machine, a publisher needs over an hour to come to an id again. */
const WINDOW_MS = 24 * 3_600_000;
const TIMEOUT_MS = 60_000;

/** By the library that they publish with. */
export const PUBLISHERS = {
  amqplib: () => [process.execPath, join(CLIENTS, 'doubling-publisher.mjs')],
  pika: python('doubling_publisher.py'),
  java: java('DoublingPublisher'),
} as const satisfies Record<string, (directory: string) => readonly string[]>;

interface DoubledPublishesOptions {
  /** The number of ids. Each is published twice, and once more by a publisher that was killed. */
  readonly ids: number;
  readonly publishers: readonly (keyof typeof PUBLISHERS)[];
  /** How often the queue's leader is killed. */
  readonly kills: number;
  readonly progress?: (text: string) => void;
}

/** The number of times that each forbidden event happened. */
interface DuplicateFaults {
  /** Ids that never came. */
  lost: number;
  /** Ids that came more than once. */
  doubled: number;
}

/** Programs publish each message twice while nodes and programs are killed; the programs start again. */
export async function runDoubledPublishes(
  cluster: DevCluster,
  { ids, publishers, kills, progress = () => {} }: DoubledPublishesOptions,
): Promise<DuplicateFaults> {
  const warren = await connect(
    cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    { timeoutMs: TIMEOUT_MS },
  );
  const queue = await warren.queue(QUEUE, {
    messageDeduplication: true,
    deduplicationHeader: 'message-id',
    cacheTtlMs: WINDOW_MS,
    cacheSize: ids,
  });
  const urls = cluster.nodes.map(({ name }) => cluster.url(name)).join(',');
  const count = Math.ceil(ids / publishers.length);
  const programs = publishers.map((name, i) => {
    const share = [urls, QUEUE, String(i * count), String(Math.min(count, ids - i * count))];
    return new Program([...PUBLISHERS[name](cluster.directory), ...share]);
  });
  const came = new Arrivals(ids);
  const consumed = came.takeAll(queue);

  for (let kill = 1; kill <= kills; kill++) {
    await eventually(`part ${kill} of the messages`, () => came.count >= (ids * kill) / (kills + 1), {
      timeoutMs: 60 * TIMEOUT_MS,
    });
    await eventually('all nodes to run', () => cluster.nodes.every(({ running }) => running));
    await cluster.allServing();
    const victim = await cluster.leaderOf(QUEUE);
    cluster.kill(victim);
    if (kill <= programs.length) programs[kill - 1]!.restart();
    progress(`killed ${victim} when ${came.count} messages had come`);
  }
  await Promise.all(programs.map(program => program.done));
  progress('all is published');
  // All messages come before this mark.
  await queue.publish('end');
  await consumed;
  await warren.close();
  return { lost: ids - came.count, doubled: came.doubled };
}

/** Runs until it ends, or is killed and started again. */
class Program {
  readonly #command: readonly string[];
  readonly done: Promise<void>;
  #finish!: () => void;
  #fail!: (error: Error) => void;
  #process: ChildProcess;

  constructor(command: readonly string[]) {
    this.#command = command;
    this.done = new Promise((resolve, reject) => {
      this.#finish = resolve;
      this.#fail = reject;
    });
    this.#process = this.#start();
  }

  restart(): void {
    signal(this.#process.pid!, 'SIGKILL');
    this.#process = this.#start();
  }

  #start(): ChildProcess {
    const [program, ...rest] = this.#command;
    const started = spawn(program!, rest, { stdio: ['ignore', 'inherit', 'inherit'] });
    own(started.pid!);
    started.once('exit', code => {
      disown(started.pid!);
      if (started !== this.#process) return;
      if (code === 0) this.#finish();
      else this.#fail(new Error(`${program} ended with ${code}`));
    });
    return started;
  }
}

class Arrivals {
  readonly #seen: Uint8Array;
  /** Different ids. */
  count = 0;
  doubled = 0;

  constructor(ids: number) {
    this.#seen = new Uint8Array(ids);
  }

  /** Until the last one says `end`. */
  async takeAll(queue: Queue): Promise<void> {
    for await (const message of queue.consume()) {
      message.ack();
      if (message.text() === 'end') return;
      const id = Number(message.text());
      if (this.#seen[id] === 0) this.count++;
      // One that comes again because its acknowledgement was lost says so.
      else if (!message.redelivered) this.doubled++;
      this.#seen[id] = 1;
    }
  }
}
