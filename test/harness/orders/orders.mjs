// The application of `npm run long -- orders` with job queues. With the argument `worker`, it runs jobs; otherwise, the requests in its input.
import { once } from 'node:events';
import { createConnection } from 'node:net';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { ODD_VALUES } from './odd-values.mjs';

const { addresses, vhost, bank, name: worker, program, queues: names } = JSON.parse(process.env.ORDERS);
const { connect, PermanentError, RetryError } = await import(
  new URL('../dist/client/client.js', pathToFileURL(program))
);
const warren = await connect(addresses, { vhost });
const queues = {};
for (const name of Object.keys(names)) queues[name] = await warren.jobs(name);

/** Calls the bank, and tells it when the call has run to its end. */
async function call(...words) {
  const socket = createConnection(bank, '127.0.0.1');
  socket.write(`${words.join(' ')}\n`);
  const [line] = await once(createInterface({ input: socket }), 'line');
  const answer = JSON.parse(line);
  await new Promise(resolve => socket.end(answer.kind === 'succeed' ? 'end\n' : '', resolve));
  return answer;
}

/** After the bank's success, only Warren's bookkeeping can fail. */
async function pay(job, ownId, by) {
  const id = job.headers['x-replayed-from']?.id ?? ownId;
  const { kind, seconds, value } = await call(`${id}#${ownId}`, by);
  await job.step('reserve', () => call(id, by, 'reserve'));
  if (kind === 'retry') throw new RetryError({ afterMs: seconds * 1_000 + 1 });
  if (kind === 'fail') throw new PermanentError('invalid IBAN');
  const way = Number(/\d+/.exec(id)) % 3;
  if (way === 1) await job.step('charge', () => call(id, by, 'charge').then(ODD_VALUES[value]));
  if (way === 2) await job.saveProgress(ODD_VALUES[value]());
  return ODD_VALUES[value]();
}

/** The loop of an application without `jobs.work`. */
async function consume(messages) {
  for await (const message of messages) {
    try {
      message.ack({ result: await pay(message, message.messageId, `${worker}/consume`) });
    } catch (reason) {
      if (reason instanceof PermanentError) message.reject({ reason });
      else message.retry({ reason, afterMs: reason.afterMs ?? 1 });
    }
  }
}

const CALLS = {
  submit: (_, [{ id, queue, countdown = 0 }]) => queues[queue].publish({}, { id, delayMs: countdown * 1_000 }),
  revoke: (id, queue) => queues[queue].job(id).cancel(),
};

if (process.argv[2] === 'worker') {
  const { slow, ...others } = queues;
  for (const jobs of Object.values(others)) jobs.work((_, job) => pay(job, job.id, worker), { concurrency: 4 });
  const messages = slow.queue.consume({ prefetch: 4 });
  for (let i = 0; i < 4; i++) void consume(messages);
  process.once('SIGTERM', () => warren.stop({ timeoutMs: 20_000 }));
} else {
  createInterface({ input: process.stdin }).on('line', async line => {
    const [number, name, ...values] = JSON.parse(line);
    const answer = await CALLS[name](...values).then(
      () => ({}),
      error => ({ error: String(error) }),
    );
    console.log(JSON.stringify([number, answer]));
  });
}
