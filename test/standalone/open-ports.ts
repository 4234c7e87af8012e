import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { connect as connectAmqp } from 'amqplib';
import type { IStatefulSet } from 'kubernetes-models/apps/v1/StatefulSet';
import { generate } from 'mqtt-packet';
import rhea from 'rhea';
import { createWebSocketStream, WebSocket } from 'ws';
import { parse } from 'yaml';
import { ServerReflection } from '../../src/gen/grpc/reflection/v1/reflection_pb.ts';
import { AdminService } from '../../src/gen/warren/v1/admin_pb.ts';
import { BrokerService } from '../../src/gen/warren/v1/broker_pb.ts';
import { SystemClock } from '../../src/lib/clock.ts';
import { NEWEST_VERSION, OLDEST_VERSION } from '../../src/lib/versions.ts';
import { Dial } from '../../src/replication/transport/dial.ts';
import { CallerHandshake } from '../../src/replication/transport/handshake.ts';
import { PLAIN_CALLS } from '../../src/replication/transport/link-security.ts';
import { SecretTls } from '../../src/replication/transport/secret-tls.ts';
import { GUEST, prefixed, rawCall } from '../harness/clients/raw-grpc.ts';
import { environmentOf, nodeContainer } from '../harness/kubernetes/pod-template.ts';
import { type Criterion, fact, runAcceptance } from '../harness/load/acceptance.ts';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { enterNamespaces } from '../harness/process/own-namespaces.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * Starts a node with the settings of the image, of the Debian package and of the Helm chart, and asks the system which ports it has opened.
 * At each one, a caller from another machine has no credentials, or the public ones of `guest`. It must get only health and metrics.
 * The program runs in a network namespace of its own, so the nodes have their real addresses and ports.
 *
 *   npm run long -- open-ports
 */
enterNamespaces('--net', '--map-root-user');

/** An address of the namespace that is not loopback. Calls to it also come from it. */
const HOST = '192.0.2.1';
execFileSync('ip', ['link', 'set', 'lo', 'up']);
execFileSync('ip', ['address', 'add', `${HOST}/32`, 'dev', 'lo']);

const deployed = (path: string): string => join(import.meta.dirname, '../../deploy', path);
const secret = randomBytes(32).toString('hex');
const CLIENT_PORTS = [1883, 5672, 7672, 15_672, 15_674, 15_675, 15_692, 61_613];
const { spec } = parse(readFileSync(deployed('k8s/base/stateful-set.yaml'), 'utf8')) as Required<IStatefulSet>;
const secrets = { warren: { secret, user: 'admin', password: randomBytes(16).toString('hex') } };

const INSTALLATIONS = [
  { name: 'image', file: 'image/warren.yaml', environment: {}, ports: CLIENT_PORTS, isOnlyLocal: false },
  {
    name: 'Debian package',
    file: 'systemd/warren.yaml',
    // `postinst` writes a random secret.
    environment: { WARREN_SECRET: secret },
    ports: [...CLIENT_PORTS, 25_672],
    isOnlyLocal: true,
  },
  {
    // The program `manifests` checks that these files are those of the chart. With one replica, it writes no `peers`.
    name: 'chart',
    file: 'k8s/base/warren.yaml',
    environment: {
      ...environmentOf(nodeContainer(spec), { name: 'warren-0', machine: 'machine', labels: {}, secrets }),
      WARREN_PEERS: '',
    },
    ports: [...CLIENT_PORTS, 25_672],
    isOnlyLocal: false,
  },
];

/** What a caller has tried, what it got, and what it must get. */
type Answer = readonly [tried: string, got: string, wanted: RegExp];
const LOGINS = [
  ['no login', {}],
  ['guest', { username: 'guest', password: 'guest' }],
] as const;

const overTcp = (port: number): Duplex => connect(port, HOST);
const overWebSocket = (port: number, protocol: string): Duplex =>
  createWebSocketStream(new WebSocket(`ws://${HOST}:${port}/ws`, protocol));

async function firstAnswer(socket: Duplex, request: Uint8Array | string): Promise<Buffer> {
  socket.write(request);
  const [answer] = await once(socket, 'data');
  socket.on('error', () => {}).destroy();
  return answer as Buffer;
}

async function* mqtt(open: () => Duplex): AsyncGenerator<Answer> {
  for (const [name, login] of LOGINS) {
    const request = generate({ cmd: 'connect', protocolVersion: 4, clientId: 'stranger', ...(login as object) });
    yield [`MQTT, ${name}`, `return code ${(await firstAnswer(open(), request))[3]}`, /^return code [45]$/];
  }
}

async function* stomp(open: () => Duplex): AsyncGenerator<Answer> {
  for (const [name, lines] of Object.entries({ 'no login': '', guest: 'login:guest\npasscode:guest\n' })) {
    const answer = await firstAnswer(open(), `CONNECT\naccept-version:1.2\nhost:/\n${lines}\n\0`);
    yield [
      `STOMP, ${name}`,
      /^ERROR\n.*\n\n([^\0\n]{0,14})/s.exec(`${answer}`)?.[1] ?? `${answer}`,
      /^access.refused$/i,
    ];
  }
}

async function* amqp(port: number): AsyncGenerator<Answer> {
  const opened = connectAmqp({ hostname: HOST, port }).then(async one => one.close().then(() => 'opened'));
  yield [
    'AMQP 0-9-1, guest',
    await opened.catch(({ message }: Error) => /403 \S+/.exec(message)?.[0] ?? message),
    /^403/,
  ];
  for (const [name, login] of [...LOGINS, ['ANONYMOUS', { username: 'anonymous' }]] as const) {
    const connection = rhea.create_container().connect({ host: HOST, port, reconnect: false, ...login });
    const got = await new Promise<string>(resolve => {
      connection.on('connection_open', () => resolve('opened'));
      for (const event of ['connection_error', 'protocol_error', 'disconnected', 'error'])
        connection.on(event, () => resolve('refused'));
    });
    yield [`AMQP 1.0, ${name}`, got, /^refused$/];
  }
}

async function* grpc(port: number): AsyncGenerator<Answer> {
  const call = async (path: string, headers = {}): Promise<string> => {
    const session = connectHttp2(`http://${HOST}:${port}`).on('error', () => {});
    const answer = await rawCall(session, path, prefixed(new Uint8Array(0)), headers);
    session.destroy();
    return `status ${answer.split(' ')[0]}`;
  };
  yield ['gRPC health', await call('/grpc.health.v1.Health/Check'), /^status 0$/];
  const paths = [BrokerService, AdminService, ServerReflection].flatMap(({ typeName, methods }) =>
    methods.map(({ name }) => `/${typeName}/${name}`),
  );
  const answers = new Set<string>();
  for (const path of paths) answers.add(await call(path));
  yield [`gRPC, all ${paths.length} calls, no login`, [...answers].join(), /^status 16$/];
  yield ['gRPC, guest', await call(`/${BrokerService.typeName}/DescribeQueue`, GUEST), /^status 16$/];
}

const statusOf = async (port: number, path: string, headers = {}): Promise<string> =>
  `${(await fetch(`http://${HOST}:${port}${path}`, { headers })).status}`;

async function* management(port: number): AsyncGenerator<Answer> {
  for (const path of ['/api/overview', '/api/queues', '/api/definitions', '/api/config/effective'])
    yield [`${path}, no login`, await statusOf(port, path), /^401$/];
  yield ['/api/overview, guest', await statusOf(port, '/api/overview', GUEST), /^401$/];
}

async function* metrics(port: number): AsyncGenerator<Answer> {
  for (const path of ['/healthz', '/readyz', '/metrics']) yield [path, await statusOf(port, path), /^200$/];
  for (const path of ['/api/overview', '/api/queues']) yield [path, await statusOf(port, path), /^404$/];
}

async function* nodes(port: number): AsyncGenerator<Answer> {
  const [address, clock] = [{ host: HOST, port }, new SystemClock()];
  const { found } = await new SecretTls([''], false, () => {}).probe(address, clock);
  yield ['TLS with an empty secret', `key is ${found}`, /^key is unshared$/];
  for (const newestVersion of [OLDEST_VERSION, NEWEST_VERSION]) {
    const names = { nodeName: 'stranger', directoryId: 'new', clusterName: 'warren', address: `${HOST}:1` };
    const empty = { clusterId: undefined, nodeId: undefined, incarnation: undefined, isDirectoryEmpty: true };
    const identity = { ...names, ...empty, newestVersion, wallMs: 0, clusterState: new Uint8Array(0) };
    const dial = new Dial(address, PLAIN_CALLS, clock);
    const handshake = new CallerHandshake({ secret: '', identity, decide: () => ({ accept: true }) }, 'warren-0', HOST);
    const outcome = await dial.shakeHands(handshake);
    dial.end();
    // The caller itself would refuse a node that has sent its challenge.
    const got = outcome.done === 'agreed' ? 'linked' : outcome.reason.split(':')[0]!;
    yield [`plain handshake of version ${newestVersion}`, got, /^refused by the other node$/];
  }
}

const CALLERS: Readonly<Record<number, (port: number) => AsyncGenerator<Answer>>> = {
  1883: port => mqtt(() => overTcp(port)),
  5672: amqp,
  7672: grpc,
  15672: management,
  15674: port => stomp(() => overWebSocket(port, 'v12.stomp')),
  15675: port => mqtt(() => overWebSocket(port, 'mqtt')),
  15692: metrics,
  25672: nodes,
  61613: port => stomp(() => overTcp(port)),
};

async function* unreachable(port: number): AsyncGenerator<Answer> {
  const socket = overTcp(port);
  const got = await once(socket, 'connect').then(
    () => 'connected',
    ({ code }: NodeJS.ErrnoException) => `${code}`,
  );
  socket.destroy();
  yield ['a connection', got, /^ECONNREFUSED$/];
}

/** Returns the TCP and UDP ports of the namespace, in which only the node listens. */
function openPorts(): number[] {
  const lines = execFileSync('ss', ['--listening', '--tcp', '--udp', '--numeric', '--no-header'], { encoding: 'utf8' });
  return [...new Set(Array.from(lines.matchAll(/:(\d+) /g), ([, port]) => Number(port)))].sort((a, b) => a - b);
}

await runAcceptance('open-ports', async () => {
  const criteria: Criterion[] = [];
  for (const { name, file, environment, ports, isOnlyLocal } of INSTALLATIONS) {
    const directory = mkdtempSync(join(tmpdir(), 'warren-ports-'));
    // A RabbitMQ on this machine must not lend the node its files.
    const env = { ...environment, WARREN_DATA_DIR: join(directory, 'data'), WARREN_RABBITMQ_DIRECTORY: directory };
    const child = spawn(process.execPath, [PROGRAM, 'server', '--config', deployed(file)], { env });
    own(child.pid!);
    let log = '';
    child.stderr.on('data', chunk => (log += chunk));
    await eventually(`the node of the ${name}`, () => log.includes('startup complete') || child.exitCode !== null);
    if (child.exitCode !== null) throw new Error(log);
    const open = openPorts();
    criteria.push(fact(`${name}: open ports`, open.join() === ports.toSorted((a, b) => a - b).join(), open.join(' ')));
    for (const port of open)
      for await (const [tried, got, wanted] of (isOnlyLocal ? unreachable : CALLERS[port])?.(port) ?? [])
        criteria.push(fact(`${name}, ${port}: ${tried}`, wanted.test(got), got));
    child.kill('SIGKILL');
    await once(child, 'exit');
    disown(child.pid!);
    rmSync(directory, { recursive: true });
  }
  return criteria;
});
