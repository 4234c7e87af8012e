import { execFile } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { NEWEST_VERSION } from '../../src/lib/versions.ts';
import { type Criterion, fact, none, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { NightReceipts } from '../harness/load/night-receipts.ts';
import { CELERY_PACKAGE, NightShop } from '../harness/load/night-shop.ts';
import { type BuildPatch, buildCommit, makeBuild, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { OwnDatabase } from '../harness/nodes/own-database.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { HeldMemory } from '../harness/process/held-memory.ts';
import { NodeGrowth, type Sizes } from '../harness/process/node-growth.ts';
import { delay, eventually } from '../harness/waiting.ts';

/**
 * Three nodes and a standby run the shop of `night-shop.ts`. They are upgraded from the previous release, and then get a stall, a kill or a
 * restart in each minute, and a backup just before every third fault. The faults come in the same order every ten minutes, so that the sizes
 * of the nodes can be compared. One node is only stalled: a leak in a process shows there. It also serves a backup in each of the ten
 * minutes before half-time. Growth is judged from 60 minutes on.
 * They also have the job queue of `night-receipts.ts`. Half of all workers stay with the previous release.
 * Nothing else may fill the disk of the temporary folder meanwhile, or `warren status` warns of it.
 *
 *   npm run long -- night [--minutes 60] [--seed N]
 */
const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
    seed: { type: 'string', default: String(randomInt(2 ** 31)) },
  },
});
const MINUTES = Number(values.minutes);
const MINUTE_MS = 60_000;
const BACKUP_EVERY_MINUTES = 3;
const PRIMARY = ['warren-0', 'warren-1', 'warren-2'];
const STANDBY = 'warren-3';
const CLOSED_PORTS = ['metrics', 'mqtt', 'mqttWeb', 'stomp', 'stompWeb'].map(name => `  ${name}Port: off`);
/** Stalls end before a routing lease does, before a node's lease, or after it. */
const STALLS_MS = [
  [100, 2_000],
  [2_000, 5_000],
  [9_000, 15_000],
] as const;
/** A node keeps its lease for at least this long without a majority. */
const CUT_OFF_MS = 7_000;
/** Work that was in flight this long before a fault, or after its end, may be repeated. */
const NEAR_FAULT_MS = 5_000;
const MIB = 1024 * 1024;
/** These caches fill in steps, up to their limits. At their real sizes, that would look like a leak, or hide one. */
const SMALL_CACHES: readonly BuildPatch[] = [
  // A backup fills that of a shard when a node first leads it.
  { file: 'node/config/limits.ts', find: 'bodyCacheBytesMax: 4 * 1024', replace: 'bodyCacheBytesMax: 512' },
  // That of each log fills at its own pace, which can take longer than the run.
  { file: 'node/config/limits.ts', find: 'cachedBytesMax: 8 * 1024', replace: 'cachedBytesMax: 512' },
  // The slabs of a burst, such as a backup, stay for later use.
  { file: 'lib/arena.ts', find: 'SPARE_SLABS_MAX = 16', replace: 'SPARE_SLABS_MAX = 2' },
];
/** V8's young generation grows to 128 MiB, and its pages become resident in steps. That would look like a leak, too. */
const SMALL_YOUNG_GENERATION = '--max-semi-space-size=16';

/** The MiB by which a node may grow while the shop takes this number of orders. */
function allowedGrowth(orders: number): Sizes {
  // The manual's bytes for the state, result and id of a task and of a receipt, and for a waiting message.
  const memory = Math.ceil((orders * (2 * (52 + 75 + 27) + 21)) / MIB);
  // Two results and a payment, which are copied out of old segments.
  const disk = Math.ceil((orders * 768) / MIB);
  // The rest comes and goes: a second slab of 1 MiB for each log, pages that the allocator keeps, one segment, and LevelDB's log
  // with the four tables of 2 MiB that it collects before a compaction.
  return { held: memory + 8, resident: memory + 32, journal: 64 + 1, 'other files': disk + 10 };
}

const random = new SeededRandom(Number(values.seed));
const pick = <Item>(items: readonly Item[]): Item => items[random.integer(0, items.length - 1)]!;
const tell = (text: string): void => progress(`${new Date().toISOString().slice(11, 19)} ${text}`);

interface Fault {
  readonly kind: 'stall' | 'kill' | 'restart';
  readonly name: string;
}

/** The faults of one round, in a random order. */
function planRound(): Fault[] {
  const faults = [...PRIMARY, STANDBY].flatMap(name =>
    (name === lasting ? (['stall'] as const) : (['stall', 'kill', 'restart'] as const)).map(kind => ({ kind, name })),
  );
  return faults
    .map(fault => ({ fault, place: random.next() }))
    .sort((a, b) => a.place - b.place)
    .map(({ fault }) => fault);
}

const lasting = pick(PRIMARY);
const round = planRound();
const memory = new HeldMemory();
const receipts = new NightReceipts();
/** The program that each node runs from its next start on, and that of the command line. */
const programs = new Map<string, string>();
/** The times in which nodes of the primary were away. */
const outages: { readonly fromMs: number; readonly untilMs: number }[] = [];
/** The last fault of each node. */
const lastFaults = new Map<string, { readonly fromMs: number; readonly awayMs: number }>();
const backups = { complete: 0, interrupted: 0, wrong: 0 };

async function warrenAt(cluster: ServerCluster, name: string, ...words: readonly string[]): Promise<string> {
  const command = [programs.get('command')!, ...words, '--address', `127.0.0.1:${cluster.node(name).grpc}`];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, command, { timeout: 2 * MINUTE_MS });
  for (const line of stderr.match(/^(?!progress: ).+/gm) ?? []) tell(line);
  return stdout;
}

/** Waits until the standby has all that has happened until now. */
async function standbyCaughtUp(cluster: ServerCluster): Promise<void> {
  const nowMs = Date.now();
  const hasAll = async (): Promise<boolean> => {
    const [standby] = await cluster.ask(listedStandbys);
    return standby?.state === 'ready' && Date.parse(standby.has_everything_until!) > nowMs;
  };
  await eventually('the standby to catch up', hasAll, { pauseMs: 1_000 });
}

/** Returns when the nodes run again. A stall may hit further nodes of the primary. */
async function inflict(cluster: ServerCluster, { kind, name }: Fault): Promise<void> {
  const fromMs = Date.now();
  const names = kind === 'stall' ? [...new Set([name, ...pick([[], [], [pick(PRIMARY)], PRIMARY])])] : [name];
  const [leastMs, mostMs] = pick(STALLS_MS);
  const awayMs = random.integer(leastMs, mostMs);
  tell(`${kind} of ${names} for ${awayMs} ms`);
  for (const one of names) lastFaults.set(one, { fromMs, awayMs });
  if (kind === 'stall') {
    for (const one of names) cluster.kill(one, 'SIGSTOP');
    await delay(awayMs);
    for (const one of names) cluster.kill(one, 'SIGCONT');
  } else {
    await cluster.stopNode(name, kind === 'kill' ? 'SIGKILL' : 'SIGTERM');
    await delay(awayMs);
    cluster.startNode(name);
  }
  if (names.some(one => one !== STANDBY)) outages.push({ fromMs, untilMs: Date.now() });
}

/**
 * A backup has at least the payments of the orders that are a minute old. It may fail only if its own node stops, cannot be reached, or
 * loses its lease in a long stall of itself or of both other nodes.
 */
async function backUp(cluster: ServerCluster, shop: NightShop, name: string): Promise<void> {
  const file = join(cluster.directory, 'cluster.backup');
  const written = () => statSync(file, { throwIfNoEntry: false })?.mtimeMs;
  const [startMs, before, node] = [Date.now(), written(), cluster.node(name)];
  const { pid } = node;
  const payments = [...shop.committed.values()].filter(atMs => atMs < startMs - MINUTE_MS).length;
  const [outcome, text] = await warrenAt(cluster, name, 'backup', file).then(
    output => [Number.parseInt(output, 10) >= payments ? 'complete' : 'wrong', output] as const,
    ({ code, stderr }) => {
      const isHit = (one: string) => (lastFaults.get(one)?.fromMs ?? 0) >= startMs;
      const isHitLong = (one: string) => isHit(one) && lastFaults.get(one)!.awayMs > CUT_OFF_MS;
      const isSilent = isHit(name) && String(stderr).includes('no node answers');
      const isAlone = isHitLong(name) || PRIMARY.every(one => one === name || isHitLong(one));
      const isCutOff = isAlone && /the request (had no|may have taken) effect/.test(String(stderr));
      const isAway = !node.running || node.pid !== pid || isSilent || isCutOff;
      return [code === 1 && isAway && written() === before ? 'interrupted' : 'wrong', String(stderr)] as const;
    },
  );
  backups[outcome]++;
  tell(`backup through ${name} is ${outcome} after ${Date.now() - startMs} ms: ${text.trim().split('\n').at(-1)}`);
}

/**
 * The first backup of a backlog that a node leads costs it memory once, for compiled code and for pages that the allocator keeps. So the
 * lasting node serves a backup during each fault of the round before half-time. In an hour, the compared rounds come later.
 */
function backupNodeIn(minute: number): string | undefined {
  const drawn = minute % BACKUP_EVERY_MINUTES === 0 ? pick(PRIMARY) : undefined;
  return minute <= MINUTES / 2 && minute > MINUTES / 2 - round.length ? lasting : drawn;
}

/** Follows docs/operate/upgrade.md. */
async function upgrade(cluster: ServerCluster, shop: NightShop, program: string): Promise<void> {
  programs.set('command', program);
  for (const name of [STANDBY, ...PRIMARY]) {
    programs.set(name, program);
    await inflict(cluster, { kind: 'restart', name });
    if (name === STANDBY) await standbyCaughtUp(cluster);
    else {
      await cluster.serving(name);
      await warrenAt(cluster, name, 'cluster', 'members', '--wait');
    }
    if (name === PRIMARY[0]) await backUp(cluster, shop, pick(PRIMARY));
  }
  await warrenAt(cluster, pick(PRIMARY), 'cluster', 'finish-upgrade');
  tell('the upgrade is finished');
}

/** Leaves out the forecast of a full disk, which also counts what other programs write. The growth of the nodes' files has its own limits. */
async function problemsOf(cluster: ServerCluster): Promise<string[]> {
  const problems = await cluster.ask(client => client.api('GET', 'warren/attention'));
  return problems
    .filter(({ text }) => !text.startsWith('at the present rate, the disk'))
    .map(({ level, text }) => `${level}: ${text}`);
}

/** The lines of the nodes' logs that ask for an operator, and those that no logger has written. */
const loggedErrors = (cluster: ServerCluster): string[] =>
  cluster.nodes.flatMap(
    ({ name }) => readFileSync(cluster.logFile(name), 'utf8').match(/^(?!.*"level":[1-4]0\b).+/gm) ?? [],
  );

async function run(cluster: ServerCluster, shop: NightShop): Promise<Criterion[]> {
  const growth = new NodeGrowth(cluster, memory);
  const errors: string[] = [];
  const orders: number[] = [];
  const startMs = Date.now();
  for (let minute = 1, known: string[] = []; minute <= MINUTES; minute++) {
    const through = backupNodeIn(minute);
    const backup = through === undefined ? undefined : backUp(cluster, shop, through);
    await delay(random.integer(300, 1_000));
    await inflict(cluster, round[(minute - 1) % round.length]!);
    await backup;
    await delay(Math.max(0, startMs + minute * MINUTE_MS - Date.now()));
    const ended = cluster.nodes.find(({ running }) => !running);
    if (ended !== undefined) throw new Error(`${ended.name} has ended by itself`);
    const problems = await problemsOf(cluster);
    errors.push(...problems.filter(text => text.startsWith('error')));
    orders.push(shop.committed.size);
    tell(`minute ${minute}: ${orders.at(-1)} orders, ${shop.waiting.length} wait; MiB ${await growth.sample()}`);
    const shapes = problems.map(text => text.replace(/[\d,]+/g, ''));
    for (const [at, text] of problems.entries()) if (!known.includes(shapes[at]!)) tell(`  ${text}`);
    known = shapes;
  }
  const isNearFault = (atMs: number): boolean =>
    outages.some(({ fromMs, untilMs }) => atMs > fromMs - NEAR_FAULT_MS && atMs < untilMs + NEAR_FAULT_MS);
  const account = [...(await receipts.close(isNearFault, startMs)), ...(await shop.close(isNearFault))];
  await standbyCaughtUp(cluster);
  progress(await warrenAt(cluster, PRIMARY[0]!, 'status'));
  const [left, logged] = [await problemsOf(cluster), loggedErrors(cluster)];
  const slow = left.filter(text => /^\w+: node \S+ (is|was) slow because of its /.test(text));
  for (const line of logged.slice(0, 20)) progress(line);
  // From the first round of the second half to the last one. A short run compares its last two rounds, if it has them.
  const rounds = Math.floor(MINUTES / round.length);
  const distance = round.length * (rounds < 2 ? 0 : Math.max(1, Math.floor(rounds / 2) - 1));
  const allowed = MINUTES < 60 ? undefined : allowedGrowth(orders.at(-1)! - orders.at(-1 - distance)!);
  return [
    fact('the upgrade is finished', (await cluster.status()).upgrade.version === NEWEST_VERSION),
    ...account,
    note('complete backups', backups.complete),
    note('backups whose node was away', backups.interrupted),
    none('backups that failed otherwise, or lack messages', backups.wrong),
    none('errors in warren status at the end of a minute', errors.length),
    speed(none('slow nodes in warren status at the end', slow.length)),
    none('other problems in warren status at the end', left.length - slow.length),
    none('errors in the logs of the nodes', logged.length),
    ...growth.criteria(round.length, distance, allowed),
  ];
}

await runAcceptance(`a night's work in ${MINUTES} minutes (seed ${values.seed})`, async () => {
  tell(`seed ${values.seed}; after the upgrade, ${lasting} is only stalled`);
  const builds = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  process.once('exit', () => rmSync(builds, { recursive: true, force: true }));
  const root = join(builds, 'earlier');
  const earlier = buildCommit(root, PREVIOUS_RELEASE, CELERY_PACKAGE);
  const present = makeBuild(join(builds, 'present'), SMALL_CACHES);
  programs.set('command', earlier);
  const database = await OwnDatabase.start('postgresql');
  const cluster = await ServerCluster.start({
    nodesMax: 4,
    program: name => programs.get(name) ?? earlier,
    environment: {
      ...memory.environment,
      NODE_OPTIONS: `${memory.environment.NODE_OPTIONS} ${SMALL_YOUNG_GENERATION}`,
      // With these two settings, the resident size shows leaks, but not the fragmentation of V8's heap or of large blocks.
      // After a start or a backup, V8 keeps up to 35 MiB of empty pages for a time that varies.
      COLLECTED_PAGES: '1',
      // A start reads the journal into buffers of 1 MiB. Without a fixed threshold, glibc keeps a varying share of their pages (mallopt(3)).
      MALLOC_MMAP_THRESHOLD_: String(128 * 1024),
    },
    // Celery's result backend finds the HTTP API by the port of AMQP.
    configuration: ({ management }) =>
      [`  managementPort: ${management}`, ...CLOSED_PORTS, 'push: { hosts: [127.0.0.1] }'].join('\n'),
  });
  const shop = new NightShop(cluster, (...words) => warrenAt(cluster, PRIMARY[0]!, ...words));
  let hasPassed = false;
  try {
    cluster.addNode('standby: true');
    await standbyCaughtUp(cluster);
    // A worker that knows the lasting node soon stays there, and never loses its connection again.
    await shop.open(database, [{ nodes: PRIMARY, root }, { nodes: PRIMARY.filter(name => name !== lasting) }]);
    await receipts.open(cluster, PRIMARY, { earlier, present });
    tell(`the shop is open, in ${cluster.directory}; MiB are held/resident/journal/other files of each node`);
    await upgrade(cluster, shop, present);
    const criteria = await run(cluster, shop);
    hasPassed = criteria.every(({ holds }) => holds);
    return criteria;
  } finally {
    if (!hasPassed) progress(`the logs are in ${cluster.keepDirectory()}`);
    await Promise.all([shop.stop(), receipts.stop()]);
    await Promise.all([cluster.stop(), database.stop()]);
    memory.close();
  }
});
