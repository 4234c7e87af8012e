import { execFile } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { listedStandbys } from '../../../src/cli/commands/cluster/standby.ts';
import { connect } from '../../../src/client/client.ts';
import { PROGRAM, ServerCluster } from '../nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../waiting.ts';

/**
 * A worker of `warren-client` outlives the end of the log of a real node (R41). It runs jobs that only the lost end has. During the outage,
 * delayed jobs become due. Each of these must be done by a run of its own, with its own step and result.
 */

const JOBS = 3;
const DUE_AFTER_MS = 4_000;
const DONE_MS_MAX = 120_000;

/** Stops the node, lets `wait` pass the outage, and returns the node that serves afterwards. */
type Resume = (wait: () => Promise<void>) => Promise<string>;

interface Loss {
  readonly hasStandby?: true;
  /** The entries after this call are lost. */
  readonly cut: (cluster: ServerCluster) => Promise<Resume>;
}

const [PRIMARY, STANDBY] = ['warren-0', 'warren-1'];

const warren = (...words: string[]) => promisify(execFile)(process.execPath, [PROGRAM, ...words]);
const onDisk = ({ directory }: ServerCluster, node: string, command: string) =>
  warren('cluster', command, '--accept-loss', '--config', join(directory, `${node}.yaml`));

async function followed(cluster: ServerCluster): Promise<void> {
  const now = new Date().toISOString();
  await eventually('the standby to have everything', async () => {
    const [row] = await cluster.ask(listedStandbys, PRIMARY);
    return row?.state === 'ready' && row.has_everything_until! > now;
  });
}

/** Copies the data directory as a snapshot of its disk would. */
const olderDisk =
  (isRecovered: boolean): Loss['cut'] =>
  async cluster => {
    const [directory, copy] = [cluster.dataDirectory(PRIMARY), join(cluster.directory, 'copy')];
    cluster.kill(PRIMARY, 'SIGSTOP');
    cpSync(directory, copy, { recursive: true });
    cluster.kill(PRIMARY, 'SIGCONT');
    return async wait => {
      await cluster.stopNode(PRIMARY);
      rmSync(directory, { recursive: true });
      cpSync(copy, directory, { recursive: true });
      await wait();
      if (isRecovered) await onDisk(cluster, PRIMARY, 'recover');
      cluster.startNode(PRIMARY);
      return PRIMARY;
    };
  };

export const LOSSES = {
  failover: {
    hasStandby: true,
    async cut(cluster) {
      await followed(cluster);
      await cluster.stopNode(STANDBY);
      return async wait => {
        await cluster.stopNode(PRIMARY);
        await wait();
        await onDisk(cluster, STANDBY, 'failover');
        cluster.startNode(STANDBY);
        return STANDBY;
      };
    },
  },
  switchover: {
    hasStandby: true,
    cut: async cluster => async () => {
      const address = `127.0.0.1:${cluster.node(PRIMARY).grpc}`;
      await warren('cluster', 'switchover', STANDBY, '--wait', '1s', '--force', '--address', address);
      return STANDBY;
    },
  },
  recovery: { cut: olderDisk(true) },
  'older-disk': { cut: olderDisk(false) },
} as const satisfies Record<string, Loss>;

export interface Outcome {
  /** A sentence for each job that has ended without a run of its own. */
  readonly faults: readonly string[];
  /** Whether the delayed jobs became due only after the worker had lost its node. Otherwise no receipt could name them. */
  readonly wasDueLater: boolean;
}

export async function outlive(name: keyof typeof LOSSES): Promise<Outcome> {
  const cluster = await ServerCluster.start({ nodes: 1, nodesMax: 2 });
  try {
    return await outliveIn(cluster, LOSSES[name]);
  } finally {
    for (const { name, running } of cluster.nodes) if (running) await cluster.stopNode(name);
    await cluster.stop();
  }
}

async function outliveIn(cluster: ServerCluster, { hasStandby, cut }: Loss): Promise<Outcome> {
  if (hasStandby) {
    cluster.addNode('standby: true');
    await followed(cluster);
  }
  const addresses = cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`);
  const client = await connect(addresses, { onError: () => {} });
  try {
    const jobs = await client.jobs('payments');
    const begun: string[] = [];
    let goOn = (): void => {};
    const outage = new Promise<void>(resolve => {
      goOn = resolve;
    });
    jobs.work(
      async (_, { id = '', step }) => {
        begun.push(id);
        await outage;
        return `${id} after ${await step('charge', () => id)}`;
      },
      { concurrency: 4 * JOBS },
    );
    const idsOf = (kind: string) => Array.from({ length: JOBS }, (_, i) => `${kind}-${i}`);
    const [delayed, late] = [idsOf('delayed'), idsOf('late')];
    const dueMs = nowMs() + DUE_AFTER_MS;
    await Promise.all(delayed.map(id => jobs.publish({}, { id, delayMs: DUE_AFTER_MS })));
    const resume = await cut(cluster);
    await Promise.all(late.map(id => jobs.publish({}, { id })));
    await eventually('the late jobs to run', () => late.every(id => begun.includes(id)));
    const wasDueLater = begun.length === JOBS;
    const serving = await resume(async () => {
      goOn();
      await delay(Math.max(0, dueMs + 500 - nowMs()));
    });
    goOn();
    await cluster.serving(serving);
    const isDone = async (id: string) => (await jobs.job(id).status()).state === 'done';
    const faults: string[] = [];
    for (const id of delayed) {
      await eventually(`${id} to be done`, () => isDone(id), { timeoutMs: DONE_MS_MAX });
      const result = await jobs.job(id).result();
      if (!begun.includes(id)) faults.push(`${id} is done, and has never run`);
      else if (result !== `${id} after ${id}`) faults.push(`${id} has the result '${result}'`);
    }
    return { faults, wasDueLater };
  } finally {
    await client.close();
  }
}
