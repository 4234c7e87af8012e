// Prints and settles what arrives in the queue `hello`, with Warren's own client. Arguments: addresses of nodes.
import { connect } from 'warren-client';

const warren = await connect(process.argv.length > 2 ? process.argv.slice(2) : '127.0.0.1:7672');
const queue = await warren.queue('hello');
for await (const message of queue.consume()) {
  console.log(message.text());
  message.ack();
}
