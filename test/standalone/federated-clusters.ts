import { parseArgs } from 'node:util';
import { type ConfirmChannel, connect } from 'amqplib';
import { below, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * Three clusters, each federated with both others: messages that are published at each arrive at both others, while the lines between them
 * fail three times and the node that runs a link is killed. That cluster has three nodes, and the others have one. Messages have no `message_id`, by which a link recognises those that
 * come again.
 *
 *   npm run long -- federated-clusters [--messages 10000 --prefetch 100]
 */
const { values } = parseArgs({
  options: { messages: { type: 'string', default: '10000' }, prefetch: { type: 'string', default: '100' } },
});
const MESSAGES = Number(values.messages);
const PREFETCH = Number(values.prefetch);
const CLUSTERS = [0, 1, 2] as const;
/** The cluster that loses a node. */
const KILLED = 1;
const EXCHANGE = 'events';
const QUEUE = 'all-events';
const WAIT_MS = 300_000;
/** A dead line is noticed after two of these. */
const HEARTBEAT_SECONDS = 3;
const FAULT_MS = 5_000;
const BATCHES = 50;
const BATCH_PAUSE_MS = 200;

interface Link {
  readonly id: string;
  readonly status: string;
  readonly node?: string;
  readonly error?: string;
}

/** One of the clusters, and how often each message has come to its queue. */
interface Site {
  readonly cluster: ServerCluster;
  readonly channel: ConfirmChannel;
  /** Others reach its nodes over these. */
  readonly lines: readonly CuttablePort[];
  readonly uris: readonly string[];
  readonly came: Map<string, number>;
}

async function startSite(nodes: number): Promise<Site> {
  const cluster = await ServerCluster.start({ nodes, readyTimeoutMs: WAIT_MS });
  const lines = await Promise.all(cluster.nodes.map(() => CuttablePort.open()));
  const uris = lines.map(
    (line, i) => `amqp://guest:guest@${line.leadTo(cluster.nodes[i]!.amqp)}?heartbeat=${HEARTBEAT_SECONDS}`,
  );
  const channel = await (await connect(cluster.url('warren-0'))).createConfirmChannel();
  await channel.assertExchange(EXCHANGE, 'topic');
  await channel.assertQueue(QUEUE, { arguments: { 'x-queue-type': 'quorum' } });
  await channel.bindQueue(QUEUE, EXCHANGE, '#');
  const came = new Map<string, number>();
  await channel.consume(QUEUE, message => {
    const id = message!.content.toString().split(' ', 1)[0]!;
    came.set(id, (came.get(id) ?? 0) + 1);
    channel.ack(message!);
  });
  return { cluster, channel, lines, uris, came };
}

const put = ({ cluster }: Site, path: string, body: object): Promise<unknown> =>
  cluster.ask(client => client.api('PUT', path, body));

const linksOf = ({ cluster }: Site): Promise<readonly Link[]> =>
  cluster.ask(client => client.api('GET', 'federation-links'));

async function federate(sites: readonly Site[]): Promise<void> {
  for (const site of sites) {
    for (const other of sites) {
      if (other === site) continue;
      const value = { uri: other.uris, 'prefetch-count': PREFETCH, 'reconnect-delay': 1 };
      await put(site, `parameters/federation-upstream/%2F/site-${sites.indexOf(other)}`, { value });
    }
    const definition = { 'federation-upstream-set': 'all' };
    await put(site, 'policies/%2F/events', { pattern: `^${EXCHANGE}$`, 'apply-to': 'exchanges', definition });
  }
  await allRunning(sites);
}

const allRunning = (sites: readonly Site[]): Promise<unknown> =>
  eventually(
    'all links to run',
    async () => {
      const links = (await Promise.all(sites.map(linksOf))).flat();
      const isRunning = links.every(({ status }) => status === 'running');
      return links.length === sites.length * (sites.length - 1) && isRunning;
    },
    { timeoutMs: WAIT_MS },
  );

/** Publishes at all sites while something fails, and waits until everything has come. */
async function round(sites: readonly Site[], number: number, count: number, fail: () => Promise<void>): Promise<void> {
  const failing = delay((BATCHES * BATCH_PAUSE_MS) / 4).then(fail);
  for (let batch = 0; batch < BATCHES; batch++) {
    for (const [at, { channel }] of sites.entries()) {
      for (let i = batch; i < count; i += BATCHES) {
        const body = Buffer.from(`${at}:${number}:${i} ${'x'.repeat(1_000)}`);
        channel.publish(EXCHANGE, 'event', body, { persistent: true });
      }
    }
    await delay(BATCH_PAUSE_MS);
  }
  await Promise.all([failing, ...sites.map(({ channel }) => channel.waitForConfirms())]);
  const wanted = (number + 1) * count * sites.length;
  const isComplete = (): boolean => sites.every(({ came }) => came.size === wanted);
  // What is missing is counted at the end.
  await eventually('all messages', isComplete, { timeoutMs: WAIT_MS, pauseMs: 200 }).catch((error: Error) =>
    progress(error.message),
  );
  await allRunning(sites);
  progress(`round ${number}: ${sites.map(({ came }) => came.size).join(', ')} of ${wanted}`);
}

/** How many messages have come twice, by the site to which they came and the one from which. */
const doubled = (sites: readonly Site[]): readonly number[] =>
  sites.flatMap(({ came }) =>
    CLUSTERS.map(from => [...came].reduce((sum, [id, times]) => sum + (id.startsWith(`${from}:`) ? times - 1 : 0), 0)),
  );

/** For a while nothing passes between the sites. */
async function cutLines(sites: readonly Site[], how: 'refuse' | 'cut'): Promise<void> {
  const lines = sites.flatMap(site => site.lines);
  for (const line of lines) line[how]();
  await delay(FAULT_MS);
  for (const line of lines) line.heal();
}

/** Kills a node that runs a link, other than the one of our clients. Answers the seconds until another node runs it. */
async function killRunner(site: Site): Promise<number> {
  const link = (await linksOf(site)).find(({ node }) => node !== undefined && !node.endsWith('warren-0'));
  if (link === undefined) throw new Error('one node runs all links');
  const name = link.node!.slice(link.node!.indexOf('@') + 1);
  site.cluster.kill(name);
  const startMs = nowMs();
  await eventually(
    'another node to run the link',
    async () => {
      const now = (await linksOf(site)).find(({ id }) => id === link.id);
      return now?.status === 'running' && now.node !== link.node;
    },
    { timeoutMs: WAIT_MS },
  );
  const seconds = (nowMs() - startMs) / 1_000;
  await site.cluster.revive(name);
  return seconds;
}

await runAcceptance(`${MESSAGES} messages from each of three clusters to both others`, async () => {
  const sites: Site[] = [];
  try {
    for (const at of CLUSTERS) sites.push(await startSite(at === KILLED ? 3 : 1));
    await federate(sites);
    progress('all links run');
    let takeover = 0;
    const faults = [
      () => cutLines(sites, 'refuse'),
      () => cutLines(sites, 'cut'),
      () => cutLines(sites, 'refuse'),
      async () => {
        takeover = await killRunner(sites[KILLED]!);
      },
    ];
    const count = Math.ceil(MESSAGES / faults.length);
    let [before, most] = [doubled(sites), 0];
    for (const [number, fail] of faults.entries()) {
      await round(sites, number, count, fail);
      const now = doubled(sites);
      most = Math.max(most, ...now.map((all, i) => all - before[i]!));
      before = now;
    }
    const wanted = faults.length * count * sites.length;
    const missing = sites.reduce((sum, { came }) => sum + wanted - came.size, 0);
    return [
      none('missing', missing),
      below('came twice over one link by one fault', most, PREFETCH + 1),
      note(
        'came twice in all',
        before.reduce((sum, all) => sum + all, 0),
      ),
      note('seconds until another node ran the link of the killed one', takeover),
    ];
  } finally {
    for (const { cluster, lines } of sites) {
      await cluster.stop();
      for (const line of lines) await line.close();
    }
  }
});
