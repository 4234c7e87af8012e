// Publishes ten messages with Warren's own client and waits for their confirms. Arguments: addresses of nodes.
import { connect } from 'warren-client';

const warren = await connect(process.argv.length > 2 ? process.argv.slice(2) : '127.0.0.1:7672');
const queue = await warren.queue('hello');
for (let i = 1; i <= 10; i++) await queue.publish(`message ${i}`);
console.log('all confirmed');
await warren.close();
