import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { PROGRAMS, runProgram } from '../../src/cli/rabbitmq/programs.ts';
import { CLIENT_PORTS, PORT_NAMES, portOption } from '../../src/node/config/client-ports.ts';
import { environmentName } from '../../src/node/config/environment.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { Certificates } from '../harness/nodes/certificates.ts';
import { freePortOffset, releasePorts } from '../harness/nodes/free-ports.ts';
import { own } from '../harness/nodes/owned-processes.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';

/** The configuration of the container image. */
const CONFIG = join(import.meta.dirname, '../../deploy/image/warren.yaml');
const VHOST = 'app';

const certificates = new Certificates();
let directory: string;
let offset: number;
let environment: Record<string, string>;
let node: ChildProcess;
let http: HttpTestClient;

/** Starts a node as Testcontainers does: with variables of RabbitMQ's image, and until its log has two lines, one of them for TLS. */
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'warren-tools-'));
  writeFileSync(join(directory, 'rabbitmq.conf'), 'heartbeat = 600\nvhost_max = 1\n');
  offset = await freePortOffset();
  const ports = PORT_NAMES.map(name => [environmentName(portOption(name)), String(CLIENT_PORTS[name].port + offset)]);
  environment = {
    RABBITMQ_DEFAULT_USER: 'guest',
    RABBITMQ_DEFAULT_PASS: 'guest',
    RABBITMQ_DEFAULT_VHOST: VHOST,
    WARREN_RABBITMQ_DIRECTORY: directory,
    WARREN_DATA_DIR: join(directory, 'data'),
    WARREN_LISTEN_HOST: '127.0.0.1',
    WARREN_TLS_CERTIFICATE_FILE: certificates.tls.certificateFile,
    WARREN_TLS_KEY_FILE: certificates.tls.keyFile,
    WARREN_LISTEN_CLUSTER_PORT: String(25_672 + offset),
    ...Object.fromEntries(ports),
  };
  http = new HttpTestClient(CLIENT_PORTS.management.port + offset);
  node = spawn(process.execPath, [PROGRAM, 'server', '--config', CONFIG], {
    env: { ...process.env, ...environment },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  own(node.pid!);
  const lines: string[] = [];
  for await (const line of createInterface(node.stderr!)) {
    lines.push(line);
    if (line.includes('Server startup complete')) break;
  }
  node.stderr!.resume();
  expect(lines).toContainEqual(expect.stringMatching(/line 2 of .*vhost_max.*the line is ignored/));
  expect(lines.at(-1)).toContain('Server startup complete');
  expect(lines.at(-2)).toContain(`started TLS (SSL) listener on [::]:${CLIENT_PORTS.amqpTls.port + offset}`);
});

afterAll(async () => {
  const ended = new Promise(resolve => node.once('exit', resolve));
  node.kill();
  await ended;
  releasePorts(offset);
  rmSync(directory, { recursive: true, force: true });
  certificates.remove();
});

/** Words, or texts in single quotes. */
const wordsOf = (line: string): string[] =>
  [...line.matchAll(/((?:'[^']*'|[^\s'])+)/g)].map(([word]) => word.replaceAll("'", ''));

async function run(line: string): Promise<{ readonly status: number; readonly out: string; readonly err: string }> {
  const [name, ...words] = wordsOf(line);
  let [out, err] = ['', ''];
  const status = await runProgram(PROGRAMS.find(program => program === name)!, words, {
    environment,
    print: text => {
      out += text;
    },
    complain: text => {
      err += text;
    },
  });
  return { status, out, err };
}

it('has the virtual host of RABBITMQ_DEFAULT_VHOST alone', async () => {
  await expect.poll(() => http.get('/api/vhosts?columns=name')).toEqual([{ name: VHOST }]);
  expect(await http.get('/api/permissions')).toMatchObject([{ user: 'guest', vhost: VHOST }]);
  // The web UI and tools of the host reach a container from other addresses than loopback.
  expect((await http.ask('GET', '/api/config/effective')).text).toContain('loopbackUsers: \n');
  expect((await http.ask('GET', '/api/config/effective')).text).toContain('heartbeatSeconds: 600\n');
  // The tools below use the usual one.
  expect((await http.ask('PUT', '/api/vhosts/%2F', {})).status).toBe(201);
});

describe('a command in a container', () => {
  it.each<readonly [tool: string, commands: readonly string[]]>([
    [
      'Testcontainers',
      [
        'rabbitmqadmin declare vhost name=vhost1',
        'rabbitmqadmin declare vhost name=vhost2 tracing=true',
        'rabbitmqadmin declare vhost_limit vhost=vhost1 name=max-connections value=1',
        'rabbitmqadmin declare exchange name=direct-exchange type=direct',
        `rabbitmqadmin --vhost=vhost1 declare exchange name=e type=topic auto_delete=false internal=false durable=true 'arguments={}'`,
        'rabbitmqadmin declare queue name=queue1',
        `rabbitmqadmin declare queue name=queue2 auto_delete=true durable=false 'arguments={"x-message-ttl":1000}'`,
        'rabbitmqadmin declare binding source=direct-exchange destination=queue1',
        `rabbitmqadmin declare binding source=direct-exchange destination=queue1 routing_key=k destination_type=queue 'arguments={}'`,
        'rabbitmqadmin declare user name=user1 password=password1 tags=',
        'rabbitmqadmin declare user name=user2 password=password2 tags=administrator',
        `rabbitmqadmin declare permission vhost=vhost1 user=user1 'configure=.*' 'write=.*' 'read=.*'`,
        `rabbitmqadmin declare policy 'name=max length policy' 'pattern=^dog' priority=1 apply-to=queues 'definition={"max-length":1}'`,
        `rabbitmqadmin declare policy --vhost=vhost2 name=ha-all 'pattern=.*' 'definition={"ha-mode":"all"}'`,
        `rabbitmqadmin declare operator_policy name=o 'pattern=^queue1' priority=1 apply-to=queues 'definition={"message-ttl":1000}'`,
        `rabbitmqadmin declare parameter component=federation-upstream name=u 'value={"uri":"amqp://127.0.0.1:9"}'`,
        'rabbitmqadmin queues declare --name queue3 --type quorum --durable true',
        'rabbitmqadmin --vhost vhost1 declare exchange --name second --type topic',
        'rabbitmqadmin declare binding --source direct-exchange --destination-type queue --destination queue3 --routing-key k',
        `rabbitmqadmin policies declare --name second --pattern ^cat --apply-to queues --definition '{"max-length":2}'`,
        'rabbitmqadmin publish message --routing-key queue3 --payload hello',
        'rabbitmqadmin purge queue --name queue3',
        'rabbitmqadmin queues delete --name none --idempotently',
        'rabbitmqadmin health_check local_alarms',
        'rabbitmq-plugins enable rabbitmq_shovel rabbitmq_random_exchange',
        'rabbitmq-plugins is_enabled rabbitmq_shovel --quiet',
        'rabbitmqctl list_exchanges -p vhost1',
      ],
    ],
    [
      'Puppet',
      [
        'rabbitmqadmin declare queue --vhost=/ --user=guest --password=guest name=orders durable=true',
        'rabbitmqadmin list queues --user guest --pass guest',
        'rabbitmqadmin delete queue --vhost=/ --user=guest --password=guest name=orders',
      ],
    ],
    [
      'a Helm chart',
      [
        'rabbitmq-diagnostics -q ping',
        'rabbitmq-diagnostics -q check_running',
        'rabbitmq-diagnostics -q check_local_alarms',
        'rabbitmqctl node_health_check',
        'rabbitmqctl status',
        'rabbitmq-queues check_if_node_is_quorum_critical',
        'rabbitmq-queues check_if_node_is_mirror_sync_critical',
        'rabbitmqctl stop_app',
      ],
    ],
    [
      "RabbitMQ's cluster operator",
      [
        'rabbitmq-diagnostics check_port_connectivity',
        'rabbitmqctl enable_feature_flag all',
        'rabbitmq-plugins set --online rabbitmq_peer_discovery_k8s rabbitmq_prometheus rabbitmq_management',
        'rabbitmq-queues rebalance all',
        'rabbitmq-upgrade await_online_quorum_plus_one -t 604800',
        'rabbitmq-upgrade await_online_synchronized_mirror -t 604800',
        'rabbitmq-upgrade drain -t 604800',
      ],
    ],
  ])('of %s succeeds', async (_tool, commands) => {
    for (const command of commands)
      expect([command, await run(command)]).toMatchObject([command, { status: 0, err: '' }]);
  });

  it('has an effect', async () => {
    const { out } = await run('rabbitmqadmin list queues name messages');
    expect(out).toContain('| queue1 | 0        |');
    expect((await run('rabbitmqadmin list policies --vhost=vhost2')).out).toContain('ha-all');
    const columns = '--columns name,type,arguments.x-queue-type';
    expect((await run(`rabbitmqadmin --non-interactive queues list ${columns}`)).out).toMatch(/^queue3 +quorum/m);
    expect((await run('rabbitmqctl -q list_queues name,messages')).out).toContain('queue3\t0\n');
    expect((await run('rabbitmqctl -q list_queues name arguments')).out).toContain(
      'queue2\t[{"x-message-ttl",1000}]\n',
    );
    expect((await run('rabbitmqctl -q list_queues name --offline')).out).not.toContain('queue3');
    expect(await run('rabbitmqctl -q list_queues name nonsense')).toMatchObject({ status: 64 });
    expect(await run('rabbitmqctl -q list_queues -p none')).toMatchObject({
      status: 65,
      err: expect.stringContaining("Virtual host 'none' does not exist"),
    });
    const right = environment;
    environment = { ...right, WARREN_PASSWORD: 'wrong' };
    expect((await run('rabbitmqctl -q list_queues')).err).toContain('Login failed; set WARREN_USER');
    environment = right;
    expect((await run('rabbitmqctl -s list_vhost_limits -p vhost1')).out).toContain('"max-connections":1');
    expect(await run('rabbitmqadmin declare queue')).toMatchObject({
      status: 1,
      err: expect.stringMatching(/name.*required/),
    });
  });
});

describe('a request over HTTP', () => {
  it.each<readonly [tool: string, requests: readonly (readonly [string, string, unknown?])[]]>([
    [
      'rabbitmqadmin 2',
      [
        ['GET', 'overview'],
        ['GET', 'whoami'],
        ['GET', 'version'],
        ['GET', 'nodes'],
        ['GET', 'nodes/rabbit%40warren%2D0/memory'],
        ['GET', 'cluster-name'],
        ['GET', 'auth/attempts/rabbit%40warren%2D0'],
        ['GET', 'auth/hash_password/secret'],
        ['GET', 'config/effective'],
        ['GET', 'users?page=1&page_size=50'],
        ['GET', 'users/without-permissions'],
        ['GET', 'users/guest/queues'],
        ['GET', 'connections'],
        ['GET', 'connections/username/guest'],
        ['GET', 'channels'],
        ['GET', 'consumers'],
        ['GET', 'queues/detailed'],
        ['PUT', 'vhosts/kept', { description: '', tags: [], default_queue_type: 'quorum', tracing: false }],
        ['POST', 'vhosts/kept/deletion/protection'],
        ['DELETE', 'vhosts/kept/deletion/protection'],
        ['PUT', 'queues/kept/q', { name: 'q', durable: true, arguments: { 'x-queue-type': 'quorum' } }],
        ['GET', 'queues/quorum/kept/q/status'],
        ['POST', 'queues/quorum/kept/q/replicas/add', { node: 'rabbit@warren-0' }],
        ['POST', 'queues/quorum/replicas/on/rabbit%40warren%2D0/grow', { strategy: 'all' }],
        ['DELETE', 'vhosts/kept'],
        ['GET', 'policies'],
        ['GET', 'operator-policies'],
        ['GET', 'parameters'],
        ['GET', 'parameters/federation%2Dupstream'],
        ['GET', 'global-parameters'],
        ['GET', 'user-limits'],
        ['GET', 'vhost-limits'],
        ['GET', 'shovels'],
        ['GET', 'federation-links'],
        ['GET', 'feature-flags'],
        ['GET', 'deprecated-features'],
        ['GET', 'deprecated-features/used'],
        ['GET', 'definitions'],
        ['POST', 'rebalance/queues'],
        ['GET', 'health/checks/alarms'],
        ['GET', 'health/checks/local-alarms'],
        ['GET', 'health/checks/node-is-quorum-critical'],
        ['GET', 'health/checks/metadata-store/initialized'],
        ['GET', 'health/checks/metadata-store/initialized/with-data'],
        ['GET', 'health/checks/protocol-listener/amqp091'],
      ],
    ],
    [
      "Terraform's provider",
      [
        ['PUT', 'vhosts/shop', { default_queue_type: 'quorum', tracing: false }],
        ['GET', 'vhosts/shop'],
        ['PUT', 'users/clerk', { password: 'x', tags: 'management' }],
        ['PUT', 'permissions/shop/clerk', { configure: '.*', write: '.*', read: '.*' }],
        ['PUT', 'topic-permissions/shop/clerk', { exchange: 'amq.topic', write: '.*', read: '.*' }],
        ['PUT', 'exchanges/shop/x', { type: 'fanout', durable: true, auto_delete: false, arguments: {} }],
        ['PUT', 'queues/shop/q', { durable: true, auto_delete: false, arguments: {} }],
        ['POST', 'bindings/shop/e/x/q/q', { routing_key: '#', arguments: {} }],
        ['GET', 'bindings/shop'],
        ['PUT', 'policies/shop/p', { pattern: '.*', priority: 0, 'apply-to': 'all', definition: { 'max-length': 5 } }],
        ['PUT', 'operator-policies/shop/p', { pattern: '.*', 'apply-to': 'queues', definition: { 'max-length': 5 } }],
        ['PUT', 'parameters/federation-upstream/shop/u', { value: { uri: 'amqp://127.0.0.1:9' } }],
        ['DELETE', 'vhosts/shop'],
      ],
    ],
    [
      'the topology operator',
      [
        ['PUT', 'vhosts/team', { tracing: false, defaultQueueType: 'quorum' }],
        ['PUT', 'vhost-limits/team/max-connections', { value: 100 }],
        ['PUT', 'queues/team/q', { type: 'quorum', durable: true, auto_delete: false, arguments: {} }],
        ['GET', 'bindings/team/e/amq.topic/q/q'],
        ['PUT', 'user-limits/clerk/max-connections', { value: 5 }],
        ['DELETE', 'users/clerk'],
        ['DELETE', 'queues/team/q'],
        ['DELETE', 'vhosts/team'],
      ],
    ],
    ['a Helm chart', [['GET', 'health/checks/virtual-hosts']]],
  ])('of %s succeeds', async (_tool, requests) => {
    for (const [method, path, body] of requests) {
      const { status, text } = await http.ask(method, `/api/${path}`, body);
      expect([method, path, status < 300 || text]).toEqual([method, path, true]);
    }
  });
});

it('a protected virtual host is deleted by no one', async () => {
  const metadata = { protected_from_deletion: true };
  await http.ask('POST', '/api/definitions', { vhosts: [{ name: 'kept', metadata }] });
  expect(await http.ask('DELETE', '/api/vhosts/kept')).toMatchObject({ status: 412 });
  expect(await run('rabbitmqctl delete_vhost kept')).toMatchObject({
    err: expect.stringMatching(/is protected from deletion/),
  });
  expect(await http.get('/api/vhosts/kept')).toMatchObject({ metadata });
  const { vhosts } = await http.get<{ vhosts: { name: string }[] }>('/api/definitions');
  expect(vhosts.find(({ name }) => name === 'kept')).toMatchObject({ metadata });
  expect((await run('rabbitmqctl disable_vhost_protection_from_deletion kept')).status).toBe(0);
  expect(await http.ask('DELETE', '/api/vhosts/kept')).toMatchObject({ status: 204 });
});
