// The calls of a Node.js service for its jobs, each with 200 bytes, an id, a state and a result.
// `bench/jobs/job-client.ts` starts this program, and sends it one habit after the other. Its arguments: the folder of the client, a driver,
// and the pids of the servers.
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const gc = runInNewContext('gc');

const [from, kind, pids] = process.argv.slice(2);
/** The time of the current habit. */
let seconds;
const data = { order: 4711, text: 'x'.repeat(200) };
const FINAL = 'final';
function* copies(count) {
  for (let i = 0; i < count; i++) yield data;
}
/** The CPU time of the servers and of their children, running or ended. */
function serverUs() {
  const servers = pids.split(',');
  const ticks = execFileSync('sh', ['-c', 'cat /proc/[0-9]*/stat 2>/dev/null || true'], { encoding: 'utf8' })
    .split('\n')
    .map(line => [line.split(' ')[0], ...line.slice(line.lastIndexOf(') ') + 2).split(' ')])
    .filter(([pid, , parent]) => servers.includes(pid) || servers.includes(parent))
    .flatMap(fields => fields.slice(12, 16));
  return ticks.reduce((sum, tick) => sum + tick * 1e4, 0);
}

/**
 * On PostgreSQL, BullMQ reads events in the order of their numbers, and so skips one whose transaction commits after a later one. A wait for
 * that event never ends, unless it begins again.
 */
async function finished(job, events, withinMs) {
  try {
    return await job.waitUntilFinished(events, withinMs);
  } catch (error) {
    if (!error.message.includes('timed out')) throw error;
    repeatedWaits++;
    return finished(job, events, withinMs);
  }
}
let repeatedWaits = 0;

const DRIVERS = {
  async warren() {
    const { connect } = await import(`${from}/dist/client/client.js`);
    return async ({ address, queue: name, habit }) => {
      const warren = await connect(address);
      const hasBatches = ['batch', 'parts'].includes(habit);
      const jobs = await warren.jobs(name, { attempts: 5, ...(hasBatches && { batches: true }) });
      const parents = hasBatches ? await warren.jobs(`${name}-parents`) : undefined;
      const parent = parents?.work((count, job) => job.batch(jobs, copies(count), { name: FINAL }));
      return {
        addAll: count => jobs.publishAll(copies(count)),
        addBatch: count => parents.publish(count),
        results: job => Array.fromAsync(job.partResults()),
        add: delayMs => jobs.publish(data, { id: randomUUID(), delayMs }),
        result: job => job.result(),
        status: job => job.status(),
        work: (run, concurrency) => jobs.work(run, { concurrency }),
        async remove() {
          await parent?.stop();
          await Promise.all([jobs, parents].flatMap(one => [one?.queue.delete(), one?.failed.delete()]));
          await warren.close();
        },
        close: () => warren.close(),
      };
    };
  },
  async postgresql() {
    const require = createRequire(`${from}/`);
    const { createPostgresBackend, runMigrations, withBackend } = require('bullmq');
    const urlOf = ({ address }) => `postgres://postgres@${address}/postgres`;
    // As BullMQ's guide says, each pool has room for the calls at a time, within the server's limit.
    const poolOf = order => ({ connectionString: urlOf(order), max: Math.min(Math.max(10, order.lanes), 50) });
    const open = await DRIVERS.bullmq(withBackend(createPostgresBackend), poolOf, 1_000);
    return async order => {
      const admin = new (require('pg').Client)(urlOf(order));
      await admin.connect();
      await runMigrations(admin);
      await admin.query('VACUUM ANALYZE');
      await admin.end();
      return open(order);
    };
  },
  async bullmq({ FlowProducer, Queue, QueueEvents, Worker } = createRequire(`${from}/`)('bullmq'), poolOf, waitMs) {
    return async order => {
      const { address, queue: name, habit } = order;
      const [host, port] = address.split(':');
      const connection = poolOf?.(order) ?? { host, port: Number(port), maxRetriesPerRequest: null };
      const queue = new Queue(name, { connection, defaultJobOptions: { attempts: 5, removeOnComplete: 100_000 } });
      queue.setMaxListeners(0);
      const events = ['call', 'slow', 'void', 'waiting'].includes(habit)
        ? new QueueEvents(name, { connection })
        : undefined;
      await events?.waitUntilReady();
      const flows = habit === 'batch' ? new FlowProducer({ connection }) : undefined;
      const own = { queueName: name, data, opts: { attempts: 5, removeOnComplete: 100_000 } };
      return {
        addBatch: count =>
          flows.add({ ...own, name: FINAL, children: Array.from(copies(count), () => ({ ...own, name: 'part' })) }),
        results: async job => Object.values(await job.getChildrenValues()),
        add: delay => queue.add('job', data, { jobId: randomUUID(), delay }),
        result: job => finished(job, events, habit === 'waiting' ? undefined : waitMs),
        status: job => job.getState(),
        work(run, concurrency) {
          const worker = new Worker(name, async job => run(job.data, job), { connection, concurrency });
          return { stop: () => worker.close() };
        },
        remove: () =>
          queue.obliterate({ force: true }).then(() => Promise.all([queue.close(), events?.close(), flows?.close()])),
      };
    };
  },
};

const inLanes = (lanes, run) => Promise.all(Array.from({ length: lanes }, run));
async function repeat(lanes, step) {
  const times = [];
  const end = performance.now() + seconds * 1000;
  await inLanes(lanes, async () => {
    for (let at = performance.now(); at < end; at = performance.now()) {
      await step();
      times.push(performance.now() - at);
    }
  });
  times.sort((one, other) => one - other);
  return { count: times.length, medianMs: times[times.length >> 1] };
}
async function measured(run) {
  const [server, client, at] = [serverUs(), process.cpuUsage(), performance.now()];
  const { count, medianMs } = await run();
  const perSecond = (count * 1000) / (performance.now() - at);
  const { user, system } = process.cpuUsage(client);
  return { perSecond, medianMs, clientUs: (user + system) / count, serverUs: (serverUs() - server) / count };
}
async function addAtRate(jobs, rate) {
  const added = [];
  for (const began = performance.now(); added.length < seconds * rate; await sleep(1))
    while (added.length < ((performance.now() - began) * rate) / 1000) added.push(jobs.add());
  return { count: (await Promise.all(added)).length };
}
/** Runs this many jobs once, from their publish to the last end. `add` publishes them. Also tells by how much the live heap grows. */
async function bulk(jobs, count, add, isLast) {
  const { promise: ended, resolve: end } = Promise.withResolvers();
  let done = 0;
  const worker = jobs.work((_, job) => (isLast(job, ++done) ? end() : { order: data.order }), 100);
  const live = () => {
    gc();
    return process.memoryUsage().heapUsed;
  };
  const before = live();
  let most = before;
  const sampling = setInterval(() => {
    most = Math.max(most, live());
  }, 1000);
  const figures = await measured(async () => {
    await Promise.all([add(count), ended]);
    return { count };
  });
  clearInterval(sampling);
  return worker.stop().then(() => ({ ...figures, heapMiB: (most - before) / 2 ** 20 }));
}
const RUNS = {
  /** One batch after the other, each with this many parts, until its final job has read all results. The rate is that of the parts. */
  async batch(jobs, count) {
    let final;
    const worker = jobs.work(
      async (_, job) => (job.name === FINAL ? final.resolve(await jobs.results(job)) : { order: data.order }),
      100,
    );
    const figures = await measured(async () => {
      const batches = await repeat(1, async () => {
        final = Promise.withResolvers();
        await jobs.addBatch(count);
        if ((await final.promise).length !== count) throw new Error('results are missing');
      });
      return { ...batches, count: batches.count * count };
    });
    return worker.stop().then(() => figures);
  },
  /** Only Warren: one batch with this many parts, and as many single jobs. The heap is that of the parent and the worker together. */
  parts: (jobs, count) => bulk(jobs, count, jobs.addBatch, job => job.name === FINAL),
  singles: (jobs, count) => bulk(jobs, count, jobs.addAll, (_, done) => done === count),
  add: (jobs, lanes) => measured(() => repeat(lanes, jobs.add)),
  async work(jobs, lanes) {
    const count = Math.ceil(seconds * (lanes === 1 ? 1000 : 5000));
    let [left, done, worker] = [count, 0];
    await inLanes(100, async () => {
      while (left-- > 0) await jobs.add();
    });
    const figures = await measured(
      () =>
        new Promise(end => {
          worker = jobs.work(({ order }) => {
            if (++done === count) end({ count });
            return { order };
          }, lanes);
        }),
    );
    return worker.stop().then(() => figures);
  },
  /** A call whose job takes 25 ms. */
  slow: (jobs, lanes) => RUNS.call(jobs, lanes, data => sleep(25, data)),
  /** Calls whose jobs have no result. The worker has room for more, so its acknowledgements are not urgent. */
  async void(jobs, lanes) {
    const worker = jobs.work(() => {}, Math.max(10, lanes));
    const figures = await measured(() => repeat(lanes, async () => jobs.result(await jobs.add())));
    return worker.stop().then(() => figures);
  },
  /** Jobs without a result at this rate per second. No call waits for them. */
  async paced(jobs, rate) {
    const worker = jobs.work(() => {}, 10);
    const figures = await measured(() => addAtRate(jobs, rate));
    return worker.stop().then(() => figures);
  },
  /** Single calls, while the program also waits for this many jobs that are due in an hour. */
  async waiting(jobs, count) {
    for (const job of await inLanes(count, () => jobs.add(3_600_000))) jobs.result(job).catch(() => {});
    await sleep(2000);
    return RUNS.call(jobs, 1);
  },
  async call(jobs, lanes, run = ({ order }) => ({ order })) {
    const worker = jobs.work(run, lanes);
    const figures = await measured(() =>
      repeat(lanes, async () => {
        if ((await jobs.result(await jobs.add())).order !== data.order) throw new Error('a wrong result');
      }),
    );
    return worker.stop().then(() => figures);
  },
  async status(jobs, lanes) {
    const added = await inLanes(100, jobs.add);
    let next = 0;
    return measured(() => repeat(lanes, () => jobs.status(added[next++ % 100])));
  },
  /** Single reads of states, while the program publishes jobs to the same queue at this rate per second. */
  async busy(jobs, rate) {
    const [figures] = await Promise.all([RUNS.status(jobs, 1), addAtRate(jobs, rate)]);
    return figures;
  },
};

const open = await DRIVERS[kind]();
process.on('message', async order => {
  const jobs = await open(order);
  if (order.onlyDeclares) return jobs.close().then(() => process.send({}));
  seconds = order.seconds;
  repeatedWaits = 0;
  const figures = await RUNS[order.habit](jobs, order.lanes);
  await jobs.remove();
  process.send({ ...figures, repeatedWaits });
});
process.on('disconnect', () => process.exit(0));
process.send({});
