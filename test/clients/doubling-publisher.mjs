// Publishes messages with ids, twice, with amqplib: URLS QUEUE FIRST COUNT. What has no confirm is published again.

import { connect } from 'amqplib';

const [urls, queue, first, count] = process.argv.slice(2);
const nodes = urls.split(',');
const PART = 500;

let channel;
for (let round = 0; round < 2; round++) {
  for (let done = 0, tries = 0; done < Number(count);) {
    const size = Math.min(PART, Number(count) - done);
    try {
      channel ??= await enter(nodes[tries++ % nodes.length]);
      for (let i = 0; i < size; i++) {
        const messageId = String(Number(first) + done + i);
        channel.sendToQueue(queue, Buffer.from(messageId), { messageId, persistent: true });
      }
      await channel.waitForConfirms();
      done += size;
    } catch {
      channel = undefined;
      await new Promise(resolve => setTimeout(resolve, 100));
    }
  }
}
process.exit(0);

async function enter(url) {
  const connection = await connect(url, { timeout: 5_000 });
  connection.on('error', () => {});
  const opened = await connection.createConfirmChannel();
  opened.on('error', () => {});
  return opened;
}
