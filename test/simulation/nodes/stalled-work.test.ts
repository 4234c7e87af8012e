import { expect, it } from 'vitest';
import { ROUND_MS } from '../../../src/admin/collect/due-work.ts';
import { arePartitionsChanging } from '../../../src/broker/records/topology-records.ts';
import { order } from '../../../src/broker/session/declaring/queue-orders.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { NEVER } from '../../../src/queue/commands/shard-time.ts';
import { leaveRing } from '../../../src/queue/state/consumer-rings.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';

import { MINUTE_MS, NO_PROGRESS, RUNNING, Scene } from './watched-scene.ts';

/** No test sends a message there. */
const ENDPOINT = 'http://127.0.0.1:9/hook';

/** Each freezes one kind of work by a cause that no problem of `warren status` names. They run one after the other in one cluster. */
const FREEZES: Record<string, (scene: Scene) => Promise<void>> = {
  [`delivery from queue forgotten ${NO_PROGRESS}`]: async scene => {
    await scene.queue('forgotten');
    await scene.worker('forgotten');
    await scene.damage('forgotten', queue => leaveRing(queue, queue.ringHead!));
    await scene.publish('forgotten', 3);
  },
  [`delivery from queue creditless ${NO_PROGRESS}`]: async scene => {
    await scene.queue('creditless');
    await scene.worker('creditless');
    await scene.damage('creditless', queue => {
      queue.ringHead!.deliverThrough = 0;
    });
    await scene.publish('creditless', 3);
  },
  [`the move of queue moved ${NO_PROGRESS}`]: async scene => {
    await scene.queue('moved');
    await scene.publish('moved', 3);
    await scene.move('moved');
    for (const { cluster } of scene.watched.nodes) cluster.members.queueMover.endPartition = async () => undefined;
    await scene.worker('moved');
  },
  [`the change of the partitions of queue parted ${NO_PROGRESS}`]: async scene => {
    await scene.queue('parted');
    for (const { cluster } of scene.watched.nodes) cluster.members.partitionChanges.tick = () => {};
    await scene.done(scene.watched.nodes[0]!.cluster.members.partitionChanges.change(scene.recordOf('parted'), 2));
  },
  [`dead-lettering from queue failing ${NO_PROGRESS}`]: async scene => {
    for (const { cluster } of scene.watched.nodes)
      for (const { deadLetters } of cluster.shardLeaders()) deadLetters.stop();
    await scene.queue('failing', { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('sink') });
    await scene.publish('failing', 3);
    await scene.worker('failing', 'discard');
  },
  // Delayed messages leave in the same way as dead letters, whose senders have stopped.
  [`the release of delayed messages of exchange delaying ${NO_PROGRESS}`]: async scene => {
    await scene.client.declareExchange('delaying', 'x-delayed-message', table({ 'x-delayed-type': text('fanout') }));
    await scene.client.bind('sink', 'delaying', '');
    await scene.publish('', 3, { 'x-delay': int(1_000) }, 'delaying');
  },
  [`schedule often ${NO_PROGRESS}`]: async scene => {
    await scene.schedule('often', { every: '2s', missed: 'none' });
    const runners = () => scene.watched.nodes.flatMap(({ schedules }) => schedules.works());
    await scene.shell.world.until('a run', () => runners()[0]?.rows[0]?.lastMs !== undefined);
    runners()[0]!.check = () => {};
  },
  [`shovel mute ${NO_PROGRESS}`]: async scene => {
    await scene.shovel('mute');
    await scene.shell.world.until('it runs', () => scene.runningShovel('mute')?.row.state === 'running');
    scene.runningShovel('mute')!.abandon();
    await scene.publish('mute', 3);
    expect(scene.runningShovel('mute')!.row).toMatchObject({ state: 'running', pending: 0 });
  },
  [`shovel hook ${NO_PROGRESS}`]: async scene => {
    await scene.shovel('hook', { 'dest-uri': ENDPOINT });
    await scene.shell.world.until('it runs', () => scene.runningShovel('hook')?.row.state === 'running');
    scene.runningShovel('hook')!.abandon();
  },
  [`shovel unclaimed ${NO_PROGRESS}: no node runs it`]: scene => scene.outbox('unclaimed'),
  [`shovel uncounted ${NO_PROGRESS}`]: async scene => {
    await scene.outbox('uncounted');
    scene.reportOutbox('uncounted', 1);
  },
  [`the federation link of exchange linked from upstream east ${NO_PROGRESS}`]: async scene => {
    const [name] = await scene.links('linked');
    scene.watched.reported.federation.push({ ...RUNNING, name: name!, uri: '', lastMs: undefined, waiting: 3 });
  },
  [`bulk operation task-1 ${NO_PROGRESS}`]: async scene => {
    await scene.redrive('parked', 20, 1);
    const runs = () => scene.watched.nodes.flatMap(({ tasks }) => tasks.works());
    await scene.shell.world.until('it has begun', () => (runs()[0]?.row.done ?? 0) > 0);
    runs()[0]!.abandon();
  },
  [`the release of delayed or expired messages in queue later ${NO_PROGRESS}`]: async scene => {
    await scene.queue('later');
    const at = BigInt(Math.round(scene.client.node.clock.wallMs()) + 2_000);
    await scene.publish('later', 1, { 'x-opt-delivery-time': { type: 'int64', value: at } });
    await scene.damage('later', (queue, { deadlines }) => deadlines.set(queue.deadline!, NEVER));
  },
};

it('reports each kind of work within two minutes after it has frozen, and not within one', async () => {
  const scene = await Scene.begin();
  const { shell, watched } = scene;
  await scene.queue('sink');
  const beganMs = shell.world.nowMs;
  for (const freeze of Object.values(FREEZES)) await freeze(scene);
  await shell.world.run(beganMs + MINUTE_MS - shell.world.nowMs);
  expect(await watched.stalled()).toEqual([]);
  await shell.world.run(MINUTE_MS - 1_000);
  expect(await watched.stalled()).toEqual(Object.keys(FREEZES).sort());
  expect(watched.logged).toHaveLength(Object.keys(FREEZES).length);

  for (const { cluster } of watched.nodes) {
    for (const { deadLetters, isServing } of cluster.shardLeaders()) if (isServing) deadLetters.serve();
  }
  await shell.world.run(11_000);
  const others = Object.keys(FREEZES).filter(problem => !/failing|delaying/.test(problem));
  expect(await watched.stalled()).toEqual(others.sort());
});

it('reports no work that is slow or waits on purpose', async () => {
  const scene = await Scene.begin();
  const { shell, watched } = scene;
  const { reported, management } = watched;
  const yes = { type: 'boolean', value: true } as const;
  const queues: Record<string, Record<string, FieldValue>> = {
    paused: {},
    busy: {},
    rate: { 'x-rate-limit': { type: 'double', value: 0.01 } },
    group: { 'x-group-header': text('customer') },
    single: { 'x-single-active-consumer': yes },
    parts: { 'x-parts': int(3) },
    moved: {},
    limited: { 'x-shared-limit': text('bank') },
  };
  await scene.done(management.sharedLimits.set({ vhost: '/', name: 'bank' }, { atOnce: 1 }));
  for (const name of ['sink', 'unconsumed']) await scene.queue(name);
  await scene.publish('unconsumed', 3);
  for (const [name, settings] of Object.entries(queues)) {
    await scene.queue(name, settings);
    if (name === 'paused') await scene.done(management.orderQueue('/', name, order('pause', true)));
    await scene.publish(name, 6, { customer: text('one') });
    if (name === 'moved') await scene.move(name);
    await scene.worker(name, name === 'rate' ? 'settle' : 'keep', 1);
    if (['group', 'single', 'limited'].includes(name)) await scene.worker(name);
    await scene.publish(name, 3, { customer: text('one') });
  }
  await scene.queue('retry', { 'x-delayed-retry-type': text('all'), 'x-delayed-retry-min': int(10 * MINUTE_MS) });
  await scene.queue('circuit', { 'x-circuit-breaker': int(2) });
  for (const name of ['retry', 'circuit']) {
    await scene.worker(name, 'return');
    await scene.publish(name, 20);
  }
  await scene.queue('release');
  await scene.worker('release', 'settle', 1, '1.0');
  await scene.publish('release', 3, { 'x-needs-release': text('2.0') });
  await scene.queue('canary', { 'x-release-start': int(1) });
  await scene.worker('canary', 'keep', 1, '1.0');
  await scene.publish('canary', 200);
  await scene.worker('canary', 'settle', 1, '2.0');

  await scene.shovel('idle');
  await scene.shovel('idle-hook', { 'dest-uri': ENDPOINT });
  await scene.shovel('of-rate', {}, queues.rate);
  await scene.shovel('stopped');
  await scene.done(management.shovels.pause({ vhost: '/', name: 'stopped' }));
  await scene.queue('second', queues.single);
  await scene.worker('second', 'keep', 1);
  await scene.shovel('second', { 'src-predeclared': true }, queues.single);
  for (const name of ['of-rate', 'stopped', 'second']) await scene.publish(name, 3);
  await scene.schedule('often', { every: '10s' });
  await scene.schedule('hourly', { every: '1h', missed: 'none' });
  await scene.redrive('parked', 200, 1);
  await scene.outbox('counted');
  scene.reportOutbox('counted');
  const [name] = await scene.links('linked');
  reported.federation.push({ ...RUNNING, name: name!, uri: '', lastMs: undefined, waiting: 0 });
  // The hourly schedule skips its run.
  for (const node of shell.running()) node.clock.wallAheadMs = 65 * MINUTE_MS;

  await shell.world.run(2 * MINUTE_MS);
  expect(watched.logged).toEqual([]);
  const reasons: Record<string, string | undefined> = {};
  for (const name of ['paused', 'rate', 'group', 'limited', 'retry', 'circuit', 'release', 'of-rate', 'second']) {
    const [first] = await scene.client.answer('the reasons', management.explainQueue(scene.recordOf(name)));
    reasons[name] = first?.reason;
  }
  expect(reasons).toEqual({
    paused: 'paused',
    rate: 'rate',
    group: 'group',
    limited: 'shared-limit',
    retry: 'delay',
    circuit: 'outage',
    release: 'release',
    'of-rate': 'rate',
    second: 'consumers',
  });
});

it('reports no moved queue and no change of partitions that waits for its consumers', async () => {
  const scene = await Scene.begin();
  const { shell, watched } = scene;
  const { partitionChanges } = watched.nodes[0]!.cluster.members;
  const breaker = { 'x-circuit-breaker': int(5) };
  const groupRate = {
    'x-group-header': text('customer'),
    'x-group-rate-limit': { type: 'double', value: 0.01 },
  } as const;
  await scene.queue('sink');
  for (const [name, settings] of Object.entries({ breaker, shovelled: breaker, groupRate })) {
    await scene.queue(name, settings);
    await scene.publish(name, name === 'groupRate' ? 2 : 1, { customer: text('one') });
    await scene.move(name);
    if (name !== 'groupRate') await scene.worker(name, 'keep', 1);
    if (name === 'shovelled') await scene.shovel(name, { 'src-predeclared': true }, settings);
    else await scene.worker(name);
    await scene.publish(name, 3, { customer: text('two') });
  }
  await scene.queue('ids', { 'x-message-deduplication': { type: 'boolean', value: true } });
  await scene.publish('ids', 1);
  await scene.done(partitionChanges.change(scene.recordOf('ids'), 2));

  await shell.world.run(80_000);
  expect(watched.logged).toEqual([]);
  for (const name of ['breaker', 'shovelled']) expect(await scene.client.count(name)).toBe(3);
  expect(await scene.client.count('groupRate')).toBe(4);
  expect(await scene.client.answer('the obstacle', partitionChanges.refusalOf(scene.recordOf('ids').id))).toBe('ids');
});

it.each([
  { stuck: 3, finished: [2], next: 1 },
  { stuck: 2, finished: [2, 1], next: 2 },
])('counts finished changes of partitions between two rounds as progress: %j', async ({ stuck, finished, next }) => {
  const scene = await Scene.begin();
  const { shell, watched } = scene;
  const all = watched.nodes.map(({ cluster }) => cluster.members.partitionChanges);
  const ticks = all.map(({ tick }) => tick);
  const freeze = (isFrozen: boolean) => {
    for (const [i, changes] of all.entries()) changes.tick = isFrozen ? () => {} : ticks[i]!;
  };
  const ask = (count: number) => scene.done(all[0]!.change(scene.recordOf('parted'), count));
  await scene.queue('parted');
  freeze(true);
  await ask(stuck);
  await shell.world.run(4 * ROUND_MS);

  freeze(false);
  for (const count of finished) {
    await ask(count);
    await shell.world.until('the change', () => !arePartitionsChanging(scene.recordOf('parted')));
  }
  freeze(true);
  await ask(next);
  await shell.world.run(MINUTE_MS - ROUND_MS);
  expect(watched.logged).toEqual([]);
  await shell.world.run(3 * ROUND_MS);
  expect(await watched.stalled()).toEqual([`the change of the partitions of queue parted ${NO_PROGRESS}`]);
});

it('shows only the known problem that explains a standstill', async () => {
  const scene = await Scene.begin();
  const { shell, watched } = scene;
  await scene.queue('sink');
  await scene.queue('failing', { 'x-dead-letter-exchange': text('missing') });
  await scene.publish('failing', 1);
  await scene.worker('failing', 'discard');
  await scene.schedule('often', { every: '10s' });
  await shell.world.run(5_000);
  shell.node('node-2').store.isShortOfSpace = true;
  await shell.world.run(90_000);
  shell.node('node-2').store.isShortOfSpace = false;
  await shell.world.run(80_000);
  expect(watched.logged).toEqual([]);
  expect(await watched.problems()).toContain(
    'queue failing has a dead letter that cannot be sent: their exchange does not exist',
  );
});

it('reports a webhook that cannot start and a shovel that is blocked, however often they try again', async () => {
  const scene = await Scene.begin();
  const login = 'amqp://nobody:secret@/%2F';
  await scene.shovel('hook', { 'src-uri': login, 'dest-uri': ENDPOINT, 'reconnect-delay': 5 });
  await scene.queue('sink', { 'x-max-length': int(0), 'x-overflow': text('reject-publish') });
  await scene.shovel('blocked', { 'dest-predeclared': true });
  await scene.publish('blocked', 1);
  await scene.shell.world.run(90_000);
  expect(await scene.watched.stalled()).toEqual([
    expect.stringMatching(`^shovel blocked ${NO_PROGRESS}: .* is held`),
    expect.stringMatching(`^shovel hook ${NO_PROGRESS}: .*nobody`),
  ]);
});
