import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { restoredId, restoreIds } from '../harness/load/restored-ids.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

it('refuses new ids in a queue whose ids fill the budget, says what helps, and lets other queues go on', async () => {
  // The budget for records is 60 MiB.
  const cluster = await ServerCluster.start({ nodes: 1, configuration: () => 'memoryBytesMax: 300MiB' });
  onTestFinished(() => cluster.stop());
  const address = `127.0.0.1:${cluster.nodes[0]!.grpc}`;
  const said = async (...words: string[]) => (await runHere([...words, '--address', address])).out;
  await using warren = await connect(address, { onError: () => {} });
  const [full, other] = [await warren.jobs('full'), await warren.jobs('other')];
  await restoreIds(address, 'full', 2_100_000);

  let next = 0;
  const refusal = () =>
    full.publish(1, { id: `new-${next++}` }).then(
      () => undefined,
      error => error,
    );
  expect(await eventually('a refusal', refusal)).toMatchObject({
    code: 'REJECTED',
    message: expect.stringMatching(/more memory.*cache-ttl/),
  });
  other.work(() => 'receipt');
  expect(await (await other.publish(1, { id: 'pay' })).result()).toBe('receipt');
  const accepted = [await full.publish(1, { id: restoredId(0) }), await full.publish(1)];
  expect(accepted.map(({ isDuplicate }) => isDuplicate)).toEqual([true, false]);
  expect(await said('status')).toMatch(/queue full refuses jobs with new ids[\s\S]*cache-ttl to\s+7\d{7}/);
  expect(await said('cluster', 'finish-upgrade')).toMatch(/^queue full refuses .*\nqueue other .* which fits\n$/);

  await warren.jobs('full', { cacheTtlMs: 3_600_000 });
  await eventually('room for new ids', async () => (await refusal()) === undefined);
});

it('finish-upgrade names a node whose forecast for the ids is missing', async () => {
  const cluster = await ServerCluster.start({ nodes: 3 });
  onTestFinished(() => cluster.stop());
  const finish = () => runHere(['cluster', 'finish-upgrade', '--address', `127.0.0.1:${cluster.nodes[0]!.grpc}`]);
  expect(await finish()).toMatchObject({ code: 0, out: '' });
  await cluster.stopNode('warren-2', 'SIGTERM');
  expect((await finish()).out).toMatch(/^node warren-2 does not answer, so it is unknown whether the ids fit[^\n]*\n$/);
});
