import { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { withoutNumbers } from '../../message/failure-reason.ts';
import { shortened } from '../../message/text.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { END_REASON_BYTES_MAX, END_TEXT_CHARS_MAX, END_TEXTS_MAX, IDS_PER_PAGE } from '../commands/limits.ts';
import { DETAILS, isRetried, MESSAGE_STATES, type MessageEnd, type StatusDetails } from '../commands/message-status.ts';
import { PageKind } from './checkpoint-pages.ts';
import { IdPage } from './id-page.ts';

const FIRST_CAPACITY = 16;
const ATTEMPTS_MAX = 0xffff;
const RUNTIME_MS_MAX = 0xffff_fffe;
/** When this share of the room for texts is in use, reasons are shortened. */
const EXACT_SHARE = 0.5;
/** The rest of the room is left to workers and targets, which more ends have in common. */
const REASONS_SHARE = 0.75;
/** A flag in `#ends`, which is not stored: see `isRetriedAt`. */
const RETRIED = 0x80;

/** Stands for the offset of a message that was replayed from the history of its queue, and has no copy of its own there. */
export const REPLAYED = -1;
/** Is added to stored offsets, so that 0 means "unknown". */
const OFFSET_BASE = 2;

/** How a message has ended. */
export interface Ended extends StatusDetails {
  readonly how: MessageEnd;
  readonly attempts: number;
  /** The time from the last delivery to the end, in milliseconds. Undefined: no consumer had the message, or the shard did not measure it. */
  readonly tookMs?: number | undefined;
}

/** The texts that ends do not share. They are outside of the heap, because an incident may leave millions. Written bytes never change. */
interface OwnTexts {
  /** For each text: its index in `DETAILS`, and the string. */
  bytes: ByteWriter;
  /** By slot: where its texts end. They begin where those of the slot before end. */
  readonly ends: Uint32Array;
}

/**
 * The ids of messages that have left a queue, and how: 31 bytes each without texts. Other pages have the failed attempts at messages that stayed. The page has its own texts, which are deleted with it, so that
 * workers whose names change every day need no more memory.
 */
export class EndPage extends IdPage {
  #ends = new Uint8Array(FIRST_CAPACITY);
  #attempts = new Uint16Array(FIRST_CAPACITY);
  /** For each end, the numbers of its texts in the order of `DETAILS`, from 1 on. 0: there is none. */
  #details = new Uint8Array(FIRST_CAPACITY * DETAILS.length);
  /** `tookMs` plus one. 0: undefined. */
  #runtimes = new Uint32Array(FIRST_CAPACITY);
  /** The offsets of the messages in the history of the queue, plus `OFFSET_BASE`. Undefined: none is known. */
  #offsets: Float64Array | undefined;
  readonly #texts: string[] = [];
  #chars = 0;
  /** Undefined while all texts have found room in `#texts`. */
  #own: OwnTexts | undefined;
  readonly #kind: number;

  constructor(queue: QueueId, number: number, kind: number = PageKind.ends) {
    super(queue, number);
    this.#kind = kind;
  }

  override get pageKey(): PageKey {
    return { ...super.pageKey, kind: this.#kind };
  }

  override get memoryBytes(): number {
    const columns = [this.#ends, this.#attempts, this.#details, this.#runtimes, this.#offsets, this.#own?.ends];
    const texts = this.#chars + (this.#own?.bytes.length ?? 0);
    return columns.reduce((bytes, column) => bytes + (column?.byteLength ?? 0), super.memoryBytes + texts);
  }

  /** A search by state calls this for each message of a history. */
  endAt(slot: number): Ended {
    const runtime = this.#runtimes[slot]!;
    return {
      how: this.howAt(slot),
      attempts: this.#attempts[slot]!,
      worker: this.#textOf(slot, 0),
      reason: this.#textOf(slot, 1),
      exchange: this.#textOf(slot, 2),
      routingKey: this.#textOf(slot, 3),
      tookMs: runtime === 0 ? undefined : runtime - 1,
    };
  }

  /** Describes the id that was appended last. Before version 74, texts that do not fit are lost. */
  describe(ended: Ended, version: number): void {
    const slot = this.count - 1;
    if (slot === this.#ends.length) this.#widen();
    this.#ends[slot] = MESSAGE_STATES.indexOf(ended.how);
    this.#attempts[slot] = Math.min(ended.attempts, ATTEMPTS_MAX);
    if (ended.tookMs !== undefined) this.#runtimes[slot] = Math.min(ended.tookMs, RUNTIME_MS_MAX) + 1;
    const keepsAll = version >= VERSIONS.v74;
    let own: string[] | undefined;
    for (const [i, name] of DETAILS.entries()) {
      let text = ended[name];
      if (text === undefined) continue;
      let number = this.#numberOf(text, name === 'reason' ? EXACT_SHARE : 1);
      if (number === 0 && name === 'reason') {
        text = keepsAll ? shortened(text, END_REASON_BYTES_MAX) : withoutNumbers(text);
        number = this.#numberOf(text, keepsAll ? REASONS_SHARE : 1);
      }
      this.#details[slot * DETAILS.length + i] = number;
      if (number > 0 || !keepsAll) continue;
      own ??= [];
      own[i] = text;
    }
    if (own !== undefined || this.#own !== undefined) this.#addOwn(slot, own ?? []);
    this.#deriveFlag(slot);
  }

  /** Whether the message has ended because its worker has published a retry, which continues the job. */
  isRetriedAt(slot: number): boolean {
    return (this.#ends[slot]! & RETRIED) !== 0;
  }

  /** Pages and backups say this only by a text. It is read as it is stored, so that a page has the same flags after it was decoded. */
  #deriveFlag(slot: number): void {
    const state = this.howAt(slot);
    if (state === 'rejected' && isRetried({ state, ...this.endAt(slot) })) this.#ends[slot]! |= RETRIED;
  }

  #addOwn(slot: number, texts: readonly (string | undefined)[]): void {
    this.#own ??= { bytes: new ByteWriter(), ends: new Uint32Array(IDS_PER_PAGE) };
    const { bytes, ends } = this.#own;
    for (const [detail, text] of texts.entries()) {
      if (text === undefined) continue;
      bytes.u8(detail);
      bytes.string(text);
    }
    ends[slot] = bytes.length;
    if (this.isFull) this.#own.bytes = tightCopy(bytes.view());
  }

  /** The offset of the message in the history of its queue, or `REPLAYED`. */
  offsetAt(slot: number): number | undefined {
    const stored = this.#offsets?.[slot] ?? 0;
    return stored === 0 ? undefined : stored - OFFSET_BASE;
  }

  /** Adds the offset to the end that was described last. */
  addOffset(offset: number): void {
    this.#offsets ??= new Float64Array(this.#ends.length);
    this.#offsets[this.count - 1] = offset + OFFSET_BASE;
  }

  howAt(slot: number): MessageEnd {
    return MESSAGE_STATES[this.#ends[slot]! & ~RETRIED] as MessageEnd;
  }

  #textOf(slot: number, detail: number): string | undefined {
    const number = this.#details[slot * DETAILS.length + detail]!;
    if (number > 0) return this.#texts[number - 1];
    if (this.#own === undefined) return undefined;
    const { bytes, ends } = this.#own;
    const [start, end] = [slot === 0 ? 0 : ends[slot - 1]!, ends[slot]!];
    if (start === end) return undefined;
    for (const from = new ByteReader(bytes.view().subarray(start, end)); from.remaining > 0; from.skip(from.u16())) {
      if (from.u8() === detail) return from.string();
    }
    return undefined;
  }

  /** 0: the text is not known, and this share of the room is in use. */
  #numberOf(text: string, share = 1): number {
    const known = this.#texts.indexOf(text) + 1;
    if (known > 0) return known;
    if (this.#texts.length >= END_TEXTS_MAX * share) return 0;
    if (this.#chars + text.length > END_TEXT_CHARS_MAX * share) return 0;
    this.#chars += text.length;
    return this.#texts.push(text);
  }

  #widen(): void {
    const [ends, attempts, details, runtimes] = [this.#ends, this.#attempts, this.#details, this.#runtimes];
    this.#ends = new Uint8Array(ends.length * 2);
    this.#ends.set(ends);
    this.#attempts = new Uint16Array(attempts.length * 2);
    this.#attempts.set(attempts);
    this.#details = new Uint8Array(details.length * 2);
    this.#details.set(details);
    this.#runtimes = new Uint32Array(runtimes.length * 2);
    this.#runtimes.set(runtimes);
    const offsets = this.#offsets;
    if (offsets === undefined) return;
    this.#offsets = new Float64Array(offsets.length * 2);
    this.#offsets.set(offsets);
  }

  override copy(): EndPage {
    const copy = this.copyTo(new EndPage(this.queue, this.number, this.#kind));
    copy.#ends = this.#ends;
    copy.#attempts = this.#attempts;
    copy.#details = this.#details;
    copy.#runtimes = this.#runtimes;
    copy.#offsets = this.#offsets;
    copy.#own = this.#own;
    copy.#texts.push(...this.#texts);
    return copy;
  }

  override encode(out: ByteWriter): void {
    super.encode(out);
    out.u8(this.#texts.length);
    for (const text of this.#texts) out.string(text);
    for (let slot = 0; slot < this.count; slot++) {
      out.u8(this.#ends[slot]! & ~RETRIED);
      out.u16(this.#attempts[slot]!);
      for (let i = 0; i < DETAILS.length; i++) out.u8(this.#details[slot * DETAILS.length + i]!);
    }
    // Earlier versions do not know these columns, and have no runtimes or offsets.
    const runtimes = this.#runtimes.subarray(0, this.count);
    const offsets = this.#offsets?.subarray(0, this.count) ?? (this.#own && new Float64Array(this.count));
    if (offsets !== undefined || runtimes.some(time => time > 0)) for (const time of runtimes) out.u32(time);
    for (const offset of offsets ?? []) out.u48(offset);
    if (this.#own === undefined) return;
    const ends = this.#own.ends.subarray(0, this.count);
    for (const end of ends) out.u32(end);
    out.bytes(this.#own.bytes.view().subarray(0, ends.at(-1)));
  }

  static override decode(from: ByteReader, kind?: number): EndPage {
    const page = new EndPage(queueId(from.u48()), from.u48(), kind).read(from);
    for (let count = from.u8(); count > 0; count--) page.#numberOf(from.string());
    while (page.#ends.length < page.count) page.#widen();
    for (let slot = 0; slot < page.count; slot++) {
      page.#ends[slot] = from.u8();
      page.#attempts[slot] = from.u16();
      for (let i = 0; i < DETAILS.length; i++) page.#details[slot * DETAILS.length + i] = from.u8();
    }
    for (let slot = 0; slot < page.count && from.remaining > 0; slot++) page.#runtimes[slot] = from.u32();
    if (from.remaining > 0) page.#offsets = new Float64Array(page.#ends.length);
    for (let slot = 0; slot < page.count && from.remaining > 0; slot++) page.#offsets![slot] = from.u48();
    if (from.remaining > 0) page.#readOwnTexts(from);
    for (let slot = 0; slot < page.count; slot++) page.#deriveFlag(slot);
    return page;
  }

  #readOwnTexts(from: ByteReader): void {
    if (this.#offsets!.every(offset => offset === 0)) this.#offsets = undefined;
    const ends = new Uint32Array(IDS_PER_PAGE);
    for (let slot = 0; slot < this.count; slot++) ends[slot] = from.u32();
    this.#own = { ends, bytes: tightCopy(from.bytes(from.remaining)) };
  }
}

/** A writer with these bytes, and no spare capacity. */
function tightCopy(bytes: Uint8Array): ByteWriter {
  const copy = new ByteWriter(bytes.length);
  copy.bytes(bytes);
  return copy;
}
