import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ConfirmChannel } from 'amqplib';
import * as fc from 'fast-check';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { settingName } from '../../src/broker/policies/policy-keys.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { samplesIn, warrenCommandsIn } from '../harness/documents/samples.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { runs } from '../harness/runs.ts';

const PROGRAM = join(import.meta.dirname, '../../bin/warren.js');
const QUIET = { code: 0, out: '', error: '' };
const directory = mkdtempSync(join(tmpdir(), 'warren-policies-'));

let cluster: RunningCluster;
let http: HttpTestClient;
let channel: ConfirmChannel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = new HttpTestClient(cluster.ports[0]!.management!);
  channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertQueue('jobs');
});

async function clearAll(): Promise<void> {
  for (const path of ['/api/policies/%2F', '/api/warren/additive-policies/%2F']) {
    for (const { name } of await http.get<readonly { readonly name: string }[]>(path))
      await http.ask('DELETE', `${path}/${name}`);
  }
}

afterEach(clearAll);

afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true });
});

const warren = (...words: readonly string[]) => runWarren(cluster, ...words);
const set = (name: string, definition: object, ...flags: readonly string[]) =>
  warren('policies', 'set', name, '^jobs$', JSON.stringify(definition), ...flags);

interface Given {
  readonly value: unknown;
  readonly policy: string | null;
}
type Setting = Given & { readonly setting: string; readonly no_effect: string | null; readonly overrides?: Given[] };

const settings = (queue = 'jobs') => http.get<readonly Setting[]>(`/api/warren/queues/%2F/${queue}/settings`);
const settingNames = async () => (await settings()).map(({ setting }) => setting);

describe('the recipes of the manual', () => {
  const recipes = [...samplesIn('sh', 'bash', 'console', '').values()]
    .flatMap(warrenCommandsIn)
    .filter(([family, verb]) => family === 'policies' && verb === 'set')
    .map(([, , name, , definition, ...flags]) => ({
      name: name!,
      definition: JSON.parse(definition!) as object,
      flags,
    }));
  const ofQueues = recipes.filter(({ flags }) => !flags.includes('exchanges') && !flags.includes('streams'));

  it('are additive, and have different names', () => {
    expect(ofQueues.length).toBeGreaterThanOrEqual(8);
    expect(recipes.filter(({ flags }) => !flags.includes('--additive'))).toEqual([]);
    expect(new Set(recipes.map(({ name }) => name)).size).toBe(recipes.length);
  });

  it('add up in one queue in any order: each setting is in force, or named with its reason', async () => {
    const results = new Set<string>();
    const applies = async (order: typeof ofQueues): Promise<void> => {
      await clearAll();
      for (const { name, definition, flags } of order) {
        const { code, error } = await set(name, definition, ...flags);
        expect([name, code, error]).toEqual([name, 0, expect.not.stringMatching(/ loses | deleted| lost /)]);
      }
      const found = await settings();
      for (const { name, definition } of order) {
        for (const [key, value] of Object.entries(definition)) {
          const { overrides = [], ...row } = found.find(({ setting }) => setting === settingName(key)) ?? {};
          const isShown = 'value' in row && row.value === value;
          const isOverridden = overrides.some(other => other.policy === name && other.value === value);
          expect(isShown || isOverridden, `${key} of ${name} in ${JSON.stringify(found)}`).toBe(true);
        }
      }
      results.add(JSON.stringify(found.toSorted((a, b) => a.setting.localeCompare(b.setting))));
    };
    await fc.assert(fc.property(fc.shuffledSubarray(ofQueues, { minLength: ofQueues.length }), applies), {
      numRuns: runs(4),
      endOnFailure: true,
    });
    expect(results.size).toBe(1);
  });
});

it('a job is retried and parked although a later policy matches its queue', async () => {
  await channel.assertQueue('jobs.parked');
  const retries = { 'delivery-limit': 0, 'dead-letter-exchange': '', 'dead-letter-routing-key': 'jobs.parked' };
  expect(await set('retries', retries, '--additive')).toEqual(QUIET);
  expect(await set('deploys', { 'release-start': 5 })).toEqual(QUIET);
  channel.sendToQueue('jobs', Buffer.from('payment'));
  await channel.waitForConfirms();
  channel.reject((await channel.get('jobs')) as never, true);
  await expect.poll(async () => (await channel.checkQueue('jobs.parked')).messageCount).toBe(1);
  expect(await http.get('/api/queues/%2F/jobs')).toMatchObject({
    policy: 'deploys',
    additive_policies: ['retries'],
    effective_policy_definition: { ...retries, 'release-start': 5 },
  });
});

it('tools for RabbitMQ neither see nor change an additive policy; warren lists and clears both kinds', async () => {
  await set('tasks', { track: '7D' }, '--additive');
  expect([await http.get('/api/policies'), await http.get('/api/parameters')]).toEqual([[], []]);
  expect((await http.ask('DELETE', '/api/policies/%2F/tasks')).status).toBe(404);
  expect((await set('tasks', { 'max-length': 5 })).error).toBe(
    "warren: the additive policy 'tasks' is another policy, and stays\n",
  );
  expect(JSON.parse((await warren('policies', 'list', '--json')).out)).toMatchObject([
    { name: 'tasks', additive: null },
    { name: 'tasks', additive: true },
  ]);
  await warren('policies', 'clear', 'tasks', '--yes');
  expect(await settingNames()).toEqual(['x-track']);
  await warren('policies', 'clear', 'tasks', '--yes');
  expect(await settingNames()).toEqual([]);
});

it('shows a setting without effect with its reason', async () => {
  await channel.assertQueue('single', { arguments: { 'x-single-active-consumer': true, 'x-rate-burst': 5 } });
  const { error } = await warren('policies', 'set', 'bank', '^single$', '{"circuit-breaker":10}', '--additive');
  expect(error).toContain("has no effect on queue 'single'");
  const { out } = await warren('queues', 'settings', 'single');
  expect(out).toMatch(/^x-circuit-breaker +10 +additive policy +bank +the queue has a single active consumer$/m);
  expect(out).toMatch(/^x-rate-burst +5 +argument .* it needs x-rate-limit$/m);
});

describe('a change that deletes a history', () => {
  const DELETED = "the history of queue 'jobs' is deleted";
  const TASKS = { 'history-max-age': '7D' };
  const DEPLOYS = { pattern: '^jobs$', definition: { 'release-start': 5 } };
  const DEFINITIONS = { policies: [{ vhost: '/', name: 'deploys', ...DEPLOYS }] };
  const file = join(directory, 'definitions.json');
  writeFileSync(file, JSON.stringify(DEFINITIONS));

  const COMMANDS = [
    ['policies', 'set', 'deploys', '^jobs$', JSON.stringify(DEPLOYS.definition)],
    ['policies', 'clear', 'tasks'],
    ['definitions', 'import', file],
  ];

  it.each(COMMANDS)('by warren %s %s warns, and needs --yes in a script', async (...words) => {
    await set('tasks', TASKS);
    expect([(await warren(...words)).code, await settingNames()]).toEqual([1, ['x-history-max-age']]);
    const { code, error } = await warren(...words, '--yes');
    expect([code, ...error.split('\n', 2)]).toEqual([
      0,
      `warren: ${DELETED}`,
      expect.stringContaining("of policy 'tasks'"),
    ]);
    expect(await settingNames()).not.toContain('x-history-max-age');
  });

  /** Runs the command in a terminal, and types the answer to its question. */
  async function answered(words: readonly string[], answer: string): Promise<{ code: unknown; text: string }> {
    const line = [process.execPath, PROGRAM, ...words, '--address', `127.0.0.1:${cluster.ports[0]!.grpc}`];
    const child = spawn('script', ['-qec', line.map(word => `'${word}'`).join(' '), '/dev/null']);
    let text = '';
    child.stdout.on('data', data => {
      if (!text.includes('[y/N]') && `${text}${data}`.includes('[y/N]')) child.stdin.write(`${answer}\n`);
      text += data;
    });
    const [code] = await once(child, 'close');
    return { code, text };
  }

  it.each(COMMANDS)('by warren %s %s asks in a terminal', async (...words) => {
    await set('tasks', TASKS);
    expect(await answered(words, '')).toEqual({
      code: 1,
      text: expect.stringMatching(/history.*nothing was changed/s),
    });
    expect(await settingNames()).toEqual(['x-history-max-age']);
  });

  it('is made in a terminal after a yes, or with --yes', async () => {
    for (const [flags, answer] of [
      [[], 'y'],
      [['--yes'], 'n'],
    ] as const) {
      await set('tasks', TASKS);
      expect(await answered(['policies', 'clear', 'tasks', ...flags], answer)).toMatchObject({ code: 0 });
      expect(await settingNames()).toEqual([]);
    }
  });

  const shorter = { pattern: '^jobs$', definition: { 'history-max-age': '1h' } };

  it.each([
    ['PUT', 'policies/%2F/deploys', DEPLOYS],
    ['DELETE', 'policies/%2F/tasks', undefined],
    ['POST', 'definitions', DEFINITIONS],
    ['PUT', 'warren/additive-policies/%2F/short', { ...shorter, priority: 1 }],
    ['PUT', 'parameters/additive_policy/%2F/short', { value: { ...shorter, priority: 1 } }],
  ])('by %s /api/%s has the header Warning', async (method, path, body) => {
    await set('tasks', TASKS);
    const { status, headers } = await http.ask(method, `/api/${path}`, body);
    expect([status < 300, headers.get('warning')]).toEqual([true, expect.stringContaining(`299 - "${DELETED}`)]);
  });
});

it('warren status names a policy that applies to none of its queues', async () => {
  await set('bank', { 'circuit-breaker': 10 });
  await set('calls', { 'rate-limit': 5 });
  expect((await warren('status')).out).toContain('policy calls applies to none of the queues that it matches');
  await warren('policies', 'clear', 'bank');
  expect((await warren('status')).out).not.toContain('policy calls');
});
