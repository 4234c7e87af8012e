import { describe, expect, it } from 'vitest';
import { findingsIn } from '../../../../src/admin/diagnostics/findings.ts';
import { neighbourLinks } from '../../../../src/admin/diagnostics/neighbours.ts';
import { type GraphId, type GraphSources, topologyGraph } from '../../../../src/admin/diagnostics/topology-graph.ts';
import type { QueueRecord } from '../../../../src/broker/records/topology-records.ts';
import type { FederationLink } from '../../../../src/service-definitions/federation/links.ts';
import { localManagement } from '../../../harness/broker/management.ts';

const TO_EXCHANGE = { destination_type: 'exchange' };
const binding = (source: string, destination: string, key = '', rest: object = {}) => ({
  source,
  destination,
  destination_type: 'queue',
  routing_key: key,
  arguments: {},
  ...rest,
});
const waits = (ttl: number, exchange: string, key?: string) => ({
  'x-message-ttl': ttl,
  'x-dead-letter-exchange': exchange,
  ...(key === undefined ? {} : { 'x-dead-letter-routing-key': key }),
});

const nextTurn = async (): Promise<void> => {};
const sources: GraphSources = {
  queueRows: async () => record => ({ record, counts: undefined, leader: undefined }),
  nextTurn,
};

async function gatewayWith(definitions: object) {
  const { gateway, management } = localManagement();
  const imported = await management.definitions.import(JSON.stringify(definitions), '/');
  expect(imported.ok && imported.value.filter(({ outcome }) => outcome !== 'created')).toEqual([]);
  return gateway;
}

it('does not report the delay queues that Celery declares without using them', async () => {
  const gateway = await gatewayWith({
    queues: ['celery_delayed_0', 'wait'].map(name => ({ name, arguments: waits(1_000, 'celery_delayed_delivery') })),
    exchanges: [{ name: 'celery_delayed_delivery', type: 'topic', arguments: {} }],
  });
  const found = await findingsIn(gateway, '/', record => ({ record, counts: undefined, leader: undefined }), nextTurn);
  expect(found).toMatchObject([{ kind: 'dead-letters-nowhere', about: { name: 'wait' } }]);
});

describe('a retry lattice', async () => {
  const gateway = await gatewayWith({
    queues: [
      { name: 'jobs', arguments: { 'x-dead-letter-exchange': 'failed' } },
      { name: 'wait-1', arguments: waits(1_000, '', 'jobs') },
      { name: 'wait-2', arguments: waits(5_000, 'again') },
      { name: 'other', arguments: {} },
    ],
    exchanges: [
      { name: 'failed', type: 'direct', arguments: {} },
      { name: 'again', type: 'fanout', arguments: {} },
    ],
    bindings: [
      ...[1, 2, 3, 4].map(n => binding('failed', 'wait-1', `k${n}`)),
      binding('failed', 'wait-2', 'k5'),
      binding('again', 'jobs'),
      binding('amq.topic', 'other', '#'),
    ],
  });
  const graph = async (around?: GraphId, depth = 9) => {
    const found = await topologyGraph(gateway, { vhost: '/', around, depth }, sources);
    const names = found!.nodes.map(({ name }) => name).sort();
    return {
      names,
      edges: found!.edges.map(({ from, to, kind, label, count }) => `${from} ${to} ${kind} ${label} ${count}`),
    };
  };

  it('is drawn around a queue, without what has nothing to do with it', async () => {
    const { names, edges } = await graph('queue:jobs');
    expect(names).toEqual(['again', 'failed', 'jobs', 'wait-1', 'wait-2']);
    expect(edges).toContain('exchange:failed queue:wait-1 binding k1, k2, k3, ... 4');
    expect(edges).toContain('queue:jobs exchange:failed dead-letter  1');
    expect(edges).toContain('queue:wait-1 queue:jobs dead-letter jobs 1');
    expect(edges).toHaveLength(6);
    expect((await graph('queue:jobs', 1)).names).toEqual(['again', 'failed', 'jobs', 'wait-1']);
    expect((await graph()).names).toContain('other');
    expect(await topologyGraph(gateway, { vhost: '/', around: 'queue:none', depth: 1 }, sources)).toBeUndefined();
  });

  it('tells of a queue all messages that are in it, also those that are delayed', async () => {
    const counts = { ready: 1, unacked: 2, resting: 4, consumers: 1 } as never;
    const queueRows = async () => (record: QueueRecord) => ({ record, counts, leader: '' });
    const found = await topologyGraph(
      gateway,
      { vhost: '/', around: 'queue:other', depth: 0 },
      { queueRows, nextTurn },
    );
    expect(found!.nodes).toMatchObject([{ name: 'other', messages: 7 }]);
  });

  it('has nothing that a linter finds', async () => {
    const counts = { ready: 1, unacked: 0, resting: 0, consumers: 1 } as never;
    expect(await findingsIn(gateway, '/', record => ({ record, counts, leader: '' }), nextTurn)).toEqual([]);
  });
});

describe('other clusters', async () => {
  const gateway = await gatewayWith({
    queues: [
      { name: 'orders', arguments: {} },
      { name: 'federation: orders -> madrid:/:copies', arguments: {} },
      { name: 'unrelated -> lisbon', arguments: {} },
    ],
    exchanges: [{ name: 'events', type: 'topic', arguments: {} }],
  });
  const link = (type: 'exchange' | 'queue', name: string, upstream: string, upstreamName = name) =>
    ({ type, name, upstreamName, upstream: { name: upstream } }) as FederationLink;
  const edgesWith = async (links: readonly FederationLink[]) => {
    const neighbours = neighbourLinks(links, gateway.topology.shownQueues('/'));
    return topologyGraph(gateway, { vhost: '/', around: undefined, depth: 9, neighbours }, sources);
  };

  it('are next to the exchanges and queues that they share', async () => {
    const links = [link('exchange', 'events', 'berlin', 'news'), link('queue', 'orders', 'berlin')];
    const { nodes, edges } = (await edgesWith(links))!;
    expect(nodes.filter(({ kind }) => kind === 'cluster').map(({ name }) => name)).toEqual(['berlin', 'madrid']);
    expect(edges.map(({ from, to, label }) => [from, to, label])).toEqual([
      ['queue:federation: orders -> madrid:/:copies', 'cluster:madrid', ''],
      ['cluster:berlin', 'exchange:events', 'news'],
      ['cluster:berlin', 'queue:orders', ''],
    ]);
  });

  it('are drawn as one when there are hundreds', async () => {
    const links = Array.from({ length: 300 }, (_, i) => link('exchange', 'events', `shop-${i}`));
    const { nodes, leftOut } = (await edgesWith(links))!;
    expect(leftOut).toBe(0);
    expect(nodes).toContainEqual(expect.objectContaining({ kind: 'cluster', name: 'shop-*', members: 300 }));
  });
});

describe('a picture of thousands of queues', () => {
  const counts = { ready: 2, unacked: 0, resting: 0, consumers: 1 } as never;
  const queueRows = async () => (record: QueueRecord) => ({ record, counts, leader: '' });
  const withFailed = (names: readonly string[]) =>
    names.flatMap(name => [
      { name, arguments: waits(1, '', `${name}.failed`) },
      { name: `${name}.failed`, arguments: {} },
    ]);
  const seen = async (gateway: Awaited<ReturnType<typeof gatewayWith>>, isWanted?: (name: string) => boolean) => {
    const request = { vhost: '/', around: undefined, depth: 9, isWanted };
    const { nodes, edges, leftOut } = (await topologyGraph(gateway, request, { queueRows, nextTurn }))!;
    expect(leftOut).toBe(0);
    const nameOf = new Map(nodes.map(({ id, name }) => [id, name]));
    return {
      nodes: nodes.map(({ name, members = 1, messages = 0 }) => `${name} ${members} ${messages}`),
      edges: edges.map(({ from, to, kind, count }) => `${nameOf.get(from)} ${kind} ${nameOf.get(to)} ${count}`),
    };
  };

  it('has no sum for queues of which one has no leader', async () => {
    const queues = Array.from({ length: 200 }, (_, i) => ({ name: `customer.${i}`, arguments: {} }));
    const rowOf = (record: QueueRecord) => ({
      record,
      counts: record.name === 'customer.7' ? undefined : counts,
      leader: '',
    });
    const request = { vhost: '/', around: undefined, depth: 9 };
    const found = await topologyGraph(await gatewayWith({ queues }), request, {
      queueRows: async () => rowOf,
      nextTurn,
    });
    expect(found!.nodes.map(({ members, messages }) => [members, messages])).toEqual([[200, undefined]]);
  });

  it('has one node for those that differ in a number, also those with dead letters of their own', async () => {
    const names = Array.from({ length: 1_000 }, (_, i) => `customer.${i + 1}`);
    const gateway = await gatewayWith({
      queues: [{ name: 'orders', arguments: {} }, ...withFailed(names)],
      bindings: [binding('amq.topic', 'orders', 'orders.#'), ...names.map(name => binding('amq.topic', name, name))],
    });
    expect(await seen(gateway)).toEqual({
      nodes: ['amq.topic 1 0', 'orders 1 2', 'customer.* 1000 2000', 'customer.*.failed 1000 2000'],
      edges: [
        'amq.topic binding orders 1',
        'amq.topic binding customer.* 1000',
        'customer.* dead-letter customer.*.failed 1000',
      ],
    });
    const opened = await seen(gateway, name => /^customer\.\d+$/.test(name));
    expect(opened.nodes).toContain('customer.7* 111 222');
    expect(opened.edges).toContain('customer.7* dead-letter customer.7*.failed 111');
    const further = await seen(gateway, name => /^customer\.77\d*$/.test(name));
    expect(further.nodes).toContain('customer.777 1 2');
  });

  it('puts names together part by part, until there are few enough', async () => {
    const teams = ['billing', 'cards', 'fraud', 'ledger', 'orders', 'payments', 'risk', 'search', 'stock', 'tax'];
    const events = ['booked', 'created', 'deleted', 'expired', 'failed', 'moved', 'paid', 'read', 'sent', 'void'];
    const countries = ['at', 'be', 'ch', 'de', 'es', 'fr', 'it', 'nl', 'pl', 'uk'];
    const names = teams.flatMap(team =>
      events.flatMap(event => countries.map(country => `${team}.${event}.${country}`)),
    );
    const gateway = await gatewayWith({
      queues: withFailed(names),
      exchanges: teams.map(name => ({ name, type: 'topic', arguments: {} })),
      bindings: names.map(name => binding(name.split('.')[0]!, name, name)),
    });
    const { nodes, edges } = await seen(gateway);
    expect(nodes).toHaveLength(30);
    expect(nodes).toEqual(expect.arrayContaining(['payments.*.* 100 200', 'payments.*.*.failed 100 200']));
    expect(edges).toContain('payments binding payments.*.* 100');
    expect(edges).toContain('payments.*.* dead-letter payments.*.*.failed 100');
    const opened = await seen(gateway, name => /^payments\.\w+\.\w+$/.test(name));
    expect(opened.nodes).toHaveLength(21);
    expect(opened.nodes).toContain('payments.created.* 10 20');
  });

  it('tells groups apart by what kinds of ways they have, if each queue has others', async () => {
    const numbers = Array.from({ length: 600 }, (_, i) => i);
    const gateway = await gatewayWith({
      queues: numbers.flatMap(n => [
        { name: `q${n}`, arguments: waits(1, '', `q${n}.dlq`) },
        { name: `q${n}.dlq`, arguments: {} },
      ]),
      exchanges: numbers.slice(0, 40).map(n => ({ name: `x${n}`, type: 'topic', arguments: {} })),
      bindings: numbers.flatMap(n => [n, n * 7 + 1, n * 13 + 2].map(m => binding(`x${m % 40}`, `q${n}`, `k${m}`))),
    });
    const { nodes, edges } = await seen(gateway);
    expect(nodes.slice(40)).toEqual(['q* 600 1200', 'q*.dlq 600 1200']);
    expect(edges).toHaveLength(41);
  });

  it('shows the neighbours of one object, however different their names are', async () => {
    const names = Array.from({ length: 200 }, (_, i) => `${String.fromCharCode(97 + (i % 26), 97 + (i % 25))}${i}x`);
    const gateway = await gatewayWith({
      queues: names.map(name => ({ name, arguments: {} })),
      exchanges: [{ name: 'events', type: 'fanout', arguments: {} }],
      bindings: names.map(name => binding('events', name)),
    });
    const { nodes } = await seen(gateway, name => name === 'events');
    expect(nodes).toContain('events 1 0');
    expect(nodes.length).toBeLessThanOrEqual(120);
    expect(nodes.reduce((sum, node) => sum + Number(node.split(' ')[1]), 0)).toBe(201);
  });

  it('says how names begin that have nothing else in common, and never has too many nodes', async () => {
    const word = (n: number): string => String.fromCharCode(97 + (n % 26), 97 + ((n * 7) % 25), 97 + ((n * 3) % 23));
    const gateway = await gatewayWith({
      queues: Array.from({ length: 500 }, (_, n) => [
        { name: `amq.gen-${word(n)}${n % 3 === 0 ? '-' : '_x-'}${n}`, arguments: {} },
        { name: `${word(n)}${n}`, arguments: {} },
      ]).flat(),
      exchanges: Array.from({ length: 500 }, (_, n) => ({ name: `${word(n)}${n}`, type: 'fanout', arguments: {} })),
      bindings: Array.from({ length: 500 }, (_, n) => binding(`${word(n)}${n}`, `${word(n)}${n}`)),
    });
    const { nodes } = await seen(gateway);
    expect(nodes).toContain('amq.gen-… 500 1000');
    expect(nodes.length).toBeLessThanOrEqual(120);
  });
});

describe('a linter', () => {
  it('is silent of a queue whose messages all wait for others of their group', async () => {
    const gateway = await gatewayWith({ queues: [{ name: 'bookings', arguments: { 'x-group-header': 'account' } }] });
    const kindsWith = async (behind: number): Promise<string[]> => {
      const counts = { ready: 3, behind, unacked: 1, consumers: 0 } as never;
      const found = await findingsIn(gateway, '/', record => ({ record, counts, leader: '' }), nextTurn);
      return found.map(({ kind }) => kind);
    };
    expect(await kindsWith(3)).toEqual([]);
    expect(await kindsWith(2)).toEqual(['unconsumed']);
  });

  it('names what leads nowhere, never, or back', async () => {
    const gateway = await gatewayWith({
      queues: [
        { name: 'idle', arguments: {} },
        { name: 'no-exchange', arguments: { 'x-dead-letter-exchange': 'none' } },
        { name: 'no-queue', arguments: waits(1, '', 'none') },
        { name: 'a', arguments: waits(1, '', 'b') },
        { name: 'b', arguments: waits(1, '', 'a') },
      ],
      exchanges: ['x', 'y'].map(name => ({ name, type: 'fanout', arguments: {} })),
      bindings: [
        binding('amq.direct', 'idle', 'order.*'),
        binding('amq.topic', 'idle', 'order*'),
        binding('amq.topic', 'idle', 'order.*'),
        binding('amq.rabbitmq.log', 'idle', '#'),
        binding('amq.headers', 'idle', '', { arguments: { 'x-match': 'any' } }),
        binding('x', 'y', '', TO_EXCHANGE),
        binding('y', 'x', '', TO_EXCHANGE),
      ],
    });
    const counts = { ready: 3, unacked: 0, consumers: 0 } as never;
    const found = await findingsIn(gateway, '/', record => ({ record, counts, leader: '' }), nextTurn);
    expect(found.map(({ kind, about, text }) => `${kind} ${about.name}: ${text}`)).toMatchInlineSnapshot(`
      [
        "unconsumed idle: queue 'idle' has 3 messages and no consumer",
        "unconsumed no-exchange: queue 'no-exchange' has 3 messages and no consumer",
        "dead-letters-nowhere no-exchange: dead letters of queue 'no-exchange' have no queue to go to: exchange 'none' does not exist; they wait, and too many of them stop the queue. Declare what is missing, or set dead-letter-strategy to at-most-once in a policy to drop them",
        "dead-letters-nowhere no-queue: dead letters of queue 'no-queue' have no queue to go to: there is no queue 'none'; they wait, and too many of them stop the queue. Declare what is missing, or set dead-letter-strategy to at-most-once in a policy to drop them",
        "never-matches amq.direct: binding key 'order.*' of exchange 'amq.direct' is taken literally: a direct exchange has no wildcards",
        "never-matches amq.headers: a binding of exchange 'amq.headers' matches any of its headers, but has none",
        "never-matches amq.topic: binding key 'order*' of exchange 'amq.topic' is taken literally: a wildcard stands for whole words only",
        "never-matches amq.rabbitmq.log: a binding of exchange 'amq.rabbitmq.log' has no effect: nodes do not publish their logs",
        "cycle a: dead letters of queue 'a' return to it (a -> b): they are dropped, unless a consumer has rejected them on the way",
        "cycle x: exchanges are bound to each other in a cycle (x -> y): a message passes each of them once",
      ]
    `);
  });
});
