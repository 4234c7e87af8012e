import { type ChannelModel, type ConfirmChannel, connect } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const MESSAGES = 3_000;

describe('dead letters of a cluster of three', () => {
  let cluster: DevCluster;
  const clients: ChannelModel[] = [];

  beforeAll(async () => {
    cluster = await DevCluster.start({ restartAfterMs: 500 });
  });

  afterAll(async () => {
    await Promise.allSettled(clients.map(client => client.close()));
    await cluster?.stop();
  });

  async function open(node: string): Promise<ConfirmChannel> {
    const client = await connect(cluster.url(node), { timeout: 60_000 });
    client.on('error', () => {});
    clients.push(client);
    const channel = await client.createConfirmChannel();
    channel.on('error', () => {});
    return channel;
  }

  it('that have nowhere to go are named by the status, with the reason', async () => {
    const channel = await open('warren-0');
    await channel.assertQueue('stuck', { durable: true, maxLength: 0, deadLetterExchange: 'missing' });
    channel.sendToQueue('stuck', Buffer.from('x'), { persistent: true });
    await channel.waitForConfirms();
    const stuck = await eventually('the news of it', async () => {
      const { stuckQueues } = await cluster.status('warren-2');
      return stuckQueues.length > 0 ? stuckQueues : undefined;
    });
    expect(stuck).toEqual([
      {
        vhost: '/',
        queue: 'stuck',
        exchange: 'missing',
        deadLetters: 1,
        reason: 'their exchange does not exist',
      },
    ]);
  });

  it('all arrive once while the leaders of both queues are killed', async () => {
    const channel = await open('warren-0');
    const deadLetters = { deadLetterExchange: '', deadLetterRoutingKey: 'parked' };
    await channel.assertQueue('waiting', { durable: true, messageTtl: 1_000, ...deadLetters });
    await (await open('warren-1')).assertQueue('parked', { durable: true });
    for (let i = 0; i < MESSAGES; i++) channel.sendToQueue('waiting', Buffer.from(`${i}`), { persistent: true });
    await channel.waitForConfirms();
    for (const queue of ['waiting', 'parked']) {
      const victim = await cluster.leaderOf(queue);
      cluster.kill(victim);
      await cluster.revive(victim);
      await cluster.allServing();
    }
    const reader = await open('warren-2');
    const came = new Map<string, number>();
    await reader.prefetch(500);
    await reader.consume('parked', message => {
      const body = message!.content.toString();
      came.set(body, (came.get(body) ?? 0) + 1);
      expect(message!.properties.headers?.['x-death']?.[0]).toMatchObject({ queue: 'waiting', reason: 'expired' });
      reader.ack(message!);
    });
    await eventually('all letters', async () => came.size === MESSAGES);
    expect([...came].filter(([, times]) => times !== 1)).toEqual([]);
    const { messageCount } = await reader.checkQueue('waiting');
    expect(messageCount).toBe(0);
  });
});
