import { assert } from '../../lib/assert.ts';
import type { Clock } from '../../lib/clock.ts';
import type { LogIndex } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import { PAYLOAD_HEADER_BYTES_MAX } from '../../queue/commands/entry-codec.ts';
import { ShardMachine } from '../../queue/shard-machine.ts';
import type { TurnTask } from '../../replication/replica/group-host.ts';
import { ProposalBuffer } from '../../replication/replica/proposal-buffer.ts';
import { BodyReader } from './body-reader.ts';
import { payloadHead } from './payload-head.ts';
import { ShardLeaderRole, type ShardLeaderRoleDependencies } from './shard-leader-role.ts';
import { ShardTime } from './shard-time.ts';
import { logTimeChange } from './time-changes.ts';
import { type SpillFile, VolatileLog } from './volatile-log.ts';

export interface VolatileShardOptions {
  readonly entryBytesMax: number;
  readonly waitingBytesMax: number;
  readonly memoryBytesMax: number;
  /** The maximum time that one turn applies entries before it yields to the event loop (R10). */
  readonly sliceMs: number;
}

export interface VolatileShardDependencies
  extends Pick<
    ShardLeaderRoleDependencies,
    'version' | 'fenced' | 'removeName' | 'deadLetters' | 'settings' | 'tellLimits'
  > {
  readonly spill: SpillFile;
  readonly logger?: Logger;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs' | 'after'>;
  readonly wake: (shard: TurnTask) => void;
}

/**
 * The home of a node's exclusive and non-durable queues (R4): the machine of a shard with a log in this node's memory. It leads itself
 * while the node's incarnation lives; a confirm means that the message is in the memory of one node.
 */
export class VolatileShard implements TurnTask {
  readonly machine = new ShardMachine();
  readonly leaderRole: ShardLeaderRole;
  readonly #log: VolatileLog;
  readonly #proposals: ProposalBuffer;
  readonly #time: ShardTime;
  readonly #sliceMs: number;
  readonly #deps: VolatileShardDependencies;
  #isClosed = false;

  constructor(options: VolatileShardOptions, deps: VolatileShardDependencies) {
    this.#deps = deps;
    this.#sliceMs = options.sliceMs;
    this.#time = new ShardTime(deps.clock.wallMs(), deps.clock.monotonicMs(), {
      ownWallMs: () => deps.clock.wallMs(),
      appliedMs: () => this.machine.timeMs,
      recorded: timeMs => this.machine.dayTimes.offsetAt(timeMs),
      changed: (change, byMs) => deps.logger && logTimeChange(deps.logger, change, byMs),
    });
    this.#log = new VolatileLog(options, deps.spill);
    this.#proposals = new ProposalBuffer(
      {
        entryBytesMax: options.entryBytesMax,
        waitingBytesMax: options.waitingBytesMax,
        headBytesMax: PAYLOAD_HEADER_BYTES_MAX,
      },
      {
        allocate: bytes => new Uint8Array(bytes),
        head: timeMs => payloadHead(deps.version(), timeMs, this.#time.offset),
      },
    );
    this.leaderRole = new ShardLeaderRole({
      machine: this.machine,
      bodies: new BodyReader(
        { cacheBytesMax: 0 },
        {
          inMemory: (entry: LogIndex) => this.#log.payload(entry),
          bytesInJournal: () => 0,
          fromJournal: (entries, done) => done(entries.map(() => undefined)),
          piecesFromJournal: (pieces, done) => done(pieces.map(() => undefined)),
          fromStragglers: async pieces => pieces.map(() => undefined),
          isNeeded: () => false,
          lost: ({ entry }) => assert(false, () => `volatile entry ${entry} is gone while messages in it live`),
        },
      ),
      log: this,
      version: deps.version,
      fenced: deps.fenced,
      removeName: deps.removeName,
      timeMs: () => this.#timeMs(),
      after: (delayMs, callback) => deps.clock.after(delayMs, callback),
      deadLetters: deps.deadLetters,
      settings: deps.settings,
      tellLimits: deps.tellLimits,
    });
    this.leaderRole.serve();
  }

  #timeMs(): number {
    const { clock } = this.#deps;
    const wallMs = clock.wallMs();
    return this.#time.now(clock.monotonicMs(), [wallMs], 1);
  }

  /** Adds a batch to the next entry; returns false if there is no room now. */
  propose(batch: Uint8Array): boolean {
    if (this.#isClosed || !this.#proposals.add(batch)) return false;
    this.#deps.wake(this);
    return true;
  }

  /** Called when the incarnation has ended: its queues and their messages are gone. */
  close(): void {
    this.#isClosed = true;
    this.leaderRole.stop();
    this.#proposals.clear();
    this.#log.close();
  }

  process(): void {
    if (this.#isClosed) return;
    const { clock } = this.#deps;
    const deadlineMs = clock.monotonicMs() + this.#sliceMs;
    while (!this.#proposals.isEmpty) {
      if (clock.monotonicMs() > deadlineMs) {
        this.#deps.wake(this);
        return;
      }
      const payload = this.#proposals.takeEntry(this.#timeMs());
      const index = this.#log.append(payload);
      const effects = this.machine.apply({ index, term: 1 }, payload);
      this.leaderRole.perform(effects);
      if (this.#isClosed) return;
      this.#log.account(index, effects.bodiesAdded, effects.bodiesReleased);
    }
  }
}
