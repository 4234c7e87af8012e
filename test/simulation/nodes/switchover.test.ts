import { describe, expect, it } from 'vitest';
import { standbyState } from '../../../src/broker/operators/standby-row.ts';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { shareOf } from '../../harness/runs.ts';
import { withFewEntries, withShortLogs } from './disasters.ts';
import { keyOf } from './network.ts';
import { Operator, SITE, untilFollowed } from './operator.ts';
import { ShellCluster, type ShellClusterOptions } from './shell-cluster.ts';
import { runSwitchover } from './switchovers.ts';

async function followed(options: ShellClusterOptions = {}) {
  const cluster = await ShellCluster.formed(options);
  const client = await cluster.client('node-0');
  await client.declare('q');
  cluster.follow(SITE);
  await untilFollowed(cluster);
  const leader = () => cluster.leaderOf()!.cluster!;
  const switchover = () => leader().replicas.metadata.machine.switchovers.current;
  const row = () => leader().standbys.rows()[0]!;
  return { cluster, world: cluster.world, client, operator: new Operator(cluster), switchover, row };
}

const refusedWith = (text: string) => ({ ok: false, error: { text: expect.stringContaining(text) } });

describe('a switchover', () => {
  it.each(shareOf([2, 1, 3]))('survives a nervous operator, restarts and breaks of the line (seed %i)', async seed => {
    expect(await runSwitchover(seed)).toMatchObject({ violation: undefined });
  });

  it('is finished although a leader offers the standby a snapshot after its yes', async () => {
    expect(await runSwitchover(852_644_204)).toMatchObject({ violation: undefined });
  });

  it('has no clients without an answer, also after mistyped names and restarts, until it is cancelled', async () => {
    const { cluster, world, client, operator, switchover } = await followed({ change: withFewEntries });
    const first = operator.planned('node-1');
    await world.until('the hand-over is committed', () => switchover() !== undefined);
    operator.cutLine();
    expect(await world.answer('the command', first)).toMatchObject(refusedWith('has not answered'));
    expect(await world.answer('a mistyped name', operator.planned('node-0', { name: 'x' }))).toMatchObject(
      refusedWith('--cancel'),
    );
    expect(client.closedReason).toContain('is handed over to standby madrid');
    await expect(cluster.client('node-2')).rejects.toThrow('refuses clients');
    for (const name of cluster.names) cluster.kill(name);
    for (const name of cluster.names) cluster.start(name);
    await world.run(15_000);
    expect(cluster.running().filter(({ isReady }) => isReady)).toEqual([]);
    expect(await world.answer('cancel', operator.cancel('node-2'))).toEqual({
      ok: true,
      value: { standby: SITE, isInDoubt: true },
    });
    await cluster.allReady();
    operator.healLine();
    await untilFollowed(cluster);
    expect(await world.answer('another command', operator.planned('node-0'))).toMatchObject({ ok: true });
  });

  it('ends the other nodes on a yes, and the asked one without a line, and cannot be cancelled any more', async () => {
    const { cluster, world, operator } = await followed();
    expect(await world.answer('the command', operator.planned('node-0'))).toMatchObject({ ok: true });
    operator.cutLine();
    expect(await world.answer('cancel', operator.cancel('node-0'))).toMatchObject(
      refusedWith('is the primary already'),
    );
    await world.run(20);
    expect(operator.primary.map(name => cluster.node(name).life.isOver)).toEqual([false, true, true]);
    await world.until('the asked node ends', () => cluster.node('node-0').life.isOver, 10_000);
    await cluster.allReady();
  });

  it.each([30, 33, 36, 39, 42])('waits for a snapshot that is on its way to the standby (%i ms)', async lateMs => {
    const { cluster, world, operator, switchover } = await followed({ change: withFewEntries });
    const first = operator.planned('node-0');
    const follower = () => cluster.node(SITE).cluster!.standbys.follower!;
    await world.until('the standby could say yes', () =>
      follower().hasRecoveryPointFrom(switchover()?.sealedAt || Number.POSITIVE_INFINITY),
    );
    cluster.kill(SITE, 'process');
    // The logs grow, and lose their older entries.
    cluster.kill('node-1');
    cluster.start('node-1');
    expect(await world.answer('the command', first)).toMatchObject(refusedWith('has not answered'));
    const second = operator.planned('node-0');
    // The command asks at fixed intervals, and one query must arrive during the transfer.
    await world.run(1_000 + lateMs);
    cluster.start(SITE);
    expect(await world.answer('the command', second)).toMatchObject({ ok: true });
    await world.until('the standby serves', () => cluster.node(SITE).isReady && !cluster.node(SITE).life.isOver);
  });

  it('ends a standby that has taken over although that was cancelled, and not the primary', async () => {
    const { cluster, world, operator, switchover } = await followed();
    void operator.planned('node-0');
    await world.until('the standby is asked', () => (switchover()?.sealedAt ?? 0) > 0);
    const standby = cluster.node(SITE);
    for (const name of operator.primary) cluster.network.slowLinks.set(keyOf(name, SITE), 400);
    await world.until('the standby has said yes', () => standby.life.isOver);
    operator.cutLine(0);
    expect(await world.answer('cancel', operator.cancel('node-1'))).toMatchObject({ value: { isInDoubt: true } });
    operator.healLine();
    await world.until('the standby ends', () => cluster.node(SITE).refusal !== undefined);
    expect(cluster.node(SITE).refusal).toContain('was cancelled');
    await world.until('the primary serves', () => operator.primary.every(name => cluster.node(name).isReady));
  });

  it('switches nothing while a worker has a job, unless it is forced, or when the operator has gone', async () => {
    const { world, client, operator, switchover } = await followed();
    client.publish('q', 'long job');
    await client.consume('q', 1);
    await world.until('the worker has it', () => client.received.length === 1);
    const waited = await world.answer('the wait', operator.planned('node-1', { waitMs: 1_000 }));
    expect(waited).toMatchObject(refusedWith('clients still had 1 message'));
    const goneMs = world.nowMs + 1_000;
    const gone = operator.planned('node-1', { isForced: true, hasGone: () => world.nowMs > goneMs });
    expect(await world.answer('Ctrl C', gone, 5_000)).toMatchObject(refusedWith('cancelled'));
    expect([switchover(), client.connection.mayPublish]).toEqual([undefined, true]);
    const forced = operator.planned('node-1', { waitMs: 0, isForced: true });
    expect(await world.answer('--force', forced)).toMatchObject({ ok: true });
  });

  it('is cancelled on another node while it waits for a job', async () => {
    const { world, client, operator, row } = await followed();
    for (const body of ['first', 'second']) client.publish('q', body);
    await client.consume('q', 1, { window: 1 });
    await world.until('the worker has a job', () => client.received.length === 1);
    const planned = operator.planned('node-1');
    await world.until('the wait is shown', () => row().isPrepared === true);
    expect(await world.answer('cancel', operator.cancel('node-2'))).toEqual({
      ok: true,
      value: { standby: SITE, isInDoubt: false },
    });
    client.settle(client.received[0]!);
    expect(await world.answer('the command', planned)).toMatchObject(refusedWith('was cancelled'));
    await world.until('deliveries continue', () => client.received.length === 2);
    expect([row().isPrepared, client.closedReason]).toEqual([false, undefined]);
  });

  it('delivers replies and events while it waits for a job, and keeps the events that are not acknowledged', async () => {
    const { cluster, world, client, operator, row } = await followed();
    const passing = { exclusive: { exclusive: true }, transient: { durable: false }, events: { autoDelete: true } };
    for (const [name, flags] of Object.entries(passing)) await client.declare(name, flags);
    client.publish('q', 'job');
    for (const [i, name] of ['q', 'exclusive', 'events'].entries()) await client.consume(name, i + 1);
    await world.until('the worker has the job', () => client.received.length === 1);
    const planned = operator.planned('node-1');
    await world.until('deliveries have stopped', () => row().isPrepared === true);
    await world.run(500);
    await client.consume('transient', 4);
    for (const name of ['q', ...Object.keys(passing)]) client.publish(name, name);
    await world.run(1_000);
    expect([...client.bodies].sort()).toEqual(['events', 'exclusive', 'job', 'transient']);
    client.settle(client.received[0]!);
    expect(await world.answer('the command', planned, 10_000)).toMatchObject({ ok: true });
    await world.until('the standby serves', () => cluster.node(SITE).isReady && !cluster.node(SITE).life.isOver);
    await world.run(1_000);
    const next = await cluster.client(SITE);
    expect([await next.count('q'), await next.count('events')]).toEqual([1, 1]);
  });
});

it('a failover keeps a durable auto-delete queue', async () => {
  const { cluster, world, client, operator } = await followed();
  await client.declare('events', { autoDelete: true });
  await client.consume('events', 1, { window: 1 });
  for (const body of ['delivered', 'ready']) client.publish('events', body);
  await world.until('they are confirmed', () => client.unanswered === 0);
  await world.run(100);
  await untilFollowed(cluster);
  await world.run(100);
  for (const name of [...operator.primary, SITE]) cluster.kill(name);
  await cluster.failOver(SITE);
  cluster.start(SITE);
  await world.until('the standby serves', () => cluster.node(SITE).isReady);
  await world.run(1_000);
  const next = await cluster.client(SITE);
  expect(await next.count('events')).toBe(2);
  await next.consume('events', 1);
  await world.answer('the close', next.connection.close());
  await world.run(1_000);
  expect(await (await cluster.client(SITE)).count('events')).toBe('no-queue');
});

it('a node must get a recovered standby as a peer before it is emptied, says its log', async () => {
  const { cluster, world, operator } = await followed();
  for (const name of [...operator.primary, SITE]) cluster.kill(name);
  await world.run(60_000);
  await cluster.recover(SITE);
  for (const name of [SITE, 'node-0']) cluster.start(name);
  await world.until('the node ends', () => cluster.node('node-0').life.isOver);
  expect(cluster.node('node-0').refusal).toContain('first add madrid=madrid:1 to its "peers", then start it');
});

it('a node of the primary is filled before a standby on a slow line', async () => {
  const change = (options: ClusterOptions): ClusterOptions => {
    const { replica } = withFewEntries(options);
    return {
      ...options,
      replica: { ...replica, snapshots: { ...replica.snapshots, chunkBytes: 256, chunksAhead: 1 } },
    };
  };
  const cluster = await ShellCluster.formed({ change });
  const { world } = cluster;
  const client = await cluster.client('node-0');
  await client.declare('q');
  for (let i = 0; i < 100; i++) {
    client.publish('q', 'x'.repeat(2_000));
    await world.run(20);
  }
  for (const name of cluster.names) cluster.network.slowLinks.set(keyOf(name, SITE), 200);
  const standby = cluster.follow(SITE);
  const group = cluster.homeOf('q');
  await world.until(
    'the standby gets a snapshot',
    () => standby.cluster?.replicas.driver(group)?.raft.installing !== undefined,
  );
  const lost = cluster.names.find(name => name !== cluster.leaderOf(group)!.name)!;
  cluster.kill(lost);
  cluster.replaceDisk(lost);
  cluster.start(lost);
  await world.until('the node is filled', () => cluster.isRedundant);
  expect(standby.cluster!.standbys.follower!.state().upToMs).toBeUndefined();
});

describe('the state of a standby', () => {
  const delayed = (options: ClusterOptions) => ({ ...withFewEntries(options), standbyBehindMs: 24 * 3_600_000 });

  it('is a second behind with any delay, and names the earliest time that a snapshot or a full disk has left', async () => {
    const { cluster, world, client, operator, row } = await followed({ change: delayed });
    await world.run(5_000);
    const { sinceMs, upToMs, behindMs } = row();
    expect(behindMs).toBeLessThan(2_000);
    expect(upToMs! - sinceMs!).toBeGreaterThan(3_000);
    operator.cutLine(0);
    for (let i = 0; i < 100; i++) {
      client.publish('q', String(i));
      await world.run(50);
    }
    const healedMs = cluster.node(SITE).clock.wallMs();
    operator.healLine();
    await untilFollowed(cluster);
    await world.run(3_000);
    expect(row().sinceMs).toBeGreaterThan(healedMs);
    expect(row().hasLostPast).toBe(true);
    expect(row().sinceMs).toBeLessThan(row().upToMs!);
    cluster.node(SITE).store.isSpaceTight = true;
    await world.run(2_000);
    expect(row().sinceMs).toBe(row().upToMs);
  });

  const keeping = (options: ClusterOptions) => ({ ...withShortLogs(options), standbyBehindMs: 3_600_000 });

  it.each([
    ['keeps its past through a stop, while all nodes restart and leaders change', false],
    ['loses its past through a stop if the disks of the primary are short of room, also after a restart', true],
  ])('%s', async (_, isSpaceTight) => {
    const { cluster, world, operator, row } = await followed({ change: keeping });
    await world.run(3_000);
    const { sinceMs, hasLostPast } = row();
    expect(hasLostPast).toBe(false);
    cluster.kill(SITE);
    for (const name of operator.primary) {
      for (const other of operator.primary) cluster.node(other).store.isSpaceTight = isSpaceTight;
      const client = await cluster.client(name);
      for (let i = 0; i < 20; i++) {
        client.publish('q', String(i));
        await world.run(50);
      }
      cluster.kill(name);
      await world.run(3_000);
      cluster.start(name);
      await world.until('the node serves', () => cluster.node(name).isReady);
    }
    for (const name of operator.primary) cluster.node(name).store.isSpaceTight = false;
    for (let starts = 0; starts < 2; starts++) {
      if (starts > 0) cluster.kill(SITE);
      cluster.start(SITE);
      await untilFollowed(cluster);
      await world.run(4_000);
      expect([row().sinceMs === sinceMs, row().hasLostPast]).toEqual([!isSpaceTight, isSpaceTight]);
    }
    const client = await cluster.client('node-0');
    const logs = () =>
      operator.primary.map(name => cluster.node(name).cluster!.replicas.driver(cluster.homeOf('q'))!.raft);
    const { commit } = logs()[0]!;
    client.publish('q', 'last');
    await world.until('the kept entries are dropped', () => logs().every(({ base }) => base.index >= commit - 1));
  });

  it('has no more log kept for it once a restarted node has given that up', async () => {
    const { cluster, world } = await followed({ change: keeping });
    for (const name of [SITE, 'node-1']) cluster.kill(name);
    cluster.start('node-1');
    const node = cluster.node('node-1');
    await world.until('the node serves', () => node.isReady);
    const client = await cluster.client('node-0');
    const { raft } = node.cluster!.replicas.driver(cluster.homeOf('q'))!;
    for (const isSpaceTight of [true, false]) {
      node.store.isSpaceTight = isSpaceTight;
      const { commit } = raft;
      for (let i = 0; i < 20; i++) {
        client.publish('q', String(i));
        await world.run(50);
      }
      expect(raft.base.index).toBeGreaterThan(commit);
    }
  });

  it('is reported as joined by one node, and not again after restarts', async () => {
    const cluster = await ShellCluster.formed({ seed: 1 });
    const { names, world } = cluster;
    const joined = () => names.flatMap(name => cluster.node(name).cluster?.standbys.takeJoined() ?? []);
    expect(joined()).toEqual([]);
    cluster.follow(SITE);
    await untilFollowed(cluster);
    expect([joined(), joined()]).toEqual([[SITE], []]);
    for (const name of names) cluster.kill(name);
    for (const name of names) cluster.start(name);
    await world.until('the nodes serve', () => names.every(name => cluster.node(name).isReady));
    expect(joined()).toEqual([]);
  });

  it('has its alarm, which prevents a switchover', async () => {
    const { cluster, world, operator, row } = await followed();
    cluster.node(SITE).store.isShortOfSpace = true;
    await world.until('it is reported', () => row().alarm === 'disk');
    expect(await world.answer('the command', operator.planned('node-0'))).toMatchObject(
      refusedWith('standby madrid has little disk space left'),
    );
  });

  it('is down without a link, and unknown to a leader that has not heard it', async () => {
    const { cluster, world, row } = await followed();
    await world.run(1_000);
    cluster.kill(SITE);
    await world.run(1_000);
    expect(standbyState(row())).toBe('down');
    for (const name of cluster.names) cluster.kill(name);
    for (const name of cluster.names) cluster.start(name);
    await cluster.allReady();
    await world.run(1_000);
    expect(standbyState(row())).toBe('unknown');
  });

  it('follows when nodes answer slowly, and the cluster reports the recovery points that have failed', async () => {
    const { cluster, world, row } = await followed();
    const { name: leader } = cluster.leaderOf()!;
    const slow = cluster.node(cluster.names.find(name => name !== leader)!);
    const { calls } = slow.cluster!;
    const received = calls.received.bind(calls);
    // The node gets to requests only after other work.
    calls.received = (from, kind, payload) => {
      const copy = payload.slice();
      slow.clock.after(1_800, () => received(from, kind, copy));
    };
    await world.until('it is reported', () => row().momentTrouble !== undefined);
    expect(cluster.log.filter(line => line.includes('the cluster cannot set a recovery point'))).toHaveLength(1);
    expect(standbyState(row())).toBe('ready');
    await untilFollowed(cluster);
    expect(row()).toMatchObject({ momentTrouble: undefined, failedMoments: 0 });
  });
});
