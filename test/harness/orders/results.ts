import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { disown, own } from '../nodes/owned-processes.ts';
import type { WarrenCluster } from '../nodes/warren-cluster.ts';
import { eventually } from '../waiting.ts';
import type { Operator } from './operator.ts';
import type { Setup } from './order.ts';

/** The result backend of one process of `orders.py`. */
export interface Backend {
  readonly backend?: string;
  readonly outageSeconds?: number;
  /** The worker cannot reach the HTTP API, so it has no leases. */
  readonly isFirewalled?: boolean;
}

export interface Backends {
  /** One for each worker. The first one works, and is also that of the process that submits orders. */
  readonly all: readonly Backend[];
  changePassword?(): Promise<unknown>;
  close?(): void;
}

export async function openBackends(setup: Setup, cluster: WarrenCluster, operator: Operator): Promise<Backends> {
  if (setup === 'redis') return openRedis(cluster.directory);
  if (setup !== 'locked-out') return { all: Array(2).fill(setup === 'no-results' ? { backend: 'disabled' } : {}) };
  const setPassword = (password: string) => operator.ask('PUT', 'users/shop', { password, tags: '' });
  await setPassword('first');
  await operator.ask('PUT', 'permissions/%/shop', { configure: '.*', write: '.*', read: '.*' });
  const firewall = createServer(socket => socket.destroy());
  await once(firewall.listen(0, '127.0.0.1').unref(), 'listening');
  const hosts = cluster.nodes.map(({ management }) => `127.0.0.1:${management}`).join();
  const unreachable = `127.0.0.1:${(firewall.address() as AddressInfo).port}`;
  return {
    all: [
      {},
      { backend: `warren_celery:Results+http://shop:first@${hosts}` },
      { backend: `warren_celery:Results+http://${unreachable}`, outageSeconds: 0.1, isFirewalled: true },
    ],
    changePassword: () => setPassword('second'),
    close: () => firewall.close(),
  };
}

async function openRedis(directory: string): Promise<Backends> {
  const socket = join(directory, 'redis');
  const words = ['--port', '0', '--unixsocket', socket, '--save', ''];
  const server = spawn('redis-server', words, { cwd: directory, stdio: 'ignore' });
  own(server.pid!);
  server.once('exit', () => disown(server.pid!));
  await eventually('Redis', async () => existsSync(socket));
  return { all: Array(2).fill({ backend: `redis+socket://${socket}` }), close: () => server.kill('SIGKILL') };
}
