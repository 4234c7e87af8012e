import { spawnSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type Running, runCommand } from '../../soak/run-command.ts';

/** A child in a session of its own, which prints its id. */
const daemon = (options: string): string =>
  `node -e "const child = child_process.spawn('sleep', ['600'], { detached: true, stdio: 'ignore', ${options} }); console.log(String(child.pid));`;

let running: Running;
let abort: AbortController;

beforeEach(() => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-soak-'));
  abort = new AbortController();
  running = { directory, environment: process.env, output: openSync(join(directory, 'log'), 'w'), abort: abort.signal };
});

afterEach(() => {
  closeSync(running.output);
  rmSync(running.directory, { recursive: true });
});

const printed = (): string[] => readFileSync(join(running.directory, 'log'), 'utf8').match(/^\d+$/gm) ?? [];
const living = (): string[] =>
  printed().filter(pid => /^[^Z]/.test(spawnSync('ps', ['-o', 'stat=', '-p', pid], { encoding: 'utf8' }).stdout));

it('tells whether the command succeeded', async () => {
  expect([await runCommand('true', running), await runCommand('exit 3', running)]).toEqual([true, false]);
});

it('ends a command that hangs, with a child that has neither its process group nor its environment', async () => {
  const result = runCommand(`echo $$; ${daemon('env: { PATH: process.env.PATH }')}"`, running);
  await expect.poll(living).toHaveLength(2);
  abort.abort();
  expect(await result).toBe(false);
  expect(living()).toEqual([]);
});

it('ends the processes that a command leaves behind', async () => {
  // Only Linux shows the environment of a daemon.
  const left = process.platform === 'linux' ? `${daemon('')} child.unref()"` : 'sleep 600 & echo $!';
  expect(await runCommand(`${left}\nenv -i sleep 600 & echo $!`, running)).toBe(true);
  expect(printed()).toHaveLength(2);
  expect(living()).toEqual([]);
});
