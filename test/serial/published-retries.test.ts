import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { expect, it, onTestFinished } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RetryingWorker } from '../harness/clients/retrying-worker.ts';
import { buildCommit, RELEASE_0_5_0 } from '../harness/nodes/builds.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';

async function clientsOf(cluster: ServerCluster) {
  const { name, management, grpc } = cluster.nodes[0]!;
  const connection = await connect(cluster.url(name), { noDelay: true });
  connection.on('error', () => {});
  const http = new HttpTestClient(management);
  const stateOf = async (id: string, method = 'GET', query = ''): Promise<string> => {
    const { json } = await http.ask(method, `/api/warren/messages/%2F/${id}${query}`);
    const { states } = json as { states: { state: string; attempts: number }[] };
    return states.map(({ state, attempts }) => `${state} ${attempts}`).join();
  };
  const warren = (...words: string[]) => runHere([...words, '--address', `127.0.0.1:${grpc}`]);
  return { worker: new RetryingWorker(await connection.createConfirmChannel()), http, stateOf, warren };
}

// Release 0.5.0 has tracked each retry under its whole id.
it('retries that release 0.5.0 has stored are found by the ids of their jobs, and run once', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  let program = buildCommit(directory, RELEASE_0_5_0);
  const cluster = await ServerCluster.start({
    nodes: 1,
    program: () => program,
    configuration: ({ management }) => `  managementPort: ${management}`,
  });
  onTestFinished(() => cluster.stop());
  const { worker: earlier } = await clientsOf(cluster);
  await earlier.channel.assertQueue('failed');
  const settings = { deadLetterExchange: '', deadLetterRoutingKey: 'failed' };
  await earlier.channel.assertQueue('jobs', { ...settings, arguments: { 'x-track': '1h', 'x-history-max-age': '1h' } });
  await earlier.publish('jobs', 'dead');
  await earlier.retry(await earlier.take('jobs'));
  await earlier.giveUp(await earlier.take('jobs'), 'raised OSError');
  for (const id of ['paid', 'cancelled', 'again']) await earlier.publish('jobs', id);
  for (let i = 0; i < 6; i++) await earlier.retry(await earlier.take('jobs'));
  // In a rolling upgrade, the first retry can go through an upgraded node, which tracks it under the id of the job.
  await earlier.channel.assertQueue('mixed', { arguments: { 'x-track': '1h' } });
  await earlier.publish('mixed', 'gap');
  const first = await earlier.take('mixed');
  await earlier.retry({ ...first, properties: { ...first.properties, messageId: 'gap#retry-1' } });

  program = PROGRAM;
  await cluster.stopNode('warren-0', 'SIGTERM');
  cluster.startNode('warren-0');
  await cluster.allServing();
  const { worker, http, stateOf, warren } = await clientsOf(cluster);
  expect(await stateOf('paid')).toBe('waiting 2');
  expect(await stateOf('gap')).toMatch(/^waiting/);
  await warren('cluster', 'finish-upgrade');
  const failed = async (): Promise<unknown> =>
    (await http.ask('POST', '/api/warren/queues/%2F/jobs/replay', { states: ['failed'], dry_run: true })).json;
  expect([await stateOf('dead'), await failed()]).toEqual([
    'failed 2',
    { messages: 1, states: { failed: 1 }, states_at: expect.any(Number), shown: expect.any(String) },
  ]);
  expect(await stateOf('cancelled', 'DELETE')).toBe('cancelled 2');
  const waited = stateOf('paid', 'GET', '?wait=30');
  await worker.finish(await worker.take('jobs'));
  expect(await waited).toBe('done 3');
  await worker.retry(await worker.take('jobs'));
  await worker.finish(await worker.take('jobs'));
  await expect.poll(() => stateOf('again')).toMatch(/^done/);
  await warren('messages', 'redrive', 'failed');
  await worker.finish(await worker.take('jobs'));
  await expect.poll(() => stateOf('dead')).toMatch(/^done/);
  expect([await failed(), await worker.channel.get('jobs')]).toEqual([
    { messages: 0, states_at: expect.any(Number), shown: expect.any(String) },
    false,
  ]);
}, 120_000);
