import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect as connectSocket } from 'node:net';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { connect } from 'amqplib';
import { provideRabbitMq, SERVER, SERVER_PATH } from '../harness/differential/rabbitmq.ts';
import { type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { Certificates } from '../harness/nodes/certificates.ts';
import { disown, isAlive, own, signal } from '../harness/nodes/owned-processes.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * Starts a node of Warren and one of RabbitMQ with the same `rabbitmq.conf`, one after the other, and compares which ports are open at which
 * addresses, and who can log in there. Warren may also refuse to start, if it names the line that it cannot follow.
 *
 *   npm run long -- rabbitmq-conf [--install] [--only WORDS]
 *
 * `--install` fetches RabbitMQ 4.2 from conda-forge first, with `micromamba`.
 */
const { values } = parseArgs({
  options: {
    install: { type: 'boolean', default: false },
    only: { type: 'string', default: '' },
  },
});
const PORTS = { first: 25_801, second: 25_802, tls: 25_803, management: 25_804, cluster: 25_805, epmd: 24_395 };
const HOSTS = ['127.0.0.1', '127.0.0.2', '::1'];
const USERS = { guest: 'guest', shop: 'ri#ght', other: 'of the environment' };

interface Case {
  readonly file: string;
  readonly environment?: Readonly<Record<string, string>>;
  /** Part of the line that Warren names instead of starting. */
  readonly refused?: string;
}

const certificates = new Certificates();
const { certificateFile, keyFile, authorityFile } = certificates.tls;
const client = certificates.issue();
const PLAIN = `listeners.tcp.default = ${PORTS.first}\n`;
const USER = "default_user = shop\ndefault_pass = 'ri#ght'\n";
const TLS = `ssl_options.cacertfile = ${authorityFile}\nssl_options.certfile = ${certificateFile}\nssl_options.keyfile = ${keyFile}\n`;
const MUTUAL = `${TLS}ssl_options.verify = verify_peer # mutual TLS\nssl_options.fail_if_no_peer_cert = true\t# as well\n`;

const CASES: Readonly<Record<string, Case>> = {
  'only the port': { file: PLAIN },
  'comments after values': {
    file: `listeners.tcp.default = ${PORTS.first} # plain\ndefault_user = shop # the shop\n${USER}loopback_users.guest = true # from here\n`,
  },
  'variables of the environment': {
    file: `${PLAIN}default_user = $(SHOP_USER)\ndefault_pass = ri$(SHOP_REST)\n`,
    environment: { SHOP_USER: 'shop', SHOP_REST: '#ght' },
  },
  'a user in the environment, too': {
    file: PLAIN + USER,
    environment: { RABBITMQ_DEFAULT_USER: 'other', RABBITMQ_DEFAULT_PASS: USERS.other },
  },
  'all addresses': { file: `listeners.tcp.1 = 0.0.0.0:${PORTS.first}\n` },
  'both loopback addresses': {
    file: `listeners.tcp.1 = 127.0.0.1:${PORTS.first}\nlisteners.tcp.2 = ::1:${PORTS.first}\n`,
  },
  'two ports': { file: `${PLAIN}listeners.tcp.other = ${PORTS.second}\n` },
  'TLS at another address': {
    file: `listeners.tcp.local = 127.0.0.1:${PORTS.first}\nlisteners.ssl.net = 127.0.0.2:${PORTS.tls}\n${TLS}`,
  },
  'mutual TLS': { file: `${PLAIN}listeners.ssl.default = ${PORTS.tls}\n${MUTUAL}` },
  'only TLS': { file: `listeners.tcp = none\nlisteners.ssl.default = ${PORTS.tls}\n${TLS}` },
  'large values': {
    file: `${PLAIN}${USER}max_message_size = 536870912\nchannel_max = 0\nheartbeat = 0\nframe_max = 0\ncluster_name = rabbit@shop\nlog.console.level = none\n`,
  },
  'an included file': { file: `include more/*.conf\n${PLAIN}` },
  'an encrypted password': {
    file: `${PLAIN}default_user = shop\ndefault_pass = encrypted:AAAAAAAAAAAAAAAAAAAAAAAA\n`,
    refused: 'default_pass',
  },
};

interface Broker {
  readonly name: string;
  /** The broker prints this when all its ports are open, whatever its log level is. */
  readonly started?: string;
  readonly start: (
    folder: string,
    environment: Readonly<Record<string, string>>,
  ) => [string, string[], NodeJS.ProcessEnv];
}

const WARREN: Broker = {
  name: 'Warren',
  start: (folder, environment) => {
    const off = ['GRPC', 'MQTT', 'MQTT_WEB', 'STOMP', 'STOMP_WEB', 'METRICS'].flatMap(one => [one, `${one}_TLS`]);
    return [
      process.execPath,
      ['bin/warren.js', 'server', '--config', join(folder, 'rabbitmq.conf')],
      {
        ...environment,
        ...Object.fromEntries([...off, 'MANAGEMENT_TLS'].map(one => [`WARREN_LISTEN_${one}_PORT`, 'off'])),
        WARREN_LISTEN_MANAGEMENT_PORT: String(PORTS.management),
        WARREN_LISTEN_CLUSTER_PORT: String(PORTS.cluster),
        WARREN_DATA_DIR: join(folder, 'data'),
        WARREN_SECRET: 'a secret for this test only',
        WARREN_NODE_NAME: 'one',
        WARREN_PEERS: `one=127.0.0.1:${PORTS.cluster}`,
      },
    ];
  },
};

const RABBITMQ: Broker = {
  name: 'RabbitMQ',
  started: 'completed with',
  start: (folder, environment) => {
    writeFileSync(join(folder, 'plugins'), '[].');
    return [
      SERVER,
      [],
      {
        ...environment,
        HOME: folder,
        LC_ALL: 'C.UTF-8',
        ERL_EPMD_PORT: String(PORTS.epmd),
        ERL_EPMD_ADDRESS: '127.0.0.1',
        RABBITMQ_NODENAME: 'configured@localhost',
        RABBITMQ_DIST_PORT: String(PORTS.cluster),
        RABBITMQ_MNESIA_BASE: join(folder, 'mnesia'),
        RABBITMQ_LOG_BASE: join(folder, 'log'),
        RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'plugins'),
        RABBITMQ_CONFIG_FILE: join(folder, 'rabbitmq'),
        RABBITMQ_CONF_ENV_FILE: '/dev/null',
        RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
      },
    ];
  },
};

const isOpen = (host: string, port: number): Promise<boolean> =>
  new Promise(resolve => {
    const socket = connectSocket({ host, port });
    socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
    socket.once('connect', () => socket.destroy());
  });

async function login(host: string, port: number, user: string, password: string, tls?: object): Promise<boolean> {
  const at = host.includes(':') ? `[${host}]` : host;
  const login = `${user}:${encodeURIComponent(password)}`;
  try {
    const url = `${tls === undefined ? 'amqp' : 'amqps'}://${login}@${at}:${port}`;
    const connection = await connect(url, {
      timeout: 10_000,
      ca: [certificates.authority],
      checkServerIdentity: () => {},
      ...tls,
    });
    connection.on('error', () => {});
    await connection.close();
    return true;
  } catch {
    return false;
  }
}

/** Everything that a client can find out: open ports, and who can log in there. */
async function observe(): Promise<string> {
  const found: string[] = [];
  for (const host of HOSTS) {
    for (const port of [PORTS.first, PORTS.second, PORTS.tls]) {
      if (!(await isOpen(host, port))) continue;
      const ways =
        port === PORTS.tls
          ? { 'no certificate': {}, certificate: { cert: client.certificate, key: client.key } }
          : { '': undefined };
      for (const [way, tls] of Object.entries(ways)) {
        for (const [user, password] of Object.entries(USERS)) {
          if (await login(host, port, user, password, tls)) found.push(`${user} at ${host}:${port} ${way}`.trim());
        }
      }
      found.push(`${host}:${port}`);
    }
  }
  return found.join(', ');
}

async function run(broker: Broker, { file, environment = {} }: Case): Promise<string> {
  const folder = mkdtempSync('/tmp/rabbitmq-conf-');
  mkdirSync(join(folder, 'more'));
  writeFileSync(join(folder, 'rabbitmq.conf'), file);
  writeFileSync(join(folder, 'more/user.conf'), USER);
  const log = join(folder, 'output');
  const [command, words, more] = broker.start(folder, environment);
  const child = spawn('/bin/sh', ['-c', `exec "$0" "$@" > ${log} 2>&1`, command, ...words], {
    detached: true,
    stdio: 'ignore',
    env: { PATH: SERVER_PATH, ...more },
  });
  own(-child.pid!);
  let isOver = false;
  child.once('exit', () => {
    isOver = true;
  });
  const ports = HOSTS.flatMap(host => [PORTS.first, PORTS.second, PORTS.tls].map(port => [host, port] as const));
  const anyOpen = async (): Promise<boolean> =>
    (await Promise.all(ports.map(([host, port]) => isOpen(host, port)))).includes(true);
  const hasStarted = (): boolean => readFileSync(log, 'utf8').includes(broker.started ?? '');
  await eventually(`${broker.name} to start`, async () => isOver || ((await anyOpen()) && hasStarted()));
  // Ports open one after the other.
  const isReady = async (): Promise<boolean> => {
    const before = await observe();
    return before.includes(' at ') && before === (await observe());
  };
  if (!isOver) await eventually(`${broker.name} to accept logins`, isReady);
  const seen = isOver ? readFileSync(log, 'utf8') : await observe();
  signal(-child.pid!, 'SIGKILL');
  await eventually('the node to end', () => !isAlive(-child.pid!));
  disown(-child.pid!);
  rmSync(folder, { recursive: true, force: true });
  return seen;
}

await runAcceptance('rabbitmq-conf', async () => {
  provideRabbitMq(values.install);
  const epmd = spawn('epmd', ['-port', String(PORTS.epmd), '-address', '127.0.0.1'], {
    stdio: 'ignore',
    env: { ...process.env, PATH: SERVER_PATH },
  });
  own(epmd.pid!);
  const criteria: Criterion[] = [];
  for (const [name, one] of Object.entries(CASES).filter(([name]) => name.includes(values.only))) {
    progress(name);
    const here = await run(WARREN, one);
    if (one.refused !== undefined) {
      criteria.push(fact(`${name}: names the line`, new RegExp(`line \\d+ of .*${one.refused}`).test(here)));
      continue;
    }
    const there = await run(RABBITMQ, one);
    criteria.push(
      fact(`${name}: the same ports and logins`, here === there, here === there ? 'yes' : `${here} | ${there}`),
    );
  }
  certificates.remove();
  return criteria;
});
