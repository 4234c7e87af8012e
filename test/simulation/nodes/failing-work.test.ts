import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text as bodyOf } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { STALLED } from '../../../src/broker/operators/problem.ts';
import { locationsOf } from '../../../src/broker/records/topology-records.ts';
import { order } from '../../../src/broker/session/declaring/queue-orders.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { tasksIn } from '../../../src/service-definitions/task.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { policySet } from '../../harness/broker/policy-commands.ts';
import type { Received, ShellClient } from './shell-cluster.ts';
import { MINUTE_MS, NO_PROGRESS, RUNNING, Scene } from './watched-scene.ts';

const DEAD_LETTERS = { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('sink') };
/** The retries of the manual. */
const RETRIES = {
  ...DEAD_LETTERS,
  'x-delayed-retry-min': int(5_000),
  'x-delayed-retry-multiplier': int(2),
  'x-delivery-limit': int(4),
};
const LONG_DELAY = { 'x-delayed-retry-min': int(10 * MINUTE_MS) };
const FULL = { 'x-max-length': int(0), 'x-overflow': text('reject-publish') };
/** The watch notices a change within this time. */
const NOTICED_MS = 21_000;

type End = 'settle' | 'return' | 'release' | 'discard';
const failsFirst = (body: string): End => (body === '0' ? 'return' : 'settle');

/** Starts a consumer that needs this time for each job. */
async function work(scene: Scene, queue: string, endOf: (body: string) => End, window = 1, ms = 2_000) {
  const worker = await scene.worker(queue, 'keep', window);
  worker.onDelivery = ({ handle, number, body }) =>
    void worker.node.clock.after(ms, () => {
      const how = endOf(body);
      worker.session.settle(handle, number, number, how, how === 'settle' ? undefined : { reason: 'no IBAN' });
    });
}

/** Starts a consumer like Celery's, which publishes each retry, and then acknowledges the failed task with a reason. */
async function publishRetries(scene: Scene, queue: string, delayMs: number, isRepaired = () => false) {
  const worker = await scene.worker(queue, 'keep');
  worker.onDelivery = ({ handle, number, body }) => {
    if (body === 'poll' || isRepaired())
      return worker.session.settle(handle, number, number, body === 'poll' ? 'neutral' : 'settle');
    const value = BigInt(Math.round(worker.node.clock.wallMs()) + delayMs);
    const headers = table({ 'x-opt-deferred-time': { type: 'int64', value } });
    worker.publish(queue, body, '', { headers: () => headers, properties: encodeProperties({ headers }) });
    worker.session.settle(handle, number, number, 'settle', { reason: 'no IBAN' });
  };
}

/** The texts of the problems of this kind, with their reasons and without their times. */
async function reports({ client, watched }: Scene, kind = STALLED): Promise<string[]> {
  const { problems } = await client.answer('the status', watched.nodes[0]!.status.collect());
  const found = problems.filter(problem => problem.kind === kind);
  return found.map(({ text, failure }) => `${text.replace(/ since [\dT:-]+Z/, '')}${failure?.text ?? ''}`).sort();
}

const ofQueue = (name: string, reason = 'no IBAN'): string =>
  `the processing of queue ${name} ${NO_PROGRESS}: every attempt has failed; last reason: ${reason}`;

it('reports queues whose jobs only fail, until one succeeds or the work is gone, paused or deleted', async () => {
  const scene = await Scene.begin();
  const { shell, watched, client } = scene;
  const queues = {
    requeued: {},
    paused: {},
    purged: {},
    deleted: {},
    parts: { 'x-parts': int(3) },
    group: { 'x-group-header': text('customer'), 'x-delayed-retry-min': int(1_000) },
    retried: RETRIES,
    rejected: DEAD_LETTERS,
    released: {},
    hidden: {},
    crashing: {},
    celery: {},
    polled: {},
  };
  let isRepaired = false;
  await scene.queue('sink');
  for (const [name, settings] of Object.entries(queues)) await scene.queue(name, settings);
  await work(scene, 'requeued', body => (isRepaired ? 'settle' : failsFirst(body)));
  await work(scene, 'parts', () => (isRepaired ? 'settle' : 'return'));
  await work(scene, 'rejected', () => (isRepaired ? 'settle' : 'discard'), 1, 8_000);
  await work(scene, 'released', () => (isRepaired ? 'settle' : 'release'));
  await work(scene, 'hidden', body => (isRepaired ? 'settle' : failsFirst(body)));
  const tomorrow = BigInt(Math.round(client.node.clock.wallMs()) + 24 * 60 * MINUTE_MS);
  await scene.publish('hidden', 250, { 'x-opt-delivery-time': { type: 'int64', value: tomorrow } });
  await publishRetries(scene, 'celery', 15_000, () => isRepaired);
  await work(scene, 'retried', () => 'return', 20, 10);
  for (const name of ['paused', 'purged', 'deleted', 'group']) await work(scene, name, failsFirst);
  for (const name of Object.keys(queues)) await scene.publish(name, 20, { customer: text('one') });
  const poller = await shell.client('node-2', 'poller');
  const crash = async (times: number): Promise<void> => {
    for (let i = 0; i < times; i++) {
      const worker = await scene.worker('crashing', 'keep', 1);
      await shell.world.run(1_000);
      await client.answer('the crash', worker.connection.close('failed'));
      client.publish('celery', 'poll');
      const got = await poller.get('polled');
      if (typeof got !== 'string')
        poller.session.settle(got.handle, got.number, got.number, 'return', { reason: 'no IBAN' });
      await shell.world.run(10_000);
    }
  };

  await crash(5);
  expect(await reports(scene)).toEqual([]);
  await crash(5);
  const reasons: Record<string, string> = {
    crashing: 'consumer disconnected',
    released: 'requeued without counting as a failure',
  };
  const expected = Object.keys(queues).map(name => ofQueue(name, reasons[name]));
  expect(await reports(scene)).toEqual(expected.sort());
  expect(watched.logged.join()).not.toContain('IBAN');
  const [waiting] = await client.answer('the reasons', watched.management.explainQueue(scene.recordOf('requeued')));
  expect(waiting!.text).toMatch(/a message has failed \d\d times, and is delivered again before them/);

  isRepaired = true;
  await scene.worker('crashing');
  poller.settle((await poller.get('polled')) as Received);
  await scene.done(watched.management.orderQueue('/', 'paused', order('pause', true)));
  for (const name of ['purged', 'group']) await scene.done(client.session.purgeQueue(name));
  await scene.done(client.session.deleteQueue({ name: 'deleted', ifUnused: false, ifEmpty: false }));
  await shell.world.run(NOTICED_MS);
  expect((await reports(scene)).filter(report => report !== ofQueue('retried'))).toEqual([]);
  // The queue's last job was dead-lettered a minute ago.
  await shell.world.run(NOTICED_MS);
  expect(await reports(scene)).toEqual([]);
});

it('reports no single invalid job, no retry delay, no open circuit and no deployment', async () => {
  const scene = await Scene.begin();
  const { shell, watched, client } = scene;
  const breaker = { 'x-circuit-breaker': int(5) };
  const celery = { 'celery-quiet': {}, 'celery-later': {} };
  const queues = { some: {}, quiet: RETRIES, later: LONG_DELAY, breaker, deployed: {}, slow: DEAD_LETTERS, ...celery };
  await scene.queue('sink');
  for (const [name, settings] of Object.entries(queues)) await scene.queue(name, settings);
  await work(scene, 'some', failsFirst, 10);
  for (const name of ['quiet', 'later', 'breaker']) await work(scene, name, () => 'return', 10, 10);
  await publishRetries(scene, 'celery-quiet', 10_000);
  await publishRetries(scene, 'celery-later', 10 * MINUTE_MS);
  const slow = await scene.worker('slow', 'keep', 1);
  slow.onDelivery = received => received.body === '0' && slow.settle(received, 'discard');
  for (const name of Object.keys(queues)) await scene.publish(name, name.endsWith('quiet') ? 1 : 20);
  let worker: ShellClient | undefined;
  for (let i = 0; i < 7; i++) {
    // The last worker stops consuming, and ends a while after the next one has started.
    const last = worker;
    if (last !== undefined) await client.answer('the cancel', last.session.cancel(last.received[0]!.handle));
    worker = await scene.worker('deployed', 'keep');
    await shell.world.run(11_000);
    if (last !== undefined) await client.answer('the end', last.connection.close('dismissed'));
    await shell.world.run(11_000);
  }
  expect(watched.logged).toEqual([]);
  expect(await watched.problems('resting')).toEqual([expect.stringContaining('the circuit of queue breaker is open')]);
});

it('reports long jobs that are all rejected, but no partition while another one has successes', async () => {
  const scene = await Scene.begin();
  const { shell, watched, client } = scene;
  await scene.queue('long');
  await scene.queue('parts', { 'x-parts': int(3), 'x-group-header': text('customer') });
  await work(scene, 'long', () => 'discard', 1, 75_000);
  await scene.publish('long', 6);
  const readyInEach = (): number[] =>
    locationsOf(scene.recordOf('parts')).flatMap(({ id, home }) =>
      watched.nodes.flatMap(({ cluster }) => cluster.leaderOf(home)?.machine.queueCounts(id)?.ready ?? []),
    );
  await scene.publish('parts', 2, { customer: text('failing') });
  // Finds a customer in another partition.
  let customer = 0;
  while (readyInEach().filter(Boolean).length < 2) await scene.publish('parts', 2, { customer: text(`${++customer}`) });
  await scene.done(client.session.purgeQueue('parts'));
  await work(scene, 'parts', failsFirst, 10, 10_000);
  await scene.publish('parts', 2, { customer: text('failing') });
  const headers = table({ customer: text(`${customer}`) });
  for (let i = 0; i < 8; i++) {
    client.publish('parts', 'valid', '', { headers: () => headers, properties: encodeProperties({ headers }) });
    await shell.world.run(30_000);
  }
  expect(watched.logged).toEqual([expect.stringContaining('queue long')]);
  await shell.world.run(90_000);
  expect(await reports(scene)).toEqual([ofQueue('long'), ofQueue('parts')]);
});

it('reports a failing queue again after its leader has crashed', async () => {
  const scene = await Scene.begin();
  const { shell } = scene;
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  for (const name of names) await scene.queue(name);
  const name = names.find(one => shell.leaderOf(shell.homeOf(one)) === shell.node('node-2'))!;
  await work(scene, name, failsFirst);
  await scene.publish(name, 2);
  await shell.world.run(20_000);
  shell.kill('node-2');
  await shell.world.run(90_000);
  expect(await reports(scene)).toEqual([ofQueue(name)]);
});

it('warns of a job that has failed 100 times, with a command that keeps it and the other settings', async () => {
  const scene = await Scene.begin();
  const { shell, watched, client } = scene;
  await scene.queue('a+b');
  const present = policySet('present', { 'delivery-limit': -1, 'max-length': 7 }, { pattern: 'b$', priority: 4 });
  await scene.done(client.gateway.changeParameter(present));
  await work(scene, 'a+b', failsFirst, 10, 100);
  client.publish('a+b', '0', '', { properties: encodeProperties({ messageId: 'invoice-7' }) });
  await shell.world.run(9_000);
  expect(await reports(scene, 'repeated-job')).toEqual([]);
  await shell.world.run(12_000);
  expect(await reports(scene, 'repeated-job')).toEqual([
    expect.stringMatching(/^a job in queue a\+b has failed 1\d\d times; its id is invoice-7; last reason: no IBAN$/),
  ]);

  const { problems } = await client.answer('the status', watched.nodes[0]!.status.collect());
  const { command } = problems.find(({ kind }) => kind === 'repeated-job')!;
  const [, priority, pattern, definition] = / --additive --priority (\d+) limit-a\+b '(.*)' '(.*)'$/.exec(command!)!;
  const more = { component: 'additive_policy', pattern: pattern!, priority: Number(priority) } as const;
  await scene.queue('a+b.failed');
  await scene.done(client.gateway.changeParameter(policySet('limit', JSON.parse(definition!), more)));
  await shell.world.run(NOTICED_MS);
  expect(await reports(scene, 'repeated-job')).toEqual([]);
  expect(await client.count('a+b.failed')).toBe(1);
  const { settings } = watched.nodes[0]!.cluster.replicas.metadata.machine;
  expect(settings.policies.argumentsOf(scene.recordOf('a+b')).has('x-max-length')).toBe(true);
});

it('names a job that is only ever released, and advises no delivery limit, which it never reaches', async () => {
  const scene = await Scene.begin();
  const { shell, watched, client } = scene;
  await scene.queue('sink');
  await scene.queue('busy', { ...DEAD_LETTERS, 'x-delivery-limit': int(2) });
  await scene.queue('stuck', RETRIES);
  let end: End = 'release';
  await work(scene, 'busy', body => (body === '0' ? end : 'settle'), 10, 100);
  await work(scene, 'stuck', () => 'release');
  await scene.publish('stuck', 20);
  client.publish('busy', '0', '', { properties: encodeProperties({ messageId: 'invoice-7' }) });
  await shell.world.run(9_000);
  expect(await reports(scene, 'repeated-job')).toEqual([]);
  await shell.world.run(MINUTE_MS + NOTICED_MS);
  expect(await reports(scene, 'repeated-job')).toEqual([
    expect.stringMatching(/^a job in queue busy was released \d{3} times; its id is invoice-7/),
  ]);
  const { problems } = await client.answer('the status', watched.nodes[0]!.status.collect());
  const advice = expect.stringContaining('modified and delivery-failed');
  expect(problems.filter(({ about }) => about?.kind === 'queue')).toMatchObject([
    { about: { name: 'stuck' }, next: advice },
    { about: { name: 'busy' }, next: advice },
  ]);

  end = 'return';
  await shell.world.run(NOTICED_MS);
  expect([await reports(scene, 'repeated-job'), await client.count('sink')]).toEqual([[], 1]);
});

it('reports webhooks whose calls only fail, but not one invalid message', async () => {
  const scene = await Scene.begin();
  const { shell, watched, client } = scene;
  const answers: Record<string, (body: string) => number> = {
    expired: () => 401,
    down: () => 503,
    refusing: () => 400,
    paused: () => 401,
    purged: () => 401,
    invalid: () => 400,
    some: body => (body === '0' ? 500 : 200),
    later: () => 401,
    open: () => 503,
  };
  const server = createServer(async (request, response) => {
    response.writeHead(answers[request.url!.slice(1)]!(await bodyOf(request))).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const hooks = () => watched.nodes.flatMap(({ shovels }) => shovels.works());
  onTestFinished(() => {
    for (const hook of hooks()) hook.abandon();
    server.close();
  });
  /** Calls take no simulated time. */
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 250) {
      await shell.world.run(250);
      while (hooks().some(({ row }) => row.pending > 0)) await setImmediate();
    }
  };
  await scene.queue('sink');
  for (const name of Object.keys(answers)) {
    const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${name}`;
    const settings = { invalid: RETRIES, later: LONG_DELAY }[name];
    await scene.shovel(name, { 'dest-uri': uri, 'src-predeclared': true }, settings);
  }
  for (const name of Object.keys(answers)) await scene.publish(name, name === 'down' || name === 'invalid' ? 1 : 6);

  await pass(55_000);
  expect(await reports(scene)).toEqual([]);
  await pass(45_000);
  const ofHook = (name: string, reason = '401 Unauthorized'): string =>
    `shovel ${name} ${NO_PROGRESS}: every call has failed; last reason: ${reason}`;
  const stays = [ofHook('down', '503 Service Unavailable'), ofHook('refusing', '400 Bad Request')];
  expect(await reports(scene)).toEqual([...stays, ...['expired', 'paused', 'purged'].map(name => ofHook(name))].sort());
  expect(watched.logged).toHaveLength(5);

  answers.expired = () => 200;
  await scene.publish('expired', 1);
  await scene.done(watched.management.shovels.pause({ vhost: '/', name: 'paused' }));
  await scene.done(client.session.purgeQueue('purged'));
  await pass(NOTICED_MS);
  expect(await reports(scene)).toEqual(stays);
});

it('reports schedules whose runs are skipped, until one is published or the schedule ends', async () => {
  const scene = await Scene.begin();
  const { shell, watched, client } = scene;
  const { schedules } = watched.management;
  await scene.queue('gone');
  await scene.queue('full', FULL);
  for (const name of ['billing', 'paused', 'deleted']) await scene.schedule(name, { every: '10s', key: 'gone' });
  await scene.schedule('refused', { every: '30s', key: 'full' });
  await scene.done(client.session.deleteQueue({ name: 'gone', ifUnused: false, ifEmpty: false }));
  await shell.world.run(MINUTE_MS);
  expect(await reports(scene)).toEqual([]);
  await shell.world.run(50_000);
  const refused = `schedule refused ${NO_PROGRESS}: a queue is full, or has no majority`;
  const skipped = (name: string): string => `schedule ${name} ${NO_PROGRESS}: no queue takes the message`;
  expect(await reports(scene)).toEqual([...['billing', 'deleted', 'paused'].map(skipped), refused]);

  await scene.done(schedules.pause({ vhost: '/', name: 'paused' }));
  await scene.done(schedules.delete({ vhost: '/', name: 'deleted' }));
  await shell.world.run(NOTICED_MS);
  expect(await reports(scene)).toEqual([skipped('billing'), refused]);
  await scene.queue('gone');
  await scene.schedule('refused', { every: '1h', key: 'full' });
  await shell.world.run(NOTICED_MS);
  expect(await reports(scene)).toEqual([]);
});

it('ends the attempts and the report of a shovel whose messages are refused when it is paused or deleted', async () => {
  const scene = await Scene.begin();
  const { shell, watched, client } = scene;
  const { shovels } = watched.management;
  await scene.queue('sink');
  await scene.publish('sink', 1);
  const limit = policySet('full', { 'max-length': 1, overflow: 'reject-publish' }, { pattern: '^sink$' });
  await scene.done(client.gateway.changeParameter(limit));
  await shell.world.run(2_000);
  for (const name of ['paused', 'deleted']) {
    await scene.shovel(name, { 'dest-predeclared': true });
    await scene.publish(name, 3);
  }
  await shell.world.run(90_000);
  const subjects = ['shovel deleted', 'shovel paused'];
  expect(await reports(scene)).toEqual(subjects.map(one => expect.stringMatching(`^${one} ${NO_PROGRESS}: .*full`)));

  await scene.done(shovels.pause({ vhost: '/', name: 'paused' }));
  await scene.done(shovels.delete({ vhost: '/', name: 'deleted' }));
  await shell.world.run(2_000);
  await scene.done(client.session.purgeQueue('sink'));
  await shell.world.run(40_000);
  expect(await reports(scene)).toEqual([]);
  expect(await client.count('sink')).toBe(0);
});

it('reports dead letters, links and outboxes whose attempts all fail, and ends such a bulk operation', async () => {
  const scene = await Scene.begin();
  const { shell, watched, client } = scene;
  await scene.queue('sink');
  await scene.publish('sink', 1);
  const limit = policySet('full', { 'max-length': 1, overflow: 'reject-publish' }, { pattern: '^sink$' });
  await scene.done(client.gateway.changeParameter(limit));
  await shell.world.run(2_000);
  await scene.queue('letters', DEAD_LETTERS);
  await scene.publish('letters', 1);
  await scene.worker('letters', 'discard');
  await scene.redrive('parked', 3);
  // The simulator has no other broker and no database, so their rows stand in for the attempts.
  const [name] = await scene.links('linked');
  await scene.outbox('outbox');
  scene.reportOutbox('outbox');
  const { federation, shovels } = watched.reported;
  const [link, outbox] = [{ ...RUNNING, name: name!, uri: '', lastMs: undefined, waiting: 0 }, shovels[0]!];
  for (let attempt = 1; attempt <= 9; attempt++) {
    const failed = { state: 'starting', reason: `login ${attempt} was refused`, sinceMs: attempt } as const;
    federation[0] = { ...link, ...failed };
    shovels[0] = { ...outbox, ...failed };
    await shell.world.run(10_000);
  }
  const problems = async () => (await watched.problems()).filter(one => /letters|task-1|linked|outbox/.test(one));
  expect(await problems()).toEqual([
    expect.stringMatching('^queue letters has a dead letter that cannot be sent: .*full'),
    expect.stringMatching(`^shovel outbox ${NO_PROGRESS}: login . was refused`),
    expect.stringMatching(`^the federation link of exchange linked .* ${NO_PROGRESS}: login . was refused`),
  ]);
  expect(JSON.stringify(tasksIn(client.gateway.parameters)[0]!.end)).toMatch(/failed.*sink/);

  federation[0] = link;
  shovels[0] = outbox;
  await scene.done(client.gateway.changeParameter(policySet('full', { 'max-length': 10 }, { pattern: '^sink$' })));
  await shell.world.run(NOTICED_MS);
  expect(await problems()).toEqual([]);
  expect(await client.count('sink')).toBe(2);
});
