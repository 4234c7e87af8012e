import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connect, type JobsOptions, RetryError } from '../../src/client/client.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';

const NODE = 'warren-0';
const LAST = { key: 'page', keepLast: true };
const NEW_SETTINGS: readonly JobsOptions[] = [
  { batches: true },
  { groupHeader: 'customer', onFailure: 'hold' },
  { keepFailed: '7D' },
  { keepFailedMax: 10 },
  { keepDone: '1D' },
];

it('rejects keepLast and the new settings, and reports pausesQueue, until the upgrade is finished', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  let program = buildCommit(directory, PREVIOUS_RELEASE);
  const cluster = await ServerCluster.start({ nodes: 1, program: () => program });
  onTestFinished(() => cluster.stop());
  const address = `127.0.0.1:${cluster.nodes[0]!.grpc}`;
  const codes: string[] = [];
  const warren = await connect(address, { onError: ({ code }) => codes.push(code) });
  onTestFinished(() => warren.close());
  const [index, calls] = [await warren.jobs('index'), await warren.jobs('calls')];
  calls.work(() => Promise.reject(new RetryError({ afterMs: 3_600_000, pausesQueue: true })));
  const call = async (): Promise<void> => {
    const job = await calls.publish({});
    await expect.poll(() => job.status()).toMatchObject({ state: 'delayed' });
  };
  const declareAll = async (): Promise<string[]> => {
    const ends = await Promise.allSettled(NEW_SETTINGS.map((settings, i) => warren.jobs(`new-${i}`, settings)));
    return [...new Set(ends.map(({ status }) => status))];
  };
  const refusals = (): number => codes.filter(code => code === 'NOT_IMPLEMENTED').length;

  await index.publish('old', { key: LAST.key });
  await expect(index.publish('new', LAST)).rejects.toMatchObject({ code: 'NOT_IMPLEMENTED' });
  await call();
  expect(await declareAll()).toEqual(['rejected']);
  await cluster.stopNode(NODE, 'SIGTERM');
  program = PROGRAM;
  cluster.startNode(NODE);
  await expect(index.publish('new', LAST)).rejects.toMatchObject({ code: 'NOT_IMPLEMENTED' });
  await call();
  expect([refusals(), await declareAll()]).toEqual([2, ['rejected']]);

  const command = (...words: string[]) => runHere([...words, '--address', address]);
  expect(await command('cluster', 'finish-upgrade')).toMatchObject({ code: 0 });
  expect(await declareAll()).toEqual(['fulfilled']);
  await index.publish('new', LAST);
  expect(await Array.fromAsync(index.list({ state: 'waiting' }), job => job.data)).toEqual(['new']);
  await call();
  await calls.publish({});
  expect([(await command('queues', 'explain', 'calls')).out, refusals()]).toEqual([
    expect.stringContaining('pausesQueue'),
    2,
  ]);
}, 300_000);
