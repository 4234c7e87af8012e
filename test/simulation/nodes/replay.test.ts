import { expect, it } from 'vitest';
import type { JsonObject } from '../../../src/broker/policies/json-value.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { historyId } from '../../../src/queue/commands/histories.ts';
import { orderTask } from '../../../src/service-definitions/task.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { upTo } from '../../harness/runs.ts';
import { ShellCluster } from './shell-cluster.ts';
import { bodiesIn, endOfTask, PLACE, taskControllers } from './task-controllers.ts';

const MESSAGES = 400;
const BODIES = Array.from({ length: MESSAGES }, (_, i) => `${i}`);

it.each([
  ['a queue', table({})],
  ['a queue with parts', table({ 'x-parts': int(3) })],
  ['a queue with parts and groups', table({ 'x-parts': int(3), 'x-group-header': text('group') })],
])('a replay into %s loses and duplicates nothing when its node is lost', async (_, settings) => {
  for (let seed = 1; seed <= upTo(3); seed++) {
    const cluster = await ShellCluster.formed({ seed });
    const client = await cluster.client('node-0');
    await client.declare('source', { arguments: table({ 'x-history-max-age': text('7D') }) });
    await client.declare('target', { arguments: settings });
    for (const body of BODIES) {
      await cluster.world.until('it may publish', () => client.connection.mayPublish);
      const headers = table({ group: text(`${Number(body) % 20}`) });
      client.publish('source', body, '', { headers: () => headers, properties: encodeProperties({ headers }) });
    }
    await cluster.world.until('all are there', () => client.unanswered === 0);
    const keepers = taskControllers(cluster);
    const { topology } = client.gateway;
    const [from, to] = ['source', 'target'].map(name => topology.queue(DEFAULT_VHOST, name)!.id);
    const order = {
      kind: 'replay',
      queue: 'source',
      to: 'target',
      user: 'guest',
      startedMs: 0,
      firstNode: cluster.idOf('node-2'),
      total: MESSAGES,
      request: {
        from: historyId(from!),
        to: to!,
        ranges: [{ first: 0, end: MESSAGES }],
        rate: 1_000,
      } as unknown as JsonObject,
    };
    await client.answer('the task is ordered', orderTask(client.gateway, PLACE, order));
    const killedAt = cluster.random.integer(1, MESSAGES - 1);
    const done = (): number => keepers.get('node-2')!.works()[0]?.row.done ?? 0;
    await cluster.world.until('a part is done', () => done() >= killedAt);
    // One leader gets nothing more of the messages that are under way.
    cluster.network.cutOneWay('node-2', 'node-1', 10_000);
    await cluster.world.run(20);
    cluster.kill('node-2', 'process');
    await cluster.world.until('the bulk operation ends', () => endOfTask(cluster) !== undefined);
    expect([seed, endOfTask(cluster)]).toMatchObject([seed, { state: 'done', done: MESSAGES }]);
    expect([seed, (await bodiesIn(cluster, 'target')).sort()]).toEqual([seed, BODIES.toSorted()]);
  }
});
