import type { ConfirmChannel } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/random.ts';
import { ENDPOINTS } from '../../src/protocols/http/endpoints.ts';
import { methodsOf } from '../../src/protocols/http/requests/endpoint.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import type { TaskRow } from '../harness/load/redriven-jobs.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { DRAWN, type Drawn, drawnWith, headersOf } from '../harness/operators/drawn-arguments.ts';
import { FIRST_SEED, shareOf } from '../harness/runs.ts';
import { eventually } from '../harness/waiting.ts';

const HOUR_MS = 3_600_000;
/** The cases that run at the same time. */
const LANES = 6;

interface Shown {
  readonly position: string;
  readonly payload: string;
  readonly state: string;
  readonly rests_until?: number;
}

/** A queue with drawn arguments and some messages, and an equal one with a message of its own. */
interface Scene {
  readonly queue: string;
  readonly other: string;
  readonly before: readonly Shown[];
}

/** What a command says that it has left, refused or done to single messages. */
type Told = string | undefined;

interface Command {
  /** Arguments that the queue needs for the command. */
  readonly needs?: Drawn;
  /** The messages that shall be in the two queues afterwards, in any order. Without it, these are the messages from before. */
  readonly expected?: (scene: Scene) => readonly string[] | Promise<readonly string[]>;
  /** Whether the messages leave the queue, unless the command says why they stay. */
  readonly empties?: boolean;
  readonly run: (scene: Scene) => Promise<Told>;
}

let cluster: RunningCluster;
let http: HttpTestClient;
let channel: ConfirmChannel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = new HttpTestClient(cluster.ports[0]!.management!);
  channel = await (await cluster.connect('guest')).createConfirmChannel();
});

afterAll(() => cluster.stop());

/** Returns the reason of a refusal. */
async function ask(method: string, path: string, body?: unknown): Promise<Told> {
  const { status, text } = await http.ask(method, `/api/${path}`, body);
  if (status === 500) throw new Error(`${method} ${path}: ${text}`);
  return status >= 400 ? text : undefined;
}

async function task(path: string, body: object): Promise<Told> {
  const { status, json, text } = await http.ask('POST', `/api/${path}`, body);
  if (status !== 201) return text;
  const { id } = json as TaskRow;
  let waitsFor: Told;
  const end = await eventually(`the end of task ${id}`, async () => {
    const { status: found, json: told } = await http.ask('GET', `/api/warren/jobs/${id}`);
    // It had ended before it was stopped, and was therefore removed.
    if (found === 404 && waitsFor !== undefined) return { reason: undefined, remarks: [] };
    const row = told as TaskRow;
    if (row.ended_at !== undefined) return row;
    // It waits, for example for room in the target queue.
    if (row.reason !== undefined && row.node !== undefined && row.state !== 'stopping') {
      waitsFor = row.reason;
      await http.ask('DELETE', `/api/warren/jobs/${id}`);
    }
    return undefined;
  });
  return [waitsFor, end.reason, ...end.remarks].filter(Boolean).join('; ') || undefined;
}

const shown = async (queue: string): Promise<readonly Shown[]> =>
  (await http.get<{ readonly messages: readonly Shown[] }>(`/api/warren/queues/%2F/${queue}/messages?count=100`))
    .messages;

/** A stopped task returns the messages that it has taken a moment after its end. */
const returned = (queue: string): Promise<readonly Shown[]> =>
  eventually(`all messages of ${queue} are back`, async () => {
    const messages = await shown(queue);
    return messages.every(({ state }) => state !== 'unacked') && messages;
  });

const bodies = (messages: readonly Shown[]): string[] => messages.map(({ payload }) => payload);

/** The endpoint with a changed copy of the first message, which replaces it if `remove` is set. */
async function resend({ queue, before }: Scene, remove: boolean): Promise<Told> {
  const [first] = before;
  if (first === undefined) return 'there is no message';
  const path = `warren/queues/%2F/${queue}/messages/${first.position}/resend`;
  const { exchange, routing_key, properties } = await http.get<Record<string, unknown>>(`/api/${path}`);
  return ask('POST', path, { exchange, routing_key, properties, payload: 'changed', remove });
}

const READS = 'reads messages only';
const OF_SHARDS = 'changes the replicas of a shard';
const OF_RESULTS = 'reads or changes stored results only';

/** Each way to change a queue or its messages, by its endpoint. A new endpoint must be listed here. */
const COMMANDS: Readonly<Record<string, Command | string>> = {
  'POST /warren/queues/:vhost/:queue/move': {
    empties: true,
    run: ({ queue, other }) => task(`warren/queues/%2F/${queue}/move`, { to: other, wait: false }),
  },
  'POST /queues/:vhost/:queue/redrive': {
    empties: true,
    run: ({ queue, other }) => task(`queues/%2F/${queue}/redrive`, { to: other }),
  },
  'POST /warren/queues/:vhost/:queue/delete-messages': {
    expected: ({ before }) => bodies(before.slice(2)),
    run: async ({ queue, before }) => {
      const positions = before.slice(0, 2).map(({ position }) => position);
      return positions.length === 0 ? undefined : task(`warren/queues/%2F/${queue}/delete-messages`, { positions });
    },
  },
  'POST /warren/queues/:vhost/:queue/retry': { run: ({ queue }) => task(`warren/queues/%2F/${queue}/retry`, {}) },
  'POST /warren/queues/:vhost/:queue/replay': {
    needs: { 'x-history-max-age': '1h' },
    expected: async ({ queue }) => {
      const { json } = await http.ask('POST', `/api/warren/queues/%2F/${queue}/history`, {});
      return bodies((json as { readonly messages: readonly Shown[] }).messages);
    },
    run: async ({ queue, other }) => {
      // The messages come back from the history.
      expect(await ask('DELETE', `queues/%2F/${queue}/contents`)).toBeUndefined();
      return task(`warren/queues/%2F/${queue}/replay`, { to: other });
    },
  },
  'POST /warren/queues/:vhost/:queue/messages/:position/resend': {
    expected: ({ before }) => (before.length === 0 ? [] : [...bodies(before.slice(1)), 'changed']),
    run: scene => resend(scene, true),
  },
  'POST /warren/queues/:vhost/:queue/history/:position/resend': 'publishes like a client, and removes nothing',
  'DELETE /queues/:vhost/:queue/contents': {
    expected: () => [],
    run: ({ queue }) => ask('DELETE', `queues/%2F/${queue}/contents`),
  },
  'POST /queues/:vhost/:queue/get': {
    run: async ({ queue }) => {
      const looked = { count: 9, ackmode: 'ack_requeue_true', encoding: 'auto' };
      // More often than the delivery limit allows.
      for (let i = 0; i < 5; i++) expect(await ask('POST', `queues/%2F/${queue}/get`, looked)).toBeUndefined();
      return undefined;
    },
  },
  'PUT /queues/:vhost/:queue/pause': { run: ({ queue }) => ask('PUT', `queues/%2F/${queue}/pause`) },
  'PUT /queues/:vhost/:queue/resume': { run: ({ queue }) => ask('PUT', `queues/%2F/${queue}/resume`) },
  'PUT /queues/:vhost/:queue/relocate': { run: ({ queue }) => ask('PUT', `queues/%2F/${queue}/relocate`) },
  'PUT /queues/:vhost/:queue/parts': { run: ({ queue }) => ask('PUT', `queues/%2F/${queue}/parts`, { parts: 2 }) },
  'PUT /queues/:vhost/:queue/rate': { run: ({ queue }) => ask('PUT', `queues/%2F/${queue}/rate`, { rate: 2 }) },
  'DELETE /queues/:vhost/:queue/rate': { run: ({ queue }) => ask('DELETE', `queues/%2F/${queue}/rate`) },
  'PUT /queues/:vhost/:queue/turns': {
    run: ({ queue }) => ask('PUT', `queues/%2F/${queue}/turns`, { concurrency: 3, turns: 'fair' }),
  },
  'DELETE /queues/:vhost/:queue/turns': { run: ({ queue }) => ask('DELETE', `queues/%2F/${queue}/turns`) },
  'DELETE /warren/queues/:vhost/:queue/leases/:lease': {
    run: ({ queue }) => ask('DELETE', `warren/queues/%2F/${queue}/leases/7`),
  },
  'DELETE /warren/queues/:vhost/:queue/releases/:release': {
    run: ({ queue }) => ask('DELETE', `warren/queues/%2F/${queue}/releases/1.43`),
  },
  'PUT /warren/queues/:vhost/:queue/releases/:release': {
    needs: { 'x-release-start': 5 },
    run: ({ queue }) => ask('PUT', `warren/queues/%2F/${queue}/releases/1.43`, { messages: 'none' }),
  },
  'DELETE /warren/queues/:vhost/:queue/offsets/:name': 'concerns only streams',
  'PUT /queues/:vhost/:queue': 'declares a queue',
  'PUT /warren/job-queues/:vhost/:queue': 'declares a queue, and changes its settings as a policy does',
  'POST /warren/job-queues/:vhost/:queue/list': 'only reads',
  'POST /warren/job-queues/:vhost/:queue/retry': 'starts the bulk operation of a redrive or a retry',
  'POST /warren/job-queues/:vhost/:queue/purge': 'starts the bulk operation of a deletion',
  'PUT /warren/job-queues/:vhost/:queue/pause': 'gives the same order as the pause of operators',
  'DELETE /warren/job-queues/:vhost/:queue/pause': 'gives the same order as the resume of operators',
  'PUT /warren/job-queues/:vhost/:queue/schedules/:name': 'changes a schedule only',
  'DELETE /warren/job-queues/:vhost/:queue/schedules/:name': 'changes a schedule only',
  'POST /warren/queues/:vhost/:queue/reject': 'rejects like a consumer',
  'DELETE /queues/:vhost/:queue': 'deletes the queue',
  'POST /queues/:vhost/:queue/actions': 'has no effect',
  'POST /warren/queues/:vhost/:queue/dry-run': READS,
  'POST /warren/job-queues/:vhost/:queue/dry-run': READS,
  'POST /warren/queues/:vhost/:queue/find': READS,
  'POST /warren/queues/:vhost/:queue/history': READS,
  'POST /queues/quorum/:vhost/:queue/replicas/add': OF_SHARDS,
  'DELETE /queues/quorum/:vhost/:queue/replicas/delete': OF_SHARDS,
  'POST /warren/results/:vhost/:queue': OF_RESULTS,
  'PUT /warren/results/:vhost/:queue/:id': OF_RESULTS,
  'DELETE /warren/results/:vhost/:queue/:id': OF_RESULTS,
};

it('knows each command for the messages of a queue', () => {
  const changing = Object.entries(ENDPOINTS).flatMap(([path, actions]) =>
    path.includes('/:queue') ? methodsOf(actions).flatMap(name => (name === 'GET' ? [] : `${name} ${path}`)) : [],
  );
  expect(Object.keys(COMMANDS).sort()).toEqual(changing.sort());
});

let scenes = 0;

async function sceneWith(drawn: Drawn, laterMs: number): Promise<Scene> {
  const queue = `drawn-${scenes++}`;
  const other = `${queue}-other`;
  for (const name of [queue, other]) {
    const refused = await ask('PUT', `queues/%2F/${name}`, { durable: true, arguments: drawn });
    if (refused !== undefined) throw new Error(`${JSON.stringify(drawn)}: ${refused}`);
  }
  const publish = (name: string, body: string, i: number): Promise<void> =>
    new Promise(resolve => {
      const options = { messageId: `id ${i}`, priority: i % 3, headers: headersOf(i, laterMs) };
      // A full queue may refuse the message.
      channel.sendToQueue(name, Buffer.from(body), options, () => resolve());
    });
  for (let i = 0; i < 6; i++) await publish(queue, `${i}`, i);
  // A newer message with the id of an earlier one.
  await publish(other, 'newer', 0);
  return { queue, other, before: await shown(queue) };
}

/** Runs the command against a queue with these arguments. Returns what is wrong afterwards. */
async function faultsOf(command: Command, drawn: Drawn): Promise<string[]> {
  const laterMs = Date.now() + HOUR_MS;
  const scene = await sceneWith(drawn, laterMs);
  const expected = (await command.expected?.(scene)) ?? bodies(scene.before);
  const told = await command.run(scene);
  const [left, moved] = [await returned(scene.queue), await returned(scene.other)];
  const after = [...left, ...moved].filter(({ payload }) => payload !== 'newer');
  const faults: string[] = [];
  const isSame = `${bodies(after).sort()}` === `${[...expected].sort()}`;
  if (!isSame && told === undefined) faults.push(`expected ${expected}, but there are ${bodies(after)}`);
  if (new Set(bodies(after)).size < after.length) faults.push(`some are there twice: ${bodies(after)}`);
  if (!bodies(moved).includes('newer')) faults.push('the message in the other queue is gone');
  if (command.empties && told === undefined && left.length > 0)
    faults.push(`${bodies(left)} stay, and nobody says why`);
  for (const { payload, rests_until: atMs = 0, state } of after) {
    const earlier = scene.before.find(one => one.payload === payload);
    if (earlier === undefined) continue;
    if (atMs < (earlier.rests_until ?? 0) - 1_000) faults.push(`${payload} comes too early`);
    if (state !== earlier.state) faults.push(`${payload} was ${earlier.state}, and is ${state}`);
  }
  // The partitions of a queue have no order among them.
  for (const one of 'x-parts' in drawn ? [] : [left, moved]) {
    const places = one
      .flatMap(({ payload }) => scene.before.findIndex(other => other.payload === payload))
      .filter(i => i >= 0);
    if (`${places}` !== `${places.toSorted((a, b) => a - b)}`) faults.push(`another order: ${bodies(one)}`);
  }
  for (const name of [scene.queue, scene.other]) await ask('DELETE', `queues/%2F/${name}`);
  return faults.map(fault => `${JSON.stringify(drawn)}: ${fault}${told === undefined ? '' : ` (${told})`}`);
}

const RUNNING = Object.entries(COMMANDS).flatMap(([name, command]) =>
  typeof command === 'string' ? [] : [[name, command] as const],
);

it.each(RUNNING)(`loses, repeats and hastens no message by %s (seed ${FIRST_SEED})`, async (name, command) => {
  const random = new SeededRandom(FIRST_SEED).fork(name);
  const drawn = DRAWN.map(argument => drawnWith(argument, random, command.needs)).filter(one => one !== undefined);
  expect(drawn.length).toBeGreaterThan(DRAWN.length / 2);
  const faults: string[] = [];
  const work = shareOf(drawn, Object.keys(COMMANDS).indexOf(name)).values();
  const lane = async (): Promise<void> => {
    for (const one of work) faults.push(...(await faultsOf(command, one)));
  };
  await Promise.all(Array.from({ length: LANES }, lane));
  expect(faults).toEqual([]);
});
