import { type ConfirmChannel, connect } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';

/** Deletes a queue on one node while a client publishes to it on another one. */
const ROUNDS = 60;
const MESSAGES = 10;

let cluster: DevCluster;

beforeAll(async () => {
  cluster = await DevCluster.start({});
});

afterAll(() => cluster?.stop());

it('returns each mandatory message that no queue has, and never deletes messages with a queue that must be empty', async () => {
  const [publisher, owner] = await Promise.all(['warren-0', 'warren-1'].map(name => connect(cluster.url(name))));
  const publishing: ConfirmChannel = await publisher!.createConfirmChannel();
  const lost: string[] = [];
  let deletions = 0;
  // The deletion begins this many round trips before the publishes. The number follows the outcomes, so that both stay likely.
  let lead = 0;
  for (let round = 0; round < ROUNDS; round++) {
    const queue = `left-${round}`;
    const deleting = await owner!.createChannel();
    deleting.on('error', () => {});
    await deleting.assertQueue(queue, { durable: true });
    const returned = new Set<string>();
    const onReturn = ({ content }: { content: Buffer }): void => void returned.add(content.toString());
    publishing.on('return', onReturn);
    const deleted = deleting.deleteQueue(queue, { ifEmpty: true }).then(
      () => true,
      () => false,
    );
    for (let trip = 0; trip < lead; trip++) await publishing.checkExchange('amq.direct');
    const sent = Array.from({ length: MESSAGES }, (_, i) => `${round}-${i}`);
    for (const body of sent) publishing.sendToQueue(queue, Buffer.from(body), { mandatory: true, persistent: true });
    await publishing.waitForConfirms();
    const found = new Set<string>();
    lead = (await deleted) ? Math.floor(lead / 2) : lead + 1;
    if (await deleted) deletions++;
    else {
      const looking = await owner!.createChannel();
      for (;;) {
        const got = await looking.get(queue, { noAck: true });
        if (got === false) break;
        found.add(got.content.toString());
      }
      await looking.deleteQueue(queue);
    }
    lost.push(...sent.filter(body => returned.has(body) === found.has(body)));
    publishing.off('return', onReturn);
  }
  expect(lost).toEqual([]);
  expect(deletions).toBeGreaterThan(0);
  await Promise.all([publisher!.close(), owner!.close()]);
});
