import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freePortOffset, releasePorts } from '../harness/nodes/free-ports.ts';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** A process of `warren dev`, and its output. */
function dev(
  words: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): { readonly child: ChildProcess; readonly output: () => string } {
  const env = { ...process.env, ...environment };
  const child = spawn(process.execPath, [PROGRAM, 'dev', ...words], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  own(child.pid!);
  child.once('exit', () => disown(child.pid!));
  let text = '';
  for (const stream of [child.stdout!, child.stderr!]) stream.on('data', chunk => (text += String(chunk)));
  return { child, output: () => text };
}

const ended = (child: ChildProcess): Promise<number | null> => new Promise(resolve => child.once('exit', resolve));

it('shows addresses and warnings, keeps the log in a file, and names the remedy for taken ports', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-dev-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  const offset = String(await freePortOffset());
  onTestFinished(() => releasePorts(Number(offset)));
  const usual = ['--nodes', '1', '--port-offset', offset, '--dir', join(directory, 'a')];
  const first = dev(usual);
  await eventually('the summary', () => first.output().includes('Press Ctrl-C to stop.'));
  expect(first.output()).toMatch(/^\nWarren is running: one node at localhost, data in /);
  await expect.poll(() => readFileSync(join(directory, 'a/warren-0.log'), 'utf8')).toContain('ready');

  const second = dev(['--nodes', '1', '--port-offset', offset, '--dir', join(directory, 'b')]);
  expect(await ended(second.child)).toBe(1);
  expect(second.output()).toContain('choose others with --port-offset');

  const third = dev(['--port-offset', offset, '--dir', join(directory, 'a')]);
  expect(await ended(third.child)).toBe(1);
  expect(third.output()).toContain('holds the data of one node: use --nodes 1');

  for (const name of ['warren-0', 'warren-1']) mkdirSync(join(directory, 'c', name), { recursive: true });
  const fourth = dev(['--port-offset', offset, '--dir', join(directory, 'c')]);
  expect(await ended(fourth.child)).toBe(1);
  expect(fourth.output()).toContain('holds the data of 2 nodes: use another directory with --dir');

  first.child.kill('SIGTERM');
  expect(await ended(first.child)).toBe(0);

  // As with a container's volume that is already in use.
  const again = dev(usual, { RABBITMQ_DEFAULT_USER: 'admin', RABBITMQ_DEFAULT_PASS: 'secret' });
  await eventually('the summary', () => again.output().includes('Press Ctrl-C to stop.'));
  expect(again.output()).toContain('the cluster has no user admin: "defaultUser" is created with a new cluster only');
  expect(again.output()).toContain('whatever is in RABBITMQ_DEFAULT_USER and RABBITMQ_DEFAULT_PASS');
  expect(again.output()).toContain('warren users add admin --tags administrator --user ADMINISTRATOR');
  again.child.kill('SIGTERM');
  expect(await ended(again.child)).toBe(0);
});

it('shows the address of the port for other nodes, and gives no advice after the last node has ended', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-dev-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  const offset = await freePortOffset();
  onTestFinished(() => releasePorts(offset));
  const { child, output } = dev([
    '--nodes',
    '1',
    '--port-offset',
    `${offset}`,
    '--dir',
    directory,
    '--host',
    '127.0.0.2',
  ]);
  await eventually('the summary', () => output().includes('Press Ctrl-C to stop.'));
  const headers = { authorization: `Basic ${btoa('guest:guest')}` };
  const overview = await fetch(`http://127.0.0.2:${15672 + offset}/api/overview`, { headers });
  const { listeners } = (await overview.json()) as { listeners: { protocol: string; ip_address: string }[] };
  expect(listeners.find(({ protocol }) => protocol === 'amqp')).toMatchObject({ ip_address: '127.0.0.2' });
  expect(listeners.map(({ protocol }) => protocol)).not.toContain('clustering');

  process.kill(Number(/pid (\d+)/.exec(output())![1]), 'SIGKILL');
  expect(await ended(child)).toBe(1);
  expect(output()).toMatch(/warren-0 has exited: SIGKILL\n$/);
});

it('runs as a background job of a shell while the user types', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-dev-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  const offset = await freePortOffset();
  onTestFinished(() => releasePorts(offset));
  const command = `'${process.execPath}' '${PROGRAM}' dev --nodes 1 --port-offset ${offset} --dir '${directory}'`;
  // `script` gives the shell a terminal. `wait` also returns when the job is stopped.
  const shell = spawn('script', ['-qec', `set -m; ${command} & echo "job $!"; wait $!`, '/dev/null'], {
    env: { ...process.env, SHELL: '/bin/bash' },
  });
  own(shell.pid!);
  shell.once('exit', () => disown(shell.pid!));
  const end = ended(shell);
  let output = '';
  shell.stdout.on('data', chunk => (output += String(chunk)));
  shell.stdin.write('the next command\n');

  await eventually('the summary', () => output.includes('Press Ctrl-C to stop.') || shell.exitCode !== null);
  expect(output).toContain('Press Ctrl-C to stop.');
  process.kill(Number(/job (\d+)/.exec(output)![1]), 'SIGTERM');
  expect(await end).toBe(0);
});
