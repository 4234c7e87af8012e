import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DeliveryPipeline } from '../../src/cluster/shard/delivery-pipeline.ts';
import { ShardClient } from '../../src/cluster/shard/shard-client.ts';
import { ShardDelivery, type ShardLeaderPort } from '../../src/cluster/shard/shard-link.ts';
import { consumerId, incarnation, nodeId, queueId } from '../../src/lib/ids.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { countReached } from '../../src/lib/reached.ts';
import { writeContinue } from '../../src/queue/commands/command-table.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import { DeliveryList } from '../../src/queue/commands/effects.ts';
import { STEP_SHARES } from '../../src/queue/commands/limits.ts';
import { Raft } from '../../src/raft/raft.ts';
import { newRaft } from '../harness/cluster/raft-replica.ts';
import { ALICE, BOB, consume, declare, enqueue, QUEUE, ShardDriver, settle } from '../harness/queue/shard-driver.ts';
import { DEFAULT_OPTIONS } from '../scenario/replica.ts';
import { REACHED_ELSEWHERE } from '../simulation/shards/reached-marks.ts';

const CONSUMER = consumerId(1);
const CREDIT = { prefetch: 0, deliverThrough: 100, bytesThrough: 1_000 };
const PORT: ShardLeaderPort = { epoch: 0, attach: () => {}, fetch: () => true, batch: () => true };

/** A client with one consumer that the shard knows. */
function attachedClient(): ShardClient {
  const client = new ShardClient(
    {
      node: ALICE,
      incarnation: incarnation(1),
      batchBytesMax: 1_000,
      bytesMax: 10_000,
      commandsMax: 100,
      attachTimeoutMs: 100,
      reportAfterMs: 1_000,
    },
    {
      topologyIndex: () => 1,
      leader: () => PORT,
      wake: () => {},
      isShortOfMemory: () => false,
      mayServe: () => true,
      monotonicMs: () => 0,
      fenced: () => {},
    },
  );
  const command = { queue: QUEUE, tag: '', exclusive: false, priority: 0, ...CREDIT };
  client.consume(CONSUMER, command, { deliver: () => {}, cancelled: () => {} }, () => {});
  client.process();
  client.attached(incarnation(1), 1, 0, []);
  client.process();
  client.answered(1, []);
  return client;
}

/** A queue with more messages than one entry may settle or hand out. */
function withBacklog(driver: ShardDriver): ShardDriver {
  const countMax = Math.max(STEP_SHARES.deliveries, STEP_SHARES.settlements) + 10;
  for (let count = 0; count < countMax;) {
    const batch = Array.from({ length: 1_000 }, () => enqueue('m'));
    driver.run(BOB, ...batch);
    count += batch.length;
  }
  return driver;
}

function followerBehindTheMemory(): void {
  const [ONE, TWO, THREE] = [nodeId(1), nodeId(2), nodeId(3)];
  const raft = new Raft(
    { ...DEFAULT_OPTIONS, id: ONE },
    {
      hardState: { term: 1, vote: undefined, commit: 0 },
      base: { term: 0, index: 0 },
      membership: { voters: [ONE, TWO, THREE], outgoing: [], learners: [] },
      log: [{ term: 1, first: 1, last: 10 }],
      configurations: [],
      applied: 0,
      damaged: false,
    },
    new SeededRandom(1),
  );
  raft.campaign('preferred');
  raft.step({ type: 'pre-vote-response', from: TWO, to: ONE, term: 2, granted: true });
  raft.writeCompleted(raft.takeReady()!.write!.number);
  raft.step({ type: 'vote-response', from: TWO, to: ONE, term: 2, granted: true });
  raft.takeReady();
  const hint = { term: 0, index: 0 };
  raft.step({ type: 'append-response', from: TWO, to: ONE, term: 2, accepted: false, match: 10, hint });
  expect(raft.takeReady()?.fetches).toMatchObject([{ peer: TWO, from: 1 }]);
  raft.entriesFetched(TWO, []);
}

function lossAtTheEndOfTheLog(): void {
  const raft = newRaft({ log: [{ term: 1, first: 1, last: 2 }] });
  raft.step({ type: 'heartbeat', from: nodeId(2), to: raft.id, term: 1, commit: 3, readRound: 0 });
  expect([raft.damaged, raft.term]).toEqual([true, 2]);
}

function congestedLink(): void {
  const nothing = (): void => {};
  const link = {
    isCongested: true,
    attached: nothing,
    answered: nothing,
    deliver: nothing,
    fetched: () => {},
    consumerCancelled: nothing,
    refused: nothing,
    detached: nothing,
  };
  const driver = new ShardDriver();
  driver.run(ALICE, declare(), consume(1));
  const { deliveries } = driver.run(BOB, enqueue('m'));
  expect(deliveries).toBeInstanceOf(DeliveryList);
  const bodies = { find: () => new Uint8Array(1), load: nothing, lost: nothing };
  const noProgress = () => undefined;
  new DeliveryPipeline(link, bodies as never, () => true, noProgress).deliver(deliveries, 0, false);
}

const PATHS: Readonly<Record<string, () => void>> = {
  'client.abandoned': () => attachedClient().abandon('abandoned'),
  'client.delivery-missed': () =>
    attachedClient().deliver(Object.assign(new ShardDelivery(), { consumer: CONSUMER, number: 2 })),
  'client.unknown-consumer-cancelled': () => {
    const client = attachedClient();
    client.detach();
    client.process();
    client.attached(incarnation(1), 2, 1, [CONSUMER]);
  },
  'leader.delivery-waits-for-network': congestedLink,
  'raft.fetch-failed': followerBehindTheMemory,
  'raft.loss-noticed-late': lossAtTheEndOfTheLog,
  'shard.deliveries-left-over': () => {
    const driver = new ShardDriver();
    driver.run(BOB, declare());
    withBacklog(driver).run(ALICE, consume(1));
  },
  'shard.expiries-left-over': () => {
    const driver = new ShardDriver();
    driver.run(BOB, declare(QUEUE, { messageTtlMs: 1_000 }));
    withBacklog(driver).waitedMs += 2_000;
    driver.lead(writeContinue);
  },
  'shard.surplus-left-over': () => {
    const driver = new ShardDriver();
    driver.run(BOB, declare());
    const length = { maxMessages: 1, maxBytes: undefined, overflow: 'drop-head' } as const;
    withBacklog(driver).run(ALICE, declare(QUEUE, { length, revision: 1 }));
  },
  'shard.due-queues-left-over': () => {
    const driver = new ShardDriver();
    const queues = Array.from({ length: STEP_SHARES.dueQueues + 1 }, (_, i) =>
      declare(queueId(i + 1), { expiresMs: 5 }),
    );
    driver.run(BOB, ...queues);
    driver.waitedMs += 5;
    driver.lead(writeContinue);
  },
  'shard.reading-left-over': () => {
    const driver = new ShardDriver();
    driver.run(BOB, declare(QUEUE, { stream: {} }));
    withBacklog(driver).run(ALICE, consume(1, { offset: { from: 'first' } }));
  },
  'shard.return-work-left-over': () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(), consume(1));
    withBacklog(driver).run(ALICE, settle(Settlement.settle, 1, 1, STEP_SHARES.settlements + 5));
  },
};

it.each(Object.keys(PATHS))('%s is reached here', mark => {
  const reached = countReached();
  PATHS[mark]!();
  expect(reached.get(mark)).toBeGreaterThan(0);
});

/** The marks that other unit tests must reach to pass. */
function expectedByUnitTests(): string[] {
  return readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.test.ts'))
    .flatMap(name => readFileSync(join(import.meta.dirname, name), 'utf8').match(/^ +expectToReach\([^)]*\)/gm) ?? [])
    .flatMap(call => [...call.matchAll(/'([^']+)'/g)].map(([, mark]) => mark!));
}

it('a unit test reaches each mark that a campaign need not reach', () => {
  const tested = new Set([...Object.keys(PATHS), ...expectedByUnitTests()]);
  expect(Object.keys(REACHED_ELSEWHERE).filter(mark => !tested.has(mark))).toEqual([]);
});
