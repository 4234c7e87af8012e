import { type Channel, type ConfirmChannel, connect, type Message } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { clientOf, expectJobsToRun, publishJobs, TWO_ATTEMPTS } from '../harness/clients/travelling-jobs.ts';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** Three clusters that have kept their default names. */
let clusters: readonly RunningCluster[];
let apis: readonly HttpTestClient[];
let channels: readonly ConfirmChannel[];

beforeAll(async () => {
  clusters = await Promise.all([0, 1, 2].map(() => RunningCluster.start(1)));
  apis = clusters.map(({ ports }) => new HttpTestClient(ports[0]!.management));
  channels = await Promise.all(clusters.map(async one => (await one.connect('guest')).createConfirmChannel()));
});

afterAll(() => Promise.all(clusters.map(cluster => cluster.stop())));

interface Link {
  readonly exchange?: string;
  readonly upstream: string;
  readonly status: string;
  readonly error?: string;
  readonly id: string;
  readonly node: string;
  readonly last_message?: string;
  readonly uri?: string;
}

const uriOf = (cluster: number): string => `amqp://guest:guest@127.0.0.1:${clusters[cluster]!.ports[0]!.amqp}`;

async function put(cluster: number, path: string, body: object): Promise<void> {
  const { status, text } = await apis[cluster]!.ask('PUT', `/api/${path}`, body);
  expect([status, text]).toEqual([expect.toSatisfy(code => code === 201 || code === 204), '']);
}

const upstream = (cluster: number, name: string, value: object): Promise<void> =>
  put(cluster, `parameters/federation-upstream/%2F/${name}`, { value });

const policy = (cluster: number, pattern: string, definition: object): Promise<void> =>
  put(cluster, `policies/%2F/${encodeURIComponent(pattern)}`, { pattern, definition, 'apply-to': 'exchanges' });

const linksOf = async (cluster: number, exchange: string): Promise<readonly Link[]> =>
  (await apis[cluster]!.get<readonly Link[]>('/api/federation-links')).filter(link => link.exchange === exchange);

const running = (cluster: number, exchange: string, count = 1): Promise<readonly Link[]> =>
  eventually(`links of ${exchange} to run`, async () => {
    const links = await linksOf(cluster, exchange);
    return links.length === count && links.every(({ status }) => status === 'running') && links;
  });

/** A queue that is bound to the exchange, and the bodies that have come into it. */
async function reader(channel: Channel, exchange: string, key: string): Promise<{ queue: string; got: string[] }> {
  const { queue } = await channel.assertQueue('', { exclusive: true });
  await channel.bindQueue(queue, exchange, key);
  const got: string[] = [];
  // amqplib passes null when the queue is deleted, and closes the channel if the callback throws.
  await channel.consume(queue, message => message && got.push(message.content.toString()), { noAck: true });
  return { queue, got };
}

/** Resolves when the upstream has the binding: what is published before goes nowhere. */
const bound = (cluster: number, exchange: string, key: string, count = 1): Promise<unknown> =>
  eventually(`${exchange} to be bound with ${key}`, async () => {
    const path = `/api/exchanges/%2F/${exchange}/bindings/source`;
    const bindings = await apis[cluster]!.get<readonly { readonly routing_key: string }[]>(path);
    return bindings.filter(binding => binding.routing_key === key).length === count;
  });

async function publish(cluster: number, exchange: string, key: string, ...bodies: readonly string[]): Promise<void> {
  for (const body of bodies) channels[cluster]!.publish(exchange, key, Buffer.from(body), { persistent: true });
  await channels[cluster]!.waitForConfirms();
}

const [there, here, third] = [0, 1, 2] as const;

describe('an exchange with an upstream', () => {
  it('gets what is published there, as far as it is bound here', async () => {
    await upstream(here, 'one', { uri: uriOf(there), exchange: 'source' });
    await policy(here, '^single$', { 'federation-upstream': 'one' });
    await channels[here]!.assertExchange('single', 'topic');
    const news = await reader(channels[here]!, 'single', 'news.#');
    await running(here, 'single');
    await bound(there, 'source', 'news.#');
    await publish(there, 'source', 'news.today', 'a', 'b');
    await publish(there, 'source', 'other', 'not wanted');
    await eventually('both messages', () => news.got.length === 2);

    const other = await reader(channels[here]!, 'single', 'other');
    await bound(there, 'source', 'other');
    await publish(there, 'source', 'other', 'wanted now');
    await eventually('the third', () => other.got.length === 1);
    expect([news.got, other.got]).toEqual([['a', 'b'], ['wanted now']]);
    await channels[here]!.unbindQueue(news.queue, 'single', 'news.#');
    await bound(there, 'source', 'news.#', 0);
    expect((await linksOf(here, 'single'))[0]).toMatchObject({ upstream: 'one', last_message: expect.any(String) });
  });

  it('gets what was published while the line was down, without that whose binding was removed meanwhile', async () => {
    const line = await CuttablePort.open();
    const address = line.leadTo(clusters[there]!.ports[0]!.amqp);
    await upstream(here, 'line', { uri: `amqp://guest:guest@${address}`, 'reconnect-delay': 1 });
    await policy(here, '^cut$', { 'federation-upstream': 'line' });
    for (const cluster of [there, here]) await channels[cluster]!.assertExchange('cut', 'direct');
    const kept = await reader(channels[here]!, 'cut', 'kept');
    const removed = await reader(channels[here]!, 'cut', 'removed');
    await running(here, 'cut');
    line.refuse();
    await eventually('the link to say so', async () => (await linksOf(here, 'cut'))[0]?.status === 'error');
    await publish(there, 'cut', 'kept', '1', '2');
    await channels[here]!.unbindQueue(removed.queue, 'cut', 'removed');
    line.heal();
    await running(here, 'cut');
    await eventually('both', () => kept.got.length === 2);
    await bound(there, 'cut', 'removed', 0);
    await publish(there, 'cut', 'removed', 'too late');
    await publish(there, 'cut', 'kept', '3');
    await eventually('the third', () => kept.got.length === 3);
    expect([kept.got, removed.got]).toEqual([['1', '2', '3'], []]);
    await line.close();
  });

  it('makes the queue there again when it was deleted', async () => {
    await upstream(here, 'again', { uri: uriOf(there) });
    await policy(here, '^again$', { 'federation-upstream': 'again' });
    for (const cluster of [there, here]) await channels[cluster]!.assertExchange('again', 'fanout');
    const all = await reader(channels[here]!, 'again', '');
    await running(here, 'again');
    const queues = await apis[there]!.get<readonly { readonly name: string }[]>('/api/queues/%2F');
    const { name } = queues.find(queue => queue.name.startsWith('federation: again -> '))!;
    await channels[there]!.deleteQueue(name);
    await eventually('the queue to be there', async () => {
      const { status } = await apis[there]!.ask('GET', `/api/queues/%2F/${encodeURIComponent(name)}`);
      return status === 200;
    });
    await running(here, 'again');
    await publish(there, 'again', '', 'x');
    await eventually('the message', () => all.got.length === 1);
  });

  it('has links to all upstreams of a set or a pattern', async () => {
    await upstream(here, 'many-1', { uri: uriOf(there) });
    await upstream(here, 'many-2', { uri: uriOf(third) });
    await policy(here, '^pattern$', { 'federation-upstream-pattern': '^many' });
    await put(here, 'parameters/federation-upstream-set/%2F/both', {
      value: [{ upstream: 'many-1' }, { upstream: 'many-2', exchange: 'elsewhere' }],
    });
    await policy(here, '^set$', { 'federation-upstream-set': 'both' });
    for (const exchange of ['pattern', 'set']) {
      await channels[here]!.assertExchange(exchange, 'direct');
      const { got } = await reader(channels[here]!, exchange, 'k');
      await running(here, exchange, 2);
      await publish(there, exchange, 'k', 'from one');
      await publish(third, exchange === 'set' ? 'elsewhere' : exchange, 'k', 'from the other');
      await eventually('both', () => got.length === 2);
    }
  });

  it('brings messages to each exchange here that has the upstream, and on to exchanges that are bound to it', async () => {
    await upstream(here, 'shared', { uri: uriOf(there), exchange: 'shared' });
    await policy(here, '^copy-', { 'federation-upstream': 'shared' });
    for (const exchange of ['copy-1', 'copy-2', 'behind']) await channels[here]!.assertExchange(exchange, 'fanout');
    await channels[here]!.bindExchange('behind', 'copy-1', '');
    const readers = await Promise.all(['behind', 'copy-2'].map(exchange => reader(channels[here]!, exchange, '')));
    await bound(there, 'shared', '', 2);
    // One link has two bindings for a moment, and the other may have none yet.
    await eventually('both', async () => {
      await publish(there, 'shared', '', 'x');
      return readers.every(({ got }) => got.length > 0);
    });
  });

  it('follows changes of its policy, its upstream and its set, and leaves nothing on the upstream', async () => {
    const linked = (...names: readonly string[]): Promise<unknown> =>
      eventually(`links to ${names}`, async () => {
        const upstreams = (await linksOf(here, 'changing')).map(link => link.upstream).sort();
        return JSON.stringify(upstreams) === JSON.stringify(names);
      });
    const left = async (): Promise<readonly string[]> => {
      const lists = await Promise.all(
        ['queues', 'exchanges'].map(list => apis[there]!.get<readonly { readonly name: string }[]>(`/api/${list}/%2F`)),
      );
      return lists.flat().flatMap(({ name }) => (name.startsWith('federation: changing') ? [name] : []));
    };
    const set = (...upstreams: readonly string[]): Promise<void> =>
      put(here, 'parameters/federation-upstream-set/%2F/changing', {
        value: upstreams.map(name => ({ upstream: name })),
      });
    await channels[here]!.assertExchange('changing', 'direct');
    await policy(here, '^changing$', { 'federation-upstream-set': 'changing' });
    await linked();
    await upstream(here, 'change-1', { uri: uriOf(there) });
    await upstream(here, 'change-2', { uri: uriOf(third) });
    await set('change-1', 'nowhere');
    await linked('change-1');
    await running(here, 'changing');
    expect(await left()).toHaveLength(2);
    await set('change-2');
    await linked('change-2');
    await eventually('nothing to be left', async () => (await left()).length === 0);
    await policy(here, '^changing$', { 'federation-upstream': 'change-1' });
    await linked('change-1');
    await apis[here]!.ask('DELETE', '/api/parameters/federation-upstream/%2F/change-1');
    await linked();
    await upstream(here, 'change-1', { uri: uriOf(there) });
    await running(here, 'changing');
    await apis[here]!.ask('DELETE', `/api/policies/%2F/${encodeURIComponent('^changing$')}`);
    await linked();
    await eventually('nothing to be left', async () => (await left()).length === 0);
  });

  it('keeps its queue when the upstream gets a TTL, and deletes it when the paused upstream is removed', async () => {
    await channels[here]!.assertExchange('altered', 'direct');
    const { got } = await reader(channels[here]!, 'altered', 'k');
    await upstream(here, 'altered', { uri: uriOf(there) });
    await policy(here, '^altered$', { 'federation-upstream': 'altered' });
    await running(here, 'altered');
    const value = JSON.stringify({ uri: uriOf(there), 'message-ttl': 60_000 });
    const set = await runWarren(clusters[here]!, 'parameters', 'set', 'federation-upstream', 'altered', value);
    expect(set.error).toMatch(/do not apply to existing queues/);
    await eventually('the remark', async () => /do not apply/.test((await running(here, 'altered'))[0]!.error ?? ''));
    await publish(there, 'altered', 'k', 'later');
    await eventually('the message', () => got.includes('later'));
    const has = async (list: string): Promise<boolean> =>
      (await apis[there]!.ask('GET', `/api/${list}`)).text.includes('federation: altered');
    await apis[here]!.ask('PUT', '/api/federation-upstreams/vhost/%2F/altered/pause');
    await eventually('the end of the consumer', async () => !(await has('consumers')));
    expect(await has('queues')).toBe(true);
    await apis[here]!.ask('DELETE', '/api/parameters/federation-upstream/%2F/altered');
    await eventually('the end of the queue', async () => !(await has('queues')));
  });

  it('goes on to the next URI, and back, when one no longer answers', async () => {
    const lines = await Promise.all([CuttablePort.open(), CuttablePort.open()]);
    const addresses = lines.map(line => line.leadTo(clusters[there]!.ports[0]!.amqp));
    const uri = addresses.map(address => `amqp://guest:guest@${address}`);
    await upstream(here, 'two-ways', { uri, 'reconnect-delay': 1 });
    await policy(here, '^two-ways$', { 'federation-upstream': 'two-ways' });
    await channels[here]!.assertExchange('two-ways', 'direct');
    for (const used of [0, 1, 0]) {
      await eventually('the other way', async () => {
        const [link] = await linksOf(here, 'two-ways');
        return link?.status === 'running' && link.uri === `amqp://${addresses[used]}`;
      });
      lines[used]!.refuse();
      lines[1 - used]!.heal();
    }
    await Promise.all(lines.map(line => line.close()));
  });

  it('says why a link does not run, and takes a restart from policy makers alone', async () => {
    const wrong = uriOf(there).replace('guest:guest', 'eve:s3cret');
    await upstream(here, 'wrong', { uri: wrong, 'reconnect-delay': 600 });
    await policy(here, '^refused$', { 'federation-upstream': 'wrong' });
    await channels[here]!.assertExchange('refused', 'direct');
    const [link] = await eventually('an error', async () => {
      const down = await apis[here]!.get<readonly Link[]>('/api/federation-links/%2F/state/down');
      const links = down.filter(({ exchange }) => exchange === 'refused');
      return links.length > 0 && links;
    });
    expect(link).toMatchObject({
      exchange: 'refused',
      status: 'error',
      error: expect.stringMatching(/ACCESS_REFUSED/),
    });
    expect(JSON.stringify(link)).not.toContain('s3cret');
    const { text: metrics } = await new HttpTestClient(clusters[here]!.ports[0]!.metrics, '').ask('GET', '/metrics');
    expect(metrics).toMatch(/^warren_federation_links\{state="error"\} [1-9]/m);
    expect(metrics).toMatch(/^warren_federation_messages_received [1-9]/m);
    const restart = `/api/federation-links/vhost/%2F/${link!.id}/${link!.node}/restart`;
    const all = { configure: '.*', write: '.*', read: '.*' };
    await put(here, 'users/watcher', { password: 'watcher', tags: 'monitoring' });
    await put(here, 'permissions/%2F/watcher', all);
    const watcher = new HttpTestClient(clusters[here]!.ports[0]!.management, 'watcher:watcher');
    expect((await watcher.ask('DELETE', restart)).status).toBe(401);
    await put(there, 'users/eve', { password: 's3cret', tags: '' });
    await put(there, 'permissions/%2F/eve', all);
    expect((await apis[here]!.ask('DELETE', restart)).status).toBe(204);
    await running(here, 'refused');
  });
});

describe('a queue with an upstream', () => {
  const queues = { 'apply-to': 'queues', pattern: '^jobs', definition: { 'federation-upstream-set': 'all' } };

  it('takes messages from there while consumers wait here, and gives them back for nothing', async () => {
    for (const [cluster, other] of [
      [there, here],
      [here, there],
    ] as const) {
      await upstream(cluster, 'other', { uri: uriOf(other) });
      await put(cluster, 'policies/%2F/jobs', queues);
      await channels[cluster]!.assertQueue('jobs');
    }
    for (let i = 0; i < 100; i++) channels[there]!.sendToQueue('jobs', Buffer.from(String(i)), { persistent: true });
    await channels[there]!.waitForConfirms();
    const got: string[] = [];
    const client = await clusters[here]!.connect('guest');
    const channel = await client.createChannel();
    await channel.consume('jobs', message => got.push(message!.content.toString()), { noAck: true });
    await eventually('all messages here', () => got.length === 100);
    expect(got).toEqual(Array.from({ length: 100 }, (_, i) => String(i)));
    const received = async (cluster: number): Promise<number> =>
      (await apis[cluster]!.get<readonly { queue?: string; messages_received?: number }[]>('/api/federation-links'))
        .filter(({ queue }) => queue === 'jobs')
        .reduce((sum, { messages_received: count = 0 }) => sum + count, 0);
    await expect.poll(async () => [await received(there), await received(here)]).toEqual([0, 100]);
    await client.close();
  });

  it('takes from several upstreams, and shares an upstream queue with others', async () => {
    await upstream(here, 'pool-1', { uri: uriOf(there), queue: 'pool' });
    await upstream(here, 'pool-2', { uri: uriOf(third), queue: 'pool' });
    await put(here, 'policies/%2F/pool', {
      pattern: '^pool-',
      'apply-to': 'queues',
      definition: { 'federation-upstream-pattern': '^pool-' },
    });
    for (const cluster of [there, third]) {
      await channels[cluster]!.assertQueue('pool');
      for (let i = 0; i < 50; i++) channels[cluster]!.sendToQueue('pool', Buffer.from(`${cluster} ${i}`));
      await channels[cluster]!.waitForConfirms();
    }
    const got: string[] = [];
    for (const queue of ['pool-a', 'pool-b']) {
      await channels[here]!.assertQueue(queue);
      await channels[here]!.consume(queue, message => got.push(message!.content.toString()), { noAck: true });
    }
    await eventually('all messages', () => got.length >= 100);
    expect(new Set(got).size).toBe(100);
    expect(got).toHaveLength(100);
  });

  it('takes no more than its consumers can work on soon', async () => {
    await upstream(here, 'slow', { uri: uriOf(there) });
    const definition = { 'federation-upstream': 'slow' };
    await put(here, 'policies/%2F/slow', { pattern: '^slow$', 'apply-to': 'queues', definition });
    for (const cluster of [there, here]) await channels[cluster]!.assertQueue('slow');
    for (let i = 0; i < 5_000; i++) channels[there]!.sendToQueue('slow', Buffer.from(String(i)));
    await channels[there]!.waitForConfirms();
    const channel = await (await clusters[here]!.connect('guest')).createChannel();
    await channel.prefetch(1);
    const wanted = 30;
    let done = 0;
    const work = (message: Message): void => {
      if (++done <= wanted) channel.ack(message);
    };
    // Five a second.
    await channel.consume('slow', message => setTimeout(() => work(message!), 200));
    await eventually('some to be done', () => done > wanted);
    const { messageCount } = await channels[there]!.checkQueue('slow');
    expect(messageCount).toBeGreaterThan(4_900);
  });

  it('gives and takes in both directions, as consumers come and go', async () => {
    for (const [cluster, other] of [
      [there, here],
      [here, there],
    ] as const) {
      await upstream(cluster, 'both-ways', { uri: uriOf(other) });
      await put(cluster, 'policies/%2F/both-ways', {
        pattern: '^both-ways$',
        'apply-to': 'queues',
        definition: { 'federation-upstream': 'both-ways' },
      });
      await channels[cluster]!.assertQueue('both-ways');
      for (let i = 0; i < 100; i++) channels[cluster]!.sendToQueue('both-ways', Buffer.from(`${cluster} ${i}`));
      await channels[cluster]!.waitForConfirms();
    }
    const got: string[] = [];
    const take = async (cluster: number, count: number): Promise<void> => {
      const client = await clusters[cluster]!.connect('guest');
      const channel = await client.createChannel();
      await channel.prefetch(10);
      await channel.consume('both-ways', message => {
        if (got.length === count) return;
        got.push(message!.content.toString());
        channel.ack(message!);
      });
      await eventually(`${count} messages`, () => got.length === count);
      // Otherwise amqplib may write the end of the connection before the last acknowledgements.
      await channel.close();
      await client.close();
    };
    await take(here, 150);
    await take(there, 200);
    expect(new Set(got).size).toBe(200);
  });
});

it.each<readonly [permissions: string, uri: string]>([
  ['all permissions', 'amqp:///other'],
  ['those of a user', 'amqp://guest:guest@/other'],
])('an upstream can be another virtual host of the same cluster, with %s', async (_, uri) => {
  for (const vhost of ['mine', 'other']) {
    await put(here, `vhosts/${vhost}`, {});
    await put(here, `permissions/${vhost}/guest`, { configure: '.*', write: '.*', read: '.*' });
  }
  await put(here, 'parameters/federation-upstream/mine/other', { value: { uri } });
  await put(here, 'policies/mine/all', { pattern: '^near', definition: { 'federation-upstream': 'other' } });
  const [mine, other] = await Promise.all(['mine', 'other'].map(vhost => connect(`${uriOf(here)}/${vhost}`)));
  const [to, from] = [await mine!.createChannel(), await other!.createConfirmChannel()];
  await to.assertExchange('near', 'fanout');
  const { got } = await reader(to, 'near', '');
  await to.assertQueue('near.jobs');
  await to.consume('near.jobs', message => got.push(message!.content.toString()), { noAck: true });
  await running(here, 'near');
  await from.assertQueue('near.jobs');
  from.publish('near', '', Buffer.from('news'));
  from.sendToQueue('near.jobs', Buffer.from('job'));
  await from.waitForConfirms();
  await eventually('both messages', () => got.length === 2);
  expect(got.sort()).toEqual(['job', 'news']);
  await Promise.all([mine!.close(), other!.close()]);
  for (const vhost of ['mine', 'other']) await apis[here]!.ask('DELETE', `/api/vhosts/${vhost}`);
});

it('messages pass a ring of clusters, and come to each of them once', async () => {
  for (const cluster of [0, 1, 2]) {
    await upstream(cluster, 'ring', { uri: uriOf((cluster + 1) % 3), 'max-hops': 2 });
    await channels[cluster]!.assertExchange('ring', 'direct');
    await policy(cluster, '^ring$', { 'federation-upstream': 'ring' });
  }
  const readers = await Promise.all(channels.map(channel => reader(channel, 'ring', 'k')));
  for (const cluster of [0, 1, 2]) await bound(cluster, 'ring', 'k', 3);
  for (const cluster of [0, 1, 2]) await publish(cluster, 'ring', 'k', `from ${cluster}`);
  const expected = ['from 0', 'from 1', 'from 2'];
  await eventually('all messages', () => readers.every(({ got }) => got.length >= 3));
  expect(readers.map(({ got }) => [...got].sort())).toEqual([expected, expected, expected]);
});

it('a binding is passed on as far as messages come, and goes with its queue', async () => {
  const [dylan, bugs, jessica] = [0, 1, 2] as const;
  const ways = [
    [dylan, jessica, 1],
    [bugs, dylan, 1],
    [jessica, dylan, 1],
    [jessica, bugs, 2],
  ] as const;
  for (const [to, from, hops] of ways) {
    await upstream(to, `spread-${from}`, { uri: uriOf(from), 'max-hops': hops });
  }
  const queues = await Promise.all(
    channels.map(async (channel, cluster) => {
      await channel.assertExchange('spread', 'topic');
      await policy(cluster, '^spread$', { 'federation-upstream-pattern': '^spread-' });
      return (await reader(channel, 'spread', String(cluster))).queue;
    }),
  );
  const counts = (cluster: number): Promise<readonly number[]> =>
    Promise.all(
      [dylan, bugs, jessica].map(async key => {
        const path = '/api/exchanges/%2F/spread/bindings/source';
        const bindings = await apis[cluster]!.get<readonly { readonly routing_key: string }[]>(path);
        return bindings.filter(binding => binding.routing_key === String(key)).length;
      }),
    );
  const spread = (expected: readonly (readonly number[])[]): Promise<unknown> =>
    eventually(`bindings ${JSON.stringify(expected)}`, async () => {
      return JSON.stringify(await Promise.all([0, 1, 2].map(counts))) === JSON.stringify(expected);
    });
  await spread([
    [1, 1, 2],
    [0, 1, 1],
    [1, 0, 1],
  ]);
  for (const [cluster, queue] of queues.entries()) await channels[cluster]!.deleteQueue(queue);
  await spread([
    [0, 0, 0],
    [0, 0, 0],
    [0, 0, 0],
  ]);
});

it('each link has its own connection, which it may stop reading while its queue is full', async () => {
  // In the other clusters, the queue `jobs` has a link to every upstream.
  const names = ['apart-1', 'apart-2', 'apart-3'];
  for (const name of names) await channels[third]!.assertExchange(name, 'fanout');
  await upstream(third, 'apart', { uri: `${uriOf(1)}?heartbeat=77` });
  await policy(third, '^apart-', { 'federation-upstream': 'apart' });
  for (const name of names) await running(third, name);
  const all = await apis[1]!.get<readonly { timeout?: number }[]>('/api/connections');
  expect(all.filter(({ timeout }) => timeout === 77)).toHaveLength(names.length);
});

it('a federated job queue runs the jobs of its upstream with its own settings', async () => {
  const [near, far] = [await clientOf(clusters[here]!.ports[0]!), await clientOf(clusters[there]!.ports[0]!)];
  await near.jobs('payments', TWO_ATTEMPTS);
  await publishJobs(await far.jobs('payments'));
  await upstream(here, 'bank', { uri: uriOf(there) });
  await put(here, 'policies/%2F/payments', { pattern: '^payments$', definition: { 'federation-upstream': 'bank' } });
  await expectJobsToRun(near, 'payments');
});
