import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { connect, type Warren } from '../../src/client/client.ts';
import { buildCommit } from '../harness/nodes/builds.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';

/** The last release without `delay_ms`, job queues, and the stream `Jobs`. */
const RELEASE_0_6_0 = '2de87e2a';

async function useReleasedCalls(warren: Warren, name: string): Promise<void> {
  const queue = await warren.queue(name, { track: '1h' });
  await Promise.all(['a', 'b', 'c'].map(messageId => queue.publish({ messageId }, { messageId })));
  expect(await queue.cancel('c')).toMatchObject({ state: 'cancelled', time: expect.any(Date) });
  const results = Promise.all([queue.result('a'), queue.result('b')]);
  const watch = queue.watch('a');
  expect((await watch.next()).value).toMatchObject({ state: 'waiting' });
  const messages = queue.consume();
  const held = [(await messages.next()).value!, (await messages.next()).value!];
  await held[0]!.saveProgress({ page: 1 }, { percent: 50 });
  expect(await queue.status('a')).toMatchObject({ state: 'running', progress: { value: { page: 1 }, percent: 50 } });
  for (const message of held) message.ack({ result: message.json<object>() });
  expect(await results).toEqual([{ messageId: 'a' }, { messageId: 'b' }]);
  const states: string[] = [];
  for await (const { state } of watch) states.push(state);
  expect(states.at(-1)).toBe('done');
  await messages.close();
}

it('works with nodes of 0.6.0 and through their upgrade, as does the client of 0.6.0', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  let program = buildCommit(directory, RELEASE_0_6_0);
  const cluster = await ServerCluster.start({ nodes: 1, program: () => program });
  onTestFinished(() => cluster.stop());
  const address = `127.0.0.1:${cluster.nodes[0]!.grpc}`;
  const warren = await connect(address, { onError() {} });
  onTestFinished(() => warren.close());
  await useReleasedCalls(warren, 'new-client');
  const queue = warren.existingQueue('new-client');
  await expect(queue.publish('early', { delayMs: 60_000 })).rejects.toThrow('delayMs needs');
  expect(await queue.count()).toMatchObject({ messages: 0 });
  await expect(warren.jobs('jobs')).rejects.toThrow('0.7.0');
  await queue.publish('kept', { messageId: 'kept' });
  const waited = queue.result('kept').catch(String);

  program = PROGRAM;
  await cluster.stopNode('warren-0', 'SIGTERM');
  cluster.startNode('warren-0');
  await cluster.allServing();
  await queue.cancel('kept');
  expect(await waited).toContain('is cancelled');
  await warren.jobs('jobs');
  const earlier: Warren = await (await import(pathToFileURL(join(directory, 'dist/client/client.js')).href)).connect(
    address,
  );
  onTestFinished(() => earlier.close());
  await useReleasedCalls(earlier, 'old-client');
});
