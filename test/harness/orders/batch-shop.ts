import { join } from 'node:path';
import { connect, type Job, type WarrenError } from '../../../src/client/client.ts';
import type { Random } from '../../../src/lib/random.ts';
import { type Criterion, none, note, progress } from '../load/acceptance.ts';
import { delay } from '../waiting.ts';
import {
  BATCH_NAMES,
  BATCH_PROMISES,
  BATCH_QUEUES,
  type BatchApplication,
  BatchOrders,
  type Piece,
} from './batch-orders.ts';
import { Operator } from './operator.ts';
import { pick } from './order.ts';
import { StandbySites } from './standby-sites.ts';

const VHOST = 'batches';

/**
 * Plays batches and bookings with the client on real nodes. Unless it is calm, nodes are killed, and the parents lose their client in the
 * middle of their work. Before the last third of the orders, a standby takes over as planned, while jobs run. The jobs on hold are then
 * purged and restored from a backup, and another standby takes over after a kill.
 */
export async function playBatchOrders(random: Random, count: number, isCalm: boolean): Promise<Criterion[]> {
  const sites = await StandbySites.start();
  try {
    return await playAt(sites, random, count, isCalm);
  } finally {
    await sites.cluster.stop();
  }
}

async function playAt(sites: StandbySites, random: Random, count: number, isCalm: boolean): Promise<Criterion[]> {
  const { cluster } = sites;
  const operator = new Operator(cluster, VHOST);
  await operator.ask('PUT', 'vhosts/%', {});
  await operator.ask('PUT', 'permissions/%/guest', { configure: '.*', write: '.*', read: '.*' });
  for (const name of BATCH_NAMES) await operator.ask('PUT', `warren/job-queues/%/${name}`, BATCH_QUEUES[name]);
  const open = async () => {
    const warren = await connect(sites.addresses, { vhost: VHOST, timeoutMs: 120_000, onError() {} });
    const jobsOf = (name: string) => warren.jobs<Piece>(name);
    return {
      warren,
      parents: await jobsOf('parents'),
      parts: await jobsOf('parts'),
      bookings: await jobsOf('bookings'),
    };
  };
  let shop = await open();
  const orders = new BatchOrders(random.fork('orders'));
  /** The last orders wait for its beginning, so that it has work beside it. */
  const switchover = Promise.withResolvers<void>();
  let isSwitchoverDue = false;
  const application: BatchApplication = {
    wait: delay,
    async publish(queue, piece, id) {
      if (piece.order >= (count * 2) / 3) {
        isSwitchoverDue = true;
        await switchover.promise;
      }
      return shop[queue].publish(piece, { id, ...(queue === 'bookings' && { group: `${piece.order}` }) });
    },
    cancel: id => shop.parents.job(id).cancel(),
    progress: id => shop.parents.job(id).batch(),
    retry: (queue, state) =>
      shop[queue]
        .retry({ state })
        .catch((error: WarrenError) => error.message.includes('wait for its end') || Promise.reject(error)),
    redrive: queue => operator.bulk('redrive', queue, 'all', { where: {} }),
    counts: queue => shop[queue].counts(),
  };
  const handle = async (piece: Piece, job: Job): Promise<unknown> => {
    if (job.name === 'final') return orders.finish(piece, await Array.fromAsync(job.partResults()));
    if (!orders.run(piece)) throw new Error('the bank is down');
    return piece.index;
  };
  const startParents = async () => {
    const { warren, parents, parts } = await open();
    parents.work((piece, job) => job.batch(parts, orders.items(piece), { name: 'final', data: piece }), {
      concurrency: 3,
    });
    return warren;
  };

  const faults = { nodes: 0, parents: 0 };
  let [isPlaying, parents] = [true, await startParents()];
  const killNodes = async (): Promise<void> => {
    for (await delay(1_000); isPlaying && !isSwitchoverDue; await delay(random.integer(3_000, 8_000))) {
      progress(`batches: ${JSON.stringify(orders.counts)}`);
      if (isCalm) continue;
      const name = pick(random, sites.primary);
      faults.nodes++;
      cluster.kill(name);
      await cluster.revive(name);
      await cluster.serving(name);
    }
  };
  const switchOver = async (): Promise<void> => {
    switchover.resolve();
    await sites.switchOver();
    progress(`switched over: ${JSON.stringify(orders.counts)}`);
  };
  const startWorkers = (): void => {
    for (const jobs of [shop.parts, shop.bookings]) jobs.work(handle, { concurrency: 20 });
  };
  const closeParents = async (): Promise<void> => {
    for (; isPlaying && !isCalm; await delay(random.integer(200, 2_000))) {
      faults.parents++;
      await parents.close();
      parents = await startParents();
    }
  };
  const play = async (): Promise<void> => {
    await orders.begin(application, count).finally(() => {
      isPlaying = false;
    });
  };

  try {
    startWorkers();
    await Promise.all([play(), killNodes().then(switchOver), closeParents()]);
    const file = join(cluster.directory, 'batches.backup');
    await operator.warren('backup', file);
    for (const name of ['parts', 'bookings'] as const) {
      await shop[name].queue.purge();
      await operator.warren('restore', file, '--queue', name, '--vhost', VHOST);
    }
    sites.addStandby();
    await Promise.all([shop.warren.close(), parents.close()]);
    await sites.failOver();
    [shop, parents] = [await open(), await startParents()];
    startWorkers();
    await orders.end(application);
  } finally {
    await Promise.all([shop.warren.close(), parents.close()]);
  }
  for (const { promise, text } of orders.broken) progress(`${promise}: ${text}`);
  return [
    note('batches and bookings', JSON.stringify(orders.counts)),
    note('faults beside them', JSON.stringify(faults)),
    ...Object.entries(BATCH_PROMISES).map(([key, name]) =>
      none(name, orders.broken.filter(({ promise }) => promise === key).length),
    ),
  ];
}
