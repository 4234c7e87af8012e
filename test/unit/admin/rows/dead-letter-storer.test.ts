import { beforeEach, expect, it } from 'vitest';
import { DeadLetterStorer } from '../../../../src/admin/rows/dead-letter-storer.ts';
import { utf8Encode } from '../../../../src/lib/bytes.ts';
import { groupId } from '../../../../src/lib/ids.ts';
import { STEP_SHARES } from '../../../../src/queue/commands/limits.ts';
import { begin, Client, countOf, gateway } from '../../../harness/broker/session-client.ts';
import { shardOverview } from '../../../harness/queue/shard-views.ts';

beforeEach(() => begin());

const MORE = 200;

it('finds room for more dead letters than one queue may have, and all of them go on', async () => {
  const storer = new DeadLetterStorer({
    gateway,
    clock: { wallMs: () => 1_700_000_000_000 },
    shards: () => [groupId(1)],
  });
  const message = { exchange: utf8Encode('later'), routingKey: utf8Encode('k'), properties: Uint8Array.of(0, 0) };
  const deadLetters = Array.from({ length: STEP_SHARES.letters + MORE }, (_, i) => ({
    ...message,
    body: [utf8Encode(`${i}`)],
  }));
  const source = { queue: 'gone', exchange: 'later', atMostOnce: false };
  expect(await gateway.answer(storer.store('/', source, deadLetters))).toEqual({ ok: true, value: undefined });
  const waiting = () => [...gateway.machine('shard').deadLetterBoxes()].reduce((sum, { size }) => sum + size, 0);
  expect(waiting()).toBe(deadLetters.length);
  // Nothing is left in the queues that have given them up.
  expect(shardOverview(gateway.machine('shard')).messages).toMatchObject({ ready: 0, dead: deadLetters.length });
  const client = await Client.connect();
  await client.declare('found');
  const later = { name: 'later', type: 'fanout', passive: false, durable: true, autoDelete: false, internal: false };
  await gateway.answer(client.session.declareExchange({ ...later, arguments: new Map() }));
  const binding = { queue: 'found', exchange: 'later', routingKey: '', arguments: new Map() };
  await gateway.answer(client.session.bindQueue(binding));
  for (let passed = 0; passed < 20_000 && waiting() > 0; passed += 100) {
    gateway.clock.advance(100);
    gateway.reconcile();
    await gateway.settle();
  }
  expect(await countOf('found')).toBe(`${deadLetters.length}/0`);
});
