import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';

it('removes a user of the definitions only once, beside a node of the previous release', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const previous = buildCommit(directory, PREVIOUS_RELEASE);
  const file = join(directory, 'definitions.json');
  const define = (...names: string[]) =>
    writeFileSync(
      file,
      JSON.stringify({ users: names.map(name => ({ name, password: name, tags: 'administrator' })) }),
    );
  define('guest', 'bob');
  const upgraded = new Set<string>();
  const cluster = await ServerCluster.start({
    program: name => (upgraded.has(name) ? PROGRAM : previous),
    configuration: `definitionsFile: ${file}\nimportChangedDefinitions: true\n`,
  });
  onTestFinished(() => cluster.stop());
  const users = (name: string, ...words: string[]) =>
    runHere(['users', ...words, '--address', `127.0.0.1:${cluster.node(name).grpc}`]);
  const usersAfterRestart = async (name: string): Promise<string> => {
    await cluster.stopNode(name, 'SIGTERM');
    cluster.startNode(name);
    await cluster.serving(name);
    return (await users(name, 'list')).out;
  };
  for (const name of ['warren-0', 'warren-1']) {
    upgraded.add(name);
    expect(await usersAfterRestart(name)).toContain('bob');
  }

  define('guest');
  const rest = await usersAfterRestart('warren-0');
  expect([rest.includes('guest'), rest.includes('bob')]).toEqual([true, false]);
  expect(await users('warren-0', 'add', 'bob', 'new-password')).toMatchObject({ code: 0 });
  for (const name of ['warren-2', 'warren-1']) expect(await usersAfterRestart(name)).toContain('bob');
});
