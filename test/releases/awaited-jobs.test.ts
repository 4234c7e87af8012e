import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connect, PermanentError } from '../../src/client/client.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';

/** The end of a job brings a short result, and the node fetches a long one. */
const RESULTS = ['short', 'long'.repeat(2_000)];
const QUEUES_MAX = 50;

it('gives each node the end of an awaited job, whether its leader has this release or the previous one', async () => {
  using builds = mkdtempDisposableSync(join(tmpdir(), 'warren-builds-'));
  const previous = buildCommit(builds.path, PREVIOUS_RELEASE);
  const cluster = await ServerCluster.start({ program: name => (name === 'warren-0' ? previous : PROGRAM) });
  onTestFinished(() => cluster.stop());
  const clients = await Promise.all(cluster.nodes.map(({ grpc }) => connect(`127.0.0.1:${grpc}`, { onError() {} })));
  for (const client of clients) onTestFinished(() => client.close());

  const leaders = new Set<string>();
  for (let i = 0; i < QUEUES_MAX && leaders.size < cluster.nodes.length; i++) {
    const queues = await Promise.all(clients.map(client => client.jobs<string | null, string>(`calls-${i}`)));
    queues[0]!.work(data => data ?? Promise.reject(new PermanentError('no data')));
    for (const queue of queues) {
      for (const result of RESULTS) expect(await (await queue.publish(result)).result()).toBe(result);
      await expect((await queue.publish(null)).result()).rejects.toThrow('no data');
    }
    leaders.add(await cluster.leaderOf(`calls-${i}`));
  }
  expect(leaders.size).toBe(cluster.nodes.length);
}, 120_000);
