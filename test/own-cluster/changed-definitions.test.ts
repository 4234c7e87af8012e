import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { afterAll, afterEach, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-changed-definitions-'));
let cluster: RunningCluster;
let fileCount = 0;

afterEach(() => cluster.stop());
afterAll(() => rmSync(folder, { recursive: true }));

const user = (name: string, password = name) => ({ name, password, tags: 'administrator' });
const permission = (name: string) => ({ user: name, vhost: '/', configure: '.*', write: '.*', read: '.*' });
const queue = (name: string, more = {}) => ({ vhost: '/', name, arguments: more });
const binding = (destination: string) => ({
  vhost: '/',
  source: 'amq.topic',
  destination,
  destination_type: 'queue',
  routing_key: '#',
});
const policy = (name: string, definition: object, priority = 0) => ({
  vhost: '/',
  name,
  pattern: `^${name}`,
  definition,
  priority,
});

/** The settings for a file with these definitions. */
function settings(definitions: object | string, importChangedDefinitions = true) {
  const definitionsFile = join(folder, `${++fileCount}.json`);
  writeFileSync(definitionsFile, typeof definitions === 'string' ? definitions : JSON.stringify(definitions));
  return { definitionsFile, importChangedDefinitions };
}

const http = (login = 'guest:guest') => new HttpTestClient(cluster.ports[0]!.management, login);
const names = async (path: string): Promise<string[]> =>
  (await http().get<{ readonly name: string }[]>(`/api/${path}`)).map(({ name }) => name);

async function problems(login?: string): Promise<string[]> {
  const all = await http(login).get<{ readonly kind?: string; readonly text: string }[]>('/api/warren/attention');
  return all.filter(({ kind }) => kind === 'configuration').map(({ text }) => text);
}

it('keeps a change through a rolling restart in which one node has the old file', async () => {
  const people = ['guest', 'ada', 'bob', 'eve'];
  const old = {
    users: people.map(name => user(name)),
    permissions: people.map(permission),
    queues: [queue('shipping')],
    policies: [policy('shipping', { 'max-length': 10 })],
  };
  const edited = {
    ...old,
    // The order of entries and fields is no change.
    users: [
      { tags: 'administrator', password: 'bob', name: 'bob' },
      user('ada', 'new'),
      user('eve', 'new'),
      user('guest'),
    ],
    queues: [queue('shipping'), queue('invoices')],
    bindings: [binding('invoices')],
    policies: [policy('shipping', { 'max-length': 20 })],
  };
  cluster = await RunningCluster.start(3, settings(old));
  for (const name of ['bob', 'eve']) await cluster.administration().deleteUser(name);
  for (const [node, file] of [edited, old, edited].entries()) {
    await cluster.restart(node, settings(file));
    expect(await names('users')).toEqual(['ada', 'eve', 'guest']);
    expect(await http().get('/api/policies')).toMatchObject([{ definition: { 'max-length': 20 } }]);
    await expect(cluster.connect('ada', { node })).rejects.toThrow(/ACCESS_REFUSED/);
    const channel = await (await cluster.connect('eve', { node, password: 'new' })).createConfirmChannel();
    channel.publish('amq.topic', 'order.paid', Buffer.from('x'));
    await channel.waitForConfirms();
    expect(await channel.checkQueue('invoices')).toMatchObject({ messageCount: node + 1 });
  }
  expect(await problems()).toEqual([]);

  // A node with a new disk only joins, so an invalid file does not stop it.
  await cluster.restart(2, { ...settings('{"users": 5}'), dataDir: join(folder, 'new-disk') });
  await expect.poll(() => problems()).toEqual([expect.stringMatching(/cannot use its definitions/)]);
});

const permitted = async (): Promise<string[]> =>
  (await http().get<{ readonly user: string }[]>('/api/permissions')).map(one => one.user).sort();

it('removes the users and permissions that the file has lost, also while a node restarts with the old file', async () => {
  const people = ['guest', 'ada', 'eve', 'odd'];
  const topic = { user: 'ada', vhost: '/', exchange: 'amq.topic', write: '^ada', read: '^ada' };
  const old = {
    users: people.map(name => user(name)),
    permissions: people.map(permission),
    topic_permissions: [topic],
    queues: [queue('jobs')],
  };
  const unusable = { name: 'odd', password_hash: 'AAAA', hashing_algorithm: 'unknown' };
  const edited = {
    users: [user('guest'), user('ada'), user('new'), unusable],
    permissions: ['guest', 'new', 'odd'].map(permission),
  };
  cluster = await RunningCluster.start(3, settings(old));
  await cluster.administration().putUser({ user: 'by-hand', password: { clear: 'x' }, tags: [] });
  for (const [node, file] of [edited, old, edited].entries()) {
    await cluster.restart(node, settings(file));
    expect(await names('users')).toEqual(['ada', 'by-hand', 'guest', 'new', 'odd']);
    expect(await permitted()).toEqual(['guest', 'new', 'odd']);
    await expect(cluster.connect('eve', { node })).rejects.toThrow(/ACCESS_REFUSED/);
  }
  expect([await names('queues'), await http().get('/api/topic-permissions')]).toEqual([['jobs'], [topic]]);

  // A user is removed once, and an invalid file removes nobody.
  await cluster.administration().putUser({ user: 'eve', password: { clear: 'x' }, tags: [] });
  for (const file of ['{"users": 5}', edited]) await cluster.restart(0, settings(file));
  expect(await names('users')).toEqual(['ada', 'by-hand', 'eve', 'guest', 'new', 'odd']);
  await cluster.restart(0, settings(old));
  expect(await permitted()).toEqual(['ada', 'eve', 'guest', 'odd']);
});

it('does not remove the last administrator, until there is another one', async () => {
  const file = (...people: string[]) =>
    settings({ users: people.map(name => user(name)), permissions: people.map(permission) });
  cluster = await RunningCluster.start(1, file('ada', 'guest'));
  for (let start = 0; start < 2; start++) {
    await cluster.restart(0, file());
    expect([await names('users'), await permitted()]).toEqual([['guest'], ['guest']]);
    expect(await problems()).toEqual([
      expect.stringMatching(/not removed .*: user 'guest' \(the user is the last admin/),
    ]);
  }
  await cluster.restart(0, file('bob'));
  expect(await http('bob:bob').get('/api/users')).toMatchObject([{ name: 'bob' }]);
  expect(await problems('bob:bob')).toEqual([]);
});

it('without the switch, reports a removed user until it is deleted', async () => {
  const file = (isOn: boolean, ...people: string[]) => settings({ users: people.map(name => user(name)) }, isOn);
  cluster = await RunningCluster.start(1, file(false, 'guest', 'ada', 'eve'));
  await cluster.restart(0, file(false, 'guest', 'eve'));
  expect(await problems()).toEqual([expect.stringMatching(/: user 'ada' \(importChangedDefinitions is off\)$/)]);
  await cluster.administration().deleteUser('ada');
  await eventually('the problem to end', async () => (await problems()).length === 0, { pauseMs: 250 });
  await cluster.administration().putUser({ user: 'ada', password: { clear: 'x' }, tags: [] });
  for (const isOn of [false, true]) await cluster.restart(0, file(isOn, 'guest'));
  expect(await names('users')).toEqual(['ada', 'guest']);
});

it('reads the hashes that 1.1.0 has stored, and removes the users that the file loses later', async () => {
  const dataDir = join(folder, 'upgraded');
  const file = (...people: string[]) => ({ ...settings({ users: people.map(name => user(name)) }), dataDir });
  cluster = await RunningCluster.start(1, file('guest', 'ada'));
  const path = join(dataDir, 'seen-definitions.json');
  const { format, entries } = JSON.parse(readFileSync(path, 'utf8'));
  writeFileSync(path, JSON.stringify({ format, entries }));
  await cluster.restart(0, file('guest', 'ada', 'bob'));
  expect([await names('users'), await problems()]).toEqual([['ada', 'bob', 'guest'], []]);
  await cluster.restart(0, file('guest', 'bob'));
  expect(await names('users')).toEqual(['bob', 'guest']);
});

it('keeps the settings of job queues through edits of the file and imports of what is missing', async () => {
  const jobs = (name: string, given?: object) => ({ ...queue(name), preset: 'jobs', settings: given });
  const limited = { 'delivery-limit': 3 };
  const parameters = ['both', 'exported'].map(name => ({
    vhost: '/',
    component: 'job-settings',
    name,
    value: limited,
  }));
  const others = [jobs('both'), queue('both.failed', { 'x-max-length': 9 }), queue('exported')];
  const file = (track: string) => settings({ parameters, queues: [...others, jobs('mails', { track })] });
  cluster = await RunningCluster.start(1, file('7D'));
  const shorter = file('1h');
  await cluster.restart(0, shorter);
  expect(await problems()).toEqual([expect.stringMatching(/'mails'.*would delete data/)]);
  for (const name of ['exported', 'mails.failed']) await http().ask('DELETE', `/api/queues/%2F/${name}`);
  const address = `127.0.0.1:${cluster.ports[0]!.grpc}`;
  await runHere(['definitions', 'import', '--only-missing', shorter.definitionsFile, '--address', address]);
  expect(await http().get('/api/parameters/job-settings')).toMatchObject([...parameters, { value: { track: '7D' } }]);
  expect(await http().get('/api/queues/%2F/both.failed')).toMatchObject({ arguments: { 'x-max-length': 9 } });
  expect(await names('queues')).toContain('mails.failed');
});

it('leaves out a policy that deletes messages, and does not set it over a newer value', async () => {
  const queues = [queue('jobs'), queue('mails')];
  cluster = await RunningCluster.start(1, settings({ queues }));
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  for (const name of ['jobs', 'jobs', 'jobs', 'mails', 'mails']) channel.sendToQueue(name, Buffer.from('x'));
  await channel.waitForConfirms();
  const edited = settings({
    queues: [...queues, queue('new')],
    policies: [policy('jobs', { 'max-length': 1 }), policy('mails', { overflow: 'reject-publish' })],
    additive_policies: [policy('mails', { 'max-length': 1 })],
  });
  for (let start = 0; start < 2; start++) {
    await cluster.restart(0, edited);
    expect(await problems()).toEqual([
      expect.stringMatching(/left out .*: policy 'jobs' in vhost '\/' \(.*2 messages.*\)$/),
    ]);
  }
  expect([await names('policies'), await names('warren/additive-policies')]).toEqual([['mails'], ['mails']]);
  const again = await (await cluster.connect('guest')).createChannel();
  const counts = await Promise.all(['jobs', 'mails', 'new'].map(name => again.checkQueue(name)));
  expect(counts.map(({ messageCount }) => messageCount)).toEqual([3, 2, 0]);

  await cluster.administration().putUser({ user: 'ui', password: { clear: 'ui' }, tags: ['management'] });
  expect(await problems('ui:ui')).toEqual([]);

  await http().ask('PUT', '/api/policies/%2F/jobs', { pattern: '^jobs', definition: { 'max-length': 50 } });
  await again.purgeQueue('jobs');
  await cluster.restart(0, edited);
  expect(await http().get('/api/policies/%2F/jobs')).toMatchObject({ definition: { 'max-length': 50 } });
  expect(await problems()).toEqual([]);
});

it('leaves out a policy that deletes the messages of a consumer when they return', async () => {
  const queues = [queue('jobs')];
  cluster = await RunningCluster.start(3, settings({ queues }));
  const worker = await connect({ hostname: '127.0.0.1', port: cluster.ports[1]!.amqp });
  const channel = await worker.createConfirmChannel();
  for (let job = 0; job < 3; job++) channel.sendToQueue('jobs', Buffer.from('x'));
  await channel.waitForConfirms();
  for (let job = 0; job < 3; job++) await channel.get('jobs');
  await cluster.restart(0, settings({ queues, policies: [policy('jobs', { 'max-length': 1 })] }));
  await worker.close();
  expect(await problems()).toEqual([expect.stringMatching(/policy 'jobs' .*2 messages/)]);
  expect(await names('policies')).toEqual([]);
});

it('creates queues that are not durable at each start, and no deleted durable ones', async () => {
  const queues = [queue('deleted'), { ...queue('in-memory'), durable: false }];
  cluster = await RunningCluster.start(1, settings({ queues, bindings: [binding('deleted'), binding('in-memory')] }));
  await http().ask('DELETE', '/api/queues/%2F/deleted');
  await cluster.restart(0, {});
  expect(await names('queues')).toEqual(['in-memory']);
  expect(await http().get('/api/exchanges/%2F/amq.topic/bindings/source')).toMatchObject([
    { destination: 'in-memory' },
  ]);
});

it('lets the last file of a directory apply, and keeps its hashes while the directory is empty', async () => {
  const directory = (...files: readonly object[]) => {
    const definitionsFile = mkdtempSync(join(folder, 'files-'));
    for (const [at, file] of files.entries()) writeFileSync(join(definitionsFile, `${at}.json`), JSON.stringify(file));
    return { definitionsFile, importChangedDefinitions: true };
  };
  const files = (password: string) =>
    directory({ users: [user('guest'), user('bob'), user('ada', password)] }, { users: [user('ada', 'production')] });
  cluster = await RunningCluster.start(1, files('default'));
  await cluster.administration().deleteUser('bob');
  await cluster.restart(0, directory());
  expect(await problems()).toEqual([expect.stringMatching(/is an empty directory/)]);
  await cluster.restart(0, files('another default'));
  expect(await names('users')).toEqual(['ada', 'guest']);
  expect(await problems('ada:production')).toEqual([]);
});

it('reports other arguments for a queue, and creates it with its bindings when it has been deleted', async () => {
  const bindings = [binding('jobs')];
  cluster = await RunningCluster.start(1, settings({ queues: [queue('jobs')], bindings }));
  const edited = settings({ queues: [queue('jobs', { 'x-max-priority': 5 })], bindings });
  await cluster.restart(0, edited);
  expect(await problems()).toEqual([expect.stringMatching(/queue 'jobs' .*x-max-priority/)]);
  await http().ask('DELETE', '/api/queues/%2F/jobs');
  await cluster.restart(0, edited);
  expect(await http().get('/api/exchanges/%2F/amq.topic/bindings/source')).toMatchObject([{ destination: 'jobs' }]);
  expect(await problems()).toEqual([]);
});

it('tries a binding of the first import again, and reports one that has gone with its queue', async () => {
  const file = settings({
    users: [user('guest'), user('bob')],
    queues: [queue('jobs')],
    bindings: [binding('jobs'), binding('later')],
  });
  const bound = () => http().get('/api/exchanges/%2F/amq.topic/bindings/source');
  cluster = await RunningCluster.start(1, file);
  await cluster.administration().deleteUser('bob');
  await http().ask('DELETE', '/api/queues/%2F/jobs');
  for (const name of ['jobs', 'later'])
    await http().ask('PUT', `/api/queues/%2F/${name}`, { durable: true, arguments: { 'x-max-length': 9 } });
  await cluster.restart(0, file);
  expect(await bound()).toMatchObject([{ destination: 'later' }]);
  expect(await problems()).toEqual([expect.stringMatching(/the cluster lacks: binding [^,]*'jobs'[^,]*$/)]);

  const address = ['--address', `127.0.0.1:${cluster.ports[0]!.grpc}`];
  expect(await runHere(['definitions', 'import', '--only-missing', file.definitionsFile, ...address])).toMatchObject({
    code: 0,
  });
  expect(await bound()).toHaveLength(2);
  expect(await names('users')).toEqual(['guest']);
  // The list of problems is cached for up to 5 seconds.
  await eventually('the problem to end', async () => (await problems()).length === 0);
});

it('starts new work, keeps paused work paused, and does not replace work by an invalid entry', async () => {
  const shovel = (name: string, to: string | undefined) => ({
    vhost: '/',
    component: 'shovel',
    name,
    value: { 'src-uri': 'amqp://', 'src-queue': name, 'dest-uri': to && 'amqp://', 'dest-queue': to },
  });
  const parameters = ['mistyped', 'paused', 'running'].map(name => shovel(name, 'old'));
  cluster = await RunningCluster.start(1, settings({ parameters }));
  expect((await http().ask('PUT', '/api/shovels/vhost/%2F/paused/pause', {})).status).toBeLessThan(300);
  const edited = [
    shovel('mistyped', undefined),
    ...['new', 'paused', 'running'].map(name => shovel(name, 'new-target')),
  ];
  await cluster.restart(0, settings({ parameters: edited }));
  const stored = await http().get<{ readonly value: Record<string, string> }[]>('/api/parameters/shovel');
  expect(stored.map(({ value }) => value['dest-queue'])).toEqual(['old', 'new-target', 'new-target', 'new-target']);
  const shovels = await http().get<{ readonly name: string; readonly state: string }[]>('/api/shovels');
  expect(shovels.filter(({ state }) => !['starting', 'running'].includes(state))).toMatchObject([{ name: 'paused' }]);
  expect(await problems()).toEqual([expect.stringMatching(/parameter 'mistyped' of shovel/)]);
});

it('keeps a paused schedule paused when its entry changes', async () => {
  const schedules = (cron: string) => ({
    parameters: ['active', 'paused'].map(name => ({
      vhost: '/',
      component: 'schedule',
      name,
      value: { cron, key: 'jobs' },
    })),
  });
  cluster = await RunningCluster.start(1, settings(schedules('0 3 * * *')));
  await http().ask('PUT', '/api/schedules/vhost/%2F/paused/pause', {});
  await cluster.restart(0, settings(schedules('0 4 * * *')));
  const changed = { value: { cron: '0 4 * * *' } };
  expect(await http().get('/api/parameters/schedule')).toMatchObject([changed, changed]);
  expect(await http().get('/api/schedules')).toMatchObject([{ state: 'active' }, { state: 'paused' }]);
  expect(await http().get('/api/schedules?paused=true')).toMatchObject([{ state: 'paused' }]);
});

it('does not begin a migration again from a file that was exported during it', async () => {
  const ends = { 'src-uri': 'amqp://127.0.0.1:1', 'src-queue': 'jobs', 'dest-uri': 'amqp://', 'dest-queue': 'jobs' };
  const exported = {
    queues: [queue('jobs')],
    parameters: [
      { vhost: '/', component: 'shovel', name: 'bridge-of-jobs', value: { bridge: 'on-demand', ...ends } },
      { vhost: '/', component: 'shovel', name: 'bridge-of-our-own', value: ends },
    ],
    global_parameters: [{ name: 'warren-migration', value: { management: 'http://127.0.0.1:1', to: 'here' } }],
  };
  cluster = await RunningCluster.start(1, settings({}));
  await cluster.restart(0, settings(exported));
  expect(await names('queues')).toEqual(['jobs']);
  expect(await names('parameters/shovel')).toEqual(['bridge-of-our-own']);
  expect(await names('global-parameters')).not.toContain('warren-migration');
  expect(await problems()).toEqual([]);
});

it('only records the first file of an existing cluster, and starts with an invalid one', async () => {
  cluster = await RunningCluster.start(1);
  const first = { users: [user('ada')], queues: [queue('first')] };
  await cluster.restart(0, settings(first));
  expect(cluster.warnings).toContainEqual(expect.stringMatching(/for the first time.* user 'ada', queue 'first'/));
  expect(await problems()).toEqual([expect.stringMatching(/the cluster lacks: queue 'first'/)]);
  await cluster.restart(0, settings('{"users": [{"password": hunter2}]}'));
  expect(await problems()).toEqual([expect.stringMatching(/is not valid JSON/)]);
  expect((await problems()).join()).not.toContain('hunter2');
  await cluster.restart(0, settings({ users: [user('ada'), user('bob')], queues: [queue('first'), queue('second')] }));
  expect([await names('users'), await names('queues')]).toEqual([['bob', 'guest'], ['second']]);
});

it('without the switch, reports a change until it is imported', async () => {
  cluster = await RunningCluster.start(1, settings({ queues: [queue('first')] }, false));
  const edited = { queues: [queue('first'), queue('second')] };
  await cluster.restart(0, settings(edited, false));
  expect(await names('queues')).toEqual(['first']);
  expect(await problems()).toEqual([expect.stringMatching(/has not imported .*: queue 'second' in vhost '\/'$/)]);
  await http().ask('POST', '/api/definitions', edited);
  await eventually('the problem to end', async () => (await problems()).length === 0, { pauseMs: 250 });
  const later = { queues: [...edited.queues, queue('third')] };
  await cluster.restart(0, settings(later, false));
  await cluster.restart(0, settings(later));
  expect(await names('queues')).toEqual(['first', 'second', 'third']);
});
