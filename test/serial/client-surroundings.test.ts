import { execFile, spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect as connectSocket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import amqp from 'amqplib';
import { SignJWT } from 'jose';
import mqtt from 'mqtt';
import { afterAll, beforeAll, expect, it, type TestContext } from 'vitest';
import { type ConnectOptions, connect, type Warren } from '../../src/client/client.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { type ClusterNode, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, nowMs } from '../harness/waiting.ts';

const directory = mkdtempSync(join(tmpdir(), 'warren-client-'));
const keys = generateKeyPairSync('rsa', { modulusLength: 2048 });
const MANUAL = readFileSync(new URL('../../docs/reference/connections.md', import.meta.url), 'utf8');
/** A client of nginx is not local, so it cannot be `guest`. */
const SHOP = { user: 'shop', password: 'secret' };
let cluster: ServerCluster;
let address: string;

const metricsPortOf = ({ management }: ClusterNode): number => management + 20;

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
  cluster = await ServerCluster.start({
    nodes: 1,
    environment,
    configuration: node =>
      `  metricsPort: ${metricsPortOf(node)}\n  managementPort: ${node.management}\n  mqttPort: ${node.mqtt}\n  stompPort: ${node.stomp}`,
  });
  address = `127.0.0.1:${cluster.nodes[0]!.grpc}`;
  const permissions = { '/': { configure: '.*', write: '.*', read: '.*' } };
  await cluster.ask(admin =>
    admin.api('PUT', `users/${SHOP.user}`, { password: SHOP.password, tags: '', permissions }),
  );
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

it.concurrent('keeps an idle stream while handlers block one after the other', async () => {
  const said = await application(`
    (await warren.jobs('unused')).work(() => {});
    const jobs = await warren.jobs('busy');
    const handles = await Promise.all([1, 2, 3, 4].map(number => jobs.publish(number)));
    jobs.work(() => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 25_000));
    await Promise.all(handles.map(job => job.result()));
    await warren.stop();`);
  expect(said).toBe('');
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

const sampleOf = (name: string): string => MANUAL.split(`\`\`\`${name}\n`)[1]!.split('```')[0]!;

function startProxy(name: string, words: readonly string[], { onTestFinished }: TestContext) {
  const proxy = spawn(`/usr/sbin/${name}`, words, { stdio: 'inherit' });
  onTestFinished(() => void proxy.kill('SIGKILL'));
  return proxy;
}

async function behindNginx(context: TestContext, node = address) {
  const free = await startCutProxy(0);
  free.close();
  const sample = sampleOf('nginx')
    .replace('listen 7672', `listen ${free.address}`)
    .replace(/10\.0\.0\.\d:7672/g, node);
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
    .map(kind => `${kind}_temp_path ${directory};`)
    .join(' ');
  const whole = `daemon off; master_process off; pid ${directory}/pid; error_log stderr; events {} http { access_log off; ${paths} ${sample} }`;
  const proxy = startProxy('nginx', ['-e', 'stderr', '-c', file(`${randomUUID()}.conf`, whole)], context);
  return { proxy, at: free.address, warren: await client(SHOP, free.address) };
}

async function carriesLongJob(warren: Warren, name: string): Promise<void> {
  const jobs = await warren.jobs<string>(name);
  let runs = 0;
  jobs.work(({ length }) => delay(70_000, [length, ++runs]));
  expect(await (await jobs.publish('x'.repeat(3_000_000))).result()).toEqual([3_000_000, 1]);
  await warren.close();
}

it.concurrent('keeps a message after a GOAWAY, and still notices that the proxy freezes', async context => {
  const { proxy, warren } = await behindNginx(context);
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
  const [{ warren }, direct] = [await behindNginx(context, wire.address), await client()];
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

it.concurrent('finds a silent node behind nginx as an idle worker, a publisher and a waiting client', async context => {
  const wire = await startCutProxy(cluster.nodes[0]!.grpc);
  context.onTestFinished(wire.close);
  const { warren } = await behindNginx(context, wire.address);
  const jobs = await warren.jobs('idle');
  jobs.work(data => data);
  const waited = (await jobs.publish('later', { delayMs: 6_000 })).result();
  await (await jobs.publish('first')).result();
  await delay(2_000);
  wire.freeze();
  const published = jobs.publish('second').then(job => job.result());
  expect(await Promise.race([Promise.all([waited, published]), delay(40_000)])).toEqual(['later', 'second']);
  await warren.close();
});

it.concurrent('refuses guest behind nginx on the same machine', async context => {
  const { at, warren } = await behindNginx(context);
  await expect(client({}, at)).rejects.toThrow("user 'guest' can only connect via localhost");
  await warren.close();
});

it.concurrent('requeues the job of a worker that has died behind nginx', async context => {
  const { at, warren } = await behindNginx(context);
  const wire = await startCutProxy(Number(at.split(':')[1]));
  context.onTestFinished(wire.close);
  const jobs = await warren.jobs('orphaned');
  const job = await jobs.publish(1);
  const dying = await client(SHOP, wire.address);
  const own = await dying.jobs('orphaned');
  await new Promise(began => own.work(() => new Promise(() => began(undefined))));
  wire.stopListening();
  wire.freeze(true);
  jobs.work((_, { attempt }) => attempt);
  expect(await job.result({ signal: AbortSignal.timeout(65_000) })).toBe(2);
  await Promise.all([warren.close(), dying.close()]);
});

it.concurrent("carries a large job of 70 s through the manual's nginx", async context => {
  await carriesLongJob((await behindNginx(context)).warren, 'nginx');
});

it.concurrent("serves all protocols through the manual's HAProxy, from nodes that are ready", async context => {
  const [node, host] = [cluster.nodes[0]!, '127.0.0.2'];
  const { management, stomp } = node;
  const ports = { 5672: node.amqp, 7672: node.grpc, 1883: node.mqtt, 61613: stomp, 15672: management };
  let checks = 0;
  // The other two nodes have open ports, but are not ready.
  for (const port of [...Object.values(ports), metricsPortOf(node)]) {
    const unready = createServer((request, response) => {
      if (request.url === '/readyz') checks++;
      response.writeHead(503).end();
    }).listen(port, '127.0.0.3');
    context.onTestFinished(() => void unready.close());
  }
  const sample = sampleOf('haproxy')
    .replace(/:(\d+)/g, (_, port: keyof typeof ports) => `${host}:${ports[port]}`)
    .replace('port 15692', `port ${metricsPortOf(node)}`)
    .replace(/10\.0\.0\.(\d)/g, (_, i) => (i === '1' ? '127.0.0.1' : '127.0.0.3'));
  startProxy('haproxy', ['-n', '100', '-f', file('haproxy.cfg', sample)], context);
  await context.expect.poll(() => checks).toBeGreaterThan(5);
  for (let i = 0; i < 3; i++) {
    await (await amqp.connect(`amqp://${host}:${node.amqp}`)).close();
    const login = { username: 'guest', password: 'guest' };
    await (await mqtt.connectAsync(`mqtt://${host}:${node.mqtt}`, login, false)).endAsync();
    const socket = connectSocket(stomp, host);
    socket.write('CONNECT\naccept-version:1.2\nhost:/\nlogin:guest\npasscode:guest\n\n\0');
    expect(String(await once(socket, 'data'))).toMatch(/^CONNECTED/);
    socket.destroy();
    const headers = { authorization: `Basic ${btoa('guest:guest')}` };
    expect((await fetch(`http://${host}:${management}/api/whoami`, { headers })).status).toBe(200);
  }
  await carriesLongJob(await client({}, `${host}:${node.grpc}`), 'haproxy');
});

it.concurrent('begins no step after a block that has cost the job', async () => {
  const warren = await client();
  const jobs = await warren.jobs('overtaken');
  const job = await jobs.publish(1);
  const said = application(`
    const worker = (await warren.jobs('overtaken')).work(async (_, { step }) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 65_000);
      await step('charge', () => console.log('charged')).catch(() => console.log('refused'));
      process.exit();
    });`);
  await expect.poll(() => job.status()).toMatchObject({ state: 'running' });
  jobs.work(() => 'second');
  expect([await job.result(), await said]).toEqual(['second', expect.stringMatching(/^refused/)]);
  await warren.close();
});

it('keeps a job through a graceful restart of the only node, and goes on measuring its time', async () => {
  const warren = await client();
  const jobs = await warren.jobs('restarted', { attempts: 1 });
  await jobs.publish(1);
  const signal = await new Promise<AbortSignal>(began => jobs.work((_, job) => new Promise(() => began(job.signal))));
  await cluster.stopNode('warren-0', 'SIGTERM');
  await delay(8_000);
  cluster.startNode('warren-0');
  await cluster.allServing();
  const url = `http://127.0.0.1:${metricsPortOf(cluster.nodes[0]!)}/metrics/detailed?family=queue_progress_metrics`;
  const seconds = async () => Number(/queue="restarted"\} (\S+)/.exec(await (await fetch(url)).text())?.[1]);
  await expect.poll(seconds, { timeout: 6_000 }).toBeGreaterThan(8);
  expect(signal.aborted).toBe(false);
  await warren.close();
});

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
