import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { connect, type Queue, type QueueOptions, type Warren } from '../../src/client/client.ts';
import { at } from '../../src/http-api/paths.ts';
import { type Random, SeededRandom } from '../../src/lib/random.ts';
import { atLeast, type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * Queues move between shards or change their number of partitions all the time, while nodes are killed. When all nodes are back, each of these
 * changes ends.
 *
 *   npm run long -- killed-moves --changes 2000 [--minutes 30] [--seed N]
 */
const { values } = parseArgs({
  options: {
    changes: { type: 'string', default: '2000' },
    minutes: { type: 'string', default: '30' },
    seed: { type: 'string', default: String(randomInt(2 ** 31)) },
  },
});
const [wanted, seed] = [Number(values.changes), Number(values.seed)];

/** Those with even numbers move, the others change their partitions. */
const QUEUES = 24;
const SETTINGS: readonly QueueOptions[] = [
  {},
  { groupHeader: 'x-group' },
  { messageDeduplication: true, deduplicationHeader: 'message-id', cacheTtlMs: 60_000 },
  { deliveryLimit: 1_000, retryAfterMs: 100 },
];
const PARTITIONS_MAX = 5;
/** Changes at the same time. */
const OPERATORS = 6;
const PUBLISH_PAUSE_MS = 150;
const PREFETCH = 20;
/** The time between the return of a node and the next kill. */
const [CALM_MS_MIN, CALM_MS_MAX] = [1_000, 12_000];
const TIMEOUT_MS = 120_000;

/** A queue in use: its messages are numbered, and workers receive each of them. */
class UsedQueue {
  readonly queue: Queue;
  readonly #unfinished = new Set<number>();
  readonly #came = new Set<number>();
  published = 0;
  refused = 0;
  doubled = 0;
  isOver = false;

  constructor(queue: Queue) {
    this.queue = queue;
    void this.#work();
  }

  get left(): number {
    return this.#unfinished.size;
  }

  /** Resolves when the message is confirmed. */
  async publish(): Promise<void> {
    const number = this.published++;
    this.#unfinished.add(number);
    await this.queue.publish(`${number}`, { group: `${number % 7}`, messageId: `${number}` }).catch((error: Error) => {
      this.refused++;
      this.#unfinished.delete(number);
      progress(`${this.queue.name}: ${error.message}`);
    });
  }

  async publishOn(): Promise<void> {
    for (; !this.isOver; await delay(PUBLISH_PAUSE_MS)) await this.publish();
  }

  async #work(): Promise<void> {
    for await (const message of this.queue.consume({ prefetch: PREFETCH })) {
      const number = Number(message.text());
      if (this.#came.has(number) && !message.redelivered) this.doubled++;
      this.#came.add(number);
      message.ack();
      this.#unfinished.delete(number);
    }
  }
}

await runAcceptance(`${wanted} moves and changes of parts with kills, seed ${seed}`, async () => {
  const cluster = await DevCluster.start({ restartAfterMs: 1_000 });
  const warren = await connect(
    cluster.nodes.map(({ grpc }) => `localhost:${grpc}`),
    { timeoutMs: TIMEOUT_MS },
  );
  let isKept = true;
  try {
    const criteria = await run(cluster, warren);
    isKept = criteria.some(({ holds }) => !holds);
    return criteria;
  } finally {
    if (isKept) progress(`logs and data are in ${cluster.keepDirectory()}`);
    await cluster.stop();
  }
});

async function run(cluster: DevCluster, warren: Warren): Promise<Criterion[]> {
  const random = new SeededRandom(seed);
  const names = Array.from({ length: QUEUES }, (_, i) => `restless-${i}`);
  const queues = await Promise.all(
    names.map(async (name, i) => new UsedQueue(await warren.queue(name, SETTINGS[(i >> 1) % SETTINGS.length]))),
  );
  const publishing = queues.map(queue => queue.publishOn());
  const untilMs = nowMs() + Number(values.minutes) * 60_000;
  const counts = { moves: 0, parts: 0, refused: 0, kills: 0 };
  const isOver = (): boolean => counts.moves + counts.parts >= wanted || nowMs() >= untilMs;

  const operate = async (own: Random): Promise<void> => {
    while (!isOver()) {
      const nth = own.integer(0, QUEUES - 1);
      const isMove = nth % 2 === 0;
      const changed = await change(cluster, names[nth]!, isMove ? undefined : own.integer(1, PARTITIONS_MAX)).then(
        () => true,
        () => false,
      );
      if (!changed) counts.refused++;
      else if (isMove) counts.moves++;
      else counts.parts++;
    }
  };
  const kill = async (own: Random): Promise<void> => {
    for (; !isOver(); await delay(own.integer(CALM_MS_MIN, CALM_MS_MAX))) {
      const { name } = cluster.nodes[own.integer(0, cluster.nodes.length - 1)]!;
      cluster.kill(name);
      await cluster.revive(name);
      await cluster.serving(name);
      if (++counts.kills % 10 === 0) progress(`${counts.kills} kills: ${JSON.stringify(counts)}`);
    }
  };
  const operators = Array.from({ length: OPERATORS }, (_, i) => operate(random.fork(`operator ${i}`)));
  await Promise.all([...operators, kill(random.fork('kills'))]);

  await cluster.allServing();
  const backMs = nowMs();
  const unfinished: string[] = [];
  // A queue that is still moving, or has messages in its former shard, cannot move again.
  const ends = names.map((name, i) =>
    eventually(`${name} to end its change`, async () => {
      await queues[i]!.publish();
      await change(cluster, name, i % 2 === 0 ? undefined : 1);
      return i % 2 === 0 || (await partitionsOf(cluster, name)) === 1;
    }).catch((error: Error) => unfinished.push(error.message)),
  );
  await Promise.all(ends);
  const endMs = nowMs() - backMs;
  for (const queue of queues) queue.isOver = true;
  await Promise.all(publishing);
  const sum = (of: (queue: UsedQueue) => number): number => queues.reduce((total, queue) => total + of(queue), 0);
  await eventually('the last messages', () => sum(({ left }) => left) === 0).catch(() => {});
  for (const text of unfinished) progress(text);
  return [
    atLeast('moves and changes of parts', counts.moves + counts.parts, wanted),
    note('moves', counts.moves),
    note('changes of parts', counts.parts),
    note('refused or interrupted', counts.refused),
    note('kills', counts.kills),
    note('time until all had ended, ms', endMs),
    none('unfinished after 30 s', unfinished.length),
    note(
      'messages',
      sum(({ published }) => published),
    ),
    none(
      'publishes refused',
      sum(({ refused }) => refused),
    ),
    none(
      'lost',
      sum(({ left }) => left),
    ),
    none(
      'stored twice',
      sum(({ doubled }) => doubled),
    ),
  ];
}

/** Moves the queue, or gives it this number of partitions. Fails if it stays as it is. */
function change(cluster: DevCluster, name: string, parts: number | undefined): Promise<unknown> {
  const path = at('queues/:vhost/:queue', '/', name);
  return cluster.ask(client =>
    parts === undefined ? client.api('PUT', `${path}/relocate`) : client.api('PUT', `${path}/parts`, { parts }),
  );
}

async function partitionsOf(cluster: DevCluster, name: string): Promise<number> {
  const path = at('queues/:vhost/:queue', '/', name);
  const row = await cluster.ask(client => client.api('GET', path));
  return row.parts?.length ?? 1;
}
