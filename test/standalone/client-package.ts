import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { below, type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';

/**
 * The package `warren-client` in an application outside the checkout. Needs npm's registry.
 *
 *   npm run long -- client-package
 */
const ROOT = join(import.meta.dirname, '../..');
const TOOLS = 'jest@30 esbuild@0.28 publint@0.3 @arethetypeswrong/cli@0.18 typescript@5';
const PACKAGES_MAX = 40;
const README = readFileSync(join(ROOT, 'integrations/node/README.md'), 'utf8');

/** Kills a node while publishes are in flight. Each of its 20 clients chooses a random node, so some of them lose their own. */
const APPLICATION = `
async function main(pid, ...addresses) {
  const clients = await Promise.all(Array.from({ length: 20 }, () => connect(addresses)));
  const queues = await Promise.all(clients.map(client => client.queue('jobs-' + process.pid)));
  const seen = new Set();
  const consumed = queues.map(async queue => {
    for await (const message of queue.consume()) {
      if (seen.has(message.json()) && !message.redelivered) throw new Error('a message is in the queue twice');
      seen.add(message.json());
      message.ack();
      if (seen.size === 300) return;
    }
  });
  await Promise.all(queues.map(async (queue, first) => {
    for (let number = first; number < 300; number += clients.length) {
      if (number === 150) process.kill(Number(pid), 'SIGKILL');
      await queue.publish(number);
    }
  }));
  await Promise.race(consumed);
  await Promise.all(clients.map(client => client.close()));
  console.log(seen.size + ' messages');
}
main(...process.argv.slice(2));`;

/** Jest runs it in a context of its own, whose classes differ from those of Node.js. */
const JEST_TEST = `
let broker;
beforeAll(async () => { broker = await require('warren/testing').startBroker(); }, 120000);
afterAll(() => broker.stop(), 120000);
test.each(['warren-client', 'warren/client'])('%s', async name => {
  const { connect, WarrenError } = require(name);
  await broker.reset();
  const warren = await connect(broker.grpcAddress);
  const jobs = await warren.queue('jobs');
  const bodies = [{ a: 1 }, structuredClone({ a: 1 }), Buffer.from('{"a":1}'), new TextEncoder().encode('{"a":1}')];
  for (const body of bodies) await jobs.publish(body, structuredClone({ headers: { nested: { b: 2 } } }));
  for await (const message of jobs.consume()) {
    expect([message.json(), message.headers.nested]).toEqual([{ a: 1 }, { b: 2 }]);
    message.ack();
    bodies.pop();
    if (bodies.length === 0) break;
  }
  await jobs.publish({ id: 1n });
  const message = (await jobs.consume().next()).value;
  expect([message.json(), await message.step('load', () => new Map([[1n, new Date(0)]]))]).toEqual([{ id: 1n }, new Map([[1n, new Date(0)]])]);
  await expect(warren.existingQueue('missing').publish('x')).rejects.toBeInstanceOf(WarrenError);
  await warren.close();
}, 120000);`;

const TYPED = `
import { connect, type Queue } from 'warren-client';
export { WarrenError } from 'warren/client';
export { startBroker } from 'warren/testing';
export const jobs: Promise<Queue> = connect('localhost').then(warren => warren.queue('jobs'));
void connect('localhost').then(async warren => (await warren.jobs<{ due: Date }>('a')).work(({ due }) => due.trim()));
// @ts-expect-error: an address is a string.
void connect(7672);`;

const directory = mkdtempSync(join(tmpdir(), 'warren-application-'));
const write = (file: string, text: string): void => writeFileSync(join(directory, file), text);

function passes(name: string, command: string, printed = ''): Criterion {
  progress(name);
  const env = { ...process.env, PATH: `${directory}/node_modules/.bin:${process.env.PATH}` };
  const { status, stdout, stderr } = spawnSync(command, { shell: true, cwd: directory, env, timeout: 300_000 });
  const holds = status === 0 && stdout.includes(printed);
  if (!holds) progress(`${stdout}${stderr}`);
  return fact(name, holds);
}

function* installation(): Generator<Criterion> {
  const packed = execFileSync('npm', ['pack', '--silent', join(ROOT, 'integrations/node')], { cwd: directory });
  const file = join(directory, String(packed).trim());
  write('package.json', '{}');
  yield passes('npm installs it', `npm install --no-audit ${file}`);
  const { packages } = JSON.parse(readFileSync(join(directory, 'package-lock.json'), 'utf8'));
  yield below('packages', Object.keys(packages).filter(path => path !== '').length, PACKAGES_MAX + 1);
  yield passes('it needs no other package', `node --eval "require('warren-client')"`);
  const warren = `./$(npm pack --silent --ignore-scripts ${ROOT})`;
  yield passes('npm installs warren and the tools', `npm install --no-audit --ignore-scripts ${warren} ${TOOLS}`);
  yield passes('publint', `publint --strict ${file}`, 'All good');
  yield passes('attw', `attw ${file}`, 'No problems found');
  for (const name of ['typed.mts', 'typed.cts', 'typed.ts']) write(name, TYPED);
  const tsc = 'tsc --noEmit --strict --target es2022 --types node';
  yield passes('types for import and require', `${tsc} --module node16 typed.mts typed.cts`);
  yield passes('types without exports', `${tsc} --module commonjs --skipLibCheck typed.ts`);
  write('jobs.test.js', JEST_TEST);
  yield passes('Jest with its defaults', 'jest');
  const fromGit = `npm install --no-audit --allow-git=root warren-client@git+${pathToFileURL(ROOT)}`;
  const load = `node --print "typeof require('warren-client').connect"`;
  yield passes(
    'npm installs it from git',
    `cd "$(mktemp -d -p .)" && npm init -y && ${fromGit} && ${load}`,
    'function',
  );
}

async function* failovers(cluster: ServerCluster): AsyncGenerator<Criterion> {
  const sample = /```js\n(.*?)```/s.exec(README)![1]!;
  write(
    'sample.mjs',
    sample.replace(/\b767\d\b/g, port => String(Number(port) + cluster.portOffset)),
  );
  yield passes("the README's sample", 'node sample.mjs', '{ order: 17 }');
  write('app.mjs', `import { connect } from 'warren-client';${APPLICATION}`);
  write('app.cjs', `const { connect } = require('warren-client');${APPLICATION}`);
  const bundle = 'esbuild app.mjs --bundle --platform=node --minify';
  const asModule = `--format=esm ${/^--banner.*/m.exec(README)![0]}`;
  yield passes('esbuild', `${bundle} --outfile=bundle.cjs && ${bundle} ${asModule} --outfile=bundle.mjs`);
  const addresses = cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`).join(' ');
  for (const [turn, file] of ['app.mjs', 'app.cjs', 'bundle.cjs', 'bundle.mjs'].entries()) {
    if (file.startsWith('bundle')) rmSync(join(directory, 'node_modules'), { recursive: true, force: true });
    const { name, pid } = cluster.nodes[turn % cluster.nodes.length]!;
    yield passes(`${file} while ${name} is killed`, `node ${file} ${pid} ${addresses}`, '300 messages');
    await cluster.revive(name);
    await cluster.allServing();
  }
}

await runAcceptance('the package warren-client', async () => {
  let cluster: ServerCluster | undefined;
  try {
    const criteria = [...installation()];
    cluster = await ServerCluster.start();
    for await (const criterion of failovers(cluster)) criteria.push(criterion);
    return criteria;
  } finally {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  }
});
