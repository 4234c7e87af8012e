import { describe, expect, it } from 'vitest';
import { decodePayload } from '../../../../src/cluster/metadata/metadata-command-codec.ts';
import {
  bind,
  bootstrap,
  changeAccess,
  changePartitions,
  checkCommand,
  connectionClosed,
  declareExchange,
  declareQueue,
  expireIncarnation,
  fenceShard,
  join,
  type MetadataCommand,
  moveQueue,
  REQUEST_WINDOW,
  raiseVersion,
  registerStart,
  removeQueue,
  setShardReplicas,
  setStanding,
  setZone,
  updateAddress,
} from '../../../../src/cluster/metadata/metadata-commands.ts';
import { changesSince } from '../../../../src/cluster/metadata/metadata-machine.ts';
import { groupId, incarnation, nodeId } from '../../../../src/lib/ids.ts';
import { NEWEST_VERSION, VERSIONS } from '../../../../src/lib/versions.ts';
import {
  binding,
  entryOf,
  exchangeNamed,
  formedCluster,
  MetadataLog,
  owner,
  queueNamed,
  restoredFrom,
  stateOf,
  table,
  text,
} from '../../../harness/broker/metadata.ts';

const declare = (name: string, more: Parameters<typeof queueNamed>[1] = {}) =>
  declareQueue({ ...queueNamed(name, more), preferredShard: undefined });
const exclusive = (name: string, connection: number, node = 1) =>
  declare(name, { exclusive: true, owner: owner(connection, node) });
const request = (number: number, command: MetadataCommand, seenThrough = 0, started = 1) => ({
  id: { node: nodeId(1), incarnation: incarnation(started), number, seenThrough },
  command,
});
const started = (value: number) => ({ kind: 'started', incarnation: value });
const refused = { kind: 'refused' };

describe('forming a cluster', () => {
  it('gives members, shards and the default vhost, once', () => {
    const { machine } = formedCluster();
    expect(machine.clusterId).toBe('burrow');
    expect(machine.members.list().map(({ id, name }) => [id, name])).toEqual([
      [1, 'warren-1'],
      [2, 'warren-2'],
      [3, 'warren-3'],
    ]);
    expect(machine.shards.list()).toHaveLength(6);
    expect(machine.shards.heldBy(nodeId(1))).toHaveLength(6);
    expect(machine.topology.vhosts()).toEqual(['/']);
  });

  it('takes a repeat for the same, and refuses another cluster', () => {
    const log = formedCluster();
    expect(log.run(bootstrap({ clusterId: 'burrow', members: [], shards: [], version: 1 }))).toEqual({ kind: 'done' });
    expect(log.run(bootstrap({ clusterId: 'other', members: [], shards: [], version: 1 }))).toMatchObject(refused);
    expect(log.machine.members.list()).toHaveLength(3);
  });
});

describe('the version of the cluster', () => {
  it('is what all founders support, and rises when every member supports more', () => {
    const log = new MetadataLog();
    expect(log.machine.version).toBe(VERSIONS.first);
    log.run(bootstrap({ clusterId: 'burrow', members: [], shards: [], version: NEWEST_VERSION }));
    expect(log.machine.version).toBe(NEWEST_VERSION);
    expect(log.apply({ id: undefined, command: raiseVersion(VERSIONS.first) }).versionChanged).toBe(true);
    expect(log.machine.version).toBe(NEWEST_VERSION);
    expect(restoredFrom(log.machine).version).toBe(NEWEST_VERSION);
  });

  it('is the first one in a cluster that the first release founded', () => {
    const first = { clusterId: 'burrow', members: [], shards: [], version: VERSIONS.first };
    const bytes = entryOf({ id: undefined, command: bootstrap(first) });
    // Format, length, no id, kind, cluster, no members, no shards: nothing that came later.
    expect(bytes.length).toBe(1 + 4 + 1 + 1 + 2 + 'burrow'.length + 4 + 4);
    expect(decodePayload(bytes)).toEqual([{ id: undefined, command: { kind: 'bootstrap', ...first } }]);
  });

  it('decides whether a queue may ask for nothing: every replica must answer the same', () => {
    const log = formedCluster(3, VERSIONS.first);
    const lazy = (name: string) => declare(name, { arguments: table({ 'x-queue-mode': text('lazy') }) });
    expect(log.run(lazy('early'))).toMatchObject({ ...refused, error: { code: 'not-implemented' } });
    log.run(raiseVersion(VERSIONS.argumentsWithoutEffect));
    expect(log.run(lazy('late'))).toMatchObject({ kind: 'queue-declared', created: true });
    // Nothing that RabbitMQ compares for this type of queue.
    const located = { 'x-queue-mode': text('lazy'), 'x-queue-leader-locator': text('balanced') };
    expect(log.run(declare('late', { arguments: table(located) }))).toMatchObject({ created: false });
  });

  it('is never one that this build does not know', () => {
    const log = formedCluster();
    expect(() => log.run(raiseVersion(NEWEST_VERSION + 1))).toThrow(
      `the cluster uses version ${NEWEST_VERSION + 1}, this release knows ${NEWEST_VERSION}: run a later one`,
    );
  });
});

describe('starting a node', () => {
  const start = (token: string, directoryId = 'directory-1') => registerStart({ node: nodeId(1), directoryId, token });

  it('gives a new incarnation and fences the ones before', () => {
    const log = formedCluster();
    const effects = log.apply({ id: undefined, command: start('second') });
    expect(effects.answers[0]!.reply).toEqual(started(2));
    expect(effects.fenced).toEqual([{ node: 1, through: 1 }]);
    expect(log.machine.fencedThrough(nodeId(1))).toBe(1);
    expect(log.machine.members.currentIncarnation(nodeId(1))).toBe(2);
  });

  it('answers a repeat with the same incarnation and fences no node', () => {
    const log = formedCluster();
    log.run(start('second'));
    const effects = log.apply(
      { id: undefined, command: start('second') },
      { id: undefined, command: start('first-1') },
    );
    expect(effects.answers.map(answer => answer.reply)).toEqual([started(2), started(1)]);
    expect(effects.fenced).toEqual([]);
    expect(log.machine.members.currentIncarnation(nodeId(1))).toBe(2);
  });

  it('is refused to a directory that is no member', () => {
    expect(formedCluster().run(start('second', 'another'))).toMatchObject(refused);
  });
});

describe('a lease that ran out', () => {
  it('ends the volatile queues of that incarnation and leaves the others', () => {
    const log = formedCluster();
    log.run(declare('durable'));
    log.run(declare('transient', { durable: false }));
    log.run(exclusive('mine', 7));
    log.run(exclusive('elsewhere', 7, 2));
    log.run(bind(binding('amq.fanout', 'transient')));
    const effects = log.apply({
      id: undefined,
      command: expireIncarnation({ node: nodeId(1), incarnation: incarnation(1) }),
    });
    const removed = effects.changes.flatMap(change => (change.kind === 'queue-removed' ? [change.queue.name] : []));
    expect(removed).toEqual(['transient', 'mine']);
    expect(effects.fenced).toEqual([{ node: 1, through: 1 }]);
    expect(log.machine.topology.queues().map(queue => queue.name)).toEqual(['durable', 'elsewhere']);
    expect(log.machine.topology.bindingsOfExchange('/', 'amq.fanout')).toEqual([]);
  });

  it('means nothing once the node has started again', () => {
    const log = formedCluster();
    log.run(registerStart({ node: nodeId(1), directoryId: 'directory-1', token: 'second' }));
    const late = expireIncarnation({ node: nodeId(1), incarnation: incarnation(1) });
    expect(log.apply({ id: undefined, command: late }).fenced).toEqual([]);
    expect(log.machine.members.currentIncarnation(nodeId(1))).toBe(2);
  });

  it('refuses everything that the incarnation still asks for', () => {
    const log = formedCluster();
    log.run(expireIncarnation({ node: nodeId(1), incarnation: incarnation(1) }));
    expect(log.apply(request(1, declare('late'))).answers[0]!.reply).toEqual({ kind: 'fenced' });
    expect(log.run(exclusive('late', 1))).toEqual({ kind: 'fenced' });
    expect(log.machine.topology.queues()).toEqual([]);
  });
});

it('ends the queues of a node that is gone step by step, and says what is left to end', () => {
  const log = formedCluster();
  log.run(registerStart({ node: nodeId(1), directoryId: 'a', token: 'first' }));
  for (let i = 0; i < 1_000; i++) log.run(exclusive(`q${i}`, 1 + (i % 7)));
  const start = { node: nodeId(1), incarnation: incarnation(1) };
  expect(log.machine.startsToEnd()).toEqual([]);
  const steps: number[] = [];
  do {
    const before = log.machine.topology.queues().length;
    log.run(expireIncarnation(start));
    steps.push(before - log.machine.topology.queues().length);
  } while (log.machine.startsToEnd().length > 0);
  expect(steps).toEqual([400, 400, 200]);
  expect(log.machine.topology.queues().length).toBe(0);
});

describe('joining', () => {
  const newcomer = { name: 'warren-4', directoryId: 'd4', address: 'warren-4:25672' };

  it('gives the next id, and the same one to a repeat', () => {
    const log = formedCluster();
    expect(log.run(join(newcomer))).toEqual({ kind: 'joined', node: 4 });
    expect(log.run(join({ ...newcomer, address: 'moved:25672' }))).toEqual({ kind: 'joined', node: 4 });
    expect(log.machine.members.get(nodeId(4))?.address).toBe('moved:25672');
  });

  it('lets another directory take over a name once the one before it has ended, for ever, with its replicas', () => {
    const log = formedCluster();
    log.run(exclusive('mine', 7));
    const command = join({ ...newcomer, name: 'warren-1' });
    expect(log.run(command)).toMatchObject({ kind: 'refused', error: { code: 'unavailable' } });
    log.run(expireIncarnation({ node: nodeId(1), incarnation: incarnation(1) }));
    const effects = log.apply({ id: undefined, command });
    expect(effects.answers[0]!.reply).toEqual({ kind: 'joined', node: 4 });
    expect(effects.shardsChanged).toBe(true);
    const { shards } = log.machine;
    expect(shards.heldBy(nodeId(1))).toEqual([]);
    expect(shards.heldBy(nodeId(4)).map(({ group }) => group)).toEqual(shards.list().map(({ group }) => group));
    // It has to hear from a leader whether it votes there.
    for (const { group } of shards.list()) expect(shards.foundersOf(group)).toEqual([1, 2, 3]);
    const { members, topology } = log.machine;
    expect(members.get(nodeId(4))?.replaces).toBe(1);
    expect(members.named('warren-1')?.id).toBe(4);
    expect(members.list().map(member => member.id)).toEqual([2, 3, 4]);
    expect(topology.queue('/', 'mine')).toBeUndefined();
    const old = { node: nodeId(1), directoryId: 'directory-1' };
    expect(log.run(registerStart({ ...old, token: 'again' }))).toMatchObject(refused);
    expect(log.run(join({ name: 'warren-1', directoryId: 'directory-1', address: 'x' }))).toMatchObject(refused);
  });

  it('fences the participant before it at once, and leaves the shards alone, as the first releases do', () => {
    const log = formedCluster(3, VERSIONS.movingMembers - 1);
    const effects = log.apply({ id: undefined, command: join({ ...newcomer, name: 'warren-1' }) });
    expect(effects.fenced).toEqual([{ node: 1, through: 1 }]);
    expect(effects.shardsChanged).toBe(false);
  });

  it('waits for the cluster to be formed', () => {
    expect(new MetadataLog().run(join(newcomer))).toMatchObject({ kind: 'refused', error: { code: 'unavailable' } });
  });

  it('lets members move to other addresses', () => {
    const log = formedCluster();
    log.run(updateAddress({ node: nodeId(2), address: 'new:1' }));
    expect(log.machine.members.get(nodeId(2))?.address).toBe('new:1');
    expect(log.run(updateAddress({ node: nodeId(9), address: 'new:1' }))).toMatchObject(refused);
  });
});

it('knows in which zones its members are, also after a restart', () => {
  const log = formedCluster();
  const without = stateOf(log.machine);
  for (const zone of ['a', 'b/1']) log.run(setZone({ node: nodeId(2), zone }));
  log.run(setStanding({ node: nodeId(3), standing: 'leaving' }));
  const restored = restoredFrom(log.machine);
  expect(restored.members.list().map(({ zone }) => zone)).toEqual(['', 'b/1', '']);
  expect(stateOf(restored)).toEqual(stateOf(log.machine));
  expect(log.run(setZone({ node: nodeId(9), zone: 'a' }))).toMatchObject(refused);
  log.run(setStanding({ node: nodeId(3), standing: 'staying' }));
  log.run(setZone({ node: nodeId(2), zone: '' }));
  // Without a zone the bytes are those of earlier releases.
  expect(stateOf(log.machine)).toEqual(without);
});

it('a name that a removed node had belongs to the node that came with it later, also after a restart', () => {
  const log = formedCluster(4);
  const standings = ['leaving', 'removed'] as const;
  for (const { group, replicas } of log.machine.shards.list()) {
    const others = replicas.filter(node => node !== 4);
    log.run(setShardReplicas({ group, replicas: others, preferredLeader: others[0]! }));
  }
  for (const standing of standings)
    expect(log.run(setStanding({ node: nodeId(4), standing }))).toEqual({ kind: 'done' });
  log.run(join({ name: 'warren-4', directoryId: 'new', address: 'here:1' }));
  for (const { members } of [log.machine, restoredFrom(log.machine)])
    expect(members.named('warren-4')).toMatchObject({ id: 5, directoryId: 'new' });
});

describe('the shard map', () => {
  it('moves replicas among members and counts its changes', () => {
    const log = formedCluster();
    const before = log.machine.shards.version;
    const shard = { group: groupId(1), replicas: [nodeId(3), nodeId(2)], preferredLeader: nodeId(3) };
    expect(log.apply({ id: undefined, command: setShardReplicas(shard) }).shardsChanged).toBe(true);
    expect(log.machine.shards.get(groupId(1))?.replicas).toEqual([2, 3]);
    expect(log.machine.shards.version).toBe(before + 1);
    expect(log.run(setShardReplicas({ ...shard, replicas: [nodeId(9)], preferredLeader: nodeId(9) }))).toMatchObject(
      refused,
    );
    expect(log.run(setShardReplicas({ ...shard, preferredLeader: nodeId(1) }))).toMatchObject(refused);
  });

  it('takes new shards, and keeps delayed messages of older exchanges out of them', () => {
    const log = formedCluster();
    const delays = (name: string): number => {
      log.run(declareExchange(exchangeNamed(name)));
      return log.machine.topology.exchange('/', name)!.record.id;
    };
    const before = delays('before');
    const shard = { group: groupId(7), replicas: [nodeId(1), nodeId(2)], preferredLeader: nodeId(1) };
    expect(log.run(setShardReplicas(shard))).toEqual({ kind: 'done' });
    const after = delays('after');
    // It stays as old as it is when its replicas move.
    log.run(setShardReplicas({ ...shard, replicas: [nodeId(1), nodeId(3)] }));
    for (const { shards } of [log.machine, restoredFrom(log.machine)]) {
      expect(shards.groups).toEqual([1, 2, 3, 4, 5, 6, 7]);
      expect(shards.groupsFor(before)).toEqual([1, 2, 3, 4, 5, 6]);
      expect(shards.groupsFor(after)).toEqual(shards.groups);
      expect(shards.foundersOf(groupId(7))).toEqual([1, 2]);
    }
  });
});

describe('queues', () => {
  it('go to the preferred shard and are counted there until they are removed', () => {
    const log = formedCluster();
    const reply = log.run(declareQueue({ ...queueNamed('q'), preferredShard: groupId(5) }));
    expect(reply).toMatchObject({ kind: 'queue-declared', created: true, queue: { name: 'q', home: { group: 5 } } });
    expect(log.machine.queuesInShard(groupId(5))).toBe(1);
    const id = log.machine.topology.queue('/', 'q')!.id;
    log.run(removeQueue(id));
    expect(log.run(removeQueue(id))).toEqual({ kind: 'done' });
    expect(log.machine.queuesInShard(groupId(5))).toBe(0);
  });

  it('stay where they are when a move is reported again that was followed by others, and are known to have moved', () => {
    const log = formedCluster();
    log.run(declareQueue({ ...queueNamed('q'), preferredShard: groupId(1) }));
    const { topology } = log.machine;
    const before = { queues: topology.queues(), exchanges: [] };
    const { id } = topology.queue('/', 'q')!;
    const [there, back] = [1, 2].map(number =>
      moveQueue({ queue: id, from: groupId(number), to: groupId(3 - number), number }),
    );
    for (const command of [there!, back!, there!]) log.run(command);
    expect(topology.queue('/', 'q')).toMatchObject({ home: { group: 1 }, moves: 2 });
    expect([1, 2].map(group => log.machine.queuesInShard(groupId(group)))).toEqual([1, 0]);
    expect(stateOf(restoredFrom(log.machine))).toEqual(stateOf(log.machine));
    expect(changesSince(before, restoredFrom(log.machine).topology)).toMatchObject([
      { kind: 'queue-changed', now: { moves: 2 } },
    ]);
  });

  it('are counted in the shards of all their partitions, also after a move, so that every node chooses the same shard', () => {
    const log = formedCluster();
    log.run(declareQueue({ ...queueNamed('q'), preferredShard: groupId(1) }));
    const queue = log.machine.topology.queue('/', 'q')!.id;
    const [from, to, ...groups] = [1, 2, 3, 4].map(groupId);
    log.run(changePartitions({ queue, after: 0, wanted: 3, partCount: 1, isHeld: false, groups }));
    log.run(moveQueue({ queue, from: from!, to: to!, number: 1, leavesMessages: true }));
    for (const machine of [log.machine, restoredFrom(log.machine)])
      expect([from!, to!, ...groups].map(group => machine.queuesInShard(group))).toEqual([0, 1, 1, 1]);
  });

  it.each([1, 2])('are the same after a restore when a move ends a hold and %i partitions are wanted', wanted => {
    const log = formedCluster();
    log.run(declareQueue({ ...queueNamed('q'), preferredShard: groupId(1) }));
    const queue = log.machine.topology.queue('/', 'q')!.id;
    const step = { queue, partCount: 1, groups: [] };
    log.run(changePartitions({ ...step, after: 0, wanted: 3, isHeld: true }));
    const after = log.machine.applied;
    log.run(moveQueue({ queue, from: groupId(1), to: groupId(2), number: 1, leavesMessages: true }));
    expect(log.run(changePartitions({ ...step, after, wanted, isHeld: false }))).toEqual({ kind: 'done' });
    const record = log.machine.topology.queueById(queue)!;
    expect(record.partsChange?.isHeld).not.toBe(true);
    expect(record).toEqual(restoredFrom(log.machine).topology.queueById(queue));
  });

  it('end with their connection when they are exclusive', () => {
    const log = formedCluster();
    log.run(exclusive('mine', 7));
    log.run(exclusive('other', 8));
    log.run(declare('transient', { durable: false, owner: owner(7) }));
    log.run(connectionClosed(owner(7)));
    expect(log.machine.topology.queues().map(queue => queue.name)).toEqual(['other', 'transient']);
  });

  it('of one name in two vhosts are two', () => {
    const log = formedCluster();
    log.run(changeAccess({ kind: 'put-vhost', vhost: 'test', description: '', tags: [] }));
    log.run(declare('q'));
    log.run(declare('q', { vhost: 'test' }));
    expect(log.machine.topology.queues('test').map(queue => queue.id)).toEqual([2]);
  });
});

describe('a request that comes again', () => {
  it('gets the reply of the first time and changes nothing', () => {
    const log = formedCluster();
    const first = log.apply(request(1, declare('q'))).answers[0]!.reply;
    log.apply(request(2, removeQueue(log.machine.topology.queue('/', 'q')!.id)));
    const effects = log.apply(request(1, declare('q')));
    expect(effects.answers[0]!.reply).toEqual(first);
    expect(effects.changes).toEqual([]);
    expect(log.machine.topology.queue('/', 'q')).toBeUndefined();
  });

  it('gets a refusal again, too', () => {
    const log = formedCluster();
    const exchange = declareExchange(exchangeNamed('x', 'odd'));
    const first = log.apply(request(1, exchange)).answers[0]!.reply;
    expect(first).toMatchObject({ kind: 'refused', error: { code: 'unknown-exchange-type' } });
    expect(log.apply(request(1, exchange)).answers[0]!.reply).toEqual(first);
  });

  it('is not executed when the sender has seen the reply', () => {
    const log = formedCluster();
    log.apply(request(1, declare('q')));
    log.apply(request(2, declare('other'), 1));
    expect(log.apply(request(1, declare('q'))).answers[0]!.reply).toEqual({ kind: 'forgotten' });
  });

  it('may be one of many that are open, in any order, within the window', () => {
    const log = formedCluster();
    expect(log.apply(request(REQUEST_WINDOW, declare('last'))).answers[0]!.reply.kind).toBe('queue-declared');
    expect(log.apply(request(1, declare('first'))).answers[0]!.reply.kind).toBe('queue-declared');
    expect(log.apply(request(REQUEST_WINDOW + 1, declare('beyond'))).answers[0]!.reply).toMatchObject({
      kind: 'refused',
      error: { code: 'unavailable' },
    });
  });

  it('is another request in another incarnation', () => {
    const log = formedCluster();
    log.apply(request(1, declare('q')));
    log.run(registerStart({ node: nodeId(1), directoryId: 'directory-1', token: 'second' }));
    const again = request(1, declare('r', { owner: owner(1, 1, 2) }), 0, 2);
    expect(log.apply(again).answers[0]!.reply).toMatchObject({ kind: 'queue-declared', created: true });
  });
});

it('answers the requests of one entry in their order', () => {
  const log = formedCluster();
  const { answers } = log.apply(
    request(1, declare('a')),
    { id: undefined, command: declare('a') },
    request(2, declare('b')),
  );
  expect(answers.map(({ id }) => id?.number)).toEqual([1, undefined, 2]);
  expect(answers.map(({ reply }) => reply.kind === 'queue-declared' && reply.created)).toEqual([true, false, true]);
});

it('finds requests too large to be replicated before they are', () => {
  expect(checkCommand(declare('q'.repeat(256)))).toMatchObject({ code: 'invalid' });
  expect(checkCommand(bind(binding('amq.direct', 'q', 'k'.repeat(256))))).toMatchObject({ code: 'invalid' });
  expect(checkCommand(declare('q'))).toBeUndefined();
});

it('keeps the fence of a shard in its pages, until the node that holds it lifts it or ends', () => {
  const log = formedCluster();
  const fence = (group: number, node: number, isFenced = true) =>
    log.run(fenceShard({ group: groupId(group), node: nodeId(node), isFenced })).kind;
  expect([fence(1, 1), fence(1, 2), fence(1, 2, false), fence(2, 2)]).toEqual(['done', 'refused', 'done', 'done']);
  log.machine = restoredFrom(log.machine);
  expect(Object.fromEntries(log.machine.shards.fences)).toEqual({ 1: 1, 2: 2 });
  log.run(expireIncarnation({ node: nodeId(1), incarnation: incarnation(1) }));
  expect([...log.machine.shards.fences.keys()]).toEqual([2]);
  fence(2, 2, false);
  expect(restoredFrom(log.machine).shards.fences.size).toBe(0);
});
