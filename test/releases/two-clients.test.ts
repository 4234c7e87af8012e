import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { buildCommit, clientOf, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';

let program: string;
beforeAll(() => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  program = buildCommit(directory, PREVIOUS_RELEASE);
  return () => rmSync(directory, { recursive: true, force: true });
}, 600_000);

it(`this client and that of ${PREVIOUS_RELEASE} take turns at one job, in one process and at a node of that release`, async () => {
  const cluster = await ServerCluster.start({ nodes: 1, program: () => program });
  onTestFinished(() => cluster.stop());
  const open = async (by: typeof connect) => {
    const warren = await by(`127.0.0.1:${cluster.nodes[0]!.grpc}`, { timeoutMs: 60_000 });
    onTestFinished(() => warren.close());
    return warren.jobs('shared', { retryAfterMs: 1 });
  };
  const [present, earlier] = [await open(connect), await open((await clientOf(program)).connect)];
  const job = await present.publish({ cents: 17n }, { key: 'a', delayMs: 1 });
  const due = new Date(0);

  const seen: unknown[] = [];
  for (const [turn, jobs] of [present, earlier, present].entries()) {
    for await (const message of jobs.queue.consume({ prefetch: 1 })) {
      const steps = { void: undefined, null: null, due, ...(turn > 0 && { later: null }) };
      const results: unknown[] = [];
      for (const [name, value] of Object.entries(steps))
        results.push(await message.step(name, () => (turn === (name === 'later' ? 1 : 0) ? value : 'again')));
      seen.push([message.json(), message.progress, ...results]);
      await message.saveProgress({ due, turn });
      message.retry();
      break;
    }
  }
  expect(seen).toStrictEqual([
    [{ cents: 17n }, undefined, undefined, null, due],
    [{ cents: 17 }, { due: due.toJSON(), turn: 0 }, null, null, due.toJSON(), null],
    [{ cents: 17n }, { due: due.toJSON(), turn: 1 }, undefined, null, due, null],
  ]);
  present.work((_, { progress }) => progress);
  expect(await job.result()).toEqual({ due: due.toJSON(), turn: 2 });
});

it(`the client of ${PREVIOUS_RELEASE} shares keys with this one at a node of this release`, async () => {
  const cluster = await ServerCluster.start({ nodes: 1 });
  onTestFinished(() => cluster.stop());
  const open = async (by: typeof connect) => {
    const warren = await by(`127.0.0.1:${cluster.nodes[0]!.grpc}`, { timeoutMs: 60_000 });
    onTestFinished(() => warren.close());
    return warren.jobs('keyed');
  };
  const [present, earlier] = [await open(connect), await open((await clientOf(program)).connect)];
  const ids = new Set<unknown>();
  for (const [data, [publisher, worker]] of [
    [earlier, present],
    [present, earlier],
    [earlier, earlier],
  ].entries()) {
    const job = await publisher!.publish(data, { key: 'k' });
    const twins = [await earlier.publish('twin', { key: 'k' }), await present.publish('twin', { key: 'k' })];
    expect([job, ...twins].map(({ isDuplicate }) => isDuplicate)).toEqual([false, true, true]);
    const working = worker!.work((given, { id }) => ids.add(id) && given);
    expect(await Promise.all([job, ...twins].map(handle => handle.result()))).toEqual([data, data, data]);
    await working.stop();
  }
  expect(ids.size).toBe(3);
});
