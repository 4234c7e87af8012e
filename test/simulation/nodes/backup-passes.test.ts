import { create, fromBinary } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { MissedReplacements } from '../../../src/admin/messages/missed-replacements.ts';
import { type LocationRequest, type Source, saveAll } from '../../../src/cli/lib/backup-records.ts';
import {
  ReadDeadLettersRequestSchema,
  ReadMessagesRequestSchema,
  type StoreMessagesRequest,
  StoreMessagesRequestSchema,
} from '../../../src/gen/warren/v1/admin_pb.ts';
import { utf8Decode } from '../../../src/lib/bytes.ts';
import { derivedUuid } from '../../../src/lib/digest.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { readDeadLetters, readMessages, storeMessages } from '../../../src/protocols/grpc/admin/backup-calls.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { Scene } from './watched-scene.ts';

const KEEPS_LAST = {
  'x-message-deduplication': { type: 'boolean', value: true },
  'x-deduplication-keep': text('last'),
} as const;

/** Backs up these queues in this order. `between` runs before each read of messages, and `afterPage` after each of its pages. */
async function recordsOf(
  scene: Scene,
  queues: readonly string[],
  between: (queue: string) => Promise<void>,
  afterPage = async (_queue: string) => {},
) {
  const { management } = scene.watched;
  const answer = <Page>(pages: AsyncIterable<Page>) => scene.client.answer('a call', Array.fromAsync(pages));
  const source: Source = {
    origin: { clusterId: '', isOfDirectory: false },
    async locations() {
      const rows = (await answer(management.queues())).flat();
      return queues.map(queue => {
        const { published = 0, deduplicated = 0 } = rows.find(({ record }) => record.name === queue)!.counts!;
        return { vhost: '/', queue, arrivals: BigInt(published + deduplicated) };
      });
    },
    definitions: () => [],
    async *read(request: LocationRequest) {
      if (request.onlyMessages) await between(request.queue!);
      const pages = readMessages(management, create(ReadMessagesRequestSchema, request));
      for (;;) {
        const page = await scene.client.answer('a page', pages.next());
        if (page.done) return;
        yield page.value;
        if ('messages' in page.value) await afterPage(request.queue!);
      }
    },
    async *deadLetters(request) {
      if (!request.withJobStates) await between('dead letters');
      yield* await answer(readDeadLetters(management, create(ReadDeadLettersRequestSchema, request)));
    },
  };
  const records: StoreMessagesRequest[] = [];
  const add = async (_kind: string, bytes: Uint8Array) =>
    void records.push(fromBinary(StoreMessagesRequestSchema, bytes));
  await saveAll(source, add, () => {});
  return records;
}

/** Returns the bodies of each queue in the backup. */
async function backUp(...given: Parameters<typeof recordsOf>) {
  const saved: Record<string, string[]> = {};
  for (const { queue, messages } of await recordsOf(...given))
    for (const { block } of messages)
      saved[queue] = [...(saved[queue] ?? []), utf8Decode(decodeMessageBlock(block).body)];
  return saved;
}

async function publish(scene: Scene, queue: string, body: string, priority = 0, id = body): Promise<void> {
  await scene.shell.world.until('it may publish', () => scene.client.connection.mayPublish);
  const headers = table({ 'x-deduplication-header': text(id) });
  scene.client.publish(queue, body, '', {
    properties: encodeProperties({ headers, priority }),
    headers: () => headers,
  });
  await scene.shell.world.until('the confirm', () => scene.client.unanswered === 0);
}

async function passOn(scene: Scene, from: string, to: string, priority = 0): Promise<void> {
  await publish(scene, to, 'job', priority);
  await scene.done(scene.client.session.purgeQueue(from));
}

it('saves a message that is passed on to a queue that was read, and no other one twice', async () => {
  const scene = await Scene.begin();
  const targets = {
    priorities: { 'x-max-priority': int(9) },
    parts: { 'x-parts': int(3) },
    stream: { 'x-queue-type': text('stream') },
    moved: {},
    last: KEEPS_LAST,
  } as const;
  const names = Object.keys(targets);
  for (const [name, settings] of Object.entries(targets)) await scene.queue(name, settings);
  await scene.queue('source');
  await scene.shell.world.run(2_000);
  for (const name of [...names, 'source']) for (const body of ['a', 'b']) await publish(scene, name, body);
  const saved = await backUp(scene, [...names, 'source'], async queue => {
    if (queue !== 'source') return;
    await scene.move('moved');
    await publish(scene, 'last', 'job', 0, 'a');
    for (const name of names.slice(0, -1)) await passOn(scene, 'source', name, 5);
  });
  for (const bodies of Object.values(saved)) bodies.sort();
  expect(saved).toEqual(Object.fromEntries(names.map(name => [name, ['a', 'b', 'job']])));
});

it('saves a message that escapes several passes, and ends although another queue always has arrivals', async () => {
  const scene = await Scene.begin({ nodes: 1 });
  for (const name of ['work', 'retry', 'busy']) await scene.queue(name);
  await publish(scene, 'work', 'job');
  let [hops, published] = [0, 0];
  const saved = await backUp(scene, ['retry', 'work', 'busy'], async queue => {
    const [from, to] = hops % 2 === 0 ? ['work', 'retry'] : ['retry', 'work'];
    if (queue === 'busy') await publish(scene, 'busy', `${published++}`);
    if (queue !== from || hops === 3) return;
    hops++;
    await passOn(scene, from, to);
  });
  expect(hops).toBe(3);
  expect(saved).toEqual({ retry: ['job'], busy: Array.from({ length: published }, (_, i) => `${i}`) });
});

it('saves a dead letter that reaches its target before the dead letters are read', async () => {
  const scene = await Scene.begin({ nodes: 1 });
  const { client, shell } = scene;
  const target = { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('work') };
  await scene.queue('work', { 'x-max-length': int(1), 'x-overflow': text('reject-publish') });
  await scene.queue('retry', { ...target, 'x-message-ttl': int(10) });
  await publish(scene, 'work', 'first');
  await publish(scene, 'retry', 'job');
  await shell.world.run(1_000);
  const saved = await backUp(scene, ['retry', 'work'], async queue => {
    if (queue !== 'dead letters') return;
    await scene.done(client.session.purgeQueue('work'));
    await shell.world.run(30_000);
  });
  expect(saved).toEqual({ work: ['first', 'job'] });
});

async function jobQueue() {
  const scene = await Scene.begin({ nodes: 1 });
  const { client, shell } = scene;
  const declare = () =>
    scene.queue('jobs', {
      'x-track': text('1D'),
      'x-message-deduplication': { type: 'boolean', value: true },
      'x-cache-ttl': int(86_400_000),
    });
  await declare();
  return {
    scene,
    async publish(key: string, body: string, keepsLast = true): Promise<void> {
      const properties = encodeProperties({ messageId: key });
      await shell.world.until('it may publish', () => client.connection.mayPublish);
      client.publish('jobs', body, '', { properties, isKeyed: true, keepsLast, ownId: derivedUuid(body) });
      await shell.world.run(100);
    },
    async publishWithoutKeys(bodies: readonly string[]): Promise<void> {
      for (const body of bodies) {
        await shell.world.until('it may publish', () => client.connection.mayPublish);
        client.publish('jobs', body, '', { properties: encodeProperties({ messageId: body }) });
      }
      await shell.world.until('the confirms', () => client.unanswered === 0);
    },
    async takeFirst(): Promise<void> {
      await client.get('jobs', true);
      await shell.world.run(1_000);
    },
    async restore(records: readonly StoreMessagesRequest[]): Promise<void> {
      await scene.done(client.session.deleteQueue({ name: 'jobs', ifUnused: false, ifEmpty: false }));
      await declare();
      const store = storeMessages(scene.watched.management);
      for (const record of records.toSorted((a, b) => Number(!a.jobStates) - Number(!b.jobStates)))
        expect(await client.answer('the restore', store(record))).toMatchObject({ ok: true });
    },
    waiting: async () => (await backUp(scene, ['jobs'], async () => {})).jobs,
  };
}

it('saves the result of each job that has ended before a saved job arrived', async () => {
  const { scene, publish, restore } = await jobQueue();
  const { results } = scene.watched.management;
  let [last, parts] = ['', 0];
  await publish('first', 'first');
  const records = await recordsOf(scene, ['jobs'], async queue => {
    if (queue === 'dead letters') return publish('other', `other ${parts}`);
    last = `part ${++parts}`;
    await scene.done(results.write(scene.recordOf('jobs'), last, { contentType: '', body: new Uint8Array(1) }, false));
    await publish(`after ${last}`, `after ${last}`);
  });
  await restore(records);
  expect((await scene.done(results.read(scene.recordOf('jobs'), [last]))).found).toHaveLength(1);
});

it('restores only the newest of the keepLast jobs that the passes have saved with one key', async () => {
  const { scene, publish, restore, waiting } = await jobQueue();
  await publish('page', 'running');
  await scene.client.get('jobs', false);
  let changes = 0;
  await restore(
    await recordsOf(scene, ['jobs'], async queue => {
      if (queue === 'jobs') await publish('page', `change ${++changes}`);
    }),
  );
  expect(changes).toBeGreaterThan(2);
  expect(await waiting()).toEqual([`change ${changes}`]);
});

it('restores a keepLast job although its queue cannot tell that it is the newest', async () => {
  const { scene, publish, restore, waiting } = await jobQueue();
  await publish('page', 'plain', false);
  await scene.client.get('jobs', true);
  await publish('page', 'last');
  await restore(await recordsOf(scene, ['jobs'], async () => {}));
  expect(await waiting()).toEqual(['last']);
});

/** Three pages of a backup. */
const MANY = Array.from({ length: 450 }, (_, i) => `${i}`);

/** Returns an `afterPage` that runs one of these after each page. */
const inTurn =
  (...steps: (() => Promise<void>)[]) =>
  async () =>
    steps.shift()?.();

it('saves a keepLast job that replaces one which the pass has read, and no newer job twice', async () => {
  const { scene, publish, restore, waiting } = await jobQueue();
  for (const key of MANY) await publish(key, key);
  const afterPage = inTurn(async () => {
    await publish('0', 'replaces a read job');
    await publish('449', 'replaces an unread job');
    await publish('new', 'new');
    await publish('plain', 'plain', false);
  });
  await restore(await recordsOf(scene, ['jobs'], async () => {}, afterPage));
  const expected = ['replaces a read job', ...MANY.slice(1, -1), 'replaces an unread job', 'new', 'plain'];
  expect(await waiting()).toEqual(expected);
});

/** Two pages in each partition. */
async function queueThatKeepsLast(parts = 1, more = {}) {
  const scene = await Scene.begin();
  await scene.queue('last', { ...KEEPS_LAST, ...(parts > 1 && { 'x-parts': int(parts) }), ...more });
  await scene.shell.world.run(2_000);
  const ids = Array.from({ length: parts * 250 }, (_, i) => `${i}`);
  for (const id of ids) await publish(scene, 'last', id);
  const saved = async (...steps: (() => Promise<void>)[]) =>
    (await backUp(scene, ['last'], async () => {}, inTurn(...steps))).last!;
  return { scene, ids, saved };
}

it.for([1, 3])('saves each replacement once in a queue that keeps the last message, with x-parts %i', async parts => {
  const { scene, ids, saved } = await queueThatKeepsLast(parts);
  const replaced = ids.slice(0, 20);
  const bodies = await saved(async () => {
    for (const id of replaced) await publish(scene, 'last', `second ${id}`, 0, id);
    for (const id of replaced) await publish(scene, 'last', `new ${id}`);
  });
  const late = replaced.flatMap(id => [`second ${id}`, `new ${id}`]);
  expect(bodies.filter(body => !ids.includes(body)).sort()).toEqual(late.sort());
  expect(new Set(bodies).size).toBe(bodies.length);
});

it('leaves a message that arrives after the last page to the next pass', async () => {
  const { scene, ids, saved } = await queueThatKeepsLast();
  const bodies = await saved(
    () => publish(scene, 'last', 'new'),
    () => publish(scene, 'last', 'newer'),
  );
  expect(bodies).toEqual([...ids, 'new', 'newer']);
});

it('does not take a saved message for a replacement when its deferral ends', async () => {
  const { scene, ids, saved } = await queueThatKeepsLast(1, { 'x-max-length': int(10_000) });
  const { client, shell } = scene;
  const bodies = await saved(
    async () => {
      const headers = table({ 'x-opt-deferred-time': text(`${Math.round(client.node.clock.wallMs()) + 5_000}`) });
      client.publish('last', 'deferred', '', { properties: encodeProperties({ headers }), headers: () => headers });
      await shell.world.run(100);
    },
    () => shell.world.run(10_000),
  );
  expect(bodies).toEqual([...ids, 'deferred']);
});

it('saves no job twice if the keys of a queue come and go during a pass', async () => {
  const { scene, publish, publishWithoutKeys, takeFirst } = await jobQueue();
  await publish('first', 'first');
  await publishWithoutKeys(MANY.slice(0, 250));
  const afterPage = inTurn(
    () => takeFirst().then(() => publishWithoutKeys(MANY.slice(250))),
    () => publish('last', 'last'),
  );
  expect((await backUp(scene, ['jobs'], async () => {}, afterPage)).jobs).toEqual(['first', ...MANY, 'last']);
});

it('searches from the last page before the first key, which a job of 1.1.0 gets only when it is replaced', () => {
  const missed = new MissedReplacements();
  const note = (entry: number, reusesPositions: boolean) =>
    missed.note({
      rows: [],
      next: undefined,
      lastEntries: { list: entry },
      readAt: { log: 'log', entry, reusesPositions },
    });
  note(10, false);
  note(20, false);
  expect(missed.after).toBeUndefined();
  note(30, true);
  expect(missed.after).toEqual({ log: 20 });
});

it.for([700_000, 600_000])('does not join the pieces of a message and of a replacement of %i bytes', async bytes => {
  const scene = await Scene.begin({ nodes: 1 });
  await scene.queue('last', KEEPS_LAST);
  await publish(scene, 'last', 'a'.repeat(700_000), 0, 'id');
  const afterPage = inTurn(() => publish(scene, 'last', 'b'.repeat(bytes), 0, 'id'));
  const pieces = (await recordsOf(scene, ['last'], async () => {}, afterPage)).flatMap(({ messages }) => messages);
  expect(pieces.map(({ gone }) => gone)).toEqual([false, true, false, false]);
  const { body } = decodeMessageBlock(Buffer.concat(pieces.slice(2).map(({ block }) => block)));
  expect(utf8Decode(body)).toBe('b'.repeat(bytes));
});
