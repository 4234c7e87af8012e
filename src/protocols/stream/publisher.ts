/**
 * A publisher has a session of its own, and one stream. Its entries are confirmed when the broker has confirmed their messages.
 *
 * With a name, each message carries its publishing id to the shard, which drops those that are not above the highest one it has stored
 * (`queue/state/stream-names.ts`). So two connections with one name may overlap, as they do after a failure.
 */

import type { BrokerConnection, BrokerSession, SessionListener } from '../../broker/port/broker.ts';
import type { OpenStream, StreamPublisherRow } from '../../broker/port/stream.ts';
import { inTurn } from '../../lib/loop-turn.ts';
import { namedSequence, publisherOf } from '../../message/named-publishers.ts';
import { bytesToUnpack, unpack } from './batches.ts';
import type { FrameWriter } from './frame-writer.ts';
import { StreamMessage } from './messages.ts';
import { copied, type Entry, type RequestOf } from './requests.ts';
import { Code, codeOf, Key } from './spec.ts';

/** The number of ids in one frame. Such a frame fits the smallest size that clients ask for in practice. */
const IDS_MAX = 400;
/** A frame with more entries is copied, and waits for flow control between them. */
const AT_ONCE_MAX = 20_000;
/** After this number of its entries, other clients get a turn (R10). Flow control does not stop entries that are refused. */
const ENTRIES_PER_TURN = 250;

export interface PublisherDependencies {
  readonly connection: BrokerConnection;
  readonly writer: FrameWriter;
  /** Runs `work` as soon as the connection may publish, and the node has room to unpack these bytes. */
  readonly whenPublishing: (bytes: number, work: () => void) => Promise<void>;
  /** Called when `flush` has work. */
  readonly wantsFlush: () => void;
  readonly streamGone: (stream: OpenStream) => void;
  /** Ends the connection, so that the client connects again and repeats what is not confirmed. */
  readonly drop: (reason: string) => void;
}

/** Sends confirms, or errors with the code. */
export function sendOutcomes(writer: FrameWriter, publisher: number, ids: readonly bigint[], code: Code): void {
  for (let at = 0; at < ids.length; at += IDS_MAX) {
    writer.send(code === Code.ok ? Key.publishConfirm : Key.publishError, out => {
      out.u8(publisher);
      out.list(ids.slice(at, at + IDS_MAX), id => {
        out.bits64(id);
        if (code !== Code.ok) out.u16(code);
      });
    });
  }
}

export class Publisher implements SessionListener {
  readonly stream: OpenStream;
  /** Empty: messages are not deduplicated. */
  readonly name: string;
  readonly #id: number;
  readonly #deps: PublisherDependencies;
  readonly #session: BrokerSession;
  readonly #message: StreamMessage;
  /** The number of the name, by which the shard knows it. */
  readonly #named: number | undefined;
  /** The publishing ids of unconfirmed entries, by the sequence of their last message. */
  readonly #unconfirmed = new Map<number, bigint>();
  /** Confirmed ids that the client has not been told. */
  readonly #safe: bigint[] = [];
  #lastSequence = 0;
  readonly #counts = { published: 0, confirmed: 0, errored: 0 };
  #isClosed = false;

  constructor({ publisher, name }: RequestOf<'declarePublisher'>, stream: OpenStream, deps: PublisherDependencies) {
    this.stream = stream;
    this.name = name;
    this.#id = publisher;
    this.#deps = deps;
    // Channel 1 has the subscriptions.
    this.#session = deps.connection.openSession(this, publisher + 2);
    this.#message = new StreamMessage(stream.name);
    this.#named = name === '' ? undefined : publisherOf(name);
  }

  row(): StreamPublisherRow {
    return { id: this.#id, stream: this.stream.name, name: this.name, ...this.#counts };
  }

  /** Returns a promise if it has to wait. The entries need to be valid only during the call. */
  publish(entries: readonly Entry[]): Promise<void> | undefined {
    this.#counts.published += entries.length;
    if (entries.length > AT_ONCE_MAX || entries.some(({ batch }) => batch !== undefined)) {
      return this.#publishInSteps(copied(entries));
    }
    for (const entry of entries) this.#publishEntry(entry, [entry.bytes]);
    return undefined;
  }

  async #publishInSteps(entries: Iterable<Entry>): Promise<void> {
    let count = 0;
    for (const entry of entries) {
      if (++count % ENTRIES_PER_TURN === 0) await new Promise<void>(inTurn);
      if (this.#isClosed) return;
      await this.#deps.whenPublishing(bytesToUnpack(entry.batch), () => {
        if (this.#isClosed) return;
        const messages = entry.batch === undefined ? [entry.bytes] : unpack(entry.bytes, entry.batch);
        if (messages === undefined) this.#refuse([entry.id], Code.preconditionFailed);
        else this.#publishEntry(entry, messages);
      });
    }
  }

  #publishEntry(entry: Entry, messages: readonly Uint8Array[]): void {
    for (let i = 0; i < messages.length; i++) {
      const code = this.#publishMessage(entry, messages[i]!, i === messages.length - 1);
      this.#message.body.length = 0;
      if (code === Code.ok) continue;
      this.#refuse([entry.id], code);
      return;
    }
  }

  #publishMessage({ id, filterValue }: Entry, bytes: Uint8Array, isLast: boolean): Code {
    // Another queue may have the name by now.
    if (!this.stream.exists) return Code.streamDoesNotExist;
    const message = this.#message;
    if (!message.read(bytes, filterValue, this.#deps.connection)) return Code.accessRefused;
    if (this.#named !== undefined) message.producerSequence = namedSequence(this.#named, id, isLast);
    const sequence = ++this.#lastSequence;
    message.sequence = sequence;
    if (isLast) this.#unconfirmed.set(sequence, id);
    const result = this.#session.publish(message);
    if (result === 'routed') return Code.ok;
    this.#unconfirmed.delete(sequence);
    return result === 'unroutable' ? Code.streamDoesNotExist : codeOf(result);
  }

  #refuse(ids: readonly bigint[], code: Code): void {
    if (this.#isClosed) return;
    this.#counts.errored += ids.length;
    sendOutcomes(this.#deps.writer, this.#id, ids, code);
  }

  /** Moves the ids of these publishes to the list. */
  #decide(first: number, last: number, ids: bigint[]): bigint[] {
    for (let sequence = first; sequence <= last; sequence++) {
      const id = this.#unconfirmed.get(sequence);
      if (this.#unconfirmed.delete(sequence)) ids.push(id!);
    }
    return ids;
  }

  confirmed(first: number, last: number): void {
    if (this.#isClosed) return;
    this.#decide(first, last, this.#safe);
    this.#deps.wantsFlush();
  }

  queuesGone(first: number, last: number): void {
    this.#refuse(this.#decide(first, last, []), Code.streamDoesNotExist);
    if (!this.#isClosed) this.#deps.streamGone(this.stream);
  }

  /** If later ids were stored now, the stream would drop the repeats of these. */
  rejected(): void {
    this.#deps.drop(`stream '${this.stream.name}' has not stored a message`);
  }

  deliver(): void {}
  consumerCancelled(): void {}
  timedOut(): void {}

  /** Sends the collected confirms. */
  flush(): void {
    const ids = this.#safe.splice(0);
    this.#counts.confirmed += ids.length;
    sendOutcomes(this.#deps.writer, this.#id, ids, Code.ok);
  }

  /** Resolves when all publishes so far are decided. */
  settled(): Promise<void> {
    return this.#session.settled();
  }

  /** No frames for this publisher follow. */
  close(): void {
    this.flush();
    this.#isClosed = true;
    void this.#session.close('orderly');
  }
}
