import { mkdtempSync, rmSync } from 'node:fs';
import { connect as connectTcp, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type ConfirmChannel, connect } from 'amqplib';
import { makePackages } from '../../scripts/packaging/make-packages.ts';
import { samplesIn } from '../harness/documents/samples.ts';
import { type Criterion, fact, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { OwnDatabase } from '../harness/nodes/own-database.ts';
import { CleanSystem } from '../harness/process/clean-system.ts';
import { Machine, makeNetwork } from '../harness/process/machine.ts';
import { enterNamespaces } from '../harness/process/own-namespaces.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * Types the lines of docs/operate/standby.md and recovery.md as root, each recipe twice, on four machines with the Debian package and the
 * secret in /etc/warren/environment. After each recipe, the queue must have exactly the confirmed messages. Only the example of a time and,
 * on the way back, the name of the standby are replaced in these lines. The recipes for old data run while an outbox is in use, and get
 * lines that compare the bytes of their directory.
 *
 *   npm run long -- disaster-day [--packages DIRECTORY --system DIRECTORY]
 *
 * The options name the result of `npm run package` and a Debian with systemd. Needs root and PostgreSQL, and without them Debian's archive and npm's packages.
 */
const { values } = parseArgs({ options: { packages: { type: 'string' }, system: { type: 'string' } } });
if (values.packages === undefined || values.system === undefined) {
  const packages = mkdtempSync(join(tmpdir(), 'warren-disaster-day-'));
  process.on('exit', () => rmSync(packages, { recursive: true, force: true }));
  const system = await CleanSystem.make();
  process.on('exit', () => system.remove());
  makePackages(packages, { processors: ['x64'] });
  process.argv.push('--packages', packages, '--system', system.root);
}
enterNamespaces('--net', '--mount');

const QUEUE = 'orders';
/** The queue of the recipes that rescue messages, and the queue of the outbox. */
const [PAYMENTS, EVENTS] = ['payments', 'events'];
const BATCH = 200;
/** The password and the time in the examples of the manual. */
const PASSWORD = 'CHANGE-ME';
const TIME = '2026-12-24T14:32:00Z';
const LOGIN = { WARREN_USER: 'admin', WARREN_PASSWORD: PASSWORD };
/** With `standbyBehindMs: 1h`, the recovery point of `--at` can be this much earlier than the given time, as the manual says. */
const POINTS_APART_MS = 5_000;
const DATA = '/var/lib/warren/data';

const criteria: Criterion[] = [];
const samples = samplesIn('sh', 'yaml');
function sample(page: string, heading: string, folder = 'operate'): string {
  const code = samples.get(`docs/${folder}/${page}.md, ${heading}`);
  if (code === undefined) throw new Error(`docs/${folder}/${page}.md has no lines under "${heading}"`);
  return code;
}

interface Expected {
  /** What the output must say. */
  readonly says: RegExp;
  /** The number of commands that must be refused. */
  readonly refused?: number;
  /** Commands on a disk get no variables at all. */
  readonly variables?: Readonly<Record<string, string>>;
}

async function type(what: string, machine: Machine, lines: string, expected: Expected): Promise<void> {
  const { output, failed } = await machine.type(lines, expected.variables);
  progress(`--- ${what}, on ${machine.name}\n${lines}${output}`);
  criteria.push(fact(what, failed.length === (expected.refused ?? 0) && expected.says.test(output)));
}

// ---- Clients ----

const confirmed = new Set<string>();
let sent = 0;

async function withChannel<T>(host: string, work: (channel: ConfirmChannel) => Promise<T>): Promise<T> {
  const connection = await eventually(`${host} to serve`, () => connect(`amqp://admin:${PASSWORD}@${host}`));
  connection.on('error', () => {});
  try {
    return await work((await connection.createConfirmChannel()).on('error', () => {}));
  } finally {
    await connection.close().catch(() => {});
  }
}

function publishOne(channel: ConfirmChannel): Promise<void> {
  const body = String(++sent);
  return new Promise((resolve, reject) =>
    channel.sendToQueue(QUEUE, Buffer.from(body), { persistent: true }, error =>
      error ? reject(error) : resolve(void confirmed.add(body)),
    ),
  );
}

const publish = ({ host }: Machine): Promise<unknown> =>
  withChannel(host, async channel => {
    await channel.assertQueue(QUEUE);
    await Promise.all(Array.from({ length: BATCH }, () => publishOne(channel)));
  });

/** Reads the queue without taking its messages. */
async function count(what: string, { host }: Machine): Promise<void> {
  const bodies = await withChannel(host, async channel => {
    const { messageCount } = await channel.checkQueue(QUEUE);
    const found: string[] = [];
    await channel.consume(QUEUE, message => message && found.push(String(message.content)));
    await eventually('all messages', () => found.length >= messageCount);
    return found;
  });
  const distinct = new Set(bodies);
  const lost = [...confirmed].filter(body => !distinct.has(body)).length;
  criteria.push(none(`${what}: lost or doubled, of ${confirmed.size}`, lost + bodies.length - distinct.size));
}

async function api<T>({ host }: Machine, path: string): Promise<T> {
  const headers = { authorization: `Basic ${btoa(`admin:${PASSWORD}`)}` };
  return (await (await fetch(`http://${host}:15672/api/${path}`, { headers })).json()) as T;
}

/** Waits until the standby has everything until `laterMs` from now. Returns the time until which it has everything. */
function followed(primary: Machine, laterMs = 0): Promise<string> {
  const until = new Date(Date.now() + laterMs).toISOString();
  return eventually('the standby to have everything', async () => {
    const [row] = await api<{ state: string; has_everything_until: string }[]>(primary, 'warren/standbys');
    return row?.state === 'ready' && row.has_everything_until > until && row.has_everything_until;
  });
}

/** Publishes messages, and later purges them by mistake. Returns the lines of the recipe with a time before the purge. */
async function mistake(primary: Machine, heading: string): Promise<string> {
  await publish(primary);
  const before = await followed(primary, POINTS_APART_MS);
  await withChannel(primary.host, channel => channel.purgeQueue(QUEUE));
  await followed(primary);
  return sample('standby', heading).replaceAll(TIME, before);
}

/** Takes all messages of a queue, and compares them with the expected ones. */
async function take(what: string, { host }: Machine, queue: string, expected: readonly string[]): Promise<void> {
  const bodies = await withChannel(host, async channel => {
    const found: string[] = [];
    for (let got = await channel.get(queue); got; got = await channel.get(queue)) {
      found.push(String(got.content));
      channel.ack(got);
    }
    return found;
  });
  const lost = expected.filter(body => !bodies.includes(body)).length;
  criteria.push(none(`${what}: lost or doubled, of ${expected.length}`, 2 * lost + bodies.length - expected.length));
}

// ---- The outbox ----

/** The address of this process for the machines. */
const OWN_HOST = '10.255.0.1';

async function startOutbox(primary: Machine) {
  const server = await OwnDatabase.start('postgresql');
  const database = await server.createOutbox();
  const door = createServer(outer => {
    const inner = connectTcp(server.port, '127.0.0.1');
    for (const socket of [outer, inner])
      socket.on('error', () => {}).on('close', () => [outer.destroy(), inner.destroy()]);
    outer.pipe(inner).pipe(outer);
  }).listen(server.port, OWN_HOST);
  const value = {
    'src-uri': server.readerUri.replace('127.0.0.1', OWN_HOST),
    'src-table': 'warren_outbox',
    'dest-uri': 'amqp://',
  };
  const lines = `warren queues declare ${EVENTS}\nwarren shovels add outbox '${JSON.stringify(value)}'\n`;
  await type('the outbox', primary, lines, { says: /^/, variables: LOGIN });
  let rows = 0;
  return {
    /** Inserts rows during the work. All of them must reach the cluster once. */
    async during(what: string, cluster: Machine, work: () => Promise<void>): Promise<void> {
      const inserted: string[] = [];
      let isOver = false;
      const insert = async (): Promise<void> => {
        while (!isOver) {
          inserted.push(String(++rows));
          await database.query(
            `INSERT INTO warren_outbox (routing_key, body) SELECT '${EVENTS}', '${rows}' FROM pg_sleep(0.05)`,
          );
        }
      };
      await Promise.all([work().finally(() => (isOver = true)), insert()]);
      await eventually(
        'the outbox to be empty',
        async () => (await database.query('SELECT id FROM warren_outbox')).rows.length === 0,
      );
      await take(`${what}, rows of the outbox`, cluster, EVENTS, inserted);
    },
    async stop(): Promise<void> {
      door.close();
      await database.close();
      await server.stop();
    },
  };
}
type Outbox = Awaited<ReturnType<typeof startOutbox>>;

// ---- Machines ----

const peersOf = (nodes: readonly Machine[]): string =>
  `peers: ${nodes.map(({ name, host }) => `${name}=${host}:25672`).join(', ')}`;
const written = (yaml: string): string => `cat >/etc/warren/warren.yaml <<END\n${yaml}\nEND\n`;
const member = ({ name }: Machine, peers: readonly Machine[], dataDir = DATA): string =>
  written(`nodeName: ${name}\ndataDir: ${dataDir}\nlisten: { host: 0.0.0.0 }\ndefaultUser: admin\n${peersOf(peers)}`);

async function install(machine: Machine, configuration: string): Promise<void> {
  await machine.booted();
  const variables = `WARREN_SECRET=a-secret-of-both-sites\nWARREN_DEFAULT_PASSWORD=${PASSWORD}`;
  const configured = `${configuration}echo '${variables}' >/etc/warren/environment\nsystemctl`;
  await machine.run(`cd /files\n${sample('install', 'Debian and Ubuntu').replace('systemctl', configured)}`);
}

let directories = 0;
/** Makes a node of the former primary a standby, as "After a failover or switchover" says. Returns its new data directory. */
async function follow(machine: Machine, primary: Machine): Promise<string> {
  const dataDir = `${DATA}-${++directories}`;
  const listen = `listen: { host: 0.0.0.0, clusterAddress: "${machine.host}:25672" }`;
  const yaml = `nodeName: ${machine.name}\ndataDir: ${dataDir}\nstandby: true\nstandbyBehindMs: 1h\n${listen}`;
  await machine.run(`${written(`${yaml}\n${peersOf([primary])}`)}systemctl restart warren`);
  await followed(primary);
  return dataDir;
}

const stop = (...machines: readonly Machine[]) => Promise.all(machines.map(one => one.run('systemctl stop warren')));

// ---- Recipes ----

async function rehearse(primary: Machine, standby: Machine): Promise<void> {
  for (const round of [1, 2]) {
    await publish(primary);
    await followed(primary);
    const says = new RegExp(`is a copy of the cluster[\\s\\S]*${QUEUE} .*\\b${confirmed.size}\\b`);
    await type(`rehearsal ${round}`, standby, sample('standby', 'Rehearse a failover'), { says, variables: LOGIN });
    await type(`deletion of copy ${round}`, standby, sample('standby', 'Rehearse a failover 2'), { says: /^$/ });
    await count(`rehearsal ${round}`, primary);
  }
}

let payments = 0;
/** Publishes payments with ids and groups, and returns their bodies. */
function pay({ host }: Machine): Promise<string[]> {
  const bodies = Array.from({ length: BATCH }, () => `payment-${++payments}`);
  return withChannel(host, async channel => {
    for (const [i, body] of bodies.entries())
      channel.sendToQueue(PAYMENTS, Buffer.from(body), { messageId: body, headers: { customer: `${i % 10}` } });
    await channel.waitForConfirms();
    return bodies;
  });
}

/** Types a recipe twice that backs up a directory and restores the payments. Its directory must keep its bytes. */
async function rescue(what: string, machine: Machine, recipe: string, variables: Expected['variables']): Promise<void> {
  const [command, directory] = /^warren backup .*--from-directory (\S+).*$/m.exec(recipe)!;
  const sums = `find ${directory} -printf '%p %s %T@\\n' -type f -exec sha256sum {} ';'`;
  const lines = recipe.replace(command, () => `${sums} >sums\n${command}\n${sums} | cmp - sums`);
  const answers = [new RegExp(`^${BATCH} messages of`, 'm'), new RegExp(`^${BATCH} messages skipped`, 'm')];
  for (const [i, says] of answers.entries())
    await type(`${what} ${i + 1}`, machine, lines, { says, variables: { ...LOGIN, ...variables } });
}

/** A broken worker acknowledges payments. The queue has the settings of docs/use/connect.md. */
async function recoverQueue(primary: Machine, standby: Machine, outbox: Outbox): Promise<void> {
  const declaration = sample('connect', 'The queue', 'use').replace('declare jobs', `declare ${PAYMENTS}`);
  await type('the queue', primary, declaration, { says: /^/, variables: LOGIN });
  const paid = await pay(primary);
  const before = await followed(primary, POINTS_APART_MS);
  await take('the broken worker', primary, PAYMENTS, paid);
  await followed(primary);
  const recipe = sample('standby', 'Recover a single queue').replace(TIME, before);
  const says = new RegExp(`^${BATCH} messages left out`, 'm');
  await type('one queue without its ended jobs', standby, recipe, { says, variables: LOGIN });
  const withEnded = recipe.replace(/^warren restore .*$/m, '$& --all-states');
  await outbox.during('one queue', primary, () => rescue('one queue', standby, withEnded, {}));
  await take('one queue', primary, PAYMENTS, paid);
}

/** The new primary has lost the payments that the directory of the former one still has. */
async function readOldDirectory(former: Machine, primary: Machine, paid: readonly string[], outbox: Outbox) {
  await take('the loss', primary, PAYMENTS, paid);
  await former.run(`cp -a ${DATA} /var/lib/warren/old`);
  const recipe = sample('recovery', 'Get messages from an old data directory');
  const variables = { WARREN_ADDRESS: `${primary.host}:7672` };
  await outbox.during('old directory', primary, () => rescue('old directory', former, recipe, variables));
  await take('old directory', primary, PAYMENTS, paid);
  await type('the end of the outbox', primary, 'warren shovels delete outbox\n', { says: /^/, variables: LOGIN });
}

/** A client publishes until its connection is closed. */
async function switchOver(what: string, primary: Machine, standby: Machine): Promise<void> {
  await followed(primary);
  const publishing = withChannel(primary.host, async channel => {
    for (;;) await publishOne(channel);
  }).catch(() => {});
  const lines = sample('standby', 'Switchover').replace('madrid-1', standby.name);
  await type(`${what} 1`, primary, lines, { says: /has everything, and is promoted/, variables: LOGIN });
  await publishing;
  await eventually('the primary to end', async () =>
    (await primary.run('journalctl -u warren --no-pager -n 20')).includes('must not be used again'),
  );
  await type(`${what} 2`, primary, lines, { says: /no node answers/, refused: 1, variables: LOGIN });
  await count(what, standby);
}

async function failOver(primary: Machine, standby: Machine): Promise<void> {
  await publish(primary);
  await followed(primary);
  await stop(primary);
  for (const [i, says] of [/continues the cluster/, /is already promoted/].entries()) {
    await type(`failover ${i + 1}`, standby, sample('standby', 'Failover'), { says });
    await count(`failover ${i + 1}`, standby);
    await publish(standby);
  }
}

async function returnToEarlierTime(primary: Machine, standby: Machine): Promise<void> {
  const lines = await mistake(primary, 'Point-in-time recovery');
  await stop(primary);
  for (const [i, says] of [/continues the cluster/, /is already promoted/].entries()) {
    await type(`earlier time ${i + 1}`, standby, lines, { says, refused: 2 * i });
    await count(`earlier time ${i + 1}`, standby);
    await publish(standby);
  }
}

/** Only the service has the second secret, and the shell repeats the secret of the copy. */
async function refuseCopyWithSecondSecret(machine: Machine): Promise<void> {
  const secret = 'the-secret-of-the-copy';
  const lines = `cp /etc/warren/environment variables
sed -i s/WARREN_SECRET=/WARREN_SECOND_SECRET=/ /etc/warren/environment
echo 'secret: ${secret}' >second-secret.yaml
warren cluster failover --config second-secret.yaml --at ${TIME} --old-site-is-cut-off
cp variables /etc/warren/environment
`;
  const expected = { says: /WARREN_SECOND_SECRET adds to/, refused: 1, variables: { WARREN_SECRET: secret } };
  await type('a copy with a second secret', machine, lines, expected);
}

async function recover(site: readonly Machine[], dataDir: string): Promise<void> {
  const [survivor, ...others] = site as [Machine, ...Machine[]];
  const startEmpty = () =>
    Promise.all(others.map(one => one.run(`systemctl stop warren\nrm -rf ${DATA}\nsystemctl start warren`)));
  const filled = async (): Promise<void> => {
    await eventually('three members', async () => (await api<unknown[]>(survivor, 'nodes')).length === site.length);
    const { output, failed } = await survivor.type('warren cluster members --wait', LOGIN);
    if (failed.length > 0) throw new Error(output);
  };
  await survivor.run(member(survivor, site, dataDir));
  await startEmpty();
  await filled();
  const look = sample('recovery', 'Recover from the loss of a majority');
  const accept = sample('recovery', 'Recover from the loss of a majority 2');
  for (const round of [1, 2]) {
    await publish(survivor);
    // Messages that are confirmed by the two other disks alone would be lost, as the manual says.
    await eventually('the survivor to have everything', async () => {
      const { output } = await survivor.type('warren status --json', LOGIN);
      return (JSON.parse(output) as { shards: { lag: number }[] }).shards.every(({ lag }) => lag === 0);
    });
    await Promise.all(others.map(one => one.run('systemctl kill --signal KILL warren\nsystemctl stop warren')));
    await startEmpty();
    await eventually('warren status to name the remedy', async () =>
      /empty data directories[\s\S]*warren cluster recover/.test((await survivor.type('warren status', LOGIN)).output),
    );
    await stop(...site);
    // The recipe is repeated at once, and after the next loss.
    for (const time of ['', ' repeated'])
      await type(`recover ${round}${time}`, survivor, look + accept, {
        says: /Nothing was changed[\s\S]*can now continue/,
      });
    await startEmpty();
    await filled();
    await count(`recover ${round}`, others[0]!);
  }
}

async function backUpAndRestore(site: readonly Machine[]): Promise<void> {
  const machine = site[0]!;
  for (const round of [1, 2]) {
    await publish(machine);
    const says = new RegExp(`^${confirmed.size} messages`, 'm');
    await type(`backup ${round}`, machine, sample('recovery', 'Back up'), { says, variables: LOGIN });
  }
  await stop(...site);
  await Promise.all(site.map(one => one.run(`${member(one, site)}rm -rf ${DATA}\nsystemctl start warren`)));
  await withChannel(machine.host, async () => {});
  for (const [i, says] of [new RegExp(`^${confirmed.size} messages`, 'm'), /nothing was changed/].entries()) {
    await type(`restore ${i + 1}`, machine, sample('recovery', 'Restore'), { says, refused: i, variables: LOGIN });
    await count(`restore ${i + 1}`, machine);
  }
}

await runAcceptance('disaster-day', async () => {
  makeNetwork();
  const machine = (name: string, host: string): Machine => new Machine(name, host, values.system!, values.packages!);
  const site = [0, 1, 2].map(i => machine(`warren-${i}`, `10.0.0.${i + 1}`));
  const [first, madrid] = [site[0]!, machine('madrid-1', '10.9.0.1')];
  let outbox: Outbox | undefined;
  try {
    progress('installing');
    await Promise.all([
      ...site.map(one => install(one, member(one, site))),
      install(madrid, written(`${sample('standby', 'Set up')}standbyBehindMs: 1h`)),
    ]);
    await followed(first);
    outbox = await startOutbox(first);
    await outbox.during('rehearsals', first, () => rehearse(first, madrid));
    await refuseCopyWithSecondSecret(madrid);
    await recoverQueue(first, madrid, outbox);
    const paid = await pay(first);
    await switchOver('switchover', first, madrid);
    await stop(...site);
    await readOldDirectory(first, madrid, paid, outbox);
    await follow(first, madrid);
    await switchOver('switchover back', madrid, first);
    await follow(madrid, first);
    await failOver(first, madrid);
    const dataDir = await follow(first, madrid);
    await returnToEarlierTime(madrid, first);
    await recover(site, dataDir);
    await backUpAndRestore(site);
    criteria.push(note('confirmed messages', confirmed.size));
  } catch (error) {
    criteria.push(fact('the run has finished', false, String(error)));
    for (const one of [...site, madrid]) {
      const log = await one.type('journalctl --no-pager -o cat -n 30 -u warren -u warren-copy');
      progress(`--- the log of ${one.name}\n${log.output}`);
    }
  } finally {
    await Promise.all([...site, madrid].map(one => one.remove()));
    await outbox?.stop();
  }
  return criteria;
});
