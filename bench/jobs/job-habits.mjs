// The calls of a Node.js service for its jobs, each with 200 bytes, an id, a state and a result. The last of ROUNDS is printed, so all code is warm.
// `bench/jobs.ts` starts this program. Its arguments: the folder of the client, `warren` or `bullmq`, HOST:PORT, and the pids of the servers.
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

const [from, kind, address, pids] = process.argv.slice(2);
const { ROUNDS, SECS, HABITS } = process.env;
const data = { order: 4711, text: 'x'.repeat(200) };
const serverUs = () =>
  pids.split(',').reduce((sum, pid) => {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ');
    return sum + (Number(fields[11]) + Number(fields[12])) * 1e4;
  }, 0);

const DRIVERS = {
  async warren() {
    const warren = await (await import(`${from}/dist/client/client.js`)).connect(address);
    return async name => {
      const jobs = await warren.jobs(name, { attempts: 5 });
      return {
        add: delayMs => jobs.publish(data, { id: randomUUID(), delayMs }),
        result: job => job.result(),
        status: job => job.status(),
        work: (run, concurrency) => jobs.work(run, { concurrency }),
        remove: () => jobs.queue.delete(),
      };
    };
  },
  async bullmq() {
    const { Queue, QueueEvents, Worker } = createRequire(`${from}/`)('bullmq');
    const [host, port] = address.split(':');
    const connection = { host, port: Number(port), maxRetriesPerRequest: null };
    return async (name, habit) => {
      const queue = new Queue(name, { connection, defaultJobOptions: { attempts: 5, removeOnComplete: 100_000 } });
      queue.setMaxListeners(0);
      const events = ['call', 'slow', 'void', 'waiting'].includes(habit)
        ? new QueueEvents(name, { connection })
        : undefined;
      await events?.waitUntilReady();
      return {
        add: delay => queue.add('job', data, { jobId: randomUUID(), delay }),
        result: job => job.waitUntilFinished(events),
        status: job => job.getState(),
        work(run, concurrency) {
          const worker = new Worker(name, async job => run(job.data), { connection, concurrency });
          return { stop: () => worker.close() };
        },
        remove: () => queue.obliterate({ force: true }).then(() => Promise.all([queue.close(), events?.close()])),
      };
    };
  },
};

const inLanes = (lanes, run) => Promise.all(Array.from({ length: lanes }, run));
async function repeat(lanes, step) {
  const times = [];
  const end = performance.now() + SECS * 1000;
  await inLanes(lanes, async () => {
    for (let at = performance.now(); at < end; at = performance.now()) {
      await step();
      times.push(performance.now() - at);
    }
  });
  times.sort((one, other) => one - other);
  return {
    count: times.length,
    more: ` p50 ${times[times.length >> 1].toFixed(1)} p99 ${times[Math.floor(times.length * 0.99)].toFixed(1)} ms`,
  };
}
async function measured(run) {
  const [at, client, server] = [performance.now(), process.cpuUsage(), serverUs()];
  const { count, more = '' } = await run();
  const { user, system } = process.cpuUsage(client);
  const each = us => Math.round(us / count);
  return `${Math.round((count * 1000) / (performance.now() - at))}/s cpu ${each(user + system)} + ${each(serverUs() - server)} us${more}`;
}
async function addAtRate(jobs, rate) {
  const added = [];
  for (const began = performance.now(); added.length < SECS * rate; await sleep(1))
    while (added.length < ((performance.now() - began) * rate) / 1000) added.push(jobs.add());
  return { count: (await Promise.all(added)).length };
}
const RUNS = {
  add: (jobs, lanes) => measured(() => repeat(lanes, jobs.add)),
  async work(jobs, lanes) {
    const count = SECS * (lanes === 1 ? 1000 : 5000);
    let [left, done, worker] = [count, 0];
    await inLanes(100, async () => {
      while (left-- > 0) await jobs.add();
    });
    const line = await measured(
      () =>
        new Promise(end => {
          worker = jobs.work(({ order }) => {
            if (++done === count) end({ count });
            return { order };
          }, lanes);
        }),
    );
    return worker.stop().then(() => line);
  },
  /** A call whose job takes 25 ms. */
  slow: (jobs, lanes) => RUNS.call(jobs, lanes, data => sleep(25, data)),
  /** Calls whose jobs have no result. The worker has room for more, so its acknowledgements are not urgent. */
  async void(jobs, lanes) {
    const worker = jobs.work(() => {}, Math.max(10, lanes));
    const line = await measured(() => repeat(lanes, async () => jobs.result(await jobs.add())));
    return worker.stop().then(() => line);
  },
  /** Jobs without a result at this rate per second. No call waits for them. */
  async paced(jobs, rate) {
    const worker = jobs.work(() => {}, 10);
    const line = await measured(() => addAtRate(jobs, rate));
    return worker.stop().then(() => line);
  },
  /** Single calls, while the program also waits for this many jobs that are due in an hour. */
  async waiting(jobs, count) {
    for (const job of await inLanes(count, () => jobs.add(3_600_000))) jobs.result(job).catch(() => {});
    await sleep(2000);
    return RUNS.call(jobs, 1);
  },
  async call(jobs, lanes, run = ({ order }) => ({ order })) {
    const worker = jobs.work(run, lanes);
    const line = await measured(() =>
      repeat(lanes, async () => {
        if ((await jobs.result(await jobs.add())).order !== data.order) throw new Error('a wrong result');
      }),
    );
    return worker.stop().then(() => line);
  },
  async status(jobs, lanes) {
    const added = await inLanes(100, jobs.add);
    let next = 0;
    return measured(() => repeat(lanes, () => jobs.status(added[next++ % 100])));
  },
  /** Single reads of states, while the program publishes jobs to the same queue at this rate per second. */
  async busy(jobs, rate) {
    const [line] = await Promise.all([RUNS.status(jobs, 1), addAtRate(jobs, rate)]);
    return line;
  },
};

const open = await DRIVERS[kind]();
for (let round = 1; round <= ROUNDS; round++) {
  for (const [habit, lanes] of HABITS.split(' ').map(word => word.split(':'))) {
    // The waits of this habit outlast it, and would disturb the next round.
    if (habit === 'waiting' && round < ROUNDS) continue;
    const jobs = await open(`habit-${randomUUID()}`, habit);
    const line = await RUNS[habit](jobs, Number(lanes));
    if (round === Number(ROUNDS)) console.log(`${habit}:${lanes} ${line}`);
    await jobs.remove();
  }
}
process.exit(0);
