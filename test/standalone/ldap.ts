import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { type ChannelModel, connect } from 'amqplib';
import { USER_NAME } from '../../src/broker/access/directory/user-pattern.ts';
import { installPackages } from '../clients/programs.ts';
import { LOGINS, type LoggedIn } from '../harness/clients/logins.ts';
import { below, type Criterion, fact, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { ADMIN, GROUPS, groupNamed, OpenLdap, PASSWORD, PEOPLE, personNamed } from '../harness/nodes/open-ldap.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually, nowMs } from '../harness/waiting.ts';

/**
 * Logins with a real directory: OpenLDAP with 1,000 people. Names with special characters, nested groups, a locked user, a directory
 * that stops answering, and 1,000 logins at once.
 *
 *   npm run long -- ldap [--install] [--quick | --figures]
 *
 * `--install` fetches Debian's `slapd` first, as root. `--quick` leaves out the 1,000 logins, and
 * `--figures` the rest.
 */
const { values } = parseArgs({
  options: {
    install: { type: 'boolean', default: false },
    quick: { type: 'boolean', default: false },
    figures: { type: 'boolean', default: false },
  },
});
const CHECK_MS = 5_000;
const LOCKED = '000001010000Z';
const CROWD = Array.from({ length: 1_000 }, (_, i) => `person-${i}`);
const SPECIAL = ['a*b', '(c)', 'd\\e', 'Müller, Jürgen', 'f+g=h', '"i" <j>;#k', '#l', 'Ł 李'];
/** The number of levels between the user's group and `traders`. */
const DEEP = { eighth: 7, ninth: 8 };
const PEOPLE_NAMES = ['alice', 'bob', 'stranger', ...Object.keys(DEEP), ...SPECIAL, ...CROWD];

/** Each group but the first is a member of the one before. */
const levels = Object.fromEntries(
  Array.from({ length: 9 }, (_, i) => [
    i === 0 ? 'traders' : `level-${i}`,
    [
      ...(i === 8 ? [] : [groupNamed(`level-${i + 1}`)]),
      ...Object.entries(DEEP).flatMap(([name, level]) => (level === i ? [personNamed(name)] : [])),
      ...(i === 0 ? ['alice', ...SPECIAL, ...CROWD].map(personNamed) : []),
    ],
  ]),
);

const settings = (server: OpenLdap) => ({
  auth: { order: ['ldap', 'internal'] },
  ldap: {
    servers: ['127.0.0.1'],
    port: server.port,
    useStartTls: true,
    authorityFile: server.authorityFile,
    userDnPattern: `uid=${USER_NAME},${PEOPLE}`,
    groupLookupBase: GROUPS,
    groups: { [groupNamed('traders')]: 'traders', [groupNamed('operators')]: 'operators' },
    checkIntervalMs: CHECK_MS,
  },
});

async function start(server: OpenLdap, ldap: object = {}, order = ['ldap', 'internal']): Promise<RunningCluster> {
  const usual = settings(server);
  const cluster = await RunningCluster.start(1, { auth: { order }, ldap: { ...usual.ldap, ...ldap } });
  const administration = cluster.administration();
  const everything = { configure: '.*', write: '.*', read: '.*' };
  await administration.putVhost({ vhost: 'other', description: '', tags: [] });
  for (const [user, tag] of [
    ['traders', 'monitoring'],
    ['operators', 'policymaker'],
    ['bob', 'management'],
  ] as const) {
    await administration.putUser({ user, password: 'none', tags: [tag] });
    await administration.setPermissions({ user, vhost: '/', ...everything });
  }
  return cluster;
}

const isLetIn = async (cluster: RunningCluster, user: string, password = PASSWORD, vhost = '/'): Promise<boolean> => {
  try {
    const { amqp: port } = cluster.ports[0]!;
    await (await connect({ port, username: user, password, vhost })).close();
    return true;
  } catch {
    return false;
  }
};

/** Names that are not let in as they should. */
async function wrong(tries: readonly (readonly [string, boolean, () => Promise<boolean>])[]): Promise<string> {
  const found: string[] = [];
  for (const [name, expected, enter] of tries) if ((await enter()) !== expected) found.push(name);
  return found.join(', ');
}

const verdict = (name: string, faults: string): Criterion => fact(name, faults === '', faults === '' ? 'yes' : faults);

async function protocols(cluster: RunningCluster): Promise<Criterion[]> {
  const ports = cluster.ports[0]!;
  const criteria: Criterion[] = [];
  for (const [protocol, login] of Object.entries(LOGINS)) {
    const enter = (user: string, password: string) => async () => {
      try {
        await (await login(ports, user, password)).leave();
        return true;
      } catch {
        return false;
      }
    };
    // rhea 3 cuts off names in which characters have several bytes.
    const special = SPECIAL.filter(name => protocol !== 'AMQP 1.0' || name.length === Buffer.byteLength(name));
    const faults = await wrong([
      ...['alice', 'eighth', ...special].map(name => [name, true, enter(name, PASSWORD)] as const),
      ...['ninth', 'stranger', '*', 'al*', 'traders'].map(name => [name, false, enter(name, PASSWORD)] as const),
      ['wrong password', false, enter('alice', 'x')],
      ['empty password', false, enter('alice', '')],
      ['stored user', true, enter('guest', 'guest')],
    ]);
    criteria.push(verdict(`${protocol}: the right people are let in, by their groups`, faults));
  }
  return criteria;
}

/** What RabbitMQ's plugin tests without queries: ways to find users, and sources of rights. */
async function configurations(server: OpenLdap): Promise<Criterion[]> {
  const lookup = { userDnPattern: USER_NAME, dnLookupAttribute: 'cn', dnLookupBase: PEOPLE };
  const cases: readonly (readonly [string, object, readonly string[], Readonly<Record<string, boolean>>])[] = [
    ['users found by an attribute', { ...lookup, dnLookupBind: ADMIN }, ['ldap'], { alice: true, bob: false }],
    [
      'an account with a wrong password',
      { ...lookup, dnLookupBind: { ...ADMIN, password: 'x' } },
      ['ldap'],
      { alice: false },
    ],
    [
      'a name with a domain',
      { ...lookup, userDnPattern: `${USER_NAME}@example.com`, dnLookupAttribute: 'mail' },
      ['ldap'],
      { alice: true },
    ],
    ['rights of stored users', { rights: 'users', groups: {} }, ['ldap'], { alice: false, bob: true }],
    [
      'stored users first',
      { rights: 'users', groups: {} },
      ['internal', 'ldap'],
      { alice: false, bob: true, guest: true },
    ],
  ];
  const criteria: Criterion[] = [];
  for (const [name, ldap, order, people] of cases) {
    const cluster = await start(server, ldap, [...order]);
    const tries = Object.entries(people).map(
      ([user, expected]) =>
        [user, expected, () => isLetIn(cluster, user, user === 'guest' ? 'guest' : PASSWORD)] as const,
    );
    const elsewhere = ['other virtual host', false, () => isLetIn(cluster, 'alice', PASSWORD, 'other')] as const;
    criteria.push(verdict(name, await wrong([...tries, elsewhere])));
    await cluster.stop();
  }
  return criteria;
}

async function lockedUser(cluster: RunningCluster, server: OpenLdap): Promise<Criterion[]> {
  const clients: LoggedIn[] = [];
  for (const login of Object.values(LOGINS)) clients.push(await login(cluster.ports[0]!, 'alice', PASSWORD));
  const startMs = nowMs();
  await server.set(personNamed('alice'), 'pwdAccountLockedTime', [LOCKED]);
  const ends = clients.map(client => client.ended());
  // AMQP, MQTT and STOMP: the others log in for each request.
  await Promise.all(ends.slice(0, 4));
  const connectedMs = nowMs() - startMs;
  await Promise.all(ends);
  for (const client of clients) await client.leave();
  return [
    below('a user is locked: the last connection ends after', connectedMs, CHECK_MS + 2_000, ' ms'),
    below('requests of gRPC, HTTP and the web UI are refused after', nowMs() - startMs, 20_000, ' ms'),
  ];
}

async function silentDirectory(cluster: RunningCluster, server: OpenLdap): Promise<Criterion[]> {
  const { amqp: port } = cluster.ports[0]!;
  const client = await connect({ port, username: 'eighth', password: PASSWORD });
  let hasLeft = false;
  client.on('close', () => (hasLeft = true));
  client.on('error', () => {});
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('silence');
  const login = async (): Promise<number> => {
    const startMs = nowMs();
    await (await connect({ port, username: 'guest', password: 'guest' })).close();
    return nowMs() - startMs;
  };
  const median = (times: readonly number[]): number => [...times].sort((a, b) => a - b)[times.length >> 1]!;
  const logins = async (): Promise<number[]> => {
    const times: number[] = [];
    for (let i = 0; i < 100; i++) times.push(await login());
    return times;
  };
  await logins();
  const before = await logins();
  server.signal('SIGSTOP');
  const during = await logins();
  await eventually('the check of connected users to fail', () =>
    cluster.warnings.some(text => text.startsWith('the directory does not answer')),
  );
  channel.sendToQueue('silence', Buffer.from('x'));
  await channel.waitForConfirms();
  const isAccepted = await isLetIn(cluster, 'eighth');
  const isRefused = !(await isLetIn(cluster, 'ninth'));
  server.signal('SIGCONT');
  await eventually('logins with the directory', () => isLetIn(cluster, 'person-1'));
  const hasStayed = !hasLeft;
  await client.close();
  return [
    note('login of a stored user, directory answers (median, ms)', median(before)),
    note('login of a stored user, directory is silent (median, ms)', median(during)),
    speed(below('the slowest of 100 logins while it is silent', Math.max(...during), 1_000, ' ms')),
    fact('a connected client publishes while it is silent, and stays', hasStayed),
    fact('a user who was there before is let in while it is silent', isAccepted),
    fact('others are not', isRefused),
  ];
}

/** 1,000 people at once, each with a connection of their own, to one node in a process of its own. */
async function crowd(server: OpenLdap): Promise<Criterion[]> {
  const { auth, ldap } = settings(server);
  const cluster = await DevCluster.start({
    environment: {
      WARREN_AUTH_ORDER: auth.order.join(','),
      WARREN_LDAP_SERVERS: ldap.servers.join(','),
      WARREN_LDAP_PORT: String(ldap.port),
      WARREN_LDAP_USE_START_TLS: 'true',
      WARREN_LDAP_AUTHORITY_FILE: ldap.authorityFile,
      WARREN_LDAP_USER_DN_PATTERN: ldap.userDnPattern,
      WARREN_LDAP_GROUP_LOOKUP_BASE: ldap.groupLookupBase,
      WARREN_LDAP_GROUPS: JSON.stringify(ldap.groups),
    },
  });
  const node = cluster.nodes[0]!;
  await cluster.ask(async client => {
    await client.api('PUT', 'users/traders', { tags: '' });
    await client.api('PUT', 'permissions/%2F/traders', { configure: '.*', write: '.*', read: '.*' });
    const stored = CROWD.map(name => `stored-${name}`);
    await client.api('POST', 'definitions', {
      users: stored.map(name => ({ name, tags: '', password: PASSWORD })),
      permissions: stored.map(user => ({ user, vhost: '/', configure: '', write: '', read: '' })),
    });
  });
  const enterAll = async (prefix: string): Promise<number> => {
    const startMs = nowMs();
    const login = (name: string) => connect({ port: node.amqp, username: `${prefix}${name}`, password: PASSWORD });
    const clients: ChannelModel[] = await Promise.all(CROWD.map(login));
    const tookMs = nowMs() - startMs;
    await Promise.all(clients.map(client => client.close()));
    return tookMs;
  };
  // The first run compiles the code of both sides.
  await enterAll('stored-');
  const storedMs = await enterAll('stored-');
  const firstMs = await enterAll('');
  const againMs = await enterAll('');
  await cluster.stop();
  return [
    note('1,000 stored users log in at once (ms)', storedMs),
    note('1,000 users of the directory log in at once (ms)', firstMs),
    note('the same users again within 15 s (ms)', againMs),
  ];
}

await runAcceptance('logins with OpenLDAP', async () => {
  if (values.install && !existsSync('/usr/sbin/slapd')) {
    progress('installing slapd');
    installPackages(['slapd']);
  }
  const server = await OpenLdap.start(PEOPLE_NAMES, levels);
  try {
    if (values.figures) return await crowd(server);
    const cluster = await start(server);
    progress('protocols');
    const criteria = await protocols(cluster);
    progress('a directory that does not answer');
    criteria.push(...(await silentDirectory(cluster, server)));
    progress('a locked user');
    criteria.push(...(await lockedUser(cluster, server)));
    await server.set(personNamed('alice'), 'pwdAccountLockedTime', []);
    await cluster.stop();
    progress('other configurations');
    criteria.push(...(await configurations(server)));
    if (!values.quick) {
      progress('1,000 logins at once');
      criteria.push(...(await crowd(server)));
    }
    return criteria;
  } finally {
    await server.stop();
  }
});
