import { spawnSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, statfsSync, statSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { below, type Criterion, fact, none, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { consumeInBulk, publishInBulk } from '../harness/load/bulk.ts';
import { checkHistory } from '../harness/load/history-checker.ts';
import { LoadedQueue } from '../harness/load/loaded-queue.ts';
import { SmallDisks } from '../harness/nodes/small-disks.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * Another program takes the last byte of a node's file system at once, then of all three, while messages flow: no alarm
 * can come in time. Publishes wait, a backlog can be consumed, a node that is killed meanwhile comes back, and
 * everything goes on when the room is there again. It takes the freed reserves only after the backlog is consumed. Needs root, for the
 * file systems.
 *
 *   npm run long -- taken-disk [--backlog 20000]
 */
const { values } = parseArgs({ options: { backlog: { type: 'string', default: '20000' } } });
const DISK_BYTES = 1024 * 1024 * 1024;
const BACKLOG = Number(values.backlog);
const BODY_BYTES = 16 * 1024;
const TAKEN = 'taken';
const FULL_MS = 8_000;
const GOES_ON_MAX_MS = 10_000;
const CONSUMED_MAX_MS = 180_000;
/** As in docs/develop/data-layout.md. */
const RESERVE_BYTES = 40 * 1024 * 1024;

const directory = mkdtempSync(join(tmpdir(), 'warren-taken-'));
const disks = new SmallDisks(directory, DISK_BYTES);

await runAcceptance('disk taken by another program', async () => {
  const points = new Map(['warren-0', 'warren-1', 'warren-2'].map(name => [name, disks.mount(name)]));
  const cluster = await ServerCluster.start({ dataDirectory: name => join(points.get(name)!, 'data') });
  try {
    return await take(cluster, points);
  } finally {
    await cluster.stop();
    disks.unmount();
    rmSync(directory, { recursive: true, force: true });
  }
});

async function take(cluster: ServerCluster, points: ReadonlyMap<string, string>): Promise<Criterion[]> {
  const [first, second, third] = cluster.nodes;
  const { confirmed } = await publishInBulk(cluster.url(first!.name), {
    queue: 'backlog',
    count: BACKLOG,
    bodyBytes: BODY_BYTES,
  });
  const load = await LoadedQueue.start(cluster, { queue: 'others', perSecond: 300, bodyBytes: 1024, prefetch: 100 });
  const takeDisks = async (names: readonly string[]): Promise<void> => {
    const hasReserve = (name: string): boolean =>
      statSync(join(points.get(name)!, 'data/reserve')).size === RESERVE_BYTES;
    await eventually('the reserves to be written', () => names.every(hasReserve));
    for (const name of names) {
      // A running node would free its reserve before the last byte is taken.
      cluster.kill(name, 'SIGSTOP');
      fill(points.get(name)!);
      cluster.kill(name, 'SIGCONT');
    }
  };
  const release = (): void => {
    for (const point of points.values()) rmSync(join(point, TAKEN), { force: true });
  };
  const consume = (name: string, count: number) =>
    Promise.race([
      consumeInBulk(cluster.url(name), 'backlog', count, 15_000),
      delay(CONSUMED_MAX_MS, undefined, { ref: false }).then(() => Promise.reject(new Error('the consumer hangs'))),
    ]);

  progress('taking the disk of one node');
  await takeDisks([first!.name]);
  await delay(FULL_MS);
  const confirmsWhileOneIsFull = await confirmedWithin(load, 2_000);
  const some = await consume(second!.name, BACKLOG / 10);
  release();
  const oneGoesOnMs = await untilConfirmed(load);
  const aliveAfterOne = cluster.nodes.filter(({ running }) => running).length;

  progress('taking the disks of all');
  await takeDisks([...points.keys()]);
  await delay(FULL_MS);
  const confirmsWhileAllAreFull = await confirmedWithin(load, 2_000);
  const rest = await consume(third!.name, BACKLOG - some.numbers.length);
  progress(`${rest.numbers.length} consumed, killing a node whose disk is full`);
  await cluster.stopNode(second!.name);
  fill(points.get(second!.name)!);
  cluster.startNode(second!.name);
  const isBack = await cluster.serving(second!.name).then(
    () => true,
    () => false,
  );
  if (!isBack) {
    const { bavail, bsize } = statfsSync(points.get(second!.name)!);
    progress(`${readFileSync(cluster.logFile(second!.name), 'utf8').slice(-2_000)}${bavail * bsize} bytes are free`);
  }
  progress('taking the freed reserves');
  for (const point of points.values()) fill(point);
  await delay(FULL_MS);
  release();
  if (!isBack) {
    if (!second!.running) cluster.startNode(second!.name);
    await cluster.serving(second!.name);
  }
  const allGoOnMs = await untilConfirmed(load);
  await load.drain(30_000);
  const left = (await cluster.status()).queues?.find(({ name }) => name === 'backlog');
  const { counts } = checkHistory(load.history);
  return [
    fact('the backlog was confirmed', confirmed === BACKLOG, String(confirmed)),
    none('confirms while one disk is full', confirmsWhileOneIsFull),
    fact('consumed while one disk is full', some.numbers.length === BACKLOG / 10, String(some.numbers.length)),
    below('publishing goes on after', oneGoesOnMs, GOES_ON_MAX_MS, ' ms'),
    fact('all nodes stayed up', aliveAfterOne === cluster.nodes.length, String(aliveAfterOne)),
    none('confirms while all disks are full', confirmsWhileAllAreFull),
    fact(
      'consumed while all disks are full',
      rest.numbers.length === BACKLOG - some.numbers.length,
      String(rest.numbers.length),
    ),
    fact('all consumed in order', some.inOrder && rest.inOrder),
    none('left of the backlog', (left?.ready ?? 0) + (left?.unacked ?? 0)),
    fact('a node came back with its disk full', isBack),
    below('publishing goes on after', allGoOnMs, GOES_ON_MAX_MS, ' ms'),
    none(
      'violations of promises',
      Object.values(counts).reduce((sum, count) => sum + count, 0),
    ),
  ];
}

/** Allocates most of the free space, which is fast, and writes until nothing fits any more. */
function fill(point: string): void {
  const file = join(point, TAKEN);
  const descriptor = openSync(file, 'a');
  const { bavail, bsize } = statfsSync(point);
  let bytes = 1024 * 1024;
  const most = bavail * bsize - 2 * bytes;
  // It fails if a running node writes meanwhile; the loop takes the rest.
  if (most > 0) spawnSync('fallocate', ['--length', String(statSync(file).size + most), file]);
  while (bytes >= 512) {
    try {
      writeSync(descriptor, new Uint8Array(bytes));
    } catch {
      bytes /= 2;
    }
  }
  closeSync(descriptor);
}

function confirmedSoFar({ history }: LoadedQueue): number {
  let confirmed = 0;
  for (let i = 0; i < history.length; i++) if (history.at(i).kind === 'confirmed') confirmed++;
  return confirmed;
}

async function confirmedWithin(load: LoadedQueue, ms: number): Promise<number> {
  const before = confirmedSoFar(load);
  await delay(ms);
  return confirmedSoFar(load) - before;
}

async function untilConfirmed(load: LoadedQueue): Promise<number> {
  const startMs = nowMs();
  const before = confirmedSoFar(load);
  await eventually('a publish to be confirmed again', () => confirmedSoFar(load) > before);
  return nowMs() - startMs;
}
