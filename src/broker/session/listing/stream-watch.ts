/**
 * Watches the readers of streams on this node, for operators: how far each is behind, and what has gone wrong without an answer to a client.
 * A reader that is stuck learns nothing of its stream. So the node asks the leaders for the offsets of their streams, outside the log.
 */

import { ExpiringCache } from '../../../lib/brief-memory.ts';
import type { QueueId } from '../../../lib/ids.ts';
import { lagOf, type ReaderProgress } from '../../port/stream.ts';
import type { QueueRecord } from '../../records/topology-records.ts';

/** The interval of RabbitMQ's statistics is five seconds. */
const ASK_MS = 3_000;
const ASKED_AT_ONCE = 100;
/** A trouble is reported for this time after it has last happened. Beyond the number, the oldest are forgotten. */
const KEPT_MS = 60 * 60_000;
const KEPT_MAX = 100;
/** The log gets one line in this time for each stream and kind of trouble. */
const LOGGED_MS = 60_000;

export interface StreamTrouble {
  readonly kind: 'overtaken' | 'refused-offset';
  readonly vhost: string;
  readonly queue: string;
  readonly text: string;
}

export interface StreamLag {
  readonly vhost: string;
  readonly queue: string;
  readonly lag: number;
}

export interface StreamWatchDependencies {
  readonly monotonicMs: () => number;
  /** The offsets of the oldest and of the next message. Undefined if the leader does not answer. */
  readonly streamOffsets?: (
    stream: QueueRecord,
  ) => Promise<{ readonly first: number; readonly end: number } | undefined>;
  readonly streamTrouble?: (trouble: StreamTrouble) => void;
}

interface WatchedStream {
  readonly stream: QueueRecord;
  /** Each reader, with its next offset if that was deleted at the last answer of the leader. */
  readonly readers: Map<ReaderProgress, number | undefined>;
}

export class StreamWatch {
  readonly #deps: StreamWatchDependencies;
  readonly #streams = new Map<QueueId, WatchedStream>();
  readonly #troubles = new ExpiringCache<StreamTrouble>(KEPT_MS, KEPT_MAX);
  readonly #logged = new ExpiringCache<true>(LOGGED_MS, KEPT_MAX);
  #askAtMs = 0;

  constructor(deps: StreamWatchDependencies) {
    this.#deps = deps;
  }

  add(stream: QueueRecord, reader: ReaderProgress): void {
    this.#streams.getOrInsertComputed(stream.id, () => ({ stream, readers: new Map() })).readers.set(reader, undefined);
  }

  remove({ id }: QueueRecord, reader: ReaderProgress): void {
    const readers = this.#streams.get(id)?.readers;
    if (readers?.delete(reader) && readers.size === 0) this.#streams.delete(id);
  }

  /** The largest lag in each stream that has readers on this node. */
  lags(): StreamLag[] {
    return Array.from(this.#streams.values(), ({ stream: { vhost, name }, readers }) => ({
      vhost,
      queue: name,
      lag: Math.max(...Array.from(readers.keys(), lagOf)),
    }));
  }

  /** The latest trouble of each stream and kind, at most `max`. */
  troubles(max: number): StreamTrouble[] {
    return this.#troubles
      .entries(this.#deps.monotonicMs())
      .slice(-max)
      .map(([, trouble]) => trouble);
  }

  report(kind: StreamTrouble['kind'], { id, vhost, name }: QueueRecord, text: string): void {
    const [key, nowMs] = [`${kind} ${id}`, this.#deps.monotonicMs()];
    const trouble = { kind, vhost, queue: name, text };
    this.#troubles.set(key, trouble, nowMs);
    if (this.#logged.get(key, nowMs)) return;
    this.#logged.set(key, true, nowMs);
    this.#deps.streamTrouble?.(trouble);
  }

  /** Reports a reader that needs the offset `wanted`, if the stream begins after it. */
  checkOvertaken(stream: QueueRecord, { name }: ReaderProgress, wanted: number, first: number): void {
    if (wanted >= first) return;
    this.report(
      'overtaken',
      stream,
      `retention has overtaken reader ${name} of stream ${stream.name}: offsets ${wanted} to ${first - 1} were deleted before it got them`,
    );
  }

  /** Must be called regularly. */
  async check(): Promise<void> {
    if (this.#deps.monotonicMs() < this.#askAtMs) return;
    this.#askAtMs = Number.POSITIVE_INFINITY;
    for (const left = [...this.#streams.values()]; left.length > 0;)
      await Promise.all(left.splice(0, ASKED_AT_ONCE).map(watched => this.#ask(watched)));
    this.#askAtMs = this.#deps.monotonicMs() + ASK_MS;
  }

  async #ask({ stream, readers }: WatchedStream): Promise<void> {
    const offsets = await this.#deps.streamOffsets?.(stream);
    if (offsets === undefined) return;
    for (const [reader, before] of readers) {
      reader.end = Math.max(reader.end, offsets.end);
      // Deleted messages may still be on their way to a reader that has only just fallen behind.
      if (before === reader.next) this.checkOvertaken(stream, reader, before, offsets.first);
      readers.set(reader, reader.next < offsets.first ? reader.next : undefined);
    }
  }
}
