import { afterAll, beforeAll, expect, it } from 'vitest';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let there: RunningCluster;
let here: RunningCluster;
/** The old name: it leads to the one cluster, and then to the other. */
let name: { readonly amqp: CuttablePort; readonly management: CuttablePort };

beforeAll(async () => {
  there = await RunningCluster.start(1);
  here = await RunningCluster.start(1);
  name = { amqp: await CuttablePort.open(), management: await CuttablePort.open() };
});

afterAll(async () => {
  await Promise.all([there.stop(), here.stop()]);
  await Promise.all([name.amqp.close(), name.management.close()]);
});

/** What `--from` takes once the name leads to this cluster. */
function pointTo(cluster: RunningCluster): readonly string[] {
  const { amqp, management } = cluster.ports[0]!;
  const addresses = [name.amqp.leadTo(amqp), name.management.leadTo(management)];
  for (const port of [name.amqp, name.management]) {
    port.refuse();
    port.heal();
  }
  return [`amqp://guest:guest@${addresses[0]}`, '--management', `http://${addresses[1]}`];
}

const addressOf = (cluster: RunningCluster): readonly string[] => {
  const { amqp, management } = cluster.ports[0]!;
  return [`amqp://guest:guest@127.0.0.1:${amqp}`, '--management', `http://127.0.0.1:${management}`];
};

async function migrate(...words: readonly string[]): Promise<{ readonly code: number; readonly text: string }> {
  const { code, out, error } = await runWarren(here, 'migrate', ...words);
  return { code, text: out + error };
}

it('a move does not take this cluster for the old one when the old name is pointed at it', async () => {
  const client = await there.connect('guest');
  const old = await client.createConfirmChannel();
  await old.assertQueue('orders');
  for (let i = 0; i < 500; i++) old.sendToQueue('orders', Buffer.from(String(i)));
  await old.waitForConfirms();
  await client.close();

  expect((await migrate('begin', '--from', ...pointTo(there))).text).toMatch(
    /^joined 1 queue .*: clients may move now/,
  );
  pointTo(here);
  for (const step of ['status', 'finish', 'begin']) {
    expect(await migrate(step)).toEqual({
      code: 1,
      text: expect.stringMatching(/leads to this cluster itself: name the other broker by an address of its own/),
    });
  }
  // The bridge finds it out by itself, and moves nothing in a circle.
  await eventually('the bridge to refuse', async () =>
    /answers at this address, not cluster 'warren'/.test((await runWarren(here, 'shovels', 'list')).out),
  );

  expect((await migrate('begin', '--from', ...addressOf(there))).text).toMatch(/^joined 1 queue .*: clients may move/);
  expect(await migrate('finish')).toEqual({ code: 0, text: expect.stringMatching(/^moved 1 queue, now empty in/m) });
  const young = await (await here.connect('guest')).createChannel();
  expect((await young.checkQueue('orders')).messageCount).toBe(500);
});

it('a move from this cluster itself, or from another broker than the one that it began with, is refused', async () => {
  expect((await migrate('plan', '--from', ...addressOf(here))).text).toMatch(/leads to this cluster itself/);
  const third = await RunningCluster.start(1);
  expect((await migrate('begin', '--from', ...addressOf(there))).code).toBe(0);
  expect((await migrate('begin', '--from', ...addressOf(third))).text).toMatch(
    /a move from cluster '.*' \(\w+\) has begun/,
  );
  await third.stop();
});
