import { expect, it } from 'vitest';
import { type PlacedFinding, problemsOf } from '../../../../src/admin/diagnostics/problems.ts';
import type { ClusterState } from '../../../../src/broker/operators/cluster-state.ts';
import type { MoveInProgress } from '../../../../src/service-definitions/shovel/move.ts';

const WELL: ClusterState = {
  cluster: { id: '1', name: 'test' },
  nodes: [],
  shards: [],
  upgrade: { version: 1, newestVersion: 1, waitsFor: [] },
  queueCount: 0,
  messages: { ready: 0, unacked: 0, resting: 0 },
  areRatesKnown: true,
  zoneLosses: [],
  standbys: [],
  brokenLinks: [],
  waiting: undefined,
  problems: [],
  stuckQueues: [],
  droppingQueues: [],
  histories: undefined,
  shortHistories: [],
  fillingDisks: [],
};

const STEADY = { trends: {}, memory: { spareBytes: 0 } };

const textsOf = (change: Partial<ClusterState>, findings: readonly PlacedFinding[] = []): string[] =>
  problemsOf({ ...WELL, ...change }, findings).map(({ level, text }) => `${level}: ${text}`);

it('is silent while all is well', () => {
  expect(textsOf({})).toEqual([]);
});

it('tells of a move from or to another broker', () => {
  const move = { name: 'old:5672', management: 'http://old:15672', to: 'here', queues: 20 } as const;
  const tell = (about: MoveInProgress): unknown =>
    problemsOf(WELL, [], undefined, { move: about }).map(({ level, text }) => `${level}: ${text}`);
  expect(tell(move)).toEqual(['note: a migration from old:5672 is in progress, with 20 queues']);
  expect(tell({ ...move, to: 'there', queues: 1 })).toEqual([
    'note: a migration to old:5672 is in progress, with 1 queue',
  ]);
});

it('tells until when schedules wait because the clocks were ahead', () => {
  const waitingSchedules = { count: 2, untilMs: Date.parse('2026-12-24T12:10:00Z') };
  expect(problemsOf(WELL, [], undefined, { waitingSchedules }).map(({ text }) => text)).toEqual([
    'the clocks of the cluster were ahead, and 2 schedules wait until 2026-12-24T12:10:00Z',
  ]);
});

it('advises to start nodes for a shard without a leader only if one does not answer', () => {
  const shards = [
    { id: 3, leader: undefined, problem: 'n1: its journal is damaged' },
  ] as unknown as ClusterState['shards'];
  const nextOf = (up: boolean): (string | undefined)[] =>
    problemsOf({ ...WELL, shards, nodes: [{ name: 'n1', zone: '', up }] as unknown as ClusterState['nodes'] }, []).map(
      ({ next }) => next,
    );
  expect(nextOf(true)).toContain('if this lasts for more than a minute, see docs/operate/recovery.md');
  expect(nextOf(false)).toContain('start the nodes that hold it; a majority of them is needed');
});

it.each([
  [1, 5, 'the cluster continues without it'],
  [1, 3, 'if another node fails, queues become unavailable'],
  [1, 4, 'if another node fails, queues become unavailable'],
  [2, 3, 'queues are unavailable until a majority of the nodes runs'],
  [1, 2, 'queues are unavailable until a majority of the nodes runs'],
])('says what it means that %d of %d nodes are down', (down, length, risk) => {
  const nodes = Array.from({ length }, (_, i) => ({ name: `n${i}`, zone: '', up: i >= down }));
  const problems = problemsOf({ ...WELL, nodes } as unknown as ClusterState, []);
  expect(problems.map(({ next }) => next?.split('; ').at(-1))).toEqual(Array(down).fill(risk));
});

it('names the empty disks of a lost majority, and does not advise to start nodes that run', () => {
  const nodes = ['n1', 'n2', 'n3'].map(name => ({ name, zone: '', up: name === 'n1' }));
  const state = { ...WELL, nodes, shards: [{ id: 3 }], lostMajority: ['n2', 'n3'] } as unknown as ClusterState;
  expect(problemsOf(state, [])).toEqual([
    {
      level: 'error',
      text: 'the cluster has lost its majority, because these nodes run with empty data directories: n2, n3',
      next: expect.stringContaining('warren cluster recover'),
    },
  ]);
});

it('reports a node that refuses clients as an error', () => {
  const facts = { reachedLimit: '"connectionsMax" is 50', ...STEADY };
  const nodes = [{ name: 'n1', zone: '', up: true, facts }] as unknown as ClusterState['nodes'];
  expect(textsOf({ nodes })).toEqual([
    'error: node n1 refuses new clients, because it has too many connections: "connectionsMax" is 50',
  ]);
});

it('says how far histories reach, and when they fill a disk', () => {
  const hourMs = 3_600_000;
  const short = { vhost: '/', queue: 'orders', reachMs: 50.5 * hourMs, wantedMs: 168 * hourMs };
  expect(textsOf({ shortHistories: [short], fillingDisks: [{ node: 'n1', inMs: 30.2 * hourMs }] })).toEqual([
    'warning: at the present rate, the histories of queues fill the disk of node n1 in 30 hours',
    'warning: the history of queue orders covers 2 days instead of 7 days',
  ]);
});

it('tells what looks wrong in the topology, and how much more there is', () => {
  const finding = (i: number): PlacedFinding => ({
    vhost: 'shop',
    kind: 'never-matches',
    text: `binding ${i}`,
    about: { kind: 'exchange', name: 'x' },
  });
  const texts = textsOf(
    {},
    Array.from({ length: 22 }, (_, i) => finding(i)),
  );
  expect(texts).toHaveLength(21);
  expect(texts.at(-1)).toBe('warning: 2 more problems in the topology');
});

it('names the shards that the loss of a zone would stop, and nodes that are in none', () => {
  const nodeIn = (zone: string, up = true) => ({ name: `node-${zone}`, up, zone }) as ClusterState['nodes'][number];
  const zoneLosses = [
    { zone: 'a', shards: [1, 2, 3, 5] },
    { zone: 'b', shards: [4] },
  ];
  const texts = [
    'warning: the loss of zone a would stop shards 1-3, 5',
    'warning: the loss of zone b would stop shard 4',
  ];
  const told = (...nodes: ClusterState['nodes']) => problemsOf({ ...WELL, nodes, zoneLosses }, []);
  expect(textsOf({ nodes: [nodeIn('a'), nodeIn('b')], zoneLosses })).toEqual(texts);
  expect(told(nodeIn('a'), nodeIn('b'))[0]?.next).toMatch(/third zone/);
  expect(told(nodeIn('a'), nodeIn('b'), nodeIn('c', false)).at(-1)?.next).toMatch(/start the nodes/);
  expect(textsOf({ nodes: [nodeIn('a'), nodeIn('')] })).toEqual([
    'warning: node node- has no zone, but others have one',
  ]);
  expect(textsOf({ nodes: [nodeIn(''), nodeIn('')] })).toEqual([]);
});

it('warns if all nodes share a machine, but not if they only share a zone', () => {
  const on = (...machines: readonly (string | undefined)[]): string[] => {
    const nodes = machines.map(machine => ({ name: 'n', up: true, zone: 'eu-1', facts: { machine, ...STEADY } }));
    return textsOf({ nodes: nodes as unknown as ClusterState['nodes'] });
  };
  expect(on('m1', 'm1', 'm1')).toEqual(['warning: all 3 nodes run on machine m1, so its loss would stop the cluster']);
  expect([...on('m1', 'm2', 'm3'), ...on(undefined, undefined, undefined), ...on('m1')]).toEqual([]);
});

it('advises moving one of two pods on a machine, and names the recipe for a dead machine', () => {
  const nextFor = (lost: string, ...zones: readonly string[]) => {
    const nodes = zones.map((zone, i) => ({
      name: `warren-${i}`,
      up: zone !== 'dead',
      zone,
      facts: zone === 'dead' ? undefined : { machine: zone.split('/').at(-1), isPod: true, ...STEADY },
    })) as unknown as ClusterState['nodes'];
    return problemsOf({ ...WELL, nodes, zoneLosses: [{ zone: lost, shards: [1] }] }, [])[0]?.next;
  };
  expect(nextFor('m1', 'm10', 'm1', 'm1')).toMatch(/^the pods warren-1, warren-2 share machine m1: /);
  expect(nextFor('a', 'a/m1', 'b/m2', 'a/m1')).toMatch(/^the pods warren-0, warren-2 share machine m1: /);
  expect(nextFor('a', 'a/m1', 'b/m2', 'a/m3')).toMatch(/third zone/);
  expect(nextFor('m1', 'm1', 'm2', 'dead')).toContain('kubernetes.md#a-dead-machine');
});

it('reports the certificate and the secrets of a standby', () => {
  const problems = [{ level: 'error', text: 'has a TLS certificate that has expired', next: '' }];
  const standbys = [{ name: 'madrid', isUp: true, upToMs: 1, behindMs: 0, problems }];
  expect(textsOf({ standbys: standbys as unknown as ClusterState['standbys'] })).toEqual([
    'error: standby madrid has a TLS certificate that has expired',
  ]);
});

it('names who tries passwords, and an issuer that does not answer', () => {
  const logins = {
    refused: 12,
    delayed: 2,
    slowed: [{ user: 'app', address: '10.0.0.9', count: 12 }],
    issuerTrouble: 'no',
  };
  const node = {
    name: 'a',
    up: true,
    zone: '',
    facts: { logins, ...STEADY },
  } as unknown as ClusterState['nodes'][number];
  expect(textsOf({ nodes: [node] })).toEqual([
    'warning: node a cannot get the keys of the token issuer: no',
    "warning: node a has refused 12 logins of user 'app' from 10.0.0.9: wrong password or token",
  ]);
});

it('says that spans are lost, or left out', () => {
  const tracing = {
    collector: 'c:4318',
    perSecond: 1_000,
    sent: 5,
    lost: 7,
    omitted: 9,
    trouble: 'no',
    isLimited: true,
  };
  const node = {
    name: 'a',
    up: true,
    zone: '',
    facts: { tracing, ...STEADY },
  } as unknown as ClusterState['nodes'][number];
  expect(textsOf({ nodes: [node] })).toEqual([
    'warning: node a cannot report spans to c:4318: no; 7 are lost so far',
    'note: node a reports at most 1000 spans per second, and has left out 9',
  ]);
  const waiting = { ...node, facts: { ...STEADY, tracing: { ...tracing, lost: 0, isLimited: false } } };
  expect(textsOf({ nodes: [waiting as never] })).toEqual(['warning: node a cannot report spans to c:4318: no']);
  const well = { ...node, facts: { ...STEADY, tracing: { ...tracing, trouble: undefined, isLimited: false } } };
  expect(textsOf({ nodes: [well as never] })).toEqual([]);
});

it('begins with failed jobs, for each virtual host, and mentions their messages only once', () => {
  const failedJobs = [
    { vhost: '/', queue: 'emails', heldBy: ['parked'], count: 2, unread: 0, reason: 'no such address' },
    { vhost: '/', queue: 'payments', heldBy: ['parked'], count: 5_000, unread: 345_000, reason: 'card declined' },
    { vhost: 'shop', queue: 'orders', heldBy: ['failed'], count: 1, unread: 0, reason: undefined },
  ];
  const ofDeadLetters = {
    level: 'warning',
    text: 'failed',
    next: '',
    about: { kind: 'queue', vhost: '/', name: 'parked' },
  };
  const grows = { level: 'warning', text: 'queue clicks grows', next: '' };
  const state = { ...WELL, problems: [grows, { ...ofDeadLetters, ofDeadLetters }] } as ClusterState;
  expect(problemsOf(state, [], () => true, { failedJobs })).toMatchObject([
    {
      level: 'warning',
      text: 'about 350,002 jobs are dead-lettered (the oldest: payments 5,000, emails 2)',
      failure: { text: '; most frequent reason: card declined', vhost: '/' },
      command: 'warren messages failures',
      about: { kind: 'queue', vhost: '/', name: 'payments' },
    },
    {
      text: '1 job is dead-lettered in virtual host shop (orders 1)',
      command: 'warren messages failures --vhost shop',
    },
    grows,
  ]);
});

it('reports the failed jobs of each virtual host, however many have some', () => {
  const one = { queue: 'q', heldBy: ['failed'], count: 1, unread: 0, reason: undefined };
  const failedJobs = Array.from({ length: 60 }, (_, i) => ({ ...one, vhost: `host-${i}` }));
  expect(problemsOf(WELL as ClusterState, [], () => true, { failedJobs })).toHaveLength(60);
});
