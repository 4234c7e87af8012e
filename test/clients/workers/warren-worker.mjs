// Jobs with warren-client as it comes.

import { connect } from 'warren-client';
import { runWorker } from './node-worker.mjs';

await runWorker(async url => {
  const client = await connect(url);
  return {
    publish: async (queue, body) => (await client.existingQueue(queue)).publish(body),
    work: async (queue, prefetch, done) => {
      const messages = (await client.existingQueue(queue)).consume({ prefetch });
      const worker = (async () => {
        for await (const message of messages) {
          message.ack();
          done();
        }
      })();
      return async () => {
        await messages.return();
        await worker;
      };
    },
    close: () => client.close(),
  };
});
