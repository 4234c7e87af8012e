import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type ConfirmChannel, connect as connectAmqp } from 'amqplib';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect, type JobHandle, type Jobs, type Warren } from '../../src/client/client.ts';
import type { Database } from '../../src/services/outbox/database.ts';
import { providePython } from '../clients/libraries.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { STATES, TABLE, type Way } from '../harness/load/job-id-cases.ts';
import { OwnDatabase } from '../harness/nodes/own-database.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { type ClusterNode, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * Each way into a job queue against each state of an earlier job with the same id, as the manual's table of job ids has them.
 * Each cell has its own queue.
 * With `BROKER_PROGRAM`, the failure lists the cells in which another release differs.
 */

/** The job of a cell has the name of its queue as its id, or for a schedule as its key. */
interface Cell {
  readonly way: Way;
  readonly state: string;
  readonly name: string;
  readonly jobs: Jobs;
  readonly job: JobHandle;
}

interface Site {
  readonly node: ClusterNode;
  readonly uri: string;
  readonly http: HttpTestClient;
  readonly channel: ConfirmChannel;
}

const ROOT = join(import.meta.dirname, '../..');
const PYTHON = providePython();
const HOUR_MS = 3_600_000;
const LOCAL = 'amqp://';

let cluster: ServerCluster;
let here: Site;
let there: Site;
let warren: Warren;
let sql: Database;
const endings: (() => unknown)[] = [];

async function siteAt(node: ClusterNode): Promise<Site> {
  const uri = `amqp://guest:guest@127.0.0.1:${node.amqp}`;
  const connection = await connectAmqp(uri, { noDelay: true });
  endings.push(() => connection.close());
  return { node, uri, http: new HttpTestClient(node.management), channel: await connection.createConfirmChannel() };
}

beforeAll(async () => {
  const configuration = ({ management }: ClusterNode) => `  managementPort: ${management}\nshardsPerNode: 1`;
  cluster = await ServerCluster.start({ configuration });
  endings.push(() => cluster.stop());
  const other = await ServerCluster.start({ nodes: 1, configuration });
  endings.push(() => other.stop());
  const database = await OwnDatabase.start('postgresql');
  endings.push(() => database.stop());
  sql = await database.createOutbox();
  endings.push(() => sql.close());
  here = await siteAt(cluster.nodes[0]!);
  there = await siteAt(other.nodes[0]!);
  warren = await connect(`127.0.0.1:${here.node.grpc}`, { onError() {} });
  endings.push(() => warren.close());
  await set(here, 'shovel', 'outbox', {
    'src-uri': database.readerUri,
    'src-table': 'warren_outbox',
    'dest-uri': LOCAL,
  });
  await set(here, 'federation-upstream', 'there', { uri: there.uri });
  await command('policies', 'set', 'linked', 'federated-queue-[a-z-]+$', '{"federation-upstream":"there"}');
}, 180_000);

afterAll(async () => {
  for (const end of endings.reverse()) await end();
});

async function set({ http }: Site, component: string, name: string, value: object): Promise<void> {
  expect((await http.ask('PUT', `/api/parameters/${component}/%2F/${name}`, { value })).text).toBe('');
}

async function command(...words: string[]): Promise<string> {
  const { code, out, error } = await runHere([...words, '--address', `127.0.0.1:${here.node.grpc}`]);
  expect(code, error).toBe(error.includes('deleted instead') ? 2 : 0);
  return out;
}

/** Includes delayed and running messages. */
const lengthOf = async ({ http }: Site, queue: string): Promise<number> =>
  (await http.get<{ messages: object[] }>(`/api/warren/queues/%2F/${queue}/messages`)).messages.length;

const leaderOf = (queue: string): Promise<string> =>
  eventually(
    `the leader of ${queue}`,
    async () => (await here.http.get<{ node?: string }>(`/api/queues/%2F/${queue}`)).node,
  );

const emptied = (site: Site, queue: string) =>
  eventually(`${queue} to be empty`, async () => (await lengthOf(site, queue)) === 0);

async function send({ channel }: Site, queue: string, { name, way }: Cell, options?: object): Promise<void> {
  const death = { queue: name, reason: 'rejected', count: 1, exchange: '', 'routing-keys': [name] };
  const headers = /dead-letter|redrive/.test(way) ? { 'x-death': [death] } : {};
  await channel.assertQueue(queue, options);
  channel.sendToQueue(queue, Buffer.from('2'), { messageId: name, headers });
  await channel.waitForConfirms();
}

/** Runs a shovel on `site` until its source is empty. */
async function carry(site: Site, from: Site, source: string, to: Site, target: string, more = {}): Promise<void> {
  const [sourceUri, targetUri] = [from, to].map(end => (end === site ? LOCAL : end.uri));
  const ends = { 'src-uri': sourceUri, 'src-queue': source, 'dest-uri': targetUri, 'dest-queue': target };
  await set(site, 'shovel', source, { ...ends, ...more });
  await emptied(from, source);
  await site.http.ask('DELETE', `/api/parameters/shovel/%2F/${source}`);
}

const celeryEnvironment = (setup: string) => ({
  BROKER: here.uri,
  SETUP: setup,
  PYTHONDONTWRITEBYTECODE: '1',
  PYTHONPATH: `${ROOT}/test/clients:${ROOT}/integrations/celery/src`,
});

function sendTasks(names: readonly string[], retries = 0, setup = 'warren') {
  const tasks = JSON.stringify(names.map(name => ({ queue: name, task_id: name, retries })));
  return promisify(execFile)(PYTHON, ['-m', 'job_ids_tasks', tasks], { env: celeryEnvironment(setup) });
}

type Sender = (cells: readonly Cell[]) => Promise<unknown>;
const each =
  (one: (cell: Cell) => Promise<unknown>): Sender =>
  cells =>
    Promise.all(cells.map(one));

const byAmqp = each(cell => send(here, cell.name, cell));
const byCelery: Sender = cells =>
  sendTasks(
    cells.map(({ name }) => name),
    cells[0]!.way === 'celery-retry' ? 1 : 0,
  );
const byOutbox: Sender = async cells => {
  for (const { name } of cells)
    await sql.query("INSERT INTO warren_outbox (routing_key, message_id, body) VALUES (?, ?, '2')", [name, name]);
  await eventually('an empty outbox', async () => (await sql.query('SELECT id FROM warren_outbox')).rows.length === 0);
};
const bySchedule = each(async ({ name }) => {
  await command('schedules', 'set', name, '0 3 29 2 *', '--key', name, '--id', name);
  await command('schedules', 'run', name);
});
const byShovel = (more = {}) =>
  each(async cell => {
    const site = cell.way.startsWith('remote') ? there : here;
    await send(site, `${cell.name}.source`, cell);
    await carry(site, site, `${cell.name}.source`, here, cell.name, more);
  });
const backupOf = (name: string): string => join(cluster.directory, `${name.split('-')[0]}.backup`);

/** Each resolves when the queues have decided about their second jobs. */
const SENDERS: Record<Way, Sender> = {
  'jobs.publish': each(async ({ jobs, name }) => {
    const before = await lengthOf(here, name);
    const { isDuplicate } = await jobs.publish(2, { id: name });
    expect.soft(isDuplicate, name).toBe((await lengthOf(here, name)) === before);
  }),
  'queue.publish': each(({ jobs, name }) => jobs.queue.publish('2', { messageId: name })),
  amqp: byAmqp,
  celery: byCelery,
  outbox: byOutbox,
  'amqp-without-id': byAmqp,
  'celery-without-id': byCelery,
  'outbox-without-id': byOutbox,
  'schedule-without-id': bySchedule,
  schedule: bySchedule,
  shovel: byShovel(),
  'remote-shovel': byShovel(),
  'remote-shovel-once': byShovel({ 'src-delete-after': 1 }),
  'remote-bridge': each(async cell => {
    const { name } = cell;
    await send(there, name, cell);
    const ends = { 'src-uri': here.uri, 'src-queue': name, 'dest-uri': LOCAL, 'dest-queue': name };
    await carry(there, there, name, here, name, { ...ends, bridge: 'to-there' });
  }),
  'dead-letter-by-script': byAmqp,
  'dead-letter-by-shovel': byShovel(),
  'federated-queue': each(async cell => {
    await send(there, cell.name, cell);
    await here.channel.consume(cell.name, () => {});
    await emptied(there, cell.name);
  }),
  'pulling-bridge': each(async cell => {
    await send(there, cell.name, cell);
    await carry(here, there, cell.name, here, cell.name, { bridge: 'to-here' });
  }),
  'ttl-queue': each(async cell => {
    const { name } = cell;
    const before = await lengthOf(here, name);
    await send(here, `${name}.source`, cell, { messageTtl: 0, deadLetterExchange: '', deadLetterRoutingKey: name });
    await eventually(`the job of ${name}`, async () => (await lengthOf(here, name)) > before);
  }),
  replay: each(({ name }) => command('messages', 'replay', name, '--offset', '0', '--all-states')),
  'celery-retry': byCelery,
  redrive: each(async cell => {
    await send(here, `${cell.name}.source`, cell);
    await command('messages', 'redrive', `${cell.name}.source`);
  }),
  // Without the flag, a restore would leave out the jobs that wait or run; with it, it would lift a cancellation.
  restore: each(({ name, state }) =>
    command('restore', backupOf(name), '--queue', name, ...(state === 'cancelled' ? [] : ['--all-states'])),
  ),
};

async function firstJob(round: string, way: Way, state: string): Promise<Cell> {
  const name = `${round}-${way}-${state}`;
  if (way === 'replay') await here.channel.assertQueue(name, { arguments: { 'x-history-max-age': '1h' } });
  const jobs = await warren.jobs(name, {
    ...(!/without-id|jobs.publish/.test(way) && { deduplicationHeader: 'message-id' }),
    ...(state.startsWith('late') && { cacheSize: 1 }),
    ...(state === 'forgotten' && { trackMax: 1 }),
  });
  // The node with the running jobs is not killed, so its queues would have no failover.
  if (round.startsWith('failover') && (await leaderOf(name)).endsWith(here.node.name))
    return firstJob(`${round}-next`, way, state);
  const named = way.startsWith('schedule') ? { key: name } : { id: name };
  const job = await jobs.publish(1, { ...named, ...(state === 'delayed' && { delayMs: HOUR_MS }) });
  return { way, state, name, jobs, job };
}

async function reachState({ way, state, name, jobs, job }: Cell): Promise<void> {
  const reach = (...states: string[]) =>
    eventually(`the state of ${name}`, async () => states.includes((await job.status()).state));
  if (/running|done|failed|forgotten/.test(state)) {
    const message = await eventually(`the job of ${name}`, () => here.channel.get(name));
    if (state === 'failed') here.channel.reject(message, false);
    else if (!state.endsWith('running')) here.channel.ack(message);
  }
  if (state === 'cancelled') await job.cancel();
  if (state === 'moved') {
    const site = way.startsWith('remote') ? there : here;
    await carry(site, here, name, site, 'parked');
    await eventually('the end of the shovel', async () => (await here.channel.checkQueue(name)).consumerCount === 0);
    expect.soft((await job.status()).state, name).toBe('moved');
  } else await reach(state === 'forgotten' ? 'done' : state.replace('late-', ''));
  // Another job displaces the id or the state.
  if (/late|forgotten/.test(state)) await (await jobs.publish(0, { id: 'other', delayMs: HOUR_MS })).cancel();
  if (state === 'forgotten') await reach('unknown');
}

async function rowOf(way: Way, cells: readonly Cell[]): Promise<string> {
  const lengths = () => Promise.all(cells.map(({ name }) => lengthOf(here, name)));
  const before = await lengths();
  await SENDERS[way](cells);
  const added = (await lengths()).map((length, i) => length - before[i]!);
  const letters = cells.map(({ state }, i) => [state === 'cancelled' ? 'C' : 'D', 'S'][added[i]!] ?? '?');
  return TABLE[way].replace(/\w/g, () => letters.shift()!);
}

it.each(['warren', 'plain'])(
  'has no note for the retries of Celery with the setup %s',
  async setup => {
    await warren.jobs(setup);
    await sendTasks([setup], 0, setup);
    const words = `-m celery -A job_ids_tasks worker --pool solo --without-mingle --without-gossip -Q ${setup}`;
    const worker = spawn(PYTHON, words.split(' '), {
      env: celeryEnvironment(setup),
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const ended = once(worker, 'exit');
    onTestFinished(async () => void (worker.kill('SIGKILL') && (await ended)));
    let output = '';
    worker.stdout.on('data', text => {
      output += text;
    });
    await eventually('the last attempt', () => output.includes('paid'));
    expect(await command('status')).not.toContain('earlier job');
  },
  120_000,
);

it.each(['calm', 'failover'])(
  'decides about each second job as the table says (%s)',
  async round => {
    const rows = new Map<Way, Cell[]>();
    // A backup takes time for each queue, so its row comes first.
    for (const way of new Set(['restore', ...Object.keys(TABLE)] as Way[])) {
      const states = STATES.filter((_, i) => TABLE[way][i] !== '-');
      rows.set(way, await Promise.all(states.map(state => firstJob(round, way, state))));
      if (way === 'restore') await command('backup', backupOf(round));
    }
    for (const cells of rows.values()) await Promise.all(cells.map(reachState));
    for (const { name } of round === 'failover' ? cluster.nodes.slice(1) : []) {
      await cluster.stopNode(name);
      const isReplaced = async () =>
        (await cluster.status(here.node.name)).shards.every(({ leader }) => leader && leader !== name);
      await eventually('new leaders', isReplaced);
      await cluster.revive(name);
      await cluster.allServing();
    }
    const found: Record<string, string> = {};
    for (const [way, cells] of rows) found[way] = await rowOf(way, cells).catch(String);
    expect(found, `the letters stand for ${STATES.join(', ')}`).toEqual(TABLE);
  },
  600_000,
);
