import { execFile } from 'node:child_process';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { PROGRAMS, runProgram } from '../../src/cli/rabbitmq/programs.ts';
import { PORTS } from '../../src/cli/server/dev-nodes.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { freePortOffset, releasePorts } from '../harness/nodes/free-ports.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const BIN = join(import.meta.dirname, '../../bin');

/** Root can write any file. The program gives up root after loading, because other users may be unable to read the checkout. */
const AS_USER = `
  const { runProgram } = await import('${new URL('../../src/cli/rabbitmq/programs.ts', import.meta.url)}');
  if (process.geteuid() === 0) process.seteuid(65_534);
  process.exitCode = await runProgram(process.argv[1], process.argv.slice(2));
`;

let cluster: RunningCluster;
let offset: number;

/** As in a container: with the environment of its node. A process takes a second, so most commands run in this one. */
async function run(
  line: string,
  more: Readonly<Record<string, string>> = {},
  { asUser = false, asProcess = false } = {},
): Promise<{ readonly status: number; readonly out: string; readonly err: string }> {
  const [program, ...args] = line.split(' ');
  const { amqp, management, metrics, mqtt } = cluster.ports[0]!;
  const env = {
    ...process.env,
    WARREN_NODE_NAME: 'node-0',
    WARREN_LISTEN_AMQP_PORT: String(amqp),
    WARREN_LISTEN_MQTT_PORT: String(mqtt),
    WARREN_LISTEN_MANAGEMENT_PORT: String(management),
    WARREN_LISTEN_METRICS_PORT: String(metrics),
    ...more,
  };
  if (!asUser && !asProcess) {
    const [out, err]: [string[], string[]] = [[], []];
    const status = await runProgram(PROGRAMS.find(one => one === program)!, args, {
      environment: env,
      print: text => out.push(text),
      complain: text => err.push(text),
    });
    return { status, out: out.join(''), err: err.join('') };
  }
  const [file, ...first] = asUser
    ? [process.execPath, '--input-type=module', '--eval', AS_USER, program!]
    : [join(BIN, program!)];
  return new Promise(resolve => {
    execFile(file!, [...first, ...args], { env }, (error, out, err) => {
      resolve({ status: error === null ? 0 : Number(error.code), out, err });
    });
  });
}

beforeAll(async () => {
  // No other test may listen on these ports after the node has stopped.
  offset = await freePortOffset();
  const listen = { managementPort: PORTS.management + offset, metricsPort: PORTS.management + offset + 1 };
  cluster = await RunningCluster.start(1, { secret: 'a secret of tests', listen });
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue('jobs');
  channel.sendToQueue('jobs', Buffer.from('x'));
  await channel.checkQueue('jobs');
});

afterAll(async () => {
  await cluster.stop();
  releasePorts(offset);
});

it.each([
  ['rabbitmq-diagnostics -q ping', 'Ping succeeded\n'],
  ['rabbitmq-diagnostics -q check_running', ''],
  ['rabbitmq-diagnostics -q check_local_alarms', ''],
  ['rabbitmq-diagnostics -q check_port_connectivity', ''],
  ['rabbitmqctl await_startup --timeout 5', ''],
  ['rabbitmqctl -q list_queues name messages consumers', 'name\tmessages\tconsumers\njobs\t1\t0\n'],
  ['rabbitmqctl list_queues --formatter json', '[\n{"name":"jobs","messages":1}\n]\n'],
])('%s is done', async (line, out) => {
  expect(await run(line)).toEqual({ status: 0, out, err: '' });
});

it.each([
  ['rabbitmq-diagnostics -q ping', 0],
  ['rabbitmq-plugins -q list -E -m', 0],
  ['rabbitmqctl -q list_queues', 0],
  ['rabbitmqctl join_cluster rabbit@a', 64],
])('%s prints the same as a process, and ends with %i', async (line, status) => {
  expect(await run(line, {}, { asProcess: true })).toEqual({ ...(await run(line)), status });
});

it('tells of the node, and of what it does not know', async () => {
  expect((await run('rabbitmqctl status')).out).toContain('Status of node rabbit@node-0 ...\nRuntime');
  expect(await run('rabbitmqctl status --formatter json')).toMatchObject({
    status: 0,
    out: expect.stringContaining('"rabbitmq_version":"3.10.8"'),
  });
  expect(await run('rabbitmqctl join_cluster rabbit@a')).toMatchObject({
    status: 64,
    err: expect.stringContaining("Command 'join_cluster' not found"),
  });
  expect(await run('rabbitmq-diagnostics check_port_listener 1')).toMatchObject({ status: 69 });
});

it('asks the node that WARREN_ADDRESS names, as warren does', async () => {
  const { grpc, management } = cluster.ports[0]!;
  // The environment is that of a node that is not there, one port below.
  const elsewhere = {
    WARREN_ADDRESS: `localhost:${grpc}, localhost:1`,
    WARREN_LISTEN_GRPC_PORT: String(grpc - 1),
    WARREN_LISTEN_MANAGEMENT_PORT: String(management - 1),
  };
  expect(await run('rabbitmqctl -s list_queues name', elsewhere)).toEqual({ status: 0, out: 'jobs\n', err: '' });
  const secured = await run('rabbitmqctl list_queues', { WARREN_ADDRESS: 'tls://localhost:7671' });
  expect(secured).toMatchObject({ status: 64, err: expect.stringContaining('without TLS') });
});

it('lists and restarts federation links', async () => {
  const http = new HttpTestClient(cluster.ports[0]!.management);
  const value = { uri: 'amqp://127.0.0.1:9' };
  await http.ask('PUT', '/api/parameters/federation-upstream/%2F/away', { value });
  const policy = { pattern: '^amq.topic$', definition: { 'federation-upstream': 'away' }, 'apply-to': 'exchanges' };
  await http.ask('PUT', '/api/policies/%2F/federated', policy);
  const listed = await run('rabbitmqctl -s federation_status exchange upstream id');
  const [, exchange, id] = /^(amq\.topic)\taway\t(\w+)$/m.exec(listed.out) ?? [];
  expect([listed.status, exchange]).toEqual([0, 'amq.topic']);
  expect((await run(`rabbitmqctl restart_federation_link ${id}`)).status).toBe(0);
  expect((await run('rabbitmqctl restart_federation_link none')).status).toBe(69);
});

it('shows the warnings about a policy on standard error', async () => {
  expect(await run('rabbitmqctl -q set_policy first ^jobs$ {"max-length":10} --priority 2')).toEqual({
    status: 0,
    out: '',
    err: '',
  });
  const { status, out, err } = await run('rabbitmqctl -q set_policy "second" ^jobs$ {"max-length":20}');
  expect([status, out]).toEqual([0, '']);
  expect(err).toMatch(/^Warning: policy '"second"' has no effect on queue 'jobs': policy 'first' applies instead.*\n$/);
  for (const name of ['"second"', 'first']) expect((await run(`rabbitmqctl clear_policy ${name}`)).status).toBe(0);
});

it('imports and exports long integers, and shows the warnings about imported policies', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-programs-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'definitions.json');
  const exchange = '{"vhost":"/","name":"long","type":"direct","arguments":{"n":9007199254740993}}';
  const policy = '{"vhost":"/","name":"idle","pattern":"^jobs$","definition":{"rate-burst":5}}';
  writeFileSync(file, `{"exchanges":[${exchange}],"policies":[${policy}]}`);
  const { err } = await run(`rabbitmqctl -q import_definitions ${file}`);
  expect(err).toMatch(/^Warning: rate-burst of policy 'idle' has no effect on queue 'jobs'/);
  await run(`rabbitmqctl -q export_definitions ${file}`);
  expect(readFileSync(file, 'utf8')).toContain('{"n":9007199254740993}');
  const http = new HttpTestClient(cluster.ports[0]!.management);
  for (const path of ['policies/%2F/idle', 'exchanges/%2F/long']) await http.ask('DELETE', `/api/${path}`);
});

it('looks after shovels', async () => {
  const http = new HttpTestClient(cluster.ports[0]!.management);
  const value = { 'src-uri': 'amqp://', 'src-queue': 'jobs', 'dest-uri': 'amqp://', 'dest-queue': 'done' };
  await http.ask('PUT', '/api/parameters/shovel/%2F/s', { value });
  await http.ask('PUT', '/api/shovels/vhost/%2F/s/pause');
  const status = 'rabbitmqctl -s shovel_status name source state';
  expect((await run(status)).out).toBe('s\tamqp://\tpaused\n');
  expect((await run('rabbitmqctl restart_shovel s')).status).toBe(0);
  expect((await run(status)).out).not.toContain('paused');
  expect((await run('rabbitmqctl delete_shovel s')).status).toBe(0);
  expect((await run(status)).out).toBe('');
  expect((await run('rabbitmqctl delete_shovel s')).status).toBe(69);
});

it('needs no user where it knows the secret of the cluster', async () => {
  const known = { WARREN_SECRET: 'a secret of tests', WARREN_USER: 'nobody', WARREN_PASSWORD: 'wrong' };
  expect((await run('rabbitmqctl -q add_user joe secret', known)).status).toBe(0);
  expect((await run('rabbitmqctl -q delete_user guest', known)).status).toBe(0);
  expect(await run('rabbitmqctl -s list_users', known)).toEqual({ status: 0, out: 'joe\t[]\n', err: '' });
  expect((await run('rabbitmqctl -q list_users', { WARREN_SECRET: 'another secret of tests' })).status).toBe(69);
});

it('remembers which plugins were disabled', async () => {
  const known = { WARREN_SECRET: 'a secret of tests' };
  const plugins = async (words: string): Promise<string[]> =>
    (await run(`rabbitmq-plugins -q ${words}`, known)).out.split('\n').slice(0, -1);
  expect(await plugins('list -E -m')).toContain('rabbitmq_mqtt');
  await plugins('disable rabbitmq_mqtt');
  expect(await plugins('list -E -m')).not.toContain('rabbitmq_mqtt');
  expect(await plugins('list -e rabbitmq_mqtt')).toContain('[e*] rabbitmq_mqtt 3.10.8');
  await plugins('enable rabbitmq_mqtt');
  expect(await plugins('list -E -m')).toContain('rabbitmq_mqtt');
  expect((await run('rabbitmq-plugins enable rabbitmq_top', known)).status).toBe(70);
});

it('fails while the node does not serve', async () => {
  await cluster.nodes[0]!.stop();
  expect(await run('rabbitmq-diagnostics -q ping')).toMatchObject({ status: 69, out: '' });
  expect(await run('rabbitmq-diagnostics -q check_running')).toMatchObject({ status: 69 });
});

it('writes enabled_plugins without a node, as in the build of an image', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-plugins-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const plugins = (words: string) => run(`rabbitmq-plugins -q ${words}`, { WARREN_RABBITMQ_DIRECTORY: directory });
  const written = (): string => readFileSync(join(directory, 'enabled_plugins'), 'utf8');
  expect((await plugins('is_enabled rabbitmq_stream')).status).toBe(69);
  expect((await plugins('enable --offline rabbitmq_mqtt rabbitmq_stream rabbitmq_event_exchange')).status).toBe(0);
  expect(written()).toBe('[rabbitmq_stream,rabbitmq_event_exchange].\n');
  expect((await plugins('list -E -m')).out).toContain('rabbitmq_stream\n');
  expect((await plugins('disable rabbitmq_stream')).status).toBe(0);
  expect(written()).toBe('[rabbitmq_event_exchange].\n');
  expect((await run('rabbitmq-plugins enable rabbitmq_stream')).err).toContain('add listen.streamPort: 5552');
  expect((await plugins('disable --online --all')).status).toBe(69);
  expect(written()).toBe('[rabbitmq_event_exchange].\n');
  expect(await plugins('disable --offline rabbitmq_mqtt')).toMatchObject({
    status: 0,
    err: 'Warning: still enabled: rabbitmq_mqtt (the node does not answer)\n',
  });
  expect((await run('rabbitmq-plugins disable rabbitmq_mqtt', { WARREN_LISTEN_MANAGEMENT_PORT: 'off' })).status).toBe(
    0,
  );
  expect(await plugins('set rabbitmq_management rabbitmq_stream')).toMatchObject({ status: 0, err: '' });
  expect(written()).toBe('[rabbitmq_stream].\n');
});

it('closes the port for streams when their plugin is disabled, or says what keeps it open', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-plugins-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'enabled_plugins');
  const disable = async (words: string, more = {}) => {
    writeFileSync(file, '[rabbitmq_stream,rabbitmq_stream_management,rabbitmq_event_exchange].');
    const { status, err } = await run(`rabbitmq-plugins disable ${words}`, {
      WARREN_RABBITMQ_DIRECTORY: directory,
      ...more,
    });
    return { status, err, written: readFileSync(file, 'utf8') };
  };
  expect(await disable('rabbitmq_stream')).toEqual({ status: 0, err: '', written: '[rabbitmq_event_exchange].\n' });
  expect(await disable('--all')).toMatchObject({ status: 0, written: '[].\n' });
  expect(await disable('rabbitmq_stream', { WARREN_LISTEN_STREAM_PORT: '5552' })).toMatchObject({
    status: 0,
    err: 'Warning: still enabled: rabbitmq_stream (by the settings of the node)\n',
  });
});

it('fails if it cannot change a read-only enabled_plugins', async () => {
  // Another user must read the file, whatever TMPDIR and the umask are.
  const directory = mkdtempSync('/tmp/warren-plugins-');
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'enabled_plugins');
  writeFileSync(file, '[rabbitmq_stream].');
  chmodSync(directory, 0o755);
  chmodSync(file, 0o444);
  const env = { WARREN_RABBITMQ_DIRECTORY: directory };
  expect(await run('rabbitmq-plugins disable rabbitmq_stream', env, { asUser: true })).toMatchObject({
    status: 70,
    err: expect.stringContaining('EACCES'),
  });
  expect(await run('rabbitmq-plugins enable rabbitmq_event_exchange', env, { asUser: true })).toMatchObject({
    status: 70,
    err: expect.stringContaining('EACCES'),
  });
});
