import { expect, it } from 'vitest';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { ShellCluster } from './shell-cluster.ts';

/** More than there is room for among the dead letters of a queue. */
const FOR_GONE = 15_000;
const TTL_MS = 2_000;

it('services that share a delay queue get their messages, however many are there for one that is gone', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const client = await cluster.client('node-0');
  await client.declareExchange('due', 'direct');
  await client.declare('delays', {
    arguments: table({ 'x-message-ttl': int(TTL_MS), 'x-dead-letter-exchange': text('due') }),
  });
  await client.declareExchange('later', 'fanout');
  await client.bind('delays', 'later', '');
  await client.declare('alive');
  await client.bind('alive', 'due', 'alive');
  const publish = async (key: string, count: number): Promise<void> => {
    for (let i = 0; i < count; i++) {
      while (!client.connection.mayPublish) await world.run(10);
      client.publish(key, `${key} ${i}`, 'later');
    }
    await world.until(`messages for ${key} are confirmed`, () => client.unanswered === 0);
  };
  await publish('gone', FOR_GONE);
  await world.run(TTL_MS + 5_000);
  for (let round = 0; round < 3; round++) {
    await publish('alive', 100);
    expect(client.rejectedNumbers.size).toBe(0);
    await world.run(TTL_MS + 1_000);
    expect(await client.count('alive')).toBe(100 * (round + 1));
    await world.run(60_000);
  }
  // The service is back.
  await client.declare('gone');
  await client.bind('gone', 'due', 'gone');
  await world.run(30_000);
  expect(await client.count('gone')).toBe(FOR_GONE);
  expect(await client.count('alive')).toBe(300);
});
