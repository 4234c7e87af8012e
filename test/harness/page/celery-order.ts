import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { providePython } from '../../clients/libraries.ts';
import { HttpTestClient } from '../clients/http-client.ts';
import { disown, own } from '../nodes/owned-processes.ts';
import type { DevCluster } from '../nodes/warren-cluster.ts';

const ROOT = join(import.meta.dirname, '../../..');
const RECORDED = { 'x-track': '7D', 'x-history-max-age': '7D' };

/** Declares the queues of a shop, and starts a Python program of `scripts/pictures` with Celery: that of `PYTHON`, or of Debian. */
export async function startCelery(cluster: DevCluster, script: string) {
  const { name, management } = cluster.nodes[0]!;
  const declare = (queue: string, settings: object) =>
    new HttpTestClient(management).ask('PUT', `/api/queues/%2F/${queue}`, { durable: true, arguments: settings });
  await declare('jobs', RECORDED);
  await declare('mails.failed', {});
  await declare('mails', { ...RECORDED, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'mails.failed' });
  const words = [
    '-B',
    join(ROOT, 'scripts/pictures', script),
    cluster.url(name),
    `http://guest:guest@127.0.0.1:${management}`,
  ];
  const env = { ...process.env, PYTHONPATH: join(ROOT, 'integrations/celery/src') };
  const child = spawn(providePython(), words, { env, stdio: ['ignore', 'pipe', 'pipe'] });
  own(child.pid!);
  let errors = '';
  child.stderr.on('data', data => {
    errors += data;
  });
  const ended = once(child, 'close').then(([code]) => {
    disown(child.pid!);
    if (code !== 0 && !child.killed) throw new Error(`${script} has failed: ${errors}`);
  });
  return { child, ended };
}

/** Runs an order until its last task is dead-lettered. The worker stays until `stop` is called. */
export async function failedOrder(cluster: DevCluster): Promise<{ readonly lastId: string; stop(): void }> {
  const { child, ended } = await startCelery(cluster, 'celery-order.py');
  const printed = await Promise.race([once(child.stdout, 'data'), ended]);
  return { lastId: String(printed).trim(), stop: () => child.kill('SIGKILL') };
}
