import { expect, it, onTestFinished } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

it('orders queues by how long their messages have waited, and those without any last', async () => {
  const cluster = await RunningCluster.start(1);
  onTestFinished(() => cluster.stop());
  const http = new HttpTestClient(cluster.ports[0]!.management!);
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  for (const queue of ['empty', 'later', 'earlier']) await channel.assertQueue(queue);
  const sinceOf = async (queue: string): Promise<number> =>
    Date.parse((await http.get<{ waiting_since: string }>(`/api/queues/%2F/${queue}`)).waiting_since);

  for (const queue of ['earlier', 'later']) {
    cluster.clock.advance(60_000);
    const sentMs = cluster.clock.wallMs();
    channel.sendToQueue(queue, Buffer.from('hello'));
    await channel.waitForConfirms();
    // Shards keep a time every five seconds.
    await expect.poll(() => sinceOf(queue)).toBeGreaterThanOrEqual(sentMs - 6_000);
  }

  const namesBy = async (isReverse: boolean): Promise<string[]> => {
    const path = `/api/queues/%2F?sort=waiting_since&sort_reverse=${isReverse}&columns=name`;
    return (await http.get<{ name: string }[]>(path)).map(({ name }) => name);
  };
  expect(await namesBy(false)).toEqual(['earlier', 'later', 'empty']);
  expect(await namesBy(true)).toEqual(['later', 'earlier', 'empty']);
});
