import type { Socket } from 'node:net';
import { type Channel, type ConsumeMessage, connect, type Options } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { OF_CONSUMER, OF_MESSAGES } from '../../src/admin/rows/queue-reasons.ts';
import { left } from '../harness/clients/left.ts';
import { RheaClient } from '../harness/clients/rhea-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

let cluster: RunningCluster;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
});

afterAll(() => cluster.stop());

type Take = (channel: Channel, message: ConsumeMessage) => void;
const keep: Take = () => {};
const ack: Take = (channel, message) => channel.ack(message);
const fail: Take = (channel, message) => channel.nack(message);

interface WorkerOptions extends Options.Consume {
  readonly name?: string;
  readonly prefetch?: number;
}

/** One queue, and its clients. */
class Stage {
  readonly queue: string;

  constructor(queue: string) {
    this.queue = queue;
  }

  async publish(count: number, options: Options.Publish = {}, size = 1): Promise<void> {
    const channel = await (await cluster.connect('guest')).createConfirmChannel();
    for (let i = 0; i < count; i++) channel.sendToQueue(this.queue, Buffer.alloc(size), options);
    await channel.waitForConfirms();
  }

  /** Resolves when the queue has accepted the consumer. */
  async work(take: Take, { name = 'worker', prefetch = 1, ...options }: WorkerOptions = {}): Promise<Channel> {
    const client = await cluster.connect('guest', { name, node: 1 });
    const channel = await client.createChannel();
    await channel.prefetch(prefetch);
    await channel.consume(this.queue, message => message && take(channel, message), options);
    return channel;
  }

  warren(...words: readonly string[]) {
    return runWarren(cluster, 'queues', words[0]!, this.queue, ...words.slice(1));
  }
}

interface Case {
  readonly arguments?: Readonly<Record<string, unknown>>;
  readonly play: (stage: Stage) => Promise<unknown>;
  /** The reasons why messages wait, and then why consumers get none, behind the names of their clients. */
  readonly wanted: readonly string[];
}

const CASES: Readonly<Record<string, Case>> = {
  'an empty queue, and consumers with priorities': {
    play: async stage => {
      await stage.work(ack, { name: 'first', priority: 5 });
      await stage.work(ack, { name: 'second' });
    },
    wanted: ['none', 'first: none', 'second: priority'],
  },
  'no consumer': { play: stage => stage.publish(2), wanted: ['no-consumer'] },
  'a paused queue': {
    play: async stage => {
      await stage.work(ack);
      await stage.warren('pause');
      await stage.publish(2);
    },
    wanted: ['paused', 'worker: paused'],
  },
  'a full prefetch': {
    play: async stage => {
      await stage.work(keep, { prefetch: 2 });
      await stage.publish(5);
    },
    wanted: ['consumers', 'worker: prefetch'],
  },
  'a rate': {
    arguments: { 'x-rate-limit': 0.01 },
    play: async stage => {
      await stage.work(ack);
      await stage.publish(3);
    },
    wanted: ['rate', 'worker: rate'],
  },
  'a limit that queues share': {
    arguments: { 'x-shared-limit': 'bank' },
    play: async stage => {
      await runWarren(cluster, 'shared-limits', 'set', 'bank', '--at-once', '1');
      await stage.work(keep, { prefetch: 5 });
      await stage.publish(3);
    },
    wanted: ['shared-limit', 'worker: shared-limit'],
  },
  'a release that only a waiting consumer has': {
    arguments: { 'x-single-active-consumer': true },
    play: async stage => {
      await stage.work(ack, { name: 'old@1.42' });
      await stage.work(ack, { name: 'new@1.43' });
      await stage.publish(2, { headers: { 'x-needs-release': '1.43' } });
    },
    wanted: ['release', 'old@1.42: release', 'new@1.43: single-active'],
  },
  'a release without its share, and one that is stopped': {
    arguments: { 'x-release-start': 5 },
    play: async stage => {
      await stage.work(keep, { name: 'old@1.42' });
      await stage.work(ack, { name: 'new@1.43' });
      await stage.work(ack, { name: 'bad@1.44' });
      await stage.warren('releases', '1.44', '--none');
      await stage.publish(3);
    },
    wanted: ['consumers', 'old@1.42: prefetch', 'new@1.43: share', 'bad@1.44: stopped-release'],
  },
  'an outage': {
    arguments: { 'x-circuit-breaker': 2 },
    play: async stage => {
      await stage.publish(5);
      await stage.work(fail, { prefetch: 5 });
    },
    wanted: ['outage', 'worker: outage'],
  },
  'a consumer whose messages fail': {
    arguments: { 'x-circuit-breaker': 3 },
    play: async stage => {
      await stage.work(fail, { name: 'broken' });
      await stage.work(ack, { name: 'sound' });
      await stage.publish(100);
    },
    wanted: ['none', 'broken: trials', 'sound: none'],
  },
  'the last attempt of a suspect': {
    arguments: { 'x-delivery-limit': 1 },
    play: async stage => {
      await stage.publish(3);
      // Two shutdowns make suspects, and the third one uses up an attempt of the first suspect.
      for (const name of ['first', 'second', 'third']) {
        const client = await cluster.connect('guest', { name });
        const channel = await client.createChannel();
        await new Promise(resolve => void channel.consume(stage.queue, resolve));
        await left(client);
      }
      await stage.work(keep, { name: 'careful', prefetch: 5 });
    },
    wanted: ['consumers', 'careful: alone'],
  },
  'a group whose message a consumer has': {
    arguments: { 'x-group-header': 'customer' },
    play: async stage => {
      await stage.work(keep, { prefetch: 5 });
      await stage.publish(3, { headers: { customer: 'a' } });
    },
    wanted: ['group', 'worker: none'],
  },
  'a group behind a message on hold': {
    arguments: { 'x-group-header': 'customer', 'x-on-failure': 'hold' },
    play: async stage => {
      await stage.work((channel, message) => channel.nack(message, false, false));
      await stage.publish(3, { headers: { customer: 'a' } });
    },
    wanted: ['on-hold', 'group-on-hold', 'worker: none'],
  },
  'the rate of a group': {
    arguments: { 'x-group-header': 'customer', 'x-group-rate-limit': 0.01 },
    play: async stage => {
      await stage.work(ack);
      await stage.publish(3, { headers: { customer: 'a' } });
    },
    wanted: ['group-pause', 'worker: none'],
  },
  'a message with the same id': {
    arguments: { 'x-message-deduplication': true, 'x-deduplication-keep': 'last' },
    play: async stage => {
      await stage.work(keep, { prefetch: 5 });
      await stage.publish(3, { headers: { 'x-deduplication-header': 'a' } });
    },
    wanted: ['same-id', 'worker: none'],
  },
  'a retry': {
    arguments: { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 600_000 },
    play: async stage => {
      await stage.work(fail);
      await stage.publish(1);
    },
    wanted: ['delay', 'worker: none'],
  },
  'a prefetch for several queues': {
    play: async stage => {
      const channel = await (await cluster.connect('guest', { name: 'shared' })).createChannel();
      await channel.prefetch(1, true);
      const { queue } = await channel.assertQueue('another queue');
      const isTaken = new Promise(resolve => void channel.consume(queue, resolve));
      channel.sendToQueue(queue, Buffer.from('x'));
      await isTaken;
      await channel.consume(stage.queue, () => {});
      await stage.publish(2);
    },
    wanted: ['consumers', 'shared: shared-prefetch'],
  },
  'a client that asks for nothing': {
    play: async stage => {
      const client = await RheaClient.connect(cluster.ports[0]!.amqp, { container_id: 'silent' });
      client.connection.open_receiver({ source: `/queues/${encodeURIComponent(stage.queue)}`, credit_window: 0 });
      await stage.publish(2);
    },
    wanted: ['consumers', 'silent: no-credit'],
  },
  'a client that cannot receive the message': {
    play: async stage => {
      const named = { clientProperties: { connection_name: 'small' } };
      const [port, login] = [cluster.ports[0]!.amqp, { username: 'guest', password: 'guest' }];
      const client = await connect({ hostname: '127.0.0.1', port, ...login, frameMax: 4_096 }, named);
      const channel = await client.createChannel();
      await channel.consume(stage.queue, () => {});
      await stage.publish(1, { headers: { note: 'x'.repeat(6_000) } });
    },
    wanted: ['none', 'small: refused'],
  },
  'a client that gets a rest, in a queue with a single active consumer': {
    arguments: { 'x-single-active-consumer': true },
    play: async stage => {
      await stage.work(ack, { name: 'hangs' });
      const { out } = await runWarren(cluster, 'connections', 'list', '--json');
      const { id } = (JSON.parse(out) as { id: string; clientName: string }[]).find(one => one.clientName === 'hangs')!;
      await runWarren(cluster, 'connections', 'close', id, '--rest', '10m');
      void stage.work(ack, { name: 'hangs' });
      await stage.publish(1);
    },
    wanted: ['consumers', 'hangs: resting'],
  },
  'a queue with parts': {
    arguments: { 'x-parts': 3 },
    play: async stage => {
      await stage.work(ack);
      await stage.warren('pause');
      await stage.publish(20);
    },
    wanted: ['paused', 'worker: paused'],
  },
  'a queue that has moved with messages': {
    arguments: { 'x-single-active-consumer': true },
    play: async stage => {
      await stage.work(keep);
      await stage.publish(3);
      await stage.warren('relocate');
    },
    wanted: ['consumers', 'worker: other-part', 'worker: prefetch'],
  },
  'a client that does not read': {
    play: async stage => {
      const client = await RheaClient.connect(cluster.ports[0]!.amqp, { container_id: 'slow' });
      const source = `/queues/${encodeURIComponent(stage.queue)}`;
      const receiver = await client.receiver({ source, credit_window: 1_000 });
      await stage.publish(1);
      // The client grants its credit only when it has read the node's `attach`. A delivery shows that the node has the credit.
      await receiver.next();
      (client.connection as never as { socket: Socket }).socket.pause();
      await stage.publish(150, {}, 200_000);
    },
    wanted: ['consumers', 'slow: slow-client'],
  },
};

async function reasons({ queue }: Stage, words: readonly string[] = [], of = cluster): Promise<string[]> {
  const columns = ['--json', '--columns', 'waiting,client,reason'];
  const { out } = await runWarren(of, 'queues', 'explain', queue, ...columns, ...words);
  const rows = JSON.parse(out) as readonly { waiting: string; client: string; reason: string }[];
  return rows.map(({ waiting, client, reason }) => (waiting.startsWith('consumer') ? `${client}: ${reason}` : reason));
}

it.each(Object.entries(CASES))(
  'says what keeps messages from consumers: %s',
  async (queue, { play, wanted, ...more }) => {
    const stage = new Stage(queue);
    const channel = await (await cluster.connect('guest')).createChannel();
    await channel.assertQueue(queue, more);
    await play(stage);
    await expect.poll(async () => (await reasons(stage)).sort()).toEqual([...wanted].sort());
  },
);

/** `explain.test.ts` and `give-up.test.ts` draw these from the machine of a shard, and `explain-queue.test.ts` those about nodes that do not answer. */
const ELSEWHERE = ['moving', 'regrouping', 'dead-letters', 'recovering', 'busy', 'credit', 'no-leader', 'silent-node'];
/** `test/shared-cluster/leases.test.ts` draws this one. */
const LEASED = 'leased';
/** `backoff.test.ts` draws this one. */
const BACKOFF = 'backoff';
/** `stopping-node.test.ts` draws this one. */
const STOPPING = 'stopping';
/** These last no longer than an entry of the log. */
const PASSING = ['ended', 'next'];

it('draws each reason', () => {
  const drawn = Object.values(CASES).flatMap(({ wanted }) => wanted.map(one => one.replace(/^.*: /, '')));
  expect(new Set([...drawn, ...ELSEWHERE, LEASED, BACKOFF, STOPPING, ...PASSING])).toEqual(
    new Set([...Object.keys(OF_MESSAGES), ...Object.keys(OF_CONSUMER)]),
  );
});

it('tells a user who may only monitor, and warren status says which release is missing', async () => {
  const stage = new Stage('seen by a monitor');
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue(stage.queue, { arguments: { 'x-single-active-consumer': true } });
  await CASES['a release that only a waiting consumer has']!.play(stage);
  await cluster.administration().putUser({ user: 'mona', password: { clear: 'mona' }, tags: ['monitoring'] });
  await expect.poll(() => reasons(stage, ['--user', 'mona:mona'])).toContain('release');
  const { out } = await runWarren(cluster, 'status', '--user', 'mona:mona');
  expect(out).toContain(
    `2 messages in queue ${stage.queue} need release 1.43 of its workers, and the single active one has 1.42`,
  );
});

it('says that a queue has no leader while most nodes are stopped', async () => {
  const three = await RunningCluster.start(3);
  const channel = await (await three.connect('guest')).createChannel();
  await channel.assertQueue('far');
  await Promise.all(three.nodes.slice(1).map(node => node.stop()));
  await expect.poll(() => reasons(new Stage('far'), [], three)).toContain('no-leader');
  await three.stop();
});
