import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Channel, type ChannelModel, type ConfirmChannel, connect, type Message, type Options } from 'amqplib';
import { listedStandbys } from '../../../src/cli/commands/cluster/standby.ts';
import { at } from '../../../src/http-api/paths.ts';
import { eventually } from '../waiting.ts';
import { wholeCluster } from './cluster-members.ts';
import { PROGRAM, type ServerCluster, type WarrenCluster } from './warren-cluster.ts';

/**
 * The contents of the data directories of earlier releases. `storeData` ran once on a build of each (scripts/fixtures/make-data-directories.ts);
 * every later build must find all of it.
 */
export const DIRECTORIES = join(import.meta.dirname, '../../fixtures/data-directories');
const DEFINITIONS = join(DIRECTORIES, 'definitions.json');

/** RabbitMQ's limit: messages with this time to live do not expire during any test. */
const TEN_YEARS_MS = '315360000000';
export const LARGE = Buffer.alloc(700_000, 'a body in parts, ');
export const HELD = ['held 0', 'held 1', 'held 2', 'held 3'];
export const WAITING = ['waits 0', 'waits 1'];
export const PROPERTIES: Options.Publish = {
  headers: { text: 'grüße', number: 7, nested: { list: [1, 'two', true] } },
  contentType: 'text/plain',
  correlationId: 'c-1',
  replyTo: 'elsewhere',
  messageId: 'm-1',
  priority: 3,
  timestamp: 1_700_000_000,
  type: 'kept',
  deliveryMode: 2,
};

/** Prints what `warren ...` prints, asking the first node. */
export async function warren(cluster: WarrenCluster, ...words: readonly string[]): Promise<string> {
  const address = ['--address', `127.0.0.1:${cluster.nodes[0]!.grpc}`];
  return (await promisify(execFile)(process.execPath, [PROGRAM, ...words, ...address], { timeout: 60_000 })).stdout;
}

export async function open(
  cluster: WarrenCluster,
  node: number,
  as: { readonly user?: string; readonly password?: string; readonly vhost?: string } = {},
): Promise<{ readonly client: ChannelModel; readonly channel: ConfirmChannel }> {
  const { user = 'guest', password = 'guest', vhost = '/' } = as;
  const client = await connect(
    { hostname: '127.0.0.1', port: cluster.nodes[node]!.amqp, username: user, password, vhost, heartbeat: 30 },
    { timeout: 20_000 },
  );
  client.on('error', () => {});
  const channel = await client.createConfirmChannel();
  channel.on('error', () => {});
  return { client, channel };
}

/** Takes `count` messages and settles none. */
async function take(channel: Channel, queue: string, count: number): Promise<void> {
  await channel.prefetch(count);
  let taken = 0;
  await channel.consume(queue, () => taken++);
  await eventually(`${count} deliveries from ${queue}`, () => taken === count);
}

interface Drained {
  readonly body: string;
  readonly redelivered: boolean;
  readonly properties: Message['properties'];
}

/** What is ready, in its order; it is gone from the queue then. */
export async function drain(channel: Channel, queue: string): Promise<Drained[]> {
  const found: Drained[] = [];
  for (;;) {
    const message = await channel.get(queue, { noAck: true });
    if (message === false) return found;
    const { content, fields, properties } = message;
    found.push({ body: content.toString(), redelivered: fields.redelivered, properties });
  }
}

/**
 * Fills a cluster whose limits are small, so that its journal has sealed, cleaned and replaced segments, and a node was
 * filled by a snapshot. Some messages are held by a consumer at the end, which must not go before the nodes do.
 */
export async function storeData(cluster: ServerCluster): Promise<void> {
  await warren(cluster, 'definitions', 'import', DEFINITIONS);
  const { channel } = await open(cluster, 0);
  const send = (queue: string, body: string | Buffer, options: Options.Publish = {}): void => {
    channel.sendToQueue(queue, Buffer.from(body), options);
  };
  for (let i = 0; i < 30; i++) send('settled', `settled ${i}`);
  send('settled', 'with properties', PROPERTIES);
  send('large', LARGE);
  send('expiring', 'gone in a second', { expiration: '1000' });
  send('expiring', 'there for years', { expiration: TEN_YEARS_MS });
  for (const body of [...HELD, ...WAITING]) send('held', body);
  send('one-at-a-time', 'one');
  for (let i = 0; i < 200; i++) send('read', `read ${i}`.padEnd(100, '.'));
  await channel.waitForConfirms();
  await settleEven(cluster);

  const shop = await open(cluster, 1, { user: 'keeper', password: 'kept over every release', vhost: 'shop' });
  shop.channel.publish('events', 'order.new', Buffer.from('an order'));
  shop.channel.publish('events', 'order.back', Buffer.from('a return'), { headers: { kind: 'return' } });
  await shop.channel.waitForConfirms();

  await channel.assertQueue('deleted', { durable: true });
  send('deleted', 'gone with its queue');
  await channel.waitForConfirms();
  await channel.deleteQueue('deleted');

  // One node misses more than the others keep for it, while most of what they store dies at once.
  await cluster.stopNode('warren-2');
  const passing = await open(cluster, 1);
  await passing.channel.consume('passing', message => message && passing.channel.ack(message));
  for (let i = 0; i < 400; i++) {
    send('passing', Buffer.alloc(8_000, 'x'));
    if (i % 10 === 0) send('settled', `between ${i}`);
    if (i % 20 === 0) await channel.waitForConfirms();
  }
  await channel.waitForConfirms();
  cluster.startNode('warren-2');
  await cluster.serving('warren-2');
  await eventually('all replicas to have everything', async () =>
    (await cluster.status()).shards.every(({ lag }) => lag === 0),
  );
  await take((await open(cluster, 2)).channel, 'held', HELD.length);
  send('settled', 'the last one');
  await channel.waitForConfirms();
}

/** Every other one of the first thirty. */
async function settleEven(cluster: WarrenCluster): Promise<void> {
  const { client, channel } = await open(cluster, 2);
  const taken: number[] = [];
  await channel.prefetch(30);
  await channel.consume('settled', message => {
    if (message === null) return;
    if (taken.length < 30 && taken.length % 2 === 0) channel.ack(message);
    taken.push(message.fields.deliveryTag);
  });
  await eventually('thirty deliveries', () => taken.length >= 30);
  // The end of a connection may overtake what its channels have to say.
  await channel.close();
  await client.close();
}

/** What `settled` holds afterwards, without regard to the flag. */
export const LEFT_UNSETTLED: readonly string[] = [
  ...Array.from({ length: 15 }, (_, i) => `settled ${2 * i + 1}`),
  'with properties',
  ...Array.from({ length: 40 }, (_, i) => `between ${10 * i}`),
  'the last one',
];

/** The directories of this release do not contain the data of `storeNews`. */
export const FIRST_RELEASE = '1fc5467';
/** Long enough to store the rest and stop the nodes. */
const DELAY_MS = 600_000;
/** The time between the first start of the nodes and their next one, by their clocks. All delays are over then. */
export const RESTARTED_AFTER_MS = 3_600_000;

/** Stores the data that releases after the first have in addition. Follows `storeData`; the nodes must stop soon. */
export async function storeNews(cluster: ServerCluster): Promise<void> {
  // A member that has joined knows its cluster by other bytes than the founders.
  await cluster.stopNode('warren-1');
  rmSync(cluster.dataDirectory('warren-1'), { recursive: true });
  cluster.startNode('warren-1');
  await cluster.serving('warren-1');
  await wholeCluster(cluster);

  await warren(cluster, 'policies', 'set', 'short', '^short$', '{"max-length":2}', '--apply-to', 'queues');
  const { channel } = await open(cluster, 0);
  const send = (queue: string, body: string, options: Options.Publish = {}): void =>
    void channel.sendToQueue(queue, Buffer.from(body), options);
  await channel.assertQueue('failed');
  await channel.assertQueue('tried', { deadLetterExchange: '', deadLetterRoutingKey: 'failed' });
  await channel.assertQueue('urgent', { maxPriority: 9 });
  await channel.assertQueue('short');
  await channel.assertQueue('due');
  await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  await channel.bindQueue('due', 'later', '');
  for (const priority of [1, 9, 5]) send('urgent', `priority ${priority}`, { priority });
  for (const body of ['a', 'b', 'c']) send('short', body);
  send('tried', 'in vain');
  await channel.waitForConfirms();
  channel.nack((await channel.get('tried')) as Message, false, false);
  await eventually('the dead letter', async () => (await channel.checkQueue('failed')).messageCount === 1);
  channel.publish('later', '', Buffer.from('held back'), { headers: { 'x-delay': DELAY_MS } });
  await channel.waitForConfirms();
}

/** Releases whose directories have nothing of `storeLatest`. */
export const EARLIER_RELEASES: readonly string[] = [FIRST_RELEASE, 'b3a855b'];

/** Stores the data of releases with delayed retries, paused queues, deduplication, groups and histories. */
export async function storeLatest(cluster: ServerCluster): Promise<void> {
  const { channel } = await open(cluster, 0);
  await channel.assertQueue('retried', { arguments: { 'x-delayed-retry-min': DELAY_MS, 'x-delivery-limit': 4 } });
  await channel.assertQueue('paused');
  await channel.assertQueue('once', { arguments: { 'x-message-deduplication': true } });
  await channel.assertQueue('grouped', { arguments: { 'x-group-header': 'account', 'x-rate-limit': 1_000 } });
  await channel.assertQueue('remembered', { arguments: { 'x-history-max-age': '3650D' } });
  for (const body of ['first', 'second'])
    channel.sendToQueue('grouped', Buffer.from(body), { headers: { account: 'DE-4711' } });
  channel.sendToQueue('remembered', Buffer.from('acknowledged'));
  channel.sendToQueue('retried', Buffer.from('has failed'));
  channel.sendToQueue('retried', Buffer.from('for later'), {
    headers: { 'x-opt-delivery-time': Date.now() + DELAY_MS },
  });
  channel.sendToQueue('paused', Buffer.from('stays'));
  channel.sendToQueue('once', Buffer.from('known'), { headers: { 'x-deduplication-header': 'payment-4711' } });
  await channel.waitForConfirms();
  channel.reject((await channel.get('retried')) as Message, true);
  channel.ack((await channel.get('remembered')) as Message);
  await warren(cluster, 'queues', 'pause', 'paused');
}

/** Releases whose directories have nothing of `storeTurns`. */
export const WITHOUT_TURNS: readonly string[] = [...EARLIER_RELEASES, '1a5788c', '02b694d9'];
/** The highest rate that operators allow for the queue `limited`. */
export const RATE_MAX = 500;

/** Stores groups that take turns, reasons of failures, rates of operators, and a queue that has moved to another shard. */
export async function storeTurns(cluster: ServerCluster): Promise<void> {
  const { channel } = await open(cluster, 0);
  const send = (queue: string, body: string, headers: Record<string, unknown> = {}): void =>
    void channel.sendToQueue(queue, Buffer.from(body), { headers });
  await warren(cluster, 'operator-policies', 'set', 'most', '^limited$', JSON.stringify({ 'rate-limit': RATE_MAX }));
  const inTurn = { 'x-group-header': 'customer', 'x-group-concurrency': 2, 'x-group-turns': 'fair' };
  await channel.assertQueue('in-turn', { arguments: inTurn });
  for (const queue of ['limited', 'failing', 'relocated']) await channel.assertQueue(queue);
  for (const body of ['a1', 'a2', 'a3']) send('in-turn', body, { customer: 'a' });
  send('in-turn', 'a, when all are done', { customer: 'a', 'x-group-barrier': true });
  send('in-turn', 'b1', { customer: 'b' });
  send('limited', 'at a limited rate');
  send('failing', 'has failed');
  send('relocated', 'acknowledged');
  await channel.waitForConfirms();
  const failed = (await channel.get('failing')) as Message;
  channel.sendToQueue(`amq.reason.${failed.fields.deliveryTag}`, Buffer.from('invalid IBAN'));
  channel.nack(failed);
  channel.ack((await channel.get('relocated')) as Message);
  await warren(cluster, 'queues', 'rate', 'limited', '50');
  await warren(cluster, 'queues', 'relocate', 'relocated');
  send('relocated', 'in its new shard');
  await channel.waitForConfirms();
}

/** Releases whose directories have nothing of `storeJobs` and `storePartitions`. */
export const WITHOUT_PARTITIONS: readonly string[] = [...WITHOUT_TURNS, '59e303f2'];

/** Stores jobs with results and progress, a queue that keeps the last message with each id, and one whose circuit is open. */
export async function storeJobs(cluster: ServerCluster): Promise<void> {
  const { channel } = await open(cluster, 0);
  await channel.assertQueue('tracked', { arguments: { 'x-track': '365D' } });
  for (const job of ['done', 'failed', 'half done', 'cancelled', 'waiting'])
    channel.sendToQueue('tracked', Buffer.from(job), { messageId: job });
  await channel.waitForConfirms();
  const next = async (): Promise<Message> => (await channel.get('tracked')) as Message;
  const [done, failed, half] = [await next(), await next(), await next()];
  const tell = (about: string, { fields }: Message, text: string): void =>
    void channel.publish('', `amq.${about}.${fields.deliveryTag}`, Buffer.from(text));
  tell('result', done, '17 pages');
  channel.ack(done);
  tell('reason', failed, 'no such customer');
  channel.reject(failed, false);
  tell('progress', half, 'page 8');
  channel.nack(half);
  await channel.waitForConfirms();
  await warren(cluster, 'messages', 'cancel', 'cancelled');

  await channel.assertQueue('last', {
    arguments: { 'x-message-deduplication': true, 'x-deduplication-keep': 'last' },
  });
  for (const change of ['first change', 'second change', 'last change'])
    channel.sendToQueue('last', Buffer.from(change), { headers: { 'x-deduplication-header': 'customer-7' } });

  await channel.assertQueue('provider-down', { arguments: { 'x-circuit-breaker': 2 } });
  for (const job of UNPAID) channel.sendToQueue('provider-down', Buffer.from(job));
  await channel.waitForConfirms();
  const worker = await open(cluster, 1);
  await worker.channel.prefetch(1);
  await worker.channel.consume('provider-down', message => message && worker.channel.nack(message));
  await eventually('the circuit to open', () => isCircuitOpen(cluster));
  await worker.client.close();
}

export const UNPAID: readonly string[] = ['payment 1', 'payment 2', 'payment 3'];

export async function isCircuitOpen(cluster: WarrenCluster): Promise<boolean> {
  const queues = await warren(cluster, 'queues', 'list', '--columns', 'name,circuitOpenSince', '--json');
  const found = (JSON.parse(queues) as { readonly name: string; readonly circuitOpenSince: unknown }[]).find(
    ({ name }) => name === 'provider-down',
  );
  return found!.circuitOpenSince !== null;
}

/** The messages of queues with partitions, ten for each of six accounts. */
export const IN_PARTITIONS: readonly string[] = Array.from({ length: 60 }, (_, i) => `account ${i % 6}, job ${i}`);
export const accountOf = (body: string): string => body.slice(0, 'account 0'.length);

/** Stores a queue that has moved without its messages, and queues whose number of partitions has changed or is changing. */
export async function storePartitions(cluster: ServerCluster): Promise<void> {
  const { channel } = await open(cluster, 0);
  const send = async (queue: string, bodies: readonly string[]): Promise<void> => {
    for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body), { headers: { account: accountOf(body) } });
    await channel.waitForConfirms();
  };
  await channel.assertQueue('left-behind');
  await send('left-behind', ['stays 1', 'stays 2']);
  await warren(cluster, 'queues', 'relocate', 'left-behind');
  await send('left-behind', ['moves 1', 'moves 2']);

  await channel.assertQueue('in-parts', { arguments: { 'x-parts': 3, 'x-group-header': 'account' } });
  await channel.assertQueue('closing', { arguments: { 'x-parts': 3 } });
  await channel.assertQueue('whole-again', { arguments: { 'x-parts': 3 } });
  await send('in-parts', IN_PARTITIONS);
  await send('closing', IN_PARTITIONS);
  await warren(cluster, 'queues', 'parts', 'closing', '2');
  await warren(cluster, 'queues', 'parts', 'whole-again', '1');
  await send('whole-again', ['in one part']);
}

/** Releases whose quorum queues have no priorities. */
export const WITHOUT_PRIORITIES: readonly string[] = [...WITHOUT_PARTITIONS, '40a97abc'];
/** Releases whose directories have no standby. */
export const WITHOUT_STANDBY: readonly string[] = [...WITHOUT_PRIORITIES, '9d97a566'];

/** Adds a node that follows the cluster, and waits until it can take over. Returns its name. */
export async function storeStandby(cluster: ServerCluster): Promise<string> {
  const name = cluster.addNode('standby: true');
  await eventually('the standby to follow', async () => {
    const [row] = await cluster.ask(listedStandbys);
    return row?.name === name && row.state === 'ready';
  });
  return name;
}

/** Releases whose directories have nothing of `storeDeploys` and `storeWebhooks`. */
export const WITHOUT_DEPLOYS: readonly string[] = [...WITHOUT_STANDBY, 'c9ecb694'];

/** Connects a worker of a release, which takes the jobs of a queue and acknowledges them. Returns their bodies as they arrive. */
export async function work(
  cluster: WarrenCluster,
  queue: string,
  release: string,
): Promise<{ readonly client: ChannelModel; readonly done: readonly string[] }> {
  const { client, channel } = await open(cluster, 1);
  const done: string[] = [];
  await channel.prefetch(1);
  const take = (message: Message | null): void => {
    if (message === null) return;
    channel.ack(message);
    done.push(`${message.content}`);
  };
  await channel.consume(queue, take, { arguments: { 'x-release': release } });
  return { client, done };
}

/** Stores a shared limit, jobs that need a release, a stopped release, priorities of a quorum queue, and turns that were changed. */
export async function storeDeploys(cluster: ServerCluster): Promise<void> {
  const { channel } = await open(cluster, 0);
  const send = (queue: string, body: string, options: Options.Publish = {}): void =>
    void channel.sendToQueue(queue, Buffer.from(body), options);
  await warren(cluster, 'shared-limits', 'set', 'bank', '--per-second', '20', '--at-once', '2');
  await warren(cluster, 'policies', 'set', 'calls-the-bank', '^(transfers|refunds)$', '{"shared-limit":"bank"}');
  await warren(cluster, 'policies', 'set', 'deploys', '^deployed$', '{"release-start":5}');
  for (const queue of ['transfers', 'refunds', 'needy', 'deployed']) await channel.assertQueue(queue);
  await channel.assertQueue('ranked', { arguments: { 'x-queue-type': 'quorum' } });
  await channel.assertQueue('exports', { arguments: { 'x-group-header': 'customer' } });
  for (const queue of ['transfers', 'refunds']) for (const job of [1, 2, 3]) send(queue, `${queue} ${job}`);
  send('needy', 'needs 1.43', { headers: { 'x-needs-release': '1.43' } });
  send('needy', 'needs none');
  for (const priority of [1, 9]) send('ranked', `priority ${priority}`, { priority });
  send('ranked', 'no priority');
  for (const body of ['a1', 'a2', 'a3', 'b1']) send('exports', body, { headers: { customer: body[0] } });
  send('deployed', 'before the deploy');
  await channel.waitForConfirms();
  await warren(cluster, 'queues', 'turns', 'exports', '--concurrency', '2', '--turns', 'fair');

  // Both workers stay until the nodes end.
  const earlier = await work(cluster, 'deployed', '1.42');
  await eventually('the job of the earlier release', () => earlier.done.length === 1);
  await work(cluster, 'deployed', '1.43');
  await warren(cluster, 'queues', 'releases', 'deployed', '1.43', '--none');
}

/** The setting that the nodes need for the webhooks of `storeWebhooks`. */
export const WEBHOOK_HOSTS = { WARREN_PUSH_HOSTS: '127.0.0.1' };
export const WEBHOOK_SECRET = `whsec_${Buffer.from('a secret that outlives a release').toString('base64')}`;

/** Stores two webhooks that take their addresses from messages, one with a secret and one without. Neither has a message. */
export async function storeWebhooks(cluster: ServerCluster, release: string): Promise<void> {
  const definitionOf = (name: string) => ({ 'src-uri': 'amqp://', 'src-queue': name, 'dest-uri-header': 'callback' });
  // A webhook without keys can only be imported.
  const value = { ...definitionOf('signed'), 'dest-secret': WEBHOOK_SECRET };
  const parameters = [{ vhost: '/', component: 'shovel', name: 'signed', value }];
  await cluster.ask(client => client.api('POST', 'definitions', { parameters }));
  await warren(cluster, 'shovels', 'resume', 'signed');
  const keys = WITHOUT_ADDITIONS.includes(release) ? {} : { 'dest-key-header': 'customer' };
  await warren(cluster, 'shovels', 'add', 'unsigned', JSON.stringify({ ...definitionOf('unsigned'), ...keys }));
  await eventually('the queues of the webhooks', async () => {
    const listed = await warren(cluster, 'queues', 'list', '--columns', 'name', '--json');
    return listed.includes('"signed"') && listed.includes('"unsigned"');
  });
}

/** Releases whose directories have nothing of `storeAdditions`. */
export const WITHOUT_ADDITIONS: readonly string[] = [...WITHOUT_DEPLOYS, 'a874415b'];
export const RESULT_PATH = 'warren/results/%2F/results/of-a-chord';

/** Stores an additive policy, a result under any id, a schedule with ids in a header, and the message of a paused webhook for an exchange. */
export async function storeAdditions(cluster: ServerCluster): Promise<void> {
  const { channel } = await open(cluster, 0);
  await warren(cluster, 'policies', 'set', 'one', '^added$', '{"max-length":1}');
  await warren(cluster, 'policies', 'set', 'refusing', '^added$', '{"overflow":"reject-publish"}', '--additive');
  await channel.assertQueue('added');
  await channel.assertQueue('results', { arguments: { 'x-track': '365D' } });
  await cluster.ask(client => client.api('PUT', RESULT_PATH, { payload: '42', final: true }));
  await warren(cluster, 'schedules', 'set', 'leap-day', '0 0 29 2 *', '--key', 'results', '--id-header', 'id');

  await channel.assertExchange('invoices', 'fanout');
  const definition = {
    'src-uri': 'amqp://',
    'src-exchange': 'invoices',
    'dest-uri-header': 'callback',
    'dest-key-header': 'customer',
    'dest-headers': { 'x-tenant': 'bank' },
  };
  await warren(cluster, 'shovels', 'add', 'invoices', JSON.stringify(definition));
  await eventually('the queue of the webhook', async () => (await queueOfWebhook(cluster)) !== undefined);
  await warren(cluster, 'shovels', 'pause', 'invoices');
  const queue = (await queueOfWebhook(cluster))!;
  await eventually('the webhook to pause', async () => (await channel.checkQueue(queue)).consumerCount === 0);
  channel.publish('invoices', '', Buffer.from('an invoice'));
  channel.sendToQueue('added', Buffer.from('the first'));
  await channel.waitForConfirms();
}

/** The queue that is bound to the exchange `invoices`. */
export async function queueOfWebhook(cluster: WarrenCluster): Promise<string | undefined> {
  const [binding] = await cluster.ask(client =>
    client.api('GET', at('exchanges/:vhost/:exchange/bindings/source', '/', 'invoices')),
  );
  return binding?.destination;
}
