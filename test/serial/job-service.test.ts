import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { type ConnectOptions, connect, type Job, type JobSettings } from '../../src/client/client.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { VALUES } from '../harness/orders/bank.ts';
import { ODD_VALUES } from '../harness/orders/odd-values.mjs';
import { SecondRuns } from '../harness/orders/second-runs.ts';
import { FIRST_SEED } from '../harness/runs.ts';
import { delay, nowMs } from '../harness/waiting.ts';

interface Order {
  readonly number: number;
  readonly fails: 'never' | 'once' | 'always' | 'permanently';
  /** The number of steps, and the result of each. */
  readonly steps?: number;
  readonly value?: (typeof VALUES)[number];
}

const QUEUES = ['pushes', 'reports'];
/** A worker that is back within this time has lost no job. */
const IN_TIME_MS = 3_000;

function excuseOutages(runs: SecondRuns, worker: string): NonNullable<ConnectOptions['onState']> {
  let end = (): void => {};
  return state => {
    if (state !== 'reconnecting') return end();
    const lateMs = nowMs() + IN_TIME_MS;
    let isLate = true;
    const back = new Promise<void>(resolve => {
      end = resolve;
    });
    void runs.interrupt(
      'connection lost',
      run => isLate && run.worker === worker,
      async () => {
        await back;
        isLate = nowMs() > lateMs;
      },
    );
  };
}

async function work(
  runs: SecondRuns,
  worker: string,
  { fails, steps = 0, value = 'nothing' }: Order,
  job: Job,
): Promise<void> {
  const end = runs.begin(job.id!, worker);
  try {
    for (let i = 0; i < steps; i++) {
      // Forty such names do not fit into a job.
      await job.step(`${i}`.padEnd(120, '.'), () => {
        runs.begin(job.id!, worker, `${i}`)('returned');
        return ODD_VALUES[value]();
      });
    }
    await job.saveProgress(ODD_VALUES[value]());
    await delay(100);
    if (fails === 'never' || (fails === 'once' && job.attempt > 1)) return end('returned');
    end(fails === 'permanently' ? 'gave up' : 'threw');
    throw fails === 'permanently' ? new RangeError('gone') : new Error('down');
  } finally {
    end();
  }
}

const command = ({ nodes }: ServerCluster, ...words: string[]) =>
  runHere([...words, '--address', `127.0.0.1:${nodes[0]!.grpc}`]);

it(`each job of a service ends, runs again only with a cause, and each wait gets the result of its worker (SEED=${FIRST_SEED})`, async () => {
  const cluster = await ServerCluster.start({ nodesMax: 4 });
  onTestFinished(() => cluster.stop());
  const proxies = await Promise.all(cluster.nodes.map(({ grpc }) => startCutProxy(grpc)));
  for (const proxy of proxies) onTestFinished(proxy.close);
  const client = (options?: ConnectOptions) =>
    connect(
      proxies.map(({ address }) => address),
      { timeoutMs: 120_000, onError() {}, ...options },
    );
  const given = new Set<string>();
  const runs = new SecondRuns();
  /** Each deploy changes the password, while the earlier workers still run. */
  const deploy = async (release: string, settings: JobSettings) => {
    expect(
      await command(cluster, 'users', release === 'first' ? 'add' : 'change-password', 'worker', release),
    ).toMatchObject({ code: 0 });
    await command(cluster, 'permissions', 'set', 'worker', '.*', '.*', '.*');
    // A worker that has lost its connection cannot renew its leases with an outdated password.
    const onError = ({ message }: Error): void => {
      if (message.includes('lease is not renewed'))
        void runs.interrupt(
          'connection lost',
          ({ worker }) => worker === release,
          () => {},
        );
    };
    const warren = await client({ user: 'worker', password: release, onError, onState: excuseOutages(runs, release) });
    for (const name of QUEUES) {
      const jobs = await warren.jobs<Order, string>(name, {
        retryAfterMs: 50,
        track: '7D',
        maxMessages: 20,
        ...settings,
      });
      await jobs.schedule('often', { every: '5s' }, { number: -1, fails: 'never' });
      jobs.work(
        async (order, job) => {
          await work(runs, release, order, job);
          const result = `${order.number} ${given.size}`;
          given.add(result);
          return result;
        },
        { concurrency: 10, isPermanent: error => error instanceof RangeError },
      );
    }
    return warren;
  };
  let workers = await deploy('first', { attempts: 5, rateLimit: 50 });
  const web = await client();
  onTestFinished(() => Promise.all([web.close(), workers.close()]).then(() => {}));
  const queues = await Promise.all(QUEUES.map(name => web.jobs<Order, string>(name)));

  const kind = fc.record({
    fails: fc.constantFrom('never', 'never', 'never', 'once', 'always', 'permanently'),
    steps: fc.constantFrom(0, 0, 0, 1, 1, 1, 2, 3, 40),
    value: fc.constantFrom(...VALUES),
  });
  const kinds = await fc.sample(kind, {
    seed: FIRST_SEED,
    numRuns: 97,
  });
  const outcomes: Promise<string>[] = [];
  const publishing = setInterval(() => {
    const number = outcomes.length;
    const published = queues[number % 2]!.publish(
      { number, ...kinds[number % kinds.length]! },
      { id: `${number}`, delayMs: (number % 3) * 1_000 },
    );
    outcomes.push(
      published.then(job => job.result()).catch(({ code, message }) => (code === 'REJECTED' ? code : message)),
    );
  }, 100);
  onTestFinished(() => clearInterval(publishing));

  const restart = async (name: string, how: NodeJS.Signals): Promise<void> => {
    await cluster.stopNode(name, how);
    cluster.startNode(name);
    await cluster.allServing();
  };
  const faults = [
    ...QUEUES.flatMap(queue => [
      async () => restart(await cluster.leaderOf(queue), 'SIGKILL'),
      async () => proxies.map(proxy => proxy.cut()),
    ]),
    // A queue that tracks stays in its shard, so the shard moves.
    async () => {
      await cluster.serving(cluster.addNode());
      expect(await command(cluster, 'cluster', 'drain', await cluster.leaderOf('pushes'))).toMatchObject({ code: 0 });
    },
    async () => {
      const leader = await cluster.leaderOf('reports');
      cluster.kill(leader, 'SIGSTOP');
      await delay(13_000);
      cluster.kill(leader, 'SIGCONT');
      await cluster.allServing();
    },
    async () => {
      for (const { name } of cluster.nodes) await restart(name, 'SIGTERM');
    },
    async () => {
      const old = workers;
      workers = await deploy('second', { attempts: 3, rateLimit: 100 });
      await old.stop({ timeoutMs: 20_000 });
    },
  ];
  for (const fault of (
    await fc.sample(fc.shuffledSubarray(faults, { minLength: faults.length }), {
      seed: FIRST_SEED,
      numRuns: 1,
    })
  )[0]!) {
    await delay(2_000);
    await fault();
  }
  clearInterval(publishing);

  const ends = await Promise.all(outcomes);
  const failed = ends.flatMap((end, number) =>
    end === 'REJECTED' || (given.has(end) && end.startsWith(`${number} `)) ? [] : number,
  );
  expect(failed.map(number => ends[number]).filter(end => !/ is failed/.test(end!))).toEqual([]);
  const { causes, unexplained } = runs.judge();
  expect([unexplained, failed.filter(number => runs.hasSucceeded(`${number}`))]).toEqual([[], []]);
  const letters: number[] = [];
  for (const name of QUEUES) {
    void (async () => {
      for await (const letter of web.existingQueue(`${name}.failed`).consume({ prefetch: 0 }))
        letters.push(letter.json<Order>().number);
    })();
  }
  await expect.poll(() => letters.filter(number => number >= 0).sort((a, b) => a - b)).toEqual(failed);
  const last = await queues[0]!.publish({ number: -1, fails: 'always' });
  await expect.poll(() => last.status()).toMatchObject({ state: 'failed', attempts: 3 });
  const refused = ends.filter(end => end === 'REJECTED').length;
  console.log(`${ends.length} jobs, ${refused} refused, ${failed.length} dead letters; second runs:`, causes);
});

it('job settings survive a backup and a switchover, and a wait goes on at the standby', async () => {
  const cluster = await ServerCluster.start({ nodes: 1, nodesMax: 2 });
  onTestFinished(() => cluster.stop());
  const standby = cluster.addNode('standby: true');
  const warren = await connect(
    cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    { onError() {} },
  );
  onTestFinished(() => warren.close());
  const jobs = await warren.jobs('reports', { attempts: 2, retryAfterMs: 1 });
  const job = await jobs.publish(1);
  const backup = join(cluster.directory, 'backup');
  expect(await command(cluster, 'backup', backup)).toMatchObject({ code: 0 });
  for (const name of ['reports', 'reports.failed']) await warren.existingQueue(name).delete();
  expect(await command(cluster, 'restore', backup)).toMatchObject({ code: 0 });
  const ended = job.result().catch(String);
  await expect.poll(() => cluster.ask(listedStandbys, 'warren-0')).toMatchObject([{ state: 'ready' }]);
  expect(await command(cluster, 'cluster', 'switchover', standby, '--wait', '5s')).toMatchObject({ code: 0 });
  jobs.work((_, { attempt }) => Promise.reject(new Error(`attempt ${attempt}`)));
  expect(await ended).toContain('is failed: attempt 2');
});
