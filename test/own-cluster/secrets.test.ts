import { readdirSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { OPTIONS } from '../../src/node/config/config.ts';
import { ENDPOINTS } from '../../src/protocols/http/endpoints.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { ConfiguredNode } from '../harness/nodes/configured-node.ts';
import { LoopbackServer } from '../harness/nodes/loopback-server.ts';
import { planted, plantedIn, plantedSettings } from '../harness/nodes/planted-secrets.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const TAGS = ['none', 'viewer', 'management', 'policymaker', 'auditor', 'monitoring', 'administrator'];
const ALL = { configure: '.*', write: '.*', read: '.*' };
const ADMINISTRATOR = `guest:${planted('defaultPassword')}`;
const OF_POLICYMAKER = ['ownShovel', 'ownUpstream'];
const OF_ADMINISTRATOR = ['bridge', 'headers', 'hookPath', 'outbox', 'shovel', 'upstream'];

/** Stands for the collector, the issuer and the webhook's endpoint, and refuses all requests. */
const refuser = new LoopbackServer(createServer((_, answer) => answer.writeHead(503).end()));
let node: ConfiguredNode;
let other: RunningCluster;

const httpOf = (tag: string) => new HttpTestClient(node.ports.management, `${tag}:${planted('user')}`);

async function warren(...words: readonly string[]): Promise<string> {
  const { out, error } = await runHere([
    ...words,
    '--address',
    `127.0.0.1:${node.ports.grpc}`,
    '--user',
    ADMINISTRATOR,
  ]);
  return out + error;
}

async function put(http: HttpTestClient, path: string, body: object): Promise<void> {
  const { status, text } = await http.ask('PUT', `/api/${path}`, body);
  expect(status, text).toBeLessThan(300);
}

beforeAll(async () => {
  await refuser.open();
  [node, other] = await Promise.all([ConfiguredNode.create(), RunningCluster.start(1)]);
  const settings = {
    ...plantedSettings(refuser.authority),
    'auth.order': 'internal,oauth2',
    'oauth2.resourceServerId': 'warren',
    audit: { keep: '90D', log: true },
    listen: { managementPort: node.ports.management, metricsPort: node.ports.metrics },
    push: { hosts: ['127.0.0.1'] },
    log: { level: 'debug' },
  };
  expect(await node.start('', ['management', 'metrics'], settings), node.log).toBe(true);
}, 60_000);

afterAll(() => Promise.all([node.remove(), other.stop(), refuser.close()]));

async function plantDefinitions(): Promise<void> {
  const administrator = new HttpTestClient(node.ports.management, ADMINISTRATOR);
  for (const tag of TAGS) {
    await put(administrator, `users/${tag}`, { password: planted('user'), tags: tag === 'none' ? '' : tag });
    await put(administrator, `permissions/%2F/${tag}`, ALL);
  }
  const { authority } = refuser;
  const remote = (place: string, scheme = 'amqp'): string => `${scheme}://user:${planted(place)}@${authority}/shop`;
  const queues = { 'src-queue': 'from', 'dest-queue': 'to' };
  const hook = { 'dest-uri': `http://${authority}/${planted('hookPath')}`, 'src-queue': 'from' };
  const parameters = [
    [administrator, 'shovel/%2F/remote', { ...queues, 'src-uri': [remote('shovel')], 'dest-uri': 'amqp://' }],
    [
      administrator,
      'shovel/%2F/outbox',
      { 'src-uri': remote('outbox', 'postgresql'), 'src-table': 't', 'dest-uri': 'amqp://' },
    ],
    [
      administrator,
      'shovel/%2F/hook',
      { ...hook, 'src-uri': 'amqp://', 'dest-headers': { Authorization: planted('headers') } },
    ],
    [administrator, 'federation-upstream/%2F/open', { uri: [remote('upstream'), 'amqp://'] }],
    [
      httpOf('policymaker'),
      'shovel/%2F/own',
      { ...queues, 'src-uri': remote('ownShovel'), 'dest-uri': remote('ownShovel') },
    ],
    [httpOf('policymaker'), 'federation-upstream/%2F/own', { uri: remote('ownUpstream') }],
  ] as const;
  for (const [http, path, value] of parameters) await put(http, `parameters/${path}`, { value });

  // A definition without headers keeps the stored ones, which must not make them the policymaker's own.
  await put(administrator, 'parameters/shovel/%2F/taken', { value: parameters[2][2] });
  await put(administrator, 'users/hook', { password: planted('ownShovel'), tags: '' });
  const taken = { ...hook, 'dest-uri': `http://${authority}`, 'src-uri': `amqp://hook:${planted('ownShovel')}@/%2F` };
  await put(httpOf('policymaker'), 'parameters/shovel/%2F/taken', { value: taken });

  for (const word of ['hash_password', 'hash%5Fpassword'])
    for (const tag of TAGS) await httpOf(tag).ask('GET', `/api/auth/${word}/${planted('hashed')}`);
  await new HttpTestClient(node.ports.management, `viewer:${planted('wrong')}`).ask('GET', '/api/whoami');
}

/** Returns the answers of all routes that need no other names than those of the planted objects. */
async function answersTo(tag: string): Promise<string> {
  const names: Readonly<Record<string, readonly string[]>> = {
    ':vhost': ['%2F'],
    ':component': ['shovel', 'federation-upstream'],
    ':name': ['bridge-of-jobs', 'remote', 'hook', 'open'],
    ':user': ['viewer'],
  };
  const paths = Object.keys(ENDPOINTS)
    .filter(route => ENDPOINTS[route]!.GET !== undefined && !route.startsWith('/aliveness-test'))
    .flatMap(route =>
      route
        .split('/')
        .slice(1)
        .reduce(
          (before, part) =>
            before.flatMap(path => (part[0] === ':' ? (names[part] ?? []) : [part]).map(one => `${path}/${one}`)),
          ['/api'],
        ),
    );
  let all = '';
  for (const path of paths) {
    const { text, headers } = await httpOf(tag).ask('GET', path);
    all += text + JSON.stringify([...headers]);
  }
  return all;
}

it('shows each secret only to those who could have set it', async () => {
  const secretSettings = OPTIONS.filter(({ isSecret }) => isSecret).map(({ path }) => path);
  expect(Object.keys(plantedSettings(''))).toEqual(expect.arrayContaining(secretSettings));
  await plantDefinitions();
  const { amqp, management } = other.ports[0]!;
  const far = new HttpTestClient(management);
  await put(far, 'users/mover', { password: planted('bridge'), tags: 'administrator' });
  await put(far, 'permissions/%2F/mover', ALL);
  await put(far, 'queues/%2F/jobs', { durable: true });
  const broker = [
    `amqp://mover:${planted('bridge')}@127.0.0.1:${amqp}`,
    '--management',
    `http://127.0.0.1:${management}`,
  ];

  let printed = await warren('migrate', 'begin', '--from', ...broker);
  const administrator = new HttpTestClient(node.ports.management, ADMINISTRATOR);
  printed += await eventually('the refusals in the audit trail', async () => {
    const { text } = await administrator.ask('GET', '/api/warren/audit?event=access.refused');
    return text.includes('hash_password') && text;
  });
  const seen: Record<string, readonly string[]> = {};
  await Promise.all(TAGS.map(async tag => (seen[tag] = plantedIn(await answersTo(tag)).sort())));

  printed += await warren('migrate', 'begin', '--to', ...broker);
  const back = await httpOf('policymaker').ask('GET', '/api/parameters/shovel/%2F/bridge-of-jobs');
  expect(back.text, printed).toMatch(/"bridge":"(?!from)/);
  for (const command of ['status --json', 'shovels list --json', 'migrate status'])
    printed += await warren(...command.split(' '));
  const settings = await runHere(['server', '--check', '--config', join(node.directory, 'own.yaml')]);
  expect(settings.out, settings.error).toContain('tracing.endpoint');

  expect({
    ...seen,
    'the way back': plantedIn(back.text),
    commands: plantedIn(printed),
    settings: plantedIn(settings.out + settings.error),
    metrics: plantedIn((await new HttpTestClient(node.ports.metrics).ask('GET', '/metrics/per-object')).text),
    log: plantedIn(node.log),
  }).toEqual({
    ...Object.fromEntries([...TAGS, 'the way back', 'commands', 'settings', 'metrics', 'log'].map(who => [who, []])),
    policymaker: OF_POLICYMAKER,
    administrator: [...OF_ADMINISTRATOR, ...OF_POLICYMAKER].sort(),
  });
}, 300_000);

it('lets only the owner read anything in a new data directory', () => {
  const data = join(node.directory, 'data');
  const names = ['.', ...readdirSync(data, { recursive: true, encoding: 'utf8' })];
  expect(names).toContain('level/CURRENT');
  const modeOf = (name: string): number => statSync(join(data, name), { throwIfNoEntry: false })?.mode ?? 0;
  expect(names.filter(name => (modeOf(name) & 0o077) !== 0)).toEqual([]);
});
