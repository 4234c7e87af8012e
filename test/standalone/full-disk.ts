import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { connect } from 'amqplib';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { below, type Criterion, fact, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { type BulkPublished, consumeInBulk, publishInBulk } from '../harness/load/bulk.ts';
import { SmallDisks } from '../harness/nodes/small-disks.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * Publishes until the disks are full. Nodes must stay up and hold publishes back; settling goes on, nothing confirmed
 * is lost, and publishing goes on when there is room again. Needs root, for the file systems.
 *
 *   npm run long -- full-disk [--standby]
 *
 * With `--standby`, only the disk of a standby is full: no publisher notices it, and the standby follows again when there is room.
 */
const { values } = parseArgs({ options: { standby: { type: 'boolean', default: false } } });
const DISK_BYTES = 768 * 1024 * 1024;
/** A file takes this much more space on the standby's disk, until the operator makes room for the whole backlog. */
const ADDED_BYTES = 1.5 * DISK_BYTES;
const FULL_BYTES = 4 * 1024 * 1024;
const BODY_BYTES = 16 * 1024;
const QUEUE = 'filling';
/** Cleaning waits for checkpoints, which idle groups take once a minute. */
const ROOM_MAX_MS = 120_000;
/** A standby that is less behind follows the cluster. */
const FOLLOWS_MS = 3_000;
const CONFIRM_MS_MAX = 5_000;

const directory = mkdtempSync(join(tmpdir(), 'warren-disks-'));
const disks = new SmallDisks(directory, DISK_BYTES + (values.standby ? ADDED_BYTES : 0));

await runAcceptance('full disk', async () => {
  const names = values.standby ? ['warren-1'] : ['warren-0', 'warren-1', 'warren-2'];
  const points = new Map(names.map(name => [name, disks.mount(name)]));
  const size = values.standby ? { nodes: 1, nodesMax: 2 } : {};
  const cluster = await ServerCluster.start({
    ...size,
    dataDirectory: name => join(points.get(name) ?? directory, name),
  });
  try {
    return await (values.standby ? fillStandby(cluster, join(points.get('warren-1')!, 'ballast')) : fill(cluster));
  } finally {
    await cluster.stop();
    disks.unmount();
    rmSync(directory, { recursive: true, force: true });
  }
});

async function fill(cluster: ServerCluster): Promise<Criterion[]> {
  const [first, second] = cluster.nodes;
  const count = Math.ceil((2 * DISK_BYTES) / BODY_BYTES);
  const published = await publishInBulk(cluster.url(first!.name), {
    queue: QUEUE,
    count,
    bodyBytes: BODY_BYTES,
    timeoutMs: 10_000,
  });
  progress(`${published.confirmed} of ${published.sent} confirmed when publishing stopped`);
  const alive = cluster.nodes.filter(({ running }) => running).length;
  const isAlarmed = (await cluster.status()).nodes.some(node => (node as { diskAlarm?: boolean }).diskAlarm === true);

  progress('consuming');
  const { numbers, inOrder } = await consumeInBulk(cluster.url(second!.name), QUEUE, published.sent);
  const lost = lostOf(published, numbers);
  const roomMs = await untilPublishesGoOn(cluster.url(first!.name));
  return [
    fact('publishing stopped before everything was sent', published.confirmed < count),
    note('confirmed', published.confirmed),
    fact('an alarm is shown', isAlarmed),
    fact('all nodes stayed up', alive === cluster.nodes.length, String(alive)),
    none('confirmed and lost', lost),
    fact('consumed in order', inOrder),
    below('publishing went on after', roomMs, ROOM_MAX_MS, ' ms'),
    fact(
      'all nodes are up at the end',
      cluster.nodes.every(({ running }) => running),
    ),
  ];
}

async function fillStandby(cluster: ServerCluster, ballast: string): Promise<Criterion[]> {
  execFileSync('fallocate', ['--length', String(ADDED_BYTES), ballast]);
  const site = cluster.nodes[0]!.name;
  const standby = cluster.addNode('standby: true');
  const behindMs = async (): Promise<number> => {
    const [row] = await cluster.ask(listedStandbys, site);
    return row?.state === 'ready' ? row.behind_ms : Number.POSITIVE_INFINITY;
  };
  const follows = async (): Promise<boolean> => (await behindMs()) < FOLLOWS_MS;
  await eventually('the standby to follow', follows);
  const count = Math.ceil((1.5 * DISK_BYTES) / BODY_BYTES);
  let longestMs = 0;
  let lastMs = nowMs();
  const confirmed = (): void => {
    longestMs = Math.max(longestMs, nowMs() - lastMs);
    lastMs = nowMs();
  };
  const published = await publishInBulk(cluster.url(site), { queue: QUEUE, count, bodyBytes: BODY_BYTES, confirmed });
  await eventually("the standby's disk to be reported", async () => {
    const problems = await cluster.ask(client => client.api('GET', 'warren/attention'), site);
    return problems.some(({ text }) => text === `standby ${standby} has little disk space left`);
  });
  await eventually("the standby's disk to be full", () => {
    const { bavail, bsize } = statfsSync(ballast);
    return bavail * bsize < FULL_BYTES;
  });
  progress('the standby is full');
  const fullMs = await behindMs();
  const { numbers } = await consumeInBulk(cluster.url(site), QUEUE, count);
  rmSync(ballast);
  const roomMs = nowMs();
  await eventually('the standby to follow again', follows);
  return [
    note('messages', count),
    none('not confirmed', count - published.confirmed),
    none('not consumed', count - numbers.length),
    below('longest time without a confirm', longestMs, CONFIRM_MS_MAX, ' ms'),
    fact('the standby could not follow', fullMs > FOLLOWS_MS, `${fullMs} ms behind`),
    below('it follows again after', nowMs() - roomMs, ROOM_MAX_MS, ' ms'),
    fact('it has not ended', cluster.node(standby).running),
  ];
}

function lostOf({ sent, confirmed, confirmedNumbers }: BulkPublished, consumed: Uint32Array): number {
  const seen = new Set(consumed);
  if (confirmedNumbers === undefined) return confirmed === sent ? sent - seen.size : 0;
  return [...confirmedNumbers].filter(number => !seen.has(number)).length;
}

/** Infinity when they do not. */
async function untilPublishesGoOn(url: string): Promise<number> {
  const startMs = nowMs();
  const isConfirmed = async (): Promise<boolean> => {
    const client = await connect(url, { timeout: 5_000 });
    client.on('error', () => {});
    const channel = await client.createConfirmChannel();
    channel.sendToQueue(QUEUE, Buffer.alloc(BODY_BYTES), { persistent: true });
    const confirmed = await Promise.race([channel.waitForConfirms().then(() => true), delay(5_000, false)]);
    // Closing would wait for a broker that holds publishes back.
    void client.close().catch(() => {});
    return confirmed;
  };
  try {
    await eventually('a publish to be confirmed again', isConfirmed);
    return nowMs() - startMs;
  } catch (error) {
    progress(String(error));
    return Infinity;
  }
}
