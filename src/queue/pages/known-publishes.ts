import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { LogIndex, QueueId } from '../../lib/ids.ts';
import { LASTING, type ProducerSequence } from '../../message/message-block.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { LASTING_PUBLISHERS_MAX, PUBLISHER_RANGES_MAX, PUBLISHERS_MAX } from '../commands/limits.ts';
import { PageKind, StatePage } from './checkpoint-pages.ts';
import { addNumber, addRanges, hasNumber, type NumberRanges } from './number-ranges.ts';

/**
 * The sequence numbers of a node end with that node. A publisher that loses its node does not know the outcome of its
 * last publishes, and sends them again through another one. So each of its messages has a producer sequence: the
 * publisher's id and a number (R23). The shard remembers each publish as one of these:
 *
 * - `taken`: it is confirmed again, and not stored again.
 * - `refused`: it is refused again.
 * - `forgotten`: the publisher has said that it knows the outcome, or the publish is too old. It is neither stored nor
 *   confirmed.
 *
 * A shard remembers 5,000 publishers, and forgets the one that was silent longest.
 *
 * Clients of the gRPC API choose their ids at random. Links, database outboxes and MQTT sessions number their messages,
 * too (`message/publish-numbers.ts`), because they publish a refused message again until all of its queues have stored
 * it. Their session keeps the order of each message group (`broker/session/publishing/message-group-order.ts`), and another
 * cluster receives the number in a header (`message/publish-header.ts`).
 */

interface Publisher {
  readonly low: number;
  /** The publisher knows the results up to this number, or they are too old. Whether these publishes were stored is no longer known. */
  through: number;
  readonly taken: NumberRanges;
  readonly refused: NumberRanges;
  usedAt: LogIndex;
}

/** The result of a publish that was sent before. A `forgotten` publish is neither stored again nor confirmed. */
export type KnownPublish = 'taken' | 'refused' | 'forgotten';

/** The last publish of a publisher. */
export interface LastPublish extends Pick<ProducerSequence, 'publisher' | 'number'> {
  readonly became: 'taken' | 'refused';
}

/** The publishes with a producer sequence: one page for the shard, and one for each queue that has moved here. */
export class KnownPublishes extends StatePage {
  readonly pageKey: PageKey;
  /** Whether the shard has ever received a publish with a producer sequence. */
  isUsed = false;
  /** By the high half of their ids. If two publishers share it, the older one is forgotten. */
  readonly #publishers = new Map<number, Publisher>();
  /**
   * Describes the last eviction of a publisher from this table when it was full. `usedAt` is the log index of that publisher's last
   * publish, and `at` is the log index of the eviction. Only a warning for operators uses it, so checkpoints do not store it.
   */
  lastForgotten: { readonly usedAt: LogIndex; readonly at: LogIndex } | undefined;
  /**
   * The log index at which publishers were last taken over from another shard. They get it as `usedAt`, because their real last use is
   * unknown.
   */
  #inheritedAt: LogIndex | undefined;

  /** `of`: a queue that came from another shard, and has its own producer sequences. 0: the shard. */
  constructor(of: QueueId | 0 = 0) {
    super();
    this.pageKey = { space: of, kind: PageKind.knownPublishes, number: 0 };
  }

  find({ publisher: [high, low], number }: ProducerSequence): KnownPublish | undefined {
    const known = this.#publishers.get(high);
    if (known?.low !== low) return undefined;
    if (number <= known.through) return 'forgotten';
    if (hasNumber(known.taken, number)) return 'taken';
    return hasNumber(known.refused, number) ? 'refused' : undefined;
  }

  /** The publish with the highest number of the publisher whose id has this high half. */
  last(high: number): LastPublish | undefined {
    const known = this.#publishers.get(high);
    if (known === undefined) return undefined;
    const [taken = 0, refused = 0] = [known.taken.at(-1), known.refused.at(-1)];
    const became = taken > refused ? 'taken' : 'refused';
    return { publisher: [high, known.low], number: Math.max(taken, refused), became };
  }

  /** The publish must not be known. `areLastingApart`: `LASTING` publishers have a limit of their own. */
  add(
    { publisher: [high, low], number, settledTo }: ProducerSequence,
    became: 'taken' | 'refused',
    at: LogIndex,
    areLastingApart = true,
  ): void {
    this.isUsed = true;
    let known = this.#publishers.get(high);
    if (known?.low !== low) {
      if (known === undefined) this.#evict(areLastingApart ? low === LASTING : undefined, at);
      known = { low, through: 0, taken: [], refused: [], usedAt: at };
      this.#publishers.set(high, known);
    }
    known.usedAt = at;
    addNumber(known[became], number);
    if (settledTo > known.through) known.through = settledTo;
    this.#prune(known);
  }

  #prune(known: Publisher): void {
    for (const ranges of [known.taken, known.refused]) {
      if (ranges.length > PUBLISHER_RANGES_MAX * 2) known.through = Math.max(known.through, ranges[1]!);
      while (ranges.length > 0 && ranges[1]! <= known.through) ranges.splice(0, 2);
    }
  }

  /** Called when a publisher repeats an old publish, so its earlier publishes are still needed. */
  use({ publisher: [high, low] }: ProducerSequence, at: LogIndex): void {
    const known = this.#publishers.get(high);
    if (known?.low === low) known.usedAt = at;
  }

  /** `isLasting`: which kind of publisher needs the room. Undefined: all count together. */
  #evict(isLasting: boolean | undefined, at: LogIndex): void {
    const countMax = isLasting === true ? LASTING_PUBLISHERS_MAX : PUBLISHERS_MAX;
    if (this.#publishers.size < countMax) return;
    let oldest: number | undefined;
    let usedAt = Number.POSITIVE_INFINITY;
    let count = 0;
    for (const [high, publisher] of this.#publishers) {
      if (isLasting !== undefined && (publisher.low === LASTING) !== isLasting) continue;
      count++;
      if (publisher.usedAt < usedAt) [oldest, usedAt] = [high, publisher.usedAt];
    }
    if (count < countMax) return;
    this.#publishers.delete(oldest!);
    if (isLasting === false && usedAt !== this.#inheritedAt) this.lastForgotten = { usedAt: usedAt as LogIndex, at };
  }

  encode(out: ByteWriter): void {
    out.u32(this.#publishers.size);
    for (const [high, { low, through, usedAt, taken, refused }] of this.#publishers) {
      out.u48(high);
      out.u48(low);
      out.u48(through);
      out.u48(usedAt);
      for (const ranges of [taken, refused]) {
        out.u32(ranges.length);
        for (const bound of ranges) out.u48(bound);
      }
    }
  }

  /** Adds what another table has written with `encodeCompactly`. */
  learn(from: ByteReader, usedAt: LogIndex): void {
    const other = new KnownPublishes();
    other.decodeCompact(from, usedAt);
    this.#inheritedAt = usedAt;
    for (const [high, publisher] of other.#publishers) {
      const known = this.#publishers.get(high);
      if (known === undefined) {
        this.#evict(publisher.low === LASTING, usedAt);
        this.#publishers.set(high, publisher);
      }
      if (known?.low !== publisher.low) continue;
      known.through = Math.max(known.through, publisher.through);
      addRanges(known.taken, publisher.taken);
      addRanges(known.refused, publisher.refused);
      this.#prune(known);
    }
    this.isUsed = true;
  }

  /** For a queue that moves to another shard, in less than half the space. The times of use are left out. */
  encodeCompactly(out: ByteWriter): void {
    out.varint(this.#publishers.size);
    for (const [high, { low, through, taken, refused }] of this.#publishers) {
      out.u48(high);
      out.u48(low);
      out.varint(through);
      for (const ranges of [taken, refused]) {
        out.varint(ranges.length);
        let last = 0;
        for (const bound of ranges) {
          out.varint(bound - last);
          last = bound;
        }
      }
    }
  }

  decodeCompact(from: ByteReader, usedAt: LogIndex): void {
    this.isUsed = true;
    this.#inheritedAt = usedAt;
    for (let count = from.varint(); count > 0; count--) {
      const high = from.u48();
      const low = from.u48();
      const through = from.varint();
      const ranges = (): NumberRanges => {
        let last = 0;
        return Array.from({ length: from.varint() }, () => {
          last += from.varint();
          return last;
        });
      };
      this.#publishers.set(high, { low, through, usedAt, taken: ranges(), refused: ranges() });
    }
  }

  /** `usedAt` replaces the recorded last use of all publishers. */
  decode(from: ByteReader, usedAt?: LogIndex): void {
    this.isUsed = true;
    this.#inheritedAt = usedAt;
    const ranges = (): NumberRanges => Array.from({ length: from.u32() }, () => from.u48());
    for (let count = from.u32(); count > 0; count--) {
      const high = from.u48();
      const numbers = { low: from.u48(), through: from.u48(), usedAt: from.u48() };
      if (usedAt !== undefined) numbers.usedAt = usedAt;
      this.#publishers.set(high, { ...numbers, taken: ranges(), refused: ranges() });
    }
  }
}
