import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { type ConfirmChannel, connect, type Message } from 'amqplib';
import { at } from '../../src/http-api/paths.ts';
import { type Random, SeededRandom } from '../../src/lib/random.ts';
import type { DatabaseKind } from '../../src/service-definitions/shovel/database-address.ts';
import type { Database } from '../../src/services/outbox/database.ts';
import { installPackages } from '../clients/programs.ts';
import { atLeast, below, type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { OutboxShop } from '../harness/load/outbox-shop.ts';
import { hasDatabases, MISSING_DATABASES, OwnDatabase } from '../harness/nodes/own-database.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * Tables as the source of messages, with Debian's PostgreSQL and MariaDB. Programs write orders, and are killed, as nodes and databases are.
 * Transactions are slow or stay open, queues are missing or full, and an operator corrects rows. The queues must have exactly the committed
 * rows, each once and in the order of its group. Only a corrected row may arrive again where it was stored before.
 *
 *   npm run long -- outbox [--install] [--database postgresql] [--quick | --figures] [--seconds 300] [--seed N]
 *
 * `--install` fetches the databases first, as root. `--figures` measures the rate and the latency instead.
 */
const { values } = parseArgs({
  options: {
    install: { type: 'boolean', default: false },
    database: { type: 'string', default: 'postgresql,mysql' },
    quick: { type: 'boolean', default: false },
    figures: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '300' },
    seed: { type: 'string', default: String(randomInt(2 ** 31)) },
  },
});
const seed = Number(values.seed);
const SHOPS = 6;
/** The keys of rows that are right, and of those that a queue refuses until they are corrected, although others store them. */
const [RIGHT, WRONG] = ['right', 'wrong'];
/** The keys of each queue. There are several, so that a shard that has stored a wrong row also has a queue for the corrected one. */
const QUEUES: Readonly<Record<string, readonly string[]>> = {
  orders: [RIGHT, WRONG],
  'audit-1': [WRONG],
  'audit-2': [WRONG],
  books: [RIGHT],
  stock: [RIGHT],
};
const FULL = { 'max-length': 0, overflow: 'reject-publish' };
const QUIET_MS = 180_000;
const RATE = 5_000;
const RATE_SECONDS = 20;
const ROWS = 100;
const SINGLE_ROWS = 1_000;
const SNAPSHOT: Readonly<Record<DatabaseKind, string>> = {
  postgresql: 'START TRANSACTION ISOLATION LEVEL REPEATABLE READ',
  mysql: 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; START TRANSACTION WITH CONSISTENT SNAPSHOT',
};

async function createOutbox(database: OwnDatabase): Promise<Database> {
  const connection = await database.createOutbox();
  await connection.query('CREATE TABLE orders (label VARCHAR(100) PRIMARY KEY, first_key VARCHAR(100))');
  return connection;
}

const define = (cluster: DevCluster, database: OwnDatabase): Promise<unknown> =>
  cluster.ask(client => {
    const value = { 'src-uri': database.uri(), 'src-table': 'warren_outbox', 'dest-uri': 'amqp://' };
    return client.api('PUT', `parameters/shovel/%2F/${database.kind}`, { value });
  });

const shovelOf = (cluster: DevCluster, { kind }: OwnDatabase) =>
  cluster.ask(client => client.api('GET', at('shovels/vhost/:vhost/:name', '/', kind)));

async function channelOf(cluster: DevCluster): Promise<ConfirmChannel> {
  const open = async (): Promise<ConfirmChannel> => {
    const client = await connect(cluster.url(cluster.nodes[0]!.name));
    client.on('error', () => {});
    return (await client.createConfirmChannel()).on('error', () => {});
  };
  return eventually('a channel', open, { timeoutMs: QUIET_MS, pauseMs: 200 });
}

/** Takes all messages out of a queue. On a busy machine, a node may close the connection, and deliver some of them again. */
async function take(cluster: DevCluster, queue: string): Promise<string[]> {
  const bodies: string[] = [];
  const attempt = async (): Promise<boolean> => {
    const channel = await channelOf(cluster);
    const earlier = new Set(bodies);
    const add = (message: Message | null): void => {
      const body = message!.content.toString();
      if (!message!.fields.redelivered || !earlier.has(body)) bodies.push(body);
      channel.ack(message!);
    };
    const { consumerTag } = await channel.consume(queue, add);
    while ((await channel.checkQueue(queue)).messageCount > 0) await delay(200);
    await channel.cancel(consumerTag);
    for (;;) {
      const message = await channel.get(queue);
      if (message === false) return true;
      add(message);
    }
  };
  await eventually('an empty queue', attempt, { timeoutMs: QUIET_MS, pauseMs: 5_000 });
  return bodies;
}

const countOf = async (connection: Database, what: string): Promise<number> =>
  Number((await connection.query(`SELECT COUNT(*) AS number FROM ${what}`)).rows[0]!.number);

/** The number of rows that come before an earlier one of their group. */
function disorderOf(bodies: readonly string[]): number {
  const last = new Map<string, number>();
  return bodies.filter(body => {
    const [shop, number] = body.split(' ') as [string, string];
    const isLate = Number(number) < (last.get(shop) ?? 0);
    last.set(shop, Number(number));
    return isLate && !shop.startsWith('free');
  }).length;
}

/** Everything that happens to an outbox, apart from the work of the shops. */
class Faults {
  readonly #cluster: DevCluster;
  readonly #database: OwnDatabase;
  readonly #random: Random;
  readonly counts: Record<string, number> = {};
  /** The keys that had no queue for some time. Each is also the name of its queue. The last one is still missing. */
  readonly lateKeys: string[];
  corrected = 0;
  #dump: Database | undefined;

  constructor(cluster: DevCluster, database: OwnDatabase, random: Random) {
    this.#cluster = cluster;
    this.#database = database;
    this.#random = random;
    this.lateKeys = [`${database.kind}-late-0`];
  }

  /** Draws faults until the time is over, each kind once before any is repeated. */
  async run(seconds: number): Promise<void> {
    const all: Readonly<Record<string, () => Promise<unknown>>> = {
      'killed node': () => this.#killNode(),
      'killed database': () => this.#killDatabase(),
      'old transaction': () => this.#beginDump(),
      'full queue': () => this.#fillQueue(),
      'created queue': () => this.#createQueue(),
      correction: () => this.#correct(),
      'uncommitted correction': () => this.#correct(this.#upTo(15_000)),
      'correction in a pause': async () => {
        await this.#cluster.ask(client => client.api('PUT', `shovels/vhost/%2F/${this.#database.kind}/pause`));
        await this.#correct();
        await this.#cluster.ask(client => client.api('PUT', `shovels/vhost/%2F/${this.#database.kind}/resume`));
      },
    };
    const endMs = nowMs() + seconds * 1_000;
    const left = Object.keys(all);
    while (left.length > 0) {
      await delay(1_000 + this.#upTo(5_000));
      const [name] = left.splice(this.#random.integer(0, left.length - 1), 1) as [string];
      await all[name]!();
      this.counts[name] = (this.counts[name] ?? 0) + 1;
      if (left.length === 0 && nowMs() < endMs) left.push(...Object.keys(all));
    }
  }

  /** Removes all that holds up rows. */
  async end(): Promise<void> {
    await this.#dump?.close().catch(() => {});
    await this.#createQueue();
    this.lateKeys.pop();
    await eventually('the last correction', () => this.#correct(), { timeoutMs: QUIET_MS });
  }

  #upTo(ms: number): number {
    return this.#random.integer(0, values.quick ? ms / 10 : ms);
  }

  async #killNode(): Promise<void> {
    const cluster = this.#cluster;
    const { node } = await eventually('the shovel', () => shovelOf(cluster, this.#database), { timeoutMs: QUIET_MS });
    const { name } = cluster.nodes.find(one => `rabbit@${one.name}` === node || one.name === node) ?? cluster.nodes[0]!;
    cluster.kill(name);
    await eventually('the node to come back', () => cluster.serving(name).then(() => true), { timeoutMs: QUIET_MS });
  }

  async #killDatabase(): Promise<void> {
    await this.#database.kill();
    await delay(this.#upTo(2_000));
    await this.#database.run();
  }

  /** The transaction stays open until the next one begins, or the database is killed. */
  async #beginDump(): Promise<void> {
    await this.#dump?.close().catch(() => {});
    this.#dump = await beginDump(this.#database);
  }

  async #fillQueue(): Promise<void> {
    const policy = { pattern: 'books$', 'apply-to': 'queues', definition: FULL };
    await this.#cluster.ask(client => client.api('PUT', 'policies/%2F/full', policy));
    await delay(this.#upTo(10_000));
    await this.#cluster.ask(client => client.api('DELETE', 'policies/%2F/full'));
  }

  async #createQueue(): Promise<void> {
    const key = this.lateKeys.at(-1)!;
    await declare(this.#cluster, key, [key]);
    this.lateKeys.push(`${this.#database.kind}-late-${this.lateKeys.length}`);
  }

  /** Returns false if the database has ended the transaction, because of a deadlock or a long wait for a shop. */
  async #correct(openMs = 0): Promise<boolean> {
    const connection = await this.#database.connect();
    try {
      await connection.query('START TRANSACTION');
      const { rows } = await connection.query('SELECT id FROM warren_outbox WHERE routing_key = ?', [WRONG]);
      const ids = [0, ...rows.map(({ id }) => id)].join(', ');
      const { count } = await connection.query(`UPDATE warren_outbox SET routing_key = ? WHERE id IN (${ids})`, [
        RIGHT,
      ]);
      await delay(openMs);
      await connection.query('COMMIT');
      this.corrected += count;
      return true;
    } catch (error) {
      if (/deadlock|lock (wait )?timeout/i.test(String(error))) return false;
      throw error;
    } finally {
      await connection.close();
    }
  }
}

/** As during a dump, the database cannot clean up deleted rows, and each search passes over them. */
async function beginDump(database: OwnDatabase): Promise<Database> {
  const dump = await database.connect();
  await dump.query(SNAPSHOT[database.kind]);
  await countOf(dump, 'warren_outbox');
  return dump;
}

async function declare(cluster: DevCluster, queue: string, keys: readonly string[], more = {}): Promise<void> {
  const settings = { durable: true, arguments: { 'x-queue-type': 'quorum', ...more } };
  await cluster.ask(client => client.api('PUT', `queues/%2F/${queue}`, settings));
  for (const routing_key of keys) {
    await cluster.ask(client => client.api('POST', `bindings/%2F/e/amq.topic/q/${queue}`, { routing_key }));
  }
}

/** Compares the labels that came to a queue with the committed rows, whose first keys are given by label. */
function judge(name: string, came: readonly string[], keys: readonly string[], committed: ReadonlyMap<string, string>) {
  const counts = new Map<string, number>();
  for (const label of came) counts.set(label, (counts.get(label) ?? 0) + 1);
  let [missing, repeated] = [0, 0];
  for (const [label, key] of committed) {
    const count = counts.get(label) ?? 0;
    const least = keys.includes(key === WRONG ? RIGHT : key) ? 1 : 0;
    const most = least + (key === WRONG && keys.includes(WRONG) ? 1 : 0);
    if (count < least) missing++;
    if (count > most) repeated++;
  }
  return [
    none(`${name}: committed rows that are missing`, missing),
    none(`${name}: rows that are there too often`, repeated),
    none(`${name}: rows that were rolled back`, came.filter(label => !committed.has(label)).length),
    none(`${name}: rows behind a later one of their group`, disorderOf(came)),
  ];
}

async function chaos(cluster: DevCluster, kind: DatabaseKind, seconds: number): Promise<Criterion[]> {
  const random = new SeededRandom(seed).fork(kind);
  const database = await OwnDatabase.start(kind);
  try {
    const first = await createOutbox(database);
    await first.close();
    for (const [queue, keys] of Object.entries(QUEUES)) await declare(cluster, queue, keys);
    await declare(cluster, 'closed', [WRONG], { 'x-max-length': 0, 'x-overflow': FULL.overflow });
    await define(cluster, database);
    const faults = new Faults(cluster, database, random.fork('faults'));
    const keyOf = (own: Random): string => [WRONG, faults.lateKeys.at(-1)!][own.integer(0, 99)] ?? RIGHT;
    const shops = Array.from({ length: SHOPS }, (_, i) => {
      const groups = i % 3 === 0 ? 0 : random.integer(1, 20);
      const slowMsMax = i < SHOPS - 2 ? 3_000 : seconds * 250;
      return new OutboxShop(database, { name: `shop-${i}`, groups, slowMsMax, keyOf }, random.fork(`shop ${i}`));
    });
    try {
      await faults.run(seconds);
    } finally {
      await Promise.all(shops.map(shop => shop.stop()));
    }
    progress(`${kind}: the shops are closed after ${JSON.stringify(faults.counts)}`);
    await faults.end();
    const connection = await database.connect();
    await eventually('an empty outbox', async () => (await countOf(connection, 'warren_outbox')) === 0, {
      timeoutMs: QUIET_MS,
      pauseMs: 200,
    });
    const { rows } = await connection.query('SELECT label, first_key FROM orders');
    const committed = new Map(rows.map(({ label, first_key }) => [String(label), String(first_key)]));
    await connection.close();
    const criteria = [
      atLeast(`${kind}: committed rows`, committed.size, 100),
      atLeast(`${kind}: corrected rows`, faults.corrected, 1),
    ];
    for (const [queue, keys] of Object.entries(QUEUES)) {
      criteria.push(...judge(`${kind}, ${queue}`, await take(cluster, queue), keys, committed));
    }
    const late: string[] = [];
    for (const queue of faults.lateKeys) late.push(...(await take(cluster, queue)));
    return [...criteria, ...judge(`${kind}, queues that were missing`, late, faults.lateKeys, committed)];
  } finally {
    await cluster.ask(client => client.api('DELETE', `parameters/shovel/%2F/${kind}`)).catch(() => {});
    await database.stop();
  }
}

async function insert(connection: Database, labels: readonly string[]): Promise<void> {
  const rows = labels.map(() => "('payments', ?)").join(', ');
  await connection.query(`INSERT INTO warren_outbox (routing_key, body) VALUES ${rows}`, [...labels]);
}

const shares = (sorted: readonly number[]): string =>
  [0.5, 0.99].map(share => `${sorted[Math.floor(sorted.length * share)]!.toFixed(1)} ms`).join(', ');

async function figures(cluster: DevCluster, kind: DatabaseKind): Promise<Criterion[]> {
  const database = await OwnDatabase.start(kind);
  try {
    const connection = await createOutbox(database);
    const channel = await channelOf(cluster);
    await channel.assertQueue('payments', { arguments: { 'x-queue-type': 'quorum' } });
    await define(cluster, database);
    await eventually(
      'the shovel to run',
      async () => {
        return (await shovelOf(cluster, database)).exact_state === 'running';
      },
      { timeoutMs: QUIET_MS },
    );
    const cameMs = new Map<string, number>();
    await channel.consume('payments', message => void cameMs.set(message!.content.toString(), nowMs()), {
      noAck: true,
    });
    const latencyOf = async (name: string, publish: (label: string) => Promise<unknown>): Promise<number[]> => {
      const publishedMs: number[] = [];
      for (let i = 0; i < SINGLE_ROWS; i++) {
        const dueMs = nowMs() + 10;
        await publish(`${name} ${i}`);
        publishedMs.push(nowMs());
        await delay(Math.max(0, dueMs - nowMs()));
      }
      await eventually(name, () => cameMs.size === SINGLE_ROWS, { timeoutMs: QUIET_MS });
      const took = publishedMs.map((ms, i) => cameMs.get(`${name} ${i}`)! - ms).sort((a, b) => a - b);
      cameMs.clear();
      return took;
    };
    const rateOf = async (name: string): Promise<Criterion[]> => {
      const total = RATE * RATE_SECONDS;
      const beginMs = nowMs();
      for (let i = 0; i < total; i += ROWS) {
        await insert(
          connection,
          Array.from({ length: ROWS }, (_, j) => `row ${i + j}`),
        );
        await delay(Math.max(0, beginMs + ((i + ROWS) / RATE) * 1_000 - nowMs()));
      }
      const writtenMs = nowMs() - beginMs;
      await eventually('all rows', () => cameMs.size === total, { timeoutMs: QUIET_MS });
      const arrivedMs = nowMs() - beginMs;
      cameMs.clear();
      return [
        note(`${name}: rows written per second, ${ROWS} in a transaction`, (total / writtenMs) * 1_000),
        atLeast(`${name}: rows that arrived per second`, (total / arrivedMs) * 1_000, RATE * 0.95),
      ];
    };
    const direct = await latencyOf('direct', async label => channel.sendToQueue('payments', Buffer.from(label)));
    const took = await latencyOf('row', label => insert(connection, [label]));
    const rates = await rateOf(kind);
    const dump = await beginDump(database);
    const beside = `${kind} beside an old transaction`;
    const ratesBeside = await rateOf(beside);
    const tookBeside = await latencyOf('row', label => insert(connection, [label]));
    await dump.close();
    await channel.close();
    await connection.close();
    const limit = kind === 'postgresql' ? [20] : [];
    return [
      ...limit.map(ms =>
        below(`${kind}: from commit to worker at 100 rows/s, median`, took[took.length >> 1]!, ms, ' ms'),
      ),
      note(`${kind}: the same, median and 99th percentile`, shares(took)),
      note(`${kind}: from an AMQP publisher to the worker at the same rate`, shares(direct)),
      ...rates,
      ...ratesBeside,
      note(`${beside}: from commit to worker after these rows, median and 99th percentile`, shares(tookBeside)),
    ];
  } finally {
    await cluster.ask(client => client.api('DELETE', `parameters/shovel/%2F/${kind}`)).catch(() => {});
    await database.stop();
  }
}

await runAcceptance(`tables as the source of messages, seed ${seed}`, async () => {
  progress(`seed ${seed}`);
  if (values.install && !hasDatabases()) {
    progress('installing PostgreSQL and MariaDB');
    installPackages(['postgresql', 'mariadb-server']);
  }
  if (!hasDatabases()) throw new Error(`${MISSING_DATABASES}, or add --install`);
  const cluster = await DevCluster.start({ restartAfterMs: 1_000 });
  const criteria: Criterion[] = [];
  try {
    for (const kind of values.database.split(',') as DatabaseKind[]) {
      progress(kind);
      const seconds = values.quick ? 5 : Number(values.seconds);
      criteria.push(...(await (values.figures ? figures(cluster, kind) : chaos(cluster, kind, seconds))));
    }
    if (criteria.some(({ holds }) => !holds)) progress(`logs and data are in ${cluster.keepDirectory()}`);
    return criteria;
  } catch (error) {
    progress(`logs and data are in ${cluster.keepDirectory()}`);
    throw error;
  } finally {
    await cluster.stop();
  }
});
