import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import { parseArgs } from 'node:util';
import { connect } from 'amqplib';
import { PORTS, portOf } from '../../src/cli/server/dev-nodes.ts';
import { TAKES_RENEWALS } from '../../src/protocols/amqp/channel-requests.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { buildSpringExample } from '../harness/clients/spring-example.ts';
import { type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { Certificates } from '../harness/nodes/certificates.ts';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { Bank } from '../harness/orders/bank.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * Runs the tests of `examples/spring`, and then `WarrenLeases` with a listener of each kind, behind a proxy that freezes.
 * The example then keeps a job over TLS while its node is killed. The listener for AMQP 1.0 fails a job until it is dead-lettered.
 *
 *   npm run long -- spring [--install]
 */
const { values } = parseArgs({
  options: { install: { type: 'boolean', default: false } },
});

/** By queue: where its job is after the application has reported it in a renewal. */
const LEASED = {
  plain: 'done',
  recovered: 'done',
  customized: 'done',
  batch: 'done',
  handlers: 'done',
  parts: 'done',
  listedParts: 'done',
  wrapped: 'done',
  requeued: 'waiting',
  failing: 'failed',
  rejected: 'failed',
  unrequeued: 'failed',
};
const ALONE = ['replying', 'replyingHandlers', 'apologizing', 'withChannel', 'manual', 'transacted', 'direct', 'own'];
/** The jobs of these queues do not begin: the only thread of `second` is busy with the job of `plain`, and `gathered` lacks a second job. */
const UNBEGUN = ['second', 'gathered'];
const QUEUES = [...Object.keys(LEASED), ...UNBEGUN, ...ALONE];
const PATIENT = { timeoutMs: 180_000, pauseMs: 200 };

const same = (name: string, found: unknown, wanted: unknown): Criterion => {
  const isSame = JSON.stringify(found) === JSON.stringify(wanted);
  return fact(name, isSame, isSame ? 'yes' : JSON.stringify(found));
};

type State = { state: string; reason?: string };
const stateOf = async (http: HttpTestClient, vhost: string, id: string): Promise<State | undefined> =>
  (await http.get<{ states: State[] }>(`/api/warren/messages/${vhost}/${id}`)).states[0];

async function publish(http: HttpTestClient, vhost: string, queue: string, id: string): Promise<void> {
  const job = { routing_key: queue, payload: `"${id}"`, payload_encoding: 'string' };
  const properties = { message_id: id, content_type: 'text/plain' };
  await http.ask('POST', `/api/exchanges/${vhost}/amq.default/publish`, { ...job, properties });
}

/** The application starts while no node can be reached, with the default heartbeat. */
async function startListeners(cluster: RunningCluster, java: readonly string[], vhost: string, port: number) {
  const http = new HttpTestClient(cluster.ports[0]!.management);
  await http.ask('PUT', `/api/vhosts/${vhost}`, {});
  // An import removes the line break, so a queue has the name of the renewals' routing key.
  const queues = [...QUEUES, 'amq\n.lease'].map(name => ({ name, durable: true, arguments: { 'x-track': '1h' } }));
  await http.ask('POST', `/api/definitions/${vhost}`, { queues });
  const [bank, proxy] = [new Bank(), await startCutProxy(port)];
  proxy.setOpen(false);
  const settings = [
    '--spring.config.name=none',
    `--spring.rabbitmq.addresses=${proxy.address}`,
    `--spring.rabbitmq.virtual-host=${vhost}`,
    '--spring.rabbitmq.listener.simple.default-requeue-rejected=false',
    '--logging.level.org.springframework.amqp.rabbit.listener.BlockingQueueConsumer=debug',
    `--bank=${await bank.open()}`,
  ];
  const child = spawn('java', [...java, 'listeners.Listeners', ...settings], { stdio: ['ignore', 'pipe', 'inherit'] });
  own(child.pid!);
  const ended = once(child, 'exit').then(() => disown(child.pid!));
  let log = '';
  child.stdout.on('data', text => {
    log += text;
  });
  await eventually('the application', () => log.includes('Started Listeners') || child.exitCode !== null, PATIENT);
  if (child.exitCode !== null) throw new Error(log.slice(-5_000));
  proxy.setOpen(true);
  type Consumer = { queue: { name: string }; arguments: object };
  const consumers = await eventually(
    'the consumers',
    async () => {
      const all = await http.get<Consumer[]>(`/api/consumers/${vhost}`);
      return all.length === QUEUES.length ? all : undefined;
    },
    PATIENT,
  );
  const withLease = consumers.filter(one => 'x-lease' in one.arguments).map(({ queue }) => queue.name);
  const count = (pattern: RegExp): number => log.split('\n').filter(line => pattern.test(line)).length;
  return { http, bank, proxy, child, ended, count, withLease: withLease.sort() };
}

/** The format of Spring's `BatchingRabbitTemplate`: each part follows its length. */
const joined = (parts: readonly Buffer[]): Buffer =>
  Buffer.concat(parts.flatMap(part => [Buffer.from([0, 0, 0, part.length]), part]));

async function throughFreeze(cluster: RunningCluster, java: readonly string[], vhost: string): Promise<Criterion[]> {
  const { http, bank, proxy, child, ended, count, withLease } = await startListeners(
    cluster,
    java,
    vhost,
    cluster.ports[0]!.amqp,
  );
  const queues = Object.keys(LEASED);
  let release = (): void => {};
  const released = new Promise<void>(resolve => {
    release = resolve;
  });
  const connection = await connect(`amqp://127.0.0.1:${cluster.ports[0]!.amqp}/${vhost}`);
  const channel = await connection.createConfirmChannel();
  for (const id of queues) {
    bank.of(id).during = () => released;
    const [body, properties] = [Buffer.from(`"${id}"`), { messageId: id, contentType: 'text/plain' }];
    const headers = { springBatchFormat: 'lengthHeader4', amqp_batchSize: 2 };
    if (/parts/i.test(id)) channel.sendToQueue(id, joined([body, body]), { ...properties, headers });
    else channel.sendToQueue(id, body, properties);
  }
  await eventually('the jobs', () => queues.every(id => bank.of(id).begun > 0), PATIENT);
  for (const id of UNBEGUN)
    channel.sendToQueue(id, Buffer.from(`"${id}"`), { messageId: id, contentType: 'text/plain' });
  await eventually('the prefetched jobs', () => count(/Storing delivery/) >= queues.length + UNBEGUN.length, PATIENT);
  await connection.close();

  proxy.freeze(true);
  const connected = proxy.accepted();
  await eventually('a new connection', () => proxy.accepted() > connected, PATIENT);
  const isReturned = async () => (await stateOf(http, vhost, 'gathered'))?.state === 'waiting';
  await eventually('the return of the incomplete batch', isReturned, PATIENT);
  // The containers do not connect again, so only the renewals can report the jobs.
  child.kill('SIGTERM');
  await eventually(
    'the stop of the containers',
    () => count(/Waiting for workers to finish/) >= queues.length,
    PATIENT,
  );
  release();
  await ended;
  proxy.close();

  const states = await Promise.all(queues.map(id => stateOf(http, vhost, id)));
  const failure = await stateOf(http, vhost, 'failing');
  return [
    same('these listeners have leases', withLease, [...queues, ...UNBEGUN].sort()),
    same('each other one is named once', count(/gets no leases/), ALONE.length),
    same('the outcomes are reported', Object.fromEntries(queues.map((id, i) => [id, states[i]?.state])), LEASED),
    same('a prefetched job returns at once', (await stateOf(http, vhost, 'second'))?.state, 'waiting'),
    same('a failure has its reason', failure?.reason, 'java.lang.IllegalStateException: no "IBAN"'),
    same('no lease is given up', count(/may run a second time/), 0),
  ];
}

/** Spring would end the wait for the renewal only after 30 s, and log that. */
async function stopInOutage(cluster: RunningCluster, java: readonly string[], vhost: string): Promise<Criterion[]> {
  const { http, proxy, child, ended, count } = await startListeners(cluster, java, vhost, cluster.ports[0]!.amqp);
  const run = async (id: string): Promise<void> => {
    await publish(http, vhost, 'plain', id);
    await eventually('the job', async () => (await stateOf(http, vhost, id))?.state === 'done', PATIENT);
  };
  await run('first');
  const connected = proxy.accepted();
  proxy.cut();
  await eventually('connections for the containers and the renewal', () => proxy.accepted() >= connected + 2, PATIENT);
  await run('second');
  // At a limit of connections, a leftover one would keep the containers out.
  const connections = () => http.get<object[]>(`/api/vhosts/${vhost}/connections`);
  await eventually('the renewal to disconnect', async () => (await connections()).length === 1, PATIENT);
  proxy.setOpen(false);
  await eventually('a failed renewal', () => count(/is not renewed yet/) > 0, PATIENT);
  child.kill('SIGTERM');
  await ended;
  proxy.close();
  return [same('an idle application stops during an outage', count(/Shutdown phase .* still running/), 0)];
}

/** A proxy that makes the node look like a broker without `amq.lease`. Resolves with its port. */
async function withoutCapability(port: number): Promise<number> {
  const server = createServer(client => {
    const node = createConnection(port, '127.0.0.1').on('error', () => {});
    client.on('error', () => {}).pipe(node);
    node.on('data', bytes =>
      client.write(
        bytes.toString('latin1').replace(TAKES_RENEWALS, key => key.toUpperCase()),
        'latin1',
      ),
    );
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return (server.address() as AddressInfo).port;
}

async function withoutRenewals(cluster: RunningCluster, java: readonly string[], vhost: string): Promise<Criterion[]> {
  const port = await withoutCapability(cluster.ports[0]!.amqp);
  const { proxy, child, ended, count, withLease } = await startListeners(cluster, java, vhost, port);
  child.kill('SIGKILL');
  await ended;
  proxy.close();
  return [same('no lease at a broker without amq.lease', [withLease, count(/Listeners get no leases/)], [[], 1])];
}

/** The job ends while its only node is down, so only a renewal can acknowledge it. The second job of its batch must not undo that. */
async function overTls(java: readonly string[]): Promise<Criterion[]> {
  const certificates = new Certificates();
  const { certificateFile, keyFile, authorityFile } = certificates.tls;
  const tlsPortOf = ({ amqp }: { amqp: number }): number => portOf('amqpTls', 0, amqp - PORTS.amqp);
  const cluster = await ServerCluster.start({
    nodes: 1,
    configuration: node =>
      [
        `  amqpTlsPort: ${tlsPortOf(node)}`,
        `  managementPort: ${node.management}`,
        `tls: ${JSON.stringify({ certificateFile, keyFile })}`,
      ].join('\n'),
  });
  const [node, bank] = [cluster.nodes[0]!, new Bank()];
  const settings = [
    `--spring.ssl.bundle.pem.warren.truststore.certificate=file:${authorityFile}`,
    ...[`addresses=localhost:${tlsPortOf(node)}`, 'ssl.bundle=warren', 'username=guest', 'password=guest'].map(
      setting => `--spring.rabbitmq.${setting}`,
    ),
    ...['concurrency=1', 'batch-size=2'].map(setting => `--spring.rabbitmq.listener.simple.${setting}`),
    '--logging.level.root=off',
    '--spring.main.banner-mode=off',
    `--bank=${await bank.open()}`,
  ];
  const http = new HttpTestClient(node.management);
  await http.ask('PUT', '/api/queues/%2F/jobs', { durable: true, arguments: { 'x-track': '1h' } });
  const child = spawn('java', [...java, 'shop.Shop', ...settings], { stdio: ['ignore', 2, 2] });
  own(child.pid!);
  try {
    const job = bank.of('secret');
    let finish = (): void => {};
    job.during = () =>
      new Promise(resolve => {
        finish = resolve;
      });
    await publish(http, '%2F', 'jobs', 'secret');
    await eventually('the job', () => job.begun > 0, PATIENT);
    await publish(http, '%2F', 'jobs', 'next');
    await eventually(
      'the prefetched job',
      async () => (await stateOf(http, '%2F', 'next'))?.state === 'running',
      PATIENT,
    );
    await cluster.stopNode(node.name);
    finish();
    await eventually('the end of the job', () => job.ended > 0, PATIENT);
    await cluster.revive(node.name);
    await cluster.allServing();
    await eventually('the outcome', async () => (await stateOf(http, '%2F', 'next'))?.state === 'done', PATIENT);
    return [same('TLS: jobs run once although their node is killed', [job.begun, bank.of('next').begun], [1, 1])];
  } finally {
    child.kill('SIGKILL');
    disown(child.pid!);
    await cluster.stop();
    certificates.remove();
  }
}

async function overAmqp10(cluster: RunningCluster, java: readonly string[]): Promise<Criterion[]> {
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertQueue('jobs.failed');
  const deadLetters = { deadLetterExchange: '', deadLetterRoutingKey: 'jobs.failed' };
  await channel.assertQueue('jobs', { ...deadLetters, arguments: { 'x-delivery-limit': 2 } });
  channel.sendToQueue('jobs', Buffer.from(' '), { contentType: 'text/plain' });
  const login = [`port=${cluster.ports[0]!.amqp}`, 'username=guest', 'password=guest'];
  const settings = [
    '--spring.config.name=none',
    '--logging.level.root=error',
    '--spring.main.banner-mode=off',
    ...login.map(setting => `--spring.amqp.rabbitmq.${setting}`),
  ];
  const child = spawn('java', [...java, 'shop.Amqp10Shop', ...settings], { stdio: ['ignore', 2, 2] });
  own(child.pid!);
  const { properties } = await eventually('the dead letter', () => channel.get('jobs.failed'), PATIENT);
  child.kill('SIGKILL');
  disown(child.pid!);
  const reason = String(properties.headers!['x-failure-reason']);
  return [
    fact('AMQP 1.0: a failing job is dead-lettered with its reason', reason.includes('the order is empty'), reason),
  ];
}

await runAcceptance('The example for Spring', async () => {
  const java = buildSpringExample('amqp-0-9-1', { mayInstall: values.install, runsTests: true });
  progress('the tests of the example pass');
  // A build blocks this process, so it must end before the node in it starts.
  const ofAmqp10 = buildSpringExample('amqp-1.0', { mayInstall: values.install });
  const cluster = await RunningCluster.start(1);
  try {
    const found = await Promise.all([
      throughFreeze(cluster, java, 'frozen'),
      withoutRenewals(cluster, java, 'older'),
      stopInOutage(cluster, java, 'idle'),
    ]);
    return [...found.flat(), ...(await overTls(java)), ...(await overAmqp10(cluster, ofAmqp10))];
  } finally {
    await cluster.stop();
  }
});
