import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

it('a node without a secret of 16 characters serves its clients, and neither takes nor makes calls of nodes', async () => {
  const cluster = await ServerCluster.start({ nodes: 1, nodesMax: 2 });
  onTestFinished(() => cluster.stop());
  const [primary, port] = ['warren-0', 25_672 + cluster.portOffset];
  const standby = cluster.addNode('standby: true');
  await eventually('the standby to join', async () => (await cluster.ask(listedStandbys, primary)).length === 1);
  await Promise.all([primary, standby].map(name => cluster.stopNode(name)));

  let calls = 0;
  const atStandby = createServer(socket => {
    calls++;
    socket.destroy();
  });
  await once(atStandby.listen(port + 1, '127.0.0.1'), 'listening');
  onTestFinished(() => void atStandby.close());

  const file = join(cluster.directory, `${primary}.yaml`);
  for (const secret of ['""', 'fifteen-letters']) {
    writeFileSync(file, readFileSync(file, 'utf8').replace(/^secret: .*/m, `secret: ${secret}`));
    writeFileSync(cluster.logFile(primary), '');
    cluster.startNode(primary);
    await cluster.serving(primary);
    await expect(once(connect(port, '127.0.0.1'), 'connect')).rejects.toThrow('ECONNREFUSED');
    expect(readFileSync(cluster.logFile(primary), 'utf8')).toContain(`no link to ${standby}: this node has no`);
    const { out } = await runHere(['status', '--address', `127.0.0.1:${cluster.nodes[0]!.grpc}`]);
    expect(out).toContain(
      `error: node ${primary} has no "secret" of at least 16 characters, and therefore no link to ${standby}`,
    );
    await cluster.stopNode(primary);
  }
  expect(calls).toBe(0);
});
