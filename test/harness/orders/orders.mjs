// The application of `npm run long -- orders` with job queues. With the argument `worker`, it runs jobs; otherwise, the requests in its input.
import { once } from 'node:events';
import { createConnection } from 'node:net';
import { createInterface } from 'node:readline';
import { connect, PermanentError, RetryError } from 'warren/client';

const { addresses, vhost, bank, name: worker, queues: names } = JSON.parse(process.env.ORDERS);
const warren = await connect(addresses, { vhost });
const queues = {};
for (const name of Object.keys(names)) queues[name] = await warren.jobs(name);

/** Calls the bank, and tells it when the attempt has run to its end. */
async function step(_, job) {
  const socket = createConnection(bank, '127.0.0.1');
  socket.write(`${job.id} ${worker}\n`);
  const [line] = await once(createInterface({ input: socket }), 'line');
  const { kind, seconds } = JSON.parse(line);
  await new Promise(resolve => socket.end(kind === 'succeed' ? 'end\n' : '', resolve));
  if (kind === 'retry') throw new RetryError({ afterMs: seconds * 1_000 + 1 });
  if (kind === 'fail') throw new PermanentError('invalid IBAN');
}

const CALLS = {
  submit: (_, [{ id, queue, countdown = 0 }]) => queues[queue].publish({}, { id, delayMs: countdown * 1_000 }),
  revoke: (id, queue) => queues[queue].job(id).cancel(),
};

if (process.argv[2] === 'worker') {
  for (const jobs of Object.values(queues)) jobs.work(step, { concurrency: 4 });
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
