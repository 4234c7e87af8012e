import { spawn } from 'node:child_process';
import { parseArgs } from 'node:util';
import { connect } from 'amqplib';
import { RabbitMq } from '../clients/rabbitmq.ts';
import { below, type Criterion, fact, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { OperatorChanges } from '../harness/load/migration-changes.ts';
import { Ledger, MovingConsumer, MovingPublisher } from '../harness/load/migration-clients.ts';
import { BrokerName, LIMITED, WaitingQueue } from '../harness/load/migration-faults.ts';
import { DevCluster, PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * The move of docs/operate/migration.md with clients at work, while a node is killed and the other broker ends and begins again; then all of it
 * back. The other broker is RabbitMQ (Debian's, two nodes), or another cluster of this build.
 *
 * On the way there the name of the old broker is pointed to the new cluster, the only node of a queue is down when the move should end, and a
 * queue has a length limit that both sides together exceed. `finish` must refuse each time.
 *
 * Each command is given twice. Before it, policies, users and permissions are changed and deleted on both sides, which no command may undo.
 *
 *   npm run long -- migration [--messages 100000 --queues 20 --with rabbitmq|warren]
 */
const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '100000' },
    queues: { type: 'string', default: '20' },
    with: { type: 'string', default: 'rabbitmq' },
  },
});
const MESSAGES = Number(values.messages);
const QUEUES = Array.from({ length: Number(values.queues) }, (_, i) => `work-${i}`);
const PER_SECOND = 20;
const WAIT_MS = 600_000;
const TRIES_MAX = 5;
/** The prefetch of one bridge: the maximum of messages that it returns when its node or connection is lost. */
const PREFETCH = 1_000;
const OVER = /no migration is in progress/;

interface Other {
  readonly urls: readonly string[];
  readonly management: string;
  restart(): Promise<void>;
  /** A node that has a queue of its own. Another cluster of this build keeps each queue on several nodes. */
  readonly second: Pick<RabbitMq, 'url' | 'kill' | 'run'> | undefined;
  stop(): void | Promise<void>;
}

async function startOther(): Promise<Other> {
  if (values.with === 'rabbitmq') {
    const rabbit = await RabbitMq.start(['rabbitmq_management']);
    const { url, management } = rabbit;
    const second = await rabbit.join();
    const stop = async (): Promise<void> => {
      await second.kill();
      rabbit.stop();
    };
    return { urls: [url], management, second, restart: () => rabbit.restart(), stop };
  }
  const cluster = await DevCluster.start({ restartAfterMs: 1_500 });
  const names = cluster.nodes.map(({ name }) => name);
  return {
    urls: names.map(name => cluster.url(name)),
    management: `http://127.0.0.1:${cluster.node('warren-0').management}`,
    second: undefined,
    restart: async () => {
      for (const name of names) cluster.kill(name);
      await delay(3_000);
      await cluster.allServing();
    },
    stop: () => cluster.stop(),
  };
}

await runAcceptance(`${MESSAGES} messages in ${QUEUES.length} queues move from ${values.with} and back`, async () => {
  const other = await startOther();
  progress(`${values.with} runs`);
  const cluster = await DevCluster.start({ restartAfterMs: 1_500 });
  try {
    const here = cluster.nodes.map(({ name }) => cluster.url(name));
    const warren = (...words: readonly string[]): Promise<Ended> => run(cluster.portOffset, words);
    const changes = new OperatorChanges(Number(new URL(other.management).port), cluster.node('warren-0').management);
    await changes.prepare();
    const repeated: Ended[] = [];
    /** Resolves with the first result. */
    const twice = async (
      words: readonly string[],
      how: { expected?: RegExp; mayAdd?: boolean } = {},
    ): Promise<Ended> => {
      const first = await changes.around(() => insist(() => warren('migrate', ...words), how.expected), how);
      const expected = how.expected ?? (words[0] === 'finish' ? OVER : undefined);
      const second = await changes.around(() => insist(() => warren('migrate', ...words), expected));
      if (!(expected?.test(second.text) ?? second.code === 0)) repeated.push(second);
      return first;
    };
    const ledger = new Ledger();
    const publishers = QUEUES.map(queue => new MovingPublisher(queue, ledger, PER_SECOND));
    const consumers = QUEUES.map(queue => new MovingConsumer(queue, ledger));
    await fill(other.urls[0]!, publishers);
    progress(`${ledger.confirmed.size} messages are there`);
    const short = new WaitingQueue('short', ledger);
    const kept = new WaitingQueue('kept', ledger);
    await short.fill(other.urls[0]!, LIMITED);
    await kept.fill(other.second?.url ?? other.urls[0]!, { maxLength: undefined });
    const uri = [other.urls[0]!, '--management', other.management];
    const name = await BrokerName.open();
    // Half of the consumers are slow to start: their queues are full when they move.
    await Promise.all(publishers.map(client => client.moveTo(other.urls)));
    await Promise.all(consumers.slice(0, QUEUES.length / 2).map(client => client.moveTo(other.urls)));

    const startMs = nowMs();
    const oldName = name.pointTo(other.urls[0]!, other.management);
    const ended = [
      await twice(['plan', '--from', ...oldName]),
      await twice(['begin', '--from', ...oldName], { mayAdd: true }),
    ];
    for (const [i, consumer] of consumers.entries()) {
      if (i === 5 % QUEUES.length) cluster.kill('warren-1');
      if (i === 10 % QUEUES.length) await other.restart();
      await consumer.moveTo(here);
    }
    name.pointTo(here[0]!, `http://127.0.0.1:${cluster.node('warren-0').management}`);
    const renamed = await twice(['finish'], { expected: /leads to this cluster itself/ });
    ended.push(await twice(['begin', '--from', ...uri]));
    ended.push(await twice(['status']));
    for (const publisher of publishers) await publisher.moveTo(here);
    await other.second?.kill();
    const uncounted = other.second && (await warren('migrate', 'finish'));
    await other.second?.run();
    await short.fill(here[0]!);
    const crowded = await twice(['finish'], { expected: /messages would be dropped/ });
    consumers.push(short.consumer, kept.consumer);
    for (const { consumer } of [short, kept]) await consumer.moveTo(here);
    ended.push(await twice(['finish']));
    await name.close();
    const seconds = (nowMs() - startMs) / 1_000;
    progress(`moved after ${Math.round(seconds)} s; now back`);

    const wayThere = await settled(publishers, ledger, here);
    ended.push(await twice(['plan', '--to', ...uri]), await twice(['begin', '--to', ...uri]));
    for (const consumer of consumers) await consumer.moveTo(other.urls);
    for (const publisher of publishers) await publisher.moveTo(other.urls);
    ended.push(await twice(['finish']));
    const wayBack = await settled(publishers, ledger, other.urls);
    await Promise.all([...publishers, ...consumers].map(client => client.leave()));
    return [
      fact(
        'each command did its work',
        ended.every(({ code }) => code === 0),
        ended.map(({ code }) => code).join(' '),
      ),
      none('repeated commands that failed', repeated.length),
      fact(`no change of ${changes.rounds} rounds was undone`, changes.undone.length === 0, changes.undone.join('; ')),
      fact('finish refuses this cluster behind the old name', /leads to this cluster itself/.test(renamed.text)),
      ...(uncounted === undefined
        ? []
        : [fact('finish refuses a queue whose node is down', /does not say how many messages/.test(uncounted.text))]),
      fact('finish refuses to exceed a length limit', /messages would be dropped/.test(crowded.text)),
      ...wayThere,
      ...wayBack,
      note('seconds for the way there', seconds),
    ];
  } finally {
    await cluster.stop();
    await other.stop();
  }
});

interface Ended {
  readonly code: number;
  readonly text: string;
}

/** Runs a command again until it succeeds, or says this, as the guide advises. */
async function insist(command: () => Promise<Ended>, expected?: RegExp): Promise<Ended> {
  for (let tries = 1; ; tries++) {
    const ended = await command();
    if (ended.code === 0 || expected?.test(ended.text) || tries === TRIES_MAX) return ended;
    await delay(5_000);
  }
}

/** Makes queues as applications do, and puts the first messages into them. */
async function fill(url: string, publishers: readonly MovingPublisher[]): Promise<void> {
  const client = await connect(url);
  const channel = await client.createConfirmChannel();
  await channel.assertExchange('jobs', 'topic');
  for (const [i, queue] of QUEUES.entries()) {
    await channel.assertQueue(queue, { arguments: { 'x-queue-type': i % 2 === 0 ? 'quorum' : 'classic' } });
    await channel.bindQueue(queue, 'jobs', `job.${queue}`);
    publishers[i]!.publish(channel, MESSAGES / QUEUES.length);
    await channel.waitForConfirms();
  }
  await client.close();
}

/** Pauses the publishers until all confirmed messages have arrived, and counts. */
async function settled(
  publishers: readonly MovingPublisher[],
  ledger: Ledger,
  urls: readonly string[],
): Promise<Criterion[]> {
  for (const publisher of publishers) await publisher.leave();
  await eventually(
    'everything that was confirmed to come',

    () => {
      const left = ledger.lost.length;
      progress(`${left} messages have not come yet`);
      return left === 0;
    },
    { timeoutMs: WAIT_MS, pauseMs: 5_000 },
  ).catch((error: Error) => progress(error.message));
  const { redelivered, carriedTwice, confirmed, lost } = ledger;
  ledger.redelivered = 0;
  ledger.carriedTwice = 0;
  const counts = [
    note('messages confirmed so far', confirmed.size),
    none('lost', lost.length),
    note('came again to clients that had lost their connection', redelivered),
    below(
      'carried twice: under way on a bridge whose node or connection ended',
      carriedTwice,
      QUEUES.length * PREFETCH,
    ),
  ];
  for (const publisher of publishers) await publisher.moveTo(urls);
  return counts;
}

/** A command of the guide, as people type it. */
function run(portOffset: number, words: readonly string[]): Promise<Ended> {
  progress(`warren ${words.filter(word => !word.includes('://')).join(' ')}`);
  const child = spawn(process.execPath, [PROGRAM, ...words, '--port-offset', String(portOffset)], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let text = '';
  for (const output of [child.stdout, child.stderr]) {
    output.on('data', (piece: Buffer) => {
      text += piece.toString();
      process.stderr.write(piece);
    });
  }
  return new Promise(resolve => child.once('close', code => resolve({ code: code ?? 1, text })));
}
