import { execFileSync, spawn } from 'node:child_process';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../../test/harness/nodes/free-port.ts';
import { databaseAccount, postgresql } from '../../test/harness/nodes/own-database.ts';
import { own, signal } from '../../test/harness/nodes/owned-processes.ts';
import { eventually } from '../../test/harness/waiting.ts';

/** A commit waits for the disks of the primary and of one of two standbys, as a confirm of three nodes does. */
const SETTINGS = `
synchronous_standby_names = 'ANY 1 (a, b)'
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
shared_buffers = 256MB
max_connections = 200
autovacuum_naptime = 1s
`;

/** Debian's PostgreSQL with two standbys. */
export async function startPostgresql(): Promise<{
  readonly pids: readonly number[];
  readonly address: string;
  stop(): void;
}> {
  const cwd = mkdtempSync(join(tmpdir(), 'postgresql-'));
  const options = { ...databaseAccount(cwd), cwd, stdio: 'ignore' } as const;
  const run = (program: string, ...words: string[]) => execFileSync(postgresql(program), words, options);
  const pids: number[] = [];
  async function start(name: string): Promise<string> {
    const port = String(await freePort());
    const { pid } = spawn(postgresql('postgres'), ['-D', name, '-p', port, '-c', `cluster_name=${name}`], options);
    own(pid!);
    pids.push(pid!);
    await eventually(`PostgreSQL ${name}`, () => run('pg_isready', '-h', '127.0.0.1', '-p', port) ?? true);
    return port;
  }
  run('initdb', '-D', 'primary', '-A', 'trust', '-U', 'postgres');
  appendFileSync(join(cwd, 'primary/postgresql.conf'), SETTINGS);
  const port = await start('primary');
  for (const name of ['a', 'b']) {
    run('pg_basebackup', '-h', '127.0.0.1', '-p', port, '-U', 'postgres', '-D', name, '-R', '-c', 'fast');
    await start(name);
  }
  return {
    pids,
    address: `127.0.0.1:${port}`,
    stop: () => {
      for (const pid of pids) signal(pid, 'SIGQUIT');
      rmSync(cwd, { recursive: true, force: true, maxRetries: 10 });
    },
  };
}
