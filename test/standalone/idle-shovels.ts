import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import {
  below,
  type Criterion,
  fact,
  IS_BUSY_MACHINE,
  note,
  progress,
  runAcceptance,
  speed,
} from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { shareOfCore } from '../harness/process/process-resources.ts';
import { delay, eventually } from '../harness/waiting.ts';

/**
 * The cost of idle shovels, half of which cannot reach their other end: processor time, and lines in the log.
 *
 * npm run long -- idle-shovels [--shovels 200 --seconds 60 --bridges]
 */
const { values } = parseArgs({
  options: {
    shovels: { type: 'string', default: '200' },
    seconds: { type: 'string', default: '60' },
    bridges: { type: 'boolean', default: false },
  },
});
const SHOVELS = Number(values.shovels);
const SECONDS = Number(values.seconds);
const SHARE_MAX = 0.02;
const NOBODY = 'amqp://guest:guest@127.0.0.1:1';
const READY_MS = 300_000;

interface Row {
  readonly name: string;
  readonly state: string;
  readonly reason?: string;
}

await runAcceptance(
  `${SHOVELS} idle ${values.bridges ? 'bridges' : 'shovels'}, half without their other end`,
  async () => {
    const other = await DevCluster.start({ readyTimeoutMs: READY_MS });
    const cluster = await DevCluster.start({ readyTimeoutMs: READY_MS });
    try {
      const http = new HttpTestClient(cluster.node('warren-0').management);
      const there = new HttpTestClient(other.node('warren-0').management);
      const uri = other.url('warren-0');
      for (let i = 0; i < SHOVELS; i++) {
        const queue = `idle-${i}`;
        for (const side of [http, there]) await side.ask('PUT', `/api/queues/%2F/${queue}`, { durable: true });
        const value = {
          'src-uri': i % 2 === 0 ? uri : NOBODY,
          'src-queue': queue,
          'dest-uri': 'amqp://',
          'dest-queue': queue,
          ...(values.bridges && { bridge: 'on-demand' }),
        };
        await http.ask('PUT', `/api/parameters/shovel/%2F/${queue}`, { value });
      }
      await eventually(
        'each to run, or to say why not',
        async () => {
          const rows = await http.get<readonly Row[]>('/api/shovels');
          return (
            rows.filter(({ state, reason }) => state === 'running' || /ECONNREFUSED/.test(reason ?? '')).length ===
            SHOVELS
          );
        },
        { timeoutMs: READY_MS },
      );
      // Pauses between attempts have grown to a minute by then. That matters only where the cost is judged.
      if (!IS_BUSY_MACHINE) await delay(70_000);
      const during = await shareOfCore(cluster, SECONDS);
      progress(`with them: ${(during * 100).toFixed(2)} % of a core`);
      for (let i = 0; i < SHOVELS; i++) await http.ask('DELETE', `/api/parameters/shovel/%2F/idle-${i}`);
      // The nodes are as warm now as they were with them.
      await delay(10_000);
      const without = await shareOfCore(cluster, SECONDS);
      return [
        note('share of a core without them', without),
        speed(below('share of a core that they cost', during - without, SHARE_MAX)),
        ...linesOf(cluster),
      ];
    } finally {
      await cluster.stop();
      await other.stop();
    }
  },
);

/** One line for each change of state: who cannot reach the other end says so once. */
function linesOf({ directory }: DevCluster): Criterion[] {
  const lines = readFileSync(join(directory, 'dev.log'), 'utf8').split('\n');
  const told = lines.filter(line => line.includes('ECONNREFUSED') && line.includes("shovel '"));
  return [fact('one line in the log for each that cannot run', told.length === SHOVELS / 2, String(told.length))];
}
