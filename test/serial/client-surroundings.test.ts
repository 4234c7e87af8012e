import { execFile, spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { SignJWT } from 'jose';
import { afterAll, beforeAll, expect, it, type TestContext } from 'vitest';
import { type ConnectOptions, connect } from '../../src/client/client.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, nowMs } from '../harness/waiting.ts';

const directory = mkdtempSync(join(tmpdir(), 'warren-client-'));
const keys = generateKeyPairSync('rsa', { modulusLength: 2048 });
const MANUAL = readFileSync(new URL('../../docs/reference/connections.md', import.meta.url), 'utf8');
let cluster: ServerCluster;
let address: string;

function file(name: string, text: string | Buffer): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

beforeAll(async () => {
  const environment = {
    WARREN_AUTH_ORDER: 'internal,oauth2',
    WARREN_OAUTH2_RESOURCE_SERVER_ID: 'warren',
    WARREN_OAUTH2_SIGNING_KEYS: `one=${file('key.pem', keys.publicKey.export({ type: 'spki', format: 'pem' }))}`,
  };
  cluster = await ServerCluster.start({ nodes: 1, environment });
  address = `127.0.0.1:${cluster.nodes[0]!.grpc}`;
});

afterAll(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true });
});

const client = (options: ConnectOptions = {}, at = address) => connect(at, { onError() {}, ...options });

/** Runs an application until it ends by itself. */
async function application(code: string): Promise<string> {
  const start = `import { connect } from '${new URL('../../dist/client/client.js', import.meta.url)}'; const warren = await connect('${address}');`;
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', start + code]);
  return stdout + stderr;
}

it.concurrent('runs handlers that block for 35 s once each', async () => {
  const said = await application(`
    const jobs = await warren.jobs('blocking');
    const handles = [await jobs.publish(1), await jobs.publish(2)];
    jobs.work(number => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 35_000);
      console.log(String(number));
    }, { concurrency: 2 });
    await Promise.all(handles.map(job => job.result()));
    await warren.stop();`);
  expect(said).toBe('1\n2\n');
});

it.concurrent('lets a program end that has only asked, and has not closed its client', async () => {
  expect(await application(`console.log((await (await warren.jobs('asked')).job('1').status()).state)`)).toBe(
    'unknown\n',
  );
});

it.concurrent('goes on with new tokens, also if their provider fails once', async () => {
  let calls = 0;
  const token = (): Promise<string> => {
    if (++calls === 2) throw new Error('the provider is down');
    const claims = { sub: 'shop', aud: 'warren', scope: 'warren.read:*/* warren.write:*/* warren.configure:*/*' };
    return new SignJWT(claims)
      .setProtectedHeader({ alg: 'RS256', kid: 'one' })
      .setExpirationTime('10s')
      .sign(keys.privateKey);
  };
  const warren = await client({ token });
  const jobs = await warren.jobs('renewed');
  jobs.work(data => data);
  for (const delayMs of [25_000, 0]) expect(await (await jobs.publish(delayMs, { delayMs })).result()).toBe(delayMs);
  expect(calls).toBeGreaterThan(3);
  await warren.close();
});

const PROXIES = {
  nginx: (sample: string): string[] => {
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
      .map(kind => `${kind}_temp_path ${directory};`)
      .join(' ');
    const whole = `daemon off; master_process off; pid ${directory}/pid; error_log stderr; events {} http { access_log off; ${paths} ${sample} }`;
    return ['-e', 'stderr', '-c', file(`${randomUUID()}.conf`, whole)];
  },
  haproxy: (sample: string): string[] => ['-n', '100', '-f', file('haproxy.cfg', sample)],
};

async function behind(name: keyof typeof PROXIES, { onTestFinished }: TestContext, node = address) {
  const free = await startCutProxy(0);
  free.close();
  const sample = MANUAL.split(`\`\`\`${name}\n`)[1]!.split('```')[0]!;
  const local = sample.replace(/(?<=listen |bind ):?7672/, free.address).replace(/10\.0\.0\.\d:7672/g, node);
  const proxy = spawn(`/usr/sbin/${name}`, PROXIES[name](local), { stdio: 'inherit' });
  onTestFinished(() => void proxy.kill('SIGKILL'));
  return { proxy, warren: await client({}, free.address) };
}

it.concurrent('keeps a message after a GOAWAY, and still notices that the proxy freezes', async context => {
  const { proxy, warren } = await behind('nginx', context);
  const queue = await warren.queue('goaway');
  await queue.publishAll(['kept', 'lost']);
  const messages = queue.consume();
  const [kept, lost] = [(await messages.next()).value!, (await messages.next()).value!];
  // nginx sends GOAWAY after 1,000 calls.
  for (let round = 0; round < 20; round++) await Promise.all(Array.from({ length: 50 }, () => queue.count()));
  await delay(20_000);
  expect([kept.ack(), lost.signal.aborted]).toEqual([true, false]);
  proxy.kill('SIGSTOP');
  await context.expect.poll(() => lost.signal.aborted, { timeout: 15_000 }).toBe(true);
  await warren.close();
});

it.concurrent('renews the lease if only its node is silent, and nginx answers health checks', async context => {
  const wire = await startCutProxy(cluster.nodes[0]!.grpc);
  context.onTestFinished(wire.close);
  const [{ warren }, direct] = [await behind('nginx', context, wire.address), await client()];
  const job = await (await direct.jobs('silent', { attempts: 1 })).publish(1);
  (await warren.jobs('silent')).work(async () => {
    const before = wire.accepted();
    await delay(14_000);
    wire.freeze();
    return { callsWhileHealthy: wire.accepted() - before };
  });
  expect(await job.result({ signal: AbortSignal.timeout(40_000) })).toEqual({ callsWhileHealthy: 0 });
  await Promise.all([warren.stop(), direct.close()]);
});

it.concurrent.for(['nginx', 'haproxy'] as const)(
  "carries a large job of 70 s through the manual's %s",
  async (name, context) => {
    const { warren } = await behind(name, context);
    const jobs = await warren.jobs<string>(name);
    let runs = 0;
    jobs.work(({ length }) => delay(70_000, [length, ++runs]));
    expect(await (await jobs.publish('x'.repeat(3_000_000))).result()).toEqual([3_000_000, 1]);
    await warren.close();
  },
);

it('leaves a frozen node within 15 s', async () => {
  const warren = await client();
  const queue = await warren.queue('frozen');
  await queue.publish('before');
  cluster.kill('warren-0', 'SIGSTOP');
  const [frozenMs, published] = [nowMs(), queue.publish('meanwhile')];
  await expect.poll(() => warren.state).toBe('reconnecting');
  const leftMs = nowMs() - frozenMs;
  cluster.kill('warren-0', 'SIGCONT');
  await published;
  expect(await queue.count()).toMatchObject({ messages: 2 });
  await warren.close();
  console.log(`left after ${Math.round(leftMs)} ms`);
  expect(leftMs).toBeLessThan(15_000);
});
