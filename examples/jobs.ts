// Publishes a job to the cluster of `npm start`, and prints its result. The first attempt fails.
import { connect } from 'warren-client';

const warren = await connect('127.0.0.1:7672');
const mails = await warren.jobs<{ to: string }, string>('mails', { attempts: 5, retryAfterMs: 500 });
mails.work(({ to }, { attempt }) => {
  if (attempt === 1) throw new Error('the mail server is busy'); // the job is retried
  return `sent to ${to} in attempt ${attempt}`;
});
const job = await mails.publish({ to: 'ada@example.com' }); // now on disk on two of three nodes
console.log(await job.result()); // sent to ada@example.com in attempt 2
await warren.stop();
