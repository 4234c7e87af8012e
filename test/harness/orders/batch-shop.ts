import { join } from 'node:path';
import { connect, type Job, type WarrenError } from '../../../src/client/client.ts';
import type { Random } from '../../../src/lib/random.ts';
import { type Criterion, none, note, progress } from '../load/acceptance.ts';
import type { DevCluster } from '../nodes/warren-cluster.ts';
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

const VHOST = 'batches';

/**
 * Plays batches and bookings with the client on real nodes. Unless it is calm, nodes are killed, and the parents lose their client in the
 * middle of their work. The jobs on hold are then purged, and restored from a backup.
 */
export async function playBatchOrders(
  cluster: DevCluster,
  random: Random,
  count: number,
  isCalm: boolean,
): Promise<Criterion[]> {
  const operator = new Operator(cluster, VHOST);
  await operator.ask('PUT', 'vhosts/%', {});
  await operator.ask('PUT', 'permissions/%/guest', { configure: '.*', write: '.*', read: '.*' });
  for (const name of BATCH_NAMES) await operator.ask('PUT', `warren/job-queues/%/${name}`, BATCH_QUEUES[name]);
  const addresses = cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`);
  const open = async () => {
    const warren = await connect(addresses, { vhost: VHOST, timeoutMs: 120_000, onError() {} });
    const jobsOf = (name: string) => warren.jobs<Piece>(name);
    return {
      warren,
      parents: await jobsOf('parents'),
      parts: await jobsOf('parts'),
      bookings: await jobsOf('bookings'),
    };
  };
  const shop = await open();
  const orders = new BatchOrders(random.fork('orders'));
  const application: BatchApplication = {
    wait: delay,
    publish: (queue, piece, id) =>
      shop[queue].publish(piece, { id, ...(queue === 'bookings' && { group: `${piece.order}` }) }),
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
    for (await delay(3_000); isPlaying && !isCalm; await delay(random.integer(3_000, 8_000))) {
      progress(`batches: ${JSON.stringify(orders.counts)}`);
      const { name } = pick(random, cluster.nodes);
      faults.nodes++;
      cluster.kill(name);
      await cluster.revive(name);
      await cluster.serving(name);
    }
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
    for (const jobs of [shop.parts, shop.bookings]) jobs.work(handle, { concurrency: 20 });
    await Promise.all([play(), killNodes(), closeParents()]);
    const file = join(cluster.directory, 'batches.backup');
    await operator.warren('backup', file);
    for (const name of ['parts', 'bookings'] as const) {
      await shop[name].queue.purge();
      await operator.warren('restore', file, '--queue', name, '--vhost', VHOST);
    }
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
