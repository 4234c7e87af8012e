import { beforeEach, expect, it } from 'vitest';
import { PolicyRounds } from '../../../../src/cluster/queue-moves/policy-rounds.ts';
import { type GroupId, groupId } from '../../../../src/lib/ids.ts';
import { policySet } from '../../../harness/broker/policy-commands.ts';
import { begin, Client, gateway } from '../../../harness/broker/session-client.ts';

let client: Client;
let divided: string[];
let lost: GroupId[];
let rounds: PolicyRounds;
/** Passes with each look at the clock. */
let nowMs = 0;

beforeEach(async () => {
  begin();
  client = await Client.connect();
  divided = [];
  lost = [];
  rounds = new PolicyRounds({
    changePartitions: ({ name }) => divided.push(name),
    lostShards: () => lost,
    monotonicMs: () => nowMs++,
  });
});

const names = (prefix: string) => Array.from({ length: 10 }, (_, i) => `${prefix}${i}`);
const declareAll = async (queues: readonly string[]): Promise<void> => {
  for (const queue of queues) await client.declare(queue);
};

it('covers all queues in several ticks, and then those that are declared later', async () => {
  await declareAll(names('a'));
  rounds.tick(gateway);
  expect(divided).toEqual([]);
  await gateway.changeParameter(policySet('p', { parts: 2 }));
  rounds.tick(gateway);
  expect(divided.length).toBeGreaterThan(0);
  expect(divided.length).toBeLessThan(10);
  await gateway.answer(client.session.deleteQueue({ name: 'a9', ifUnused: false, ifEmpty: false }));
  await declareAll(names('b'));
  for (let i = 0; i < 10; i++) rounds.tick(gateway);
  expect(divided).toEqual([...names('a').slice(0, 9), ...names('b')]);
  await declareAll(names('c'));
  for (let i = 0; i < 10; i++) rounds.tick(gateway);
  expect(divided.slice(19)).toEqual(names('c'));
});

it('begins again when this node leads group 0 again', async () => {
  await declareAll(['a']);
  await gateway.changeParameter(policySet('p', { parts: 2 }));
  for (const present of [gateway, gateway, undefined, gateway]) rounds.tick(present);
  expect(divided).toEqual(['a', 'a']);
});

it('begins again when a shard works that was lost during the last round', async () => {
  await declareAll(['a']);
  await gateway.changeParameter(policySet('p', { parts: 2 }));
  lost = [groupId(2)];
  for (let i = 0; i < 3; i++) rounds.tick(gateway);
  expect(divided).toEqual(['a']);
  lost = [];
  for (let i = 0; i < 3; i++) rounds.tick(gateway);
  expect(divided).toEqual(['a', 'a']);
});

it('divides a queue that has moved when its former shard has nothing of it any more', async () => {
  await declareAll(['a']);
  const { topology } = gateway;
  const { id, home } = topology.queue('/', 'a')!;
  const from = home.kind === 'shard' ? home.group : groupId(0);
  topology.moveQueue({ queue: id, from, to: groupId(from + 1), number: 1, leavesMessages: true });
  await gateway.changeParameter(policySet('p', { parts: 2 }));
  for (let i = 0; i < 3; i++) rounds.tick(gateway);
  expect(divided).toEqual([]);
  topology.endPartition({ queue: id, number: 1, leavesLetters: true });
  rounds.tick(gateway);
  expect(divided).toEqual([]);
  topology.endPartition({ queue: id, number: 1, leavesLetters: false });
  for (let i = 0; i < 3; i++) rounds.tick(gateway);
  expect(divided).toEqual(['a']);
});
