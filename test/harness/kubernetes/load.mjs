// Runs in a pod with Warren's image: publishers with confirms and consumers on twelve queues, through the service, and a checker.
// GET /flowing: waits until every queue confirms, and tells the longest wait for a confirm since the last call.
// GET /pause: stops publishing. GET /end: also empties the queues, and counts.
// GET /begin-jobs: starts clients of `warren.jobs`, and AMQP workers. GET /end-jobs: stops them when their jobs are done, and counts.
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';

const { connect } = createRequire('/opt/warren/')('amqplib');
// With an authority, the load changes to TLS when the port without it is off.
const { URL: url, AUTHORITY: ca, PER_SECOND = '5' } = process.env;
const open = (address, options) => connect(`${address}?heartbeat=10`, { timeout: 3_000, ...options });
const openSecured = () =>
  open(url.replace('amqp:', 'amqps:').replace(':5672', ':5671'), { ca, servername: 'broker.example.com' });
const END_MS = Date.now() + 7_200_000;
const queues = Array.from({ length: 12 }, (_, i) => ({ name: `shop-${i}`, lastMs: Date.now(), longestMs: 0 }));
const confirmed = new Set();
const received = new Set();
let [offered, repeats, unflagged, deliveredMs, isPublishing] = [0, 0, 0, 0, true];

/** Does the work on a new connection whenever the last one has ended. */
async function keep(work, isOver = () => false) {
  while (Date.now() < END_MS && !isOver()) {
    let connection;
    try {
      connection = await (ca ? open(url).catch(openSecured) : open(url));
      const ended = new Promise((_, reject) => connection.on('error', reject).on('close', reject));
      const channel = await Promise.race([ended, connection.createConfirmChannel()]);
      await Promise.race([
        ended,
        new Promise((_, reject) => channel.on('error', reject)),
        work(channel, connection).then(() => ended),
      ]);
    } catch {
      connection?.close().catch(() => {});
    }
    await pause(250);
  }
}

for (const queue of queues) {
  void keep(async channel => {
    // A restore needs a cluster without queues.
    if (isPublishing) await channel.assertQueue(queue.name, { durable: true });
    while (isPublishing) {
      const [id, sentMs] = [String(offered++), queue.sentMs ?? Date.now()];
      // A wait lasts until the next confirm, also on a new connection.
      queue.sentMs = sentMs;
      channel.sendToQueue(queue.name, Buffer.alloc(1_024), { messageId: id, persistent: true });
      await channel.waitForConfirms();
      confirmed.add(id);
      queue.longestMs = Math.max(queue.longestMs, Date.now() - sentMs);
      [queue.sentMs, queue.lastMs] = [undefined, Date.now()];
      await pause(1_000 / Number(PER_SECOND));
    }
  });
}
/** Every second queue keeps its messages until the end, so that they have to survive everything. */
const consume = queue =>
  keep(async channel => {
    await channel.prefetch(200);
    await channel.consume(queue.name, message => {
      if (message === null) return;
      const id = message.properties.messageId;
      if (received.has(id)) message.fields.redelivered ? repeats++ : unflagged++;
      received.add(id);
      deliveredMs = Date.now();
      try {
        channel.ack(message);
      } catch {
        // The channel has closed, so the message comes again.
      }
    });
  });
for (const [i, queue] of queues.entries()) if (i % 2 === 0) void consume(queue);

/** With this many clients, the service almost certainly leads some to each node. */
const JOB_CLIENTS = 18;
const JOB_MS = 3_000;
let endJobs;

/** Each client publishes a job every second, and runs those of a queue of its own. Returns the function that ends them. */
async function beginJobs() {
  const client = await import('/opt/warren/dist/client/client.js');
  const { hostname, username: user, password } = new URL(url);
  const counts = { confirmed: 0, runs: 0, reconnects: 0, longestPublishMs: 0 };
  const done = new Set();
  const onState = state => state === 'reconnecting' && counts.reconnects++;
  let isOver = false;
  const run = async (warren, jobs) => {
    const handler = async ({ id }, { signal }) => {
      counts.runs++;
      await pause(JOB_MS, undefined, { signal });
      done.add(id);
    };
    jobs.work(handler, { concurrency: 10 });
    const published = [];
    while (!isOver) {
      const sentMs = Date.now();
      published.push(await jobs.publish({ id: offered++ }));
      counts.confirmed++;
      counts.longestPublishMs = Math.max(counts.longestPublishMs, Date.now() - sentMs);
      await pause(1_000);
    }
    // A job can run again until the broker has stored its end.
    await Promise.all(published.map(job => job.result()));
    await warren.stop();
  };
  const running = [];
  for (let i = 0; i < JOB_CLIENTS; i++) {
    const warren = await client.connect(`${hostname}:7672`, { user, password, onState });
    running.push(run(warren, await warren.jobs(`shop-jobs-${i}`)));
  }
  return async () => {
    isOver = true;
    await Promise.all(running);
    return { ...counts, lost: counts.confirmed - done.size, repeated: counts.runs - done.size };
  };
}

/** Plain AMQP workers, each with a queue of its own, to which it publishes a job every second. Returns the function that ends them. */
async function beginAmqpJobs() {
  const [sent, done] = [new Set(), new Set()];
  let [runs, connections, isOver] = [0, 0, false];
  const current = [];
  const work = async (channel, connection, i) => {
    connections++;
    current[i] = connection;
    const { queue } = await channel.assertQueue(`shop-amqp-jobs-${i}`, { durable: true });
    await channel.prefetch(5);
    await channel.consume(queue, async message => {
      if (message === null) return;
      runs++;
      await pause(JOB_MS);
      try {
        channel.ack(message);
        done.add(message.properties.messageId);
      } catch {
        // The channel has closed, so the job comes again.
      }
    });
    while (!isOver) {
      const messageId = String(offered++);
      channel.sendToQueue(queue, Buffer.alloc(0), { messageId, persistent: true });
      await channel.waitForConfirms();
      sent.add(messageId);
      await pause(1_000);
    }
  };
  let isEnded = false;
  for (let i = 0; i < JOB_CLIENTS; i++)
    void keep(
      (channel, connection) => work(channel, connection, i),
      () => isEnded,
    );
  // A worker that is still connecting cannot lose its node.
  while (connections < JOB_CLIENTS) await pause(100);
  return async () => {
    isOver = true;
    const lost = () => [...sent].filter(id => !done.has(id)).length;
    // A job whose confirm was lost runs, too.
    await pause(2 * JOB_MS);
    for (const endMs = Date.now() + 90_000; lost() > 0 && Date.now() < endMs;) await pause(1_000);
    await pause(JOB_MS);
    isEnded = true;
    await Promise.allSettled(current.map(connection => connection.close()));
    const amqpReconnects = connections - JOB_CLIENTS;
    return { amqpConfirmed: sent.size, amqpLost: lost(), amqpRepeated: runs - done.size, amqpReconnects };
  };
}

const answers = {
  '/begin-jobs': async () => {
    const ends = [await beginJobs(), await beginAmqpJobs()];
    endJobs = async () => Object.assign(...(await Promise.all(ends.map(end => end()))));
    return {};
  },
  '/end-jobs': () => endJobs(),
  '/flowing': async () => {
    const askedMs = Date.now();
    while (queues.some(({ lastMs }) => lastMs <= askedMs)) await pause(100);
    const longestWaitMs = Math.max(...queues.map(({ longestMs }) => longestMs));
    for (const queue of queues) queue.longestMs = 0;
    return { longestWaitMs };
  },
  '/pause': async () => {
    isPublishing = false;
    // The last confirms and acknowledgements reach all replicas.
    await pause(5_000);
    return {};
  },
  '/end': async () => {
    isPublishing = false;
    for (const [i, queue] of queues.entries()) if (i % 2 === 1) void consume(queue);
    const lost = () => [...confirmed].filter(id => !received.has(id)).length;
    deliveredMs = Date.now();
    do await pause(1_000);
    while (lost() > 0 && Date.now() - deliveredMs < 45_000);
    return { offered, confirmed: confirmed.size, lost: lost(), repeats, unflagged };
  },
};
createServer(async (request, response) => response.end(`${JSON.stringify(await answers[request.url]?.())}\n`)).listen(
  8080,
);
process.on('SIGTERM', () => process.exit(0));
