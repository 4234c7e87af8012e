import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { crc32 } from '../../src/lib/crc32.ts';
import { directoryFiles } from '../../src/storage/journal/disk-journal.ts';
import { segmentFile } from '../../src/storage/journal/journal-work.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { recordsOf } from '../harness/storage/segment-records.ts';

const PAGE_BYTES = 4096;
const SERVING_MS = 120_000;
const PRELOAD = ['--require', join(import.meta.dirname, '../harness/process/failing-reads.cjs')];
const folder = mkdtempSync(join(tmpdir(), 'warren-read-errors-'));
const environment = { READ_FAULTS: join(folder, 'faults.json') };

interface Fault {
  readonly path: string;
  readonly from?: number;
  readonly to?: number;
}

let cluster: ServerCluster;
/** Applies to the processes that start from now on. */
const failReads = (...faults: Fault[]): void => writeFileSync(environment.READ_FAULTS, JSON.stringify(faults));
beforeEach(() => failReads());
afterEach(() => cluster?.stop());
afterAll(() => rmSync(folder, { recursive: true }));

async function start(nodes: number): Promise<void> {
  cluster = await ServerCluster.start({ nodes, environment, nodeArguments: PRELOAD });
}

async function publish(node: string, count: number, bytes = 1_000): Promise<void> {
  const client = await connect(cluster.url(node));
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('q', { durable: true });
  for (let i = 0; i < count; i++) {
    channel.sendToQueue('q', Buffer.alloc(bytes, 1));
    await channel.waitForConfirms();
  }
  await client.close();
}

async function takeAll(node: string): Promise<number> {
  const client = await connect(cluster.url(node));
  const channel = await client.createChannel();
  let count = 0;
  while (await channel.get('q')) count++;
  await client.close();
  return count;
}

const pathOf = (node: string, ...names: string[]): string => join(cluster.dataDirectory(node), ...names);
const logOf = (node: string): string => readFileSync(cluster.logFile(node), 'utf8');

function lastPage(node: string): Fault {
  const { position } = recordsOf(directoryFiles(pathOf(node, 'journal')), segmentFile(1)).at(-1)!;
  return { path: pathOf(node, 'journal', segmentFile(1)), from: position - (position % PAGE_BYTES) };
}

const levelLogs = (node: string): Fault[] =>
  readdirSync(pathOf(node, 'level')).flatMap(name =>
    name.endsWith('.log') ? { path: pathOf(node, 'level', name) } : [],
  );

const checksums = (directory: string): string[] =>
  readdirSync(directory).map(name => `${name} ${crc32(readFileSync(join(directory, name)))}`);

function run(node: string, ...words: string[]): { readonly status: number | null; readonly stderr: string } {
  const program = join(import.meta.dirname, '../../bin/warren.js');
  const config = ['--config', join(cluster.directory, `${node}.yaml`)];
  const env = { ...process.env, ...environment };
  return spawnSync(process.execPath, [...PRELOAD, program, ...words, ...config], {
    env,
    encoding: 'utf8',
    timeout: SERVING_MS,
  });
}

const READ_ERROR = { status: 1, stderr: expect.stringContaining('EIO: i/o error, read') };

describe('a single node', () => {
  const NODE = 'warren-0';

  async function expectAll(count: number): Promise<void> {
    failReads();
    cluster.startNode(NODE);
    await cluster.allServing();
    expect(await takeAll(NODE)).toBe(count);
  }

  it('does not start or recover with read errors, and keeps its data', async () => {
    await start(1);
    await publish(NODE, 50);
    await cluster.stopNode(NODE, 'SIGTERM');
    const journal = checksums(pathOf(NODE, 'journal'));
    const level = checksums(pathOf(NODE, 'level'));
    failReads(...levelLogs(NODE));
    expect(run(NODE, 'server')).toMatchObject(READ_ERROR);
    expect(run(NODE, 'cluster', 'recover', '--accept-loss')).toMatchObject(READ_ERROR);
    expect(checksums(pathOf(NODE, 'level'))).toEqual(level);
    failReads({ path: pathOf(NODE, 'journal', 'end') });
    expect(run(NODE, 'server')).toMatchObject(READ_ERROR);
    failReads(lastPage(NODE));
    expect(run(NODE, 'server')).toMatchObject(READ_ERROR);
    for (const command of ['recover', 'take-over']) {
      expect(run(NODE, 'cluster', command)).toMatchObject(READ_ERROR);
      expect(run(NODE, 'cluster', command, '--accept-loss')).toMatchObject(READ_ERROR);
    }
    expect(checksums(pathOf(NODE, 'journal'))).toEqual(journal);
    await expectAll(50);
  });

  it('makes no backup without a message that it cannot read', async () => {
    await start(1);
    await publish(NODE, 70, 1024 * 1024);
    await cluster.stopNode(NODE, 'SIGTERM');
    failReads({ path: pathOf(NODE, 'journal', segmentFile(1)), from: 3_000_000, to: 3_000_000 + PAGE_BYTES });
    expect(run(NODE, 'cluster', 'recover')).toMatchObject(READ_ERROR);
    cluster.startNode(NODE);
    await cluster.allServing();
    const file = join(folder, 'backup');
    const { code } = await runHere(['backup', file, '--address', `127.0.0.1:${cluster.node(NODE).grpc}`]);
    expect([code === 0, existsSync(file)]).toEqual([false, false]);
    await expect.poll(() => cluster.node(NODE).running).toBe(false);
    expect(logOf(NODE)).toContain('the journal could not be read: EIO');
    await expectAll(70);
  });
});

describe('one of three nodes', () => {
  it.each([
    ['the end of its journal', (node: string) => [lastPage(node)]],
    ['its key-value store', levelLogs],
  ])('that cannot read %s exits and keeps its files, although the others run', async (_, faultsOf) => {
    await start(3);
    await publish('warren-0', 30);
    await cluster.stopNode('warren-2');
    await publish('warren-0', 3);
    await cluster.stopNode('warren-1', 'SIGTERM');
    cluster.startNode('warren-2');
    await cluster.serving('warren-2');
    const journal = checksums(pathOf('warren-1', 'journal'));
    failReads(...faultsOf('warren-1'));
    expect(run('warren-1', 'server')).toMatchObject(READ_ERROR);
    expect(checksums(pathOf('warren-1', 'journal'))).toEqual(journal);
    failReads();
    cluster.startNode('warren-1');
    await cluster.allServing();
    expect(logOf('warren-1')).not.toMatch(/damaged|set aside/);
    await cluster.stopNode('warren-0');
    expect(await takeAll('warren-1')).toBe(33);
  });
});
