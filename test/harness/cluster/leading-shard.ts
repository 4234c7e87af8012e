import { BodyReader } from '../../../src/cluster/shard/body-reader.ts';
import type { SettingsSource } from '../../../src/cluster/shard/settings-updates.ts';
import { ShardLeaderRole, type ShardLeaderRoleDependencies } from '../../../src/cluster/shard/shard-leader-role.ts';
import { assert } from '../../../src/lib/assert.ts';
import { ByteWriter } from '../../../src/lib/bytes.ts';
import type { NodeId, QueueId } from '../../../src/lib/ids.ts';
import { NEWEST_VERSION } from '../../../src/lib/versions.ts';
import { LIMITS } from '../../../src/node/config/limits.ts';
import type { ShardEffects } from '../../../src/queue/commands/effects.ts';
import { writePayloadHeader } from '../../../src/queue/commands/entry-codec.ts';
import type { ShardMachine } from '../../../src/queue/shard-machine.ts';
import { ManualClock } from '../manual-clock.ts';
import { newMachine } from '../queue/shard-driver.ts';
import { NO_DEAD_LETTERS } from './no-dead-letters.ts';
import { NO_LIMITS, NO_SETTINGS } from './no-settings.ts';
import { TINY_BUNDLES } from './tiny-bundles.ts';

/** One shard: its machine, the log that it applied, and its current leader. Nothing happens by itself. */
export class LeadingShard {
  readonly machine: ShardMachine;
  readonly log = new Map<number, Uint8Array>();
  readonly clock = new ManualClock();
  leader: ShardLeaderRole;
  /** The version of the cluster. */
  version = NEWEST_VERSION;
  settings: SettingsSource = NO_SETTINGS;
  deadLetters: ShardLeaderRoleDependencies['deadLetters'] = NO_DEAD_LETTERS;
  fenced: { readonly node: NodeId; readonly through: number }[] = [];
  /** Decides the result of removing a name. */
  removeName: (queue: QueueId) => Promise<number> = () => new Promise(() => {});
  /** Whether `inMemory` finds bodies; otherwise they have to be loaded, which `readBodies` does. */
  areBodiesAtHand = true;
  isFull = false;
  isDiskShort = false;
  #proposed: Uint8Array[] = [];
  #reads: (() => void)[] = [];
  #index = 0;

  constructor(machine = newMachine()) {
    this.machine = machine;
    this.leader = this.#newLeader();
    this.leader.serve();
  }

  get index(): number {
    return this.#index;
  }

  get timeMs(): number {
    return this.clock.monotonicMs();
  }

  get hasProposals(): boolean {
    return this.#proposed.length > 0;
  }

  /** Applies the proposals as one entry, and performs its effects. */
  commit(): ShardEffects {
    const out = new ByteWriter();
    writePayloadHeader(out, this.timeMs);
    for (const batch of this.#proposed.splice(0)) out.bytes(batch);
    const payload = out.finish();
    this.log.set(++this.#index, payload);
    const effects = this.machine.apply({ index: this.#index, term: 1 }, payload);
    this.leader.perform(effects);
    return effects;
  }

  /** Entries until nothing is proposed any more. */
  commitAll(): void {
    while (this.hasProposals) this.commit();
  }

  /** Another replica leads: what was only proposed is gone. */
  changeLeader(): void {
    this.leader.stop();
    this.#proposed = [];
    this.leader = this.#newLeader();
    this.leader.serve();
  }

  /** The bodies that were asked for are there. */
  readBodies(): void {
    for (const done of this.#reads.splice(0)) done();
  }

  #newLeader(): ShardLeaderRole {
    return new ShardLeaderRole({
      machine: this.machine,
      bodies: new BodyReader(
        { cacheBytesMax: 1_000 },
        {
          inMemory: entry => (this.areBodiesAtHand ? this.log.get(entry) : undefined),
          bytesInJournal: entry => this.log.get(entry)?.length ?? 0,
          fromJournal: (entries, done) =>
            this.#reads.push(() => done(entries.map(entry => this.log.get(entry)?.slice()))),
          piecesFromJournal: (pieces, done) =>
            this.#reads.push(() =>
              done(
                pieces.map(({ entry, position, length }) => this.log.get(entry)?.slice(position, position + length)),
              ),
            ),
          fromStragglers: async pieces => pieces.map(() => undefined),
          isNeeded: () => false,
          lost: ({ entry }) => assert(false, () => `the body of entry ${entry} is nowhere`),
        },
      ),
      log: {
        propose: batch => {
          assert(batch.length < LIMITS.entryBytesMax, 'a batch fits into an entry');
          if (this.isFull) return false;
          this.#proposed.push(batch.slice());
          return true;
        },
      },
      version: () => this.version,
      fenced: () => this.fenced,
      removeName: queue => this.removeName(queue),
      deadLetters: this.deadLetters,
      tellLimits: NO_LIMITS,
      settings: this.settings,
      bundling: { sizes: TINY_BUNDLES, isDiskShort: () => this.isDiskShort, shouldWait: () => false },
      timeMs: () => this.timeMs,
      after: (delayMs, callback) => this.clock.after(delayMs, callback),
    });
  }
}
