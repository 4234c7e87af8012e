import { expect, it } from 'vitest';
import { ShellCluster } from './shell-cluster.ts';

/** Longer than a node without jobs needs to decide that it waits for none. */
const SYNC_MS = 1_500;

it.each(['consume', 'get'])('a stopping node begins no job whose commit was under way (%s)', async how => {
  const cluster = await ShellCluster.formed({ seed: 1 });
  const { world } = cluster;
  const [worker, other] = [await cluster.client('node-0'), await cluster.client('node-1')];
  await other.declare('jobs');
  const publish = (): void => {
    for (const body of ['first', 'second']) other.publish('jobs', body);
  };
  if (how === 'consume') await worker.consume('jobs', 1, { window: 2 });
  else publish();
  await world.run(500);
  for (const node of cluster.running()) node.diskMsMin = SYNC_MS;
  if (how === 'consume') publish();
  const got = how === 'get' && worker.session.get({ queue: 'jobs', autoAck: false, consumer: 1 });
  await world.run(100);

  const service = worker.node.broker.service!;
  expect(service.finishJobs(false)).toEqual([]);
  await world.run(4 * SYNC_MS);
  expect([service.finishJobs(false), worker.bodies]).toEqual([[], []]);
  if (got) expect(await got).toEqual({ ok: true, value: { empty: true } });
  await other.consume('jobs', 1);
  await world.run(2 * SYNC_MS);
  expect(other.received).toMatchObject(['first', 'second'].map(body => ({ body, redelivered: false })));
});
