import { beforeEach, describe, expect, it } from 'vitest';
import { groupId, nodeId } from '../../../../src/lib/ids.ts';
import { SeededRandom } from '../../../../src/lib/random.ts';
import type { ShardEffects } from '../../../../src/queue/commands/effects.ts';
import type { RaftMessage } from '../../../../src/raft/messages.ts';
import type { GroupDriver } from '../../../../src/replication/replica/group-driver.ts';
import { Replica } from '../../../../src/replication/replica/replica.ts';
import { emptyShard, REPLICA_OPTIONS } from '../../../harness/cluster/replica-options.ts';
import { disk } from '../../../harness/storage/journal-fixture.ts';
import { StoreLife } from '../../../harness/storage/store-life.ts';

const group = groupId(4);
const [SELF, LEADER, OTHER] = [nodeId(1), nodeId(2), nodeId(3)];
const membership = { voters: [SELF, LEADER, OTHER], outgoing: [], learners: [] };
const snapshot = { last: { term: 2, index: 40 }, membership };
const FROM_LEADER = { from: LEADER, to: SELF, term: 3 };
const HEARTBEAT: RaftMessage = { ...FROM_LEADER, type: 'heartbeat', commit: 0, readRound: 0 };

describe('a follower that hears of its peers', () => {
  let life: StoreLife;
  let driver: GroupDriver<ShardEffects>;
  let replica: Replica<ShardEffects>;
  let sent: RaftMessage[];
  let wakes: number;

  beforeEach(async () => {
    life = await StoreLife.begin(disk());
    sent = [];
    wakes = 0;
    replica = new Replica(
      REPLICA_OPTIONS,
      { id: SELF, start: { from: 'nothing' }, members: membership },
      emptyShard(group),
      {
        store: life.store,
        random: new SeededRandom(1),
        logger: { info: () => {}, warn: () => {}, error: () => {} },
        monotonicMs: () => 0,
        after: () => () => {},
        wake: () => void wakes++,
        send: message => void sent.push(message),
        // The test installs the snapshot itself.
        sendOnLog: () => {},
        pause: () => Promise.resolve(),
        nextTurn: () => Promise.resolve(),
        isStandby: () => false,
        standbyPositions: () => [],
        refillPace: { taken: () => undefined },
      },
    );
    driver = replica.driver;
    replica.step(HEARTBEAT);
    await turn();
  });

  const turn = async (): Promise<void> => {
    replica.process();
    life.store.flush();
    await life.settle();
  };

  const beginSwitch = async (): Promise<void> => {
    replica.step({ ...FROM_LEADER, type: 'snapshot-offer', snapshot });
    await turn();
    expect(driver.switchTo(driver.raft.installing!.snapshot, 1, async () => () => {})).toBe(true);
    sent.length = 0;
  };

  it('campaigns soon when its leader is gone', async () => {
    wakes = 0;
    replica.peerGone(LEADER);
    expect(wakes).toBe(1);
    for (let ticks = 0; ticks < 5; ticks++) replica.tick();
    await turn();
    expect(sent.map(message => [message.type, message.to])).toContainEqual(['pre-vote-request', OTHER]);
  });

  it('does not step the core while it switches to a snapshot, and tells its leader of the snapshot', async () => {
    await beginSwitch();
    const before = driver.raft.status();
    replica.peerGone(LEADER);
    replica.peerConnected(LEADER);
    for (let ticks = 0; ticks < 5; ticks++) replica.tick();
    expect(driver.raft.status()).toEqual(before);
    await turn();
    await turn();
    expect(driver.applied).toEqual(snapshot.last);
    expect(sent).toEqual([
      { ...FROM_LEADER, type: 'snapshot-response', from: SELF, to: LEADER, installed: true, match: 40 },
    ]);
  });

  it('does nothing any more when it has stopped', async () => {
    await replica.close();
    const before = driver.raft.status();
    replica.peerGone(LEADER);
    expect(driver.raft.status()).toEqual(before);
  });
});
