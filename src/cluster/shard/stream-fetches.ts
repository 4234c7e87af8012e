import type { Clock } from '../../lib/clock.ts';
import type { ConsumerId, QueueId } from '../../lib/ids.ts';
import { Bundle } from '../../queue/commands/bundle-format.ts';
import type { ShardEffects, StreamMessage } from '../../queue/commands/effects.ts';
import type { BundleRow } from '../../queue/pages/bundle-rows.ts';
import type { ReaderView } from '../../queue/views/reader-view.ts';
import type { BodyPiece } from '../../raft/bodies.ts';
import type { BodyReader } from './body-reader.ts';
import { type FetchRequest, ShardDelivery, type ShardLink } from './shard-link.ts';

/**
 * The leader's part of reading streams (R39). A fetch names a reader's position and its limits. The leader sends messages
 * from its applied state up to these limits, and holds the fetch at the tail, and while the reader may not read. Later
 * fetches of the reader move the limits, so messages flow without a pause for each request.
 *
 * This must hold:
 *
 * - Nothing here outlives an attachment. The node fetches again from the next leader, at the position that it has reached.
 * - A message is skipped only if the stream has dropped it, or has a gap there. If the body of another one is missing, and the message has
 *   not moved into a bundle, the replica is damaged.
 */

export interface StreamFetchesDependencies {
  readonly link: ShardLink;
  readonly bodies: BodyReader;
  readonly viewOf: (consumer: ConsumerId) => ReaderView | undefined;
  readonly after: Clock['after'];
}

interface Fetch {
  readonly stream: QueueId;
  request: FetchRequest;
  /** The position after the deliveries that were sent: see `FetchRequest`. */
  offset: number;
  last: number;
  bytes: number;
  /** The last question that was answered. */
  answered: number;
  /** Consecutive messages that the stream has dropped on their arrival, while this fetch waited. */
  dropped: readonly StreamMessage[];
  /** The pieces of a large message that were read already, because it need not fit into the cache as a whole. */
  large: { readonly offset: number; readonly blocks: Uint8Array[] } | undefined;
  isLoading: boolean;
}

/** After this number of deliveries, further readers wait for the next turn of the event loop (R10). */
const DELIVERIES_AT_ONCE = 4_000;
/** Beyond its limits, a fetch reads this number of messages ahead if they end this early in their entries, which are then probably small. */
const SINGLES_AHEAD = 256;
const SINGLE_END_MAX = 1_024;
/** The readers in bundles share this memory for their next messages, but each may have the minimum. */
const AHEAD_BYTES = 8 * 1024 * 1024;
const AHEAD_BYTES_MIN = 16 * 1024;
const NONE: readonly never[] = [];

/** The fetches of one attached node. */
export class StreamFetches {
  readonly #deps: StreamFetchesDependencies;
  readonly #byStream = new Map<QueueId, Map<ConsumerId, Fetch>>();
  /** Fetches for which there may be something to send, the next one first. */
  readonly #due = new Set<Fetch>();
  /** The next messages of readers that have stopped within a bundle, because other readers may push it out of the cache. */
  readonly #ahead = new Map<Fetch, Bundle>();
  #aheadBytes = 0;
  readonly #delivery = new ShardDelivery();
  #cancelTimer: (() => void) | undefined;
  #isClosed = false;

  constructor(deps: StreamFetchesDependencies) {
    this.#deps = deps;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer?.();
    this.#byStream.clear();
    this.#due.clear();
    this.#ahead.clear();
  }

  requested(requests: readonly FetchRequest[]): void {
    for (const request of requests) {
      const { consumer, offset, last, bytes, question } = request;
      const { stream } = this.#deps.viewOf(consumer) ?? {};
      if (stream === undefined) {
        if (question > 0) this.#deps.link.fetched(consumer, question);
        continue;
      }
      const fetches = this.#byStream.getOrInsertComputed(stream, () => new Map<ConsumerId, Fetch>());
      const fetch = fetches.getOrInsertComputed(consumer, () => newFetch(stream, request));
      fetch.request = request;
      // The node's position is behind while deliveries are in flight. After a withdrawal, it ignores all of them.
      if (last >= fetch.last) Object.assign(fetch, { offset, last, bytes });
      this.#due.add(fetch);
    }
    this.reconcile();
  }

  applied(streams: NonNullable<ShardEffects['streams']>): void {
    for (const [stream, dropped] of streams) {
      for (const fetch of this.#byStream.get(stream)?.values() ?? NONE) {
        if (dropped.length > 0) keepDropped(fetch, dropped);
        this.#due.add(fetch);
      }
    }
    this.reconcile();
  }

  /** Serves the fetches that are due. Also called regularly, because the network may have room again. */
  reconcile(): void {
    let left = DELIVERIES_AT_ONCE;
    for (const fetch of this.#due) {
      if (this.#deps.link.isBusy) return;
      if (left <= 0) {
        this.#cancelTimer ??= this.#deps.after(0, () => {
          this.#cancelTimer = undefined;
          this.reconcile();
        });
        return;
      }
      const before = fetch.last;
      this.#due.delete(fetch);
      this.#serve(fetch);
      left -= fetch.last - before;
    }
  }

  #serve(fetch: Fetch): void {
    if (fetch.isLoading) return;
    const { link, viewOf } = this.#deps;
    const { consumer, question } = fetch.request;
    const view = viewOf(consumer);
    if (view === undefined) this.#forget(fetch);
    while (view?.mayRead && hasRoom(fetch)) {
      const next = nextBody(fetch, view);
      if (next === undefined) break;
      if (link.isBusy) {
        this.#due.add(fetch);
        return;
      }
      const isSent = 'offset' in next ? this.#send(fetch, view, next) : this.#sendBundled(fetch, view, next);
      if (!isSent || this.#isClosed) return;
    }
    fetch.dropped = NONE;
    fetch.large = undefined;
    if (question <= fetch.answered) return;
    fetch.answered = question;
    link.fetched(consumer, question);
  }

  #forget(fetch: Fetch): void {
    const { stream, request } = fetch;
    this.#dropAhead(fetch);
    const fetches = this.#byStream.get(stream);
    fetches?.delete(request.consumer);
    if (fetches?.size === 0) this.#byStream.delete(stream);
  }

  /** Returns false if the body must be read first. */
  #send(fetch: Fetch, view: ReaderView, message: StreamMessage): boolean {
    const { offset, pieces } = message;
    if (message.length === 0) {
      fetch.offset = offset + 1;
      return true;
    }
    const delivery = this.#delivery;
    if (pieces === undefined) {
      const content = this.#find(fetch, view, offset, message);
      if (content === undefined) return false;
      delivery.content = content;
    } else {
      if (fetch.large?.offset !== offset) fetch.large = { offset, blocks: [] };
      const { blocks } = fetch.large;
      for (const piece of pieces.slice(blocks.length)) {
        const block = this.#find(fetch, view, offset, piece);
        if (block === undefined) return false;
        blocks.push(block.slice());
      }
      delivery.content = blocks[0]!;
      delivery.more = blocks.slice(1);
    }
    this.#deliver(fetch, view, offset, message.arrivedMs, message.length);
    delivery.more = NONE;
    return true;
  }

  /** Sends messages of a bundle while there is room. Returns false if the bundle must be read first. */
  #sendBundled(fetch: Fetch, view: ReaderView, row: BundleRow): boolean {
    const first = Math.max(fetch.offset, view.head);
    let bundle = this.#ahead.get(fetch);
    if (!bundle?.has(first)) {
      this.#dropAhead(fetch);
      const bytes = this.#find(fetch, view, first, row);
      if (bytes === undefined) return false;
      bundle = new Bundle(row, bytes);
    }
    fetch.offset = bundle.firstSince(first, view.sinceMs);
    while (fetch.offset < bundle.end && hasRoom(fetch) && !this.#deps.link.isBusy && !this.#isClosed) {
      const content = bundle.blockAt(fetch.offset);
      this.#delivery.content = content;
      this.#deliver(fetch, view, fetch.offset, bundle.timeAt(fetch.offset), content.length);
    }
    if (fetch.offset === bundle.end) this.#dropAhead(fetch);
    else if (!this.#ahead.has(fetch)) this.#keepAhead(fetch, bundle);
    return true;
  }

  #keepAhead(fetch: Fetch, bundle: Bundle): void {
    const shareBytes = Math.min(AHEAD_BYTES / (this.#ahead.size + 1), AHEAD_BYTES - this.#aheadBytes);
    const ahead = bundle.copyFrom(fetch.offset, Math.max(shareBytes, AHEAD_BYTES_MIN));
    this.#ahead.set(fetch, ahead);
    this.#aheadBytes += ahead.byteLength;
  }

  #dropAhead(fetch: Fetch): void {
    this.#aheadBytes -= this.#ahead.get(fetch)?.byteLength ?? 0;
    this.#ahead.delete(fetch);
  }

  #deliver(fetch: Fetch, view: ReaderView, offset: number, arrivedMs: number, length: number): void {
    const delivery = this.#delivery;
    fetch.offset = offset + 1;
    fetch.bytes += length;
    delivery.consumer = fetch.request.consumer;
    delivery.number = ++fetch.last;
    delivery.offset = offset;
    delivery.arrivedMs = view.dayTimes.dayMs(arrivedMs);
    delivery.streamEnd = view.tail;
    this.#deps.link.deliver(delivery);
  }

  /** Returns a piece of the message at `offset` if it is in memory. Otherwise the fetch continues when the piece has been read. */
  #find(fetch: Fetch, view: ReaderView, offset: number, piece: BodyPiece): Uint8Array | undefined {
    const found = this.#deps.bodies.find(piece.entry, piece.position, piece.length);
    if (found === undefined) this.#load(fetch, view, offset, piece);
    return found;
  }

  #load(fetch: Fetch, view: ReaderView, offset: number, piece: BodyPiece): void {
    const { bodies, viewOf } = this.#deps;
    fetch.isLoading = true;
    const loaded = (isThere: boolean): void => {
      if (this.#isClosed) return;
      if (!isThere && isNeeded(viewOf(fetch.request.consumer), offset, piece)) {
        bodies.lost(piece);
        return;
      }
      if (!isThere) fetch.dropped = NONE;
      fetch.isLoading = false;
      this.#serve(fetch);
    };
    bodies.load(piece, loaded, wantedBy(fetch, view));
  }
}

function newFetch(stream: QueueId, request: FetchRequest): Fetch {
  const { offset, last, bytes } = request;
  return { stream, request, offset, last, bytes, answered: 0, dropped: NONE, large: undefined, isLoading: false };
}

/** Earlier messages that still wait come first. No more are added than the reader has room for. */
function keepDropped(fetch: Fetch, dropped: readonly StreamMessage[]): void {
  const waiting = fetch.dropped.filter(({ offset }) => offset >= fetch.offset);
  if (waiting.length === 0) fetch.dropped = dropped;
  else if (
    waiting.at(-1)!.offset + 1 === dropped[0]!.offset &&
    fetch.last + waiting.length < fetch.request.deliverThrough
  )
    fetch.dropped = [...waiting, ...dropped];
}

const hasRoom = ({ last, bytes, request }: Fetch): boolean =>
  last < request.deliverThrough && bytes < request.bytesThrough;

/** Whether the stream still has the message at `offset`, with this piece. */
const isNeeded = (view: ReaderView | undefined, offset: number, piece: BodyPiece): boolean =>
  view !== undefined && offset >= view.head && (view.bundleAt(offset) ?? piece).entry === piece.entry;

/** The next message, or its bundle. */
function nextBody({ offset, dropped }: Fetch, view: ReaderView): StreamMessage | BundleRow | undefined {
  const passing = dropped.length === 0 ? undefined : dropped[Math.max(0, offset - dropped[0]!.offset)];
  const next = Math.max(offset, view.head);
  return passing ?? (next < view.tail ? (view.bundleAt(next) ?? view.messageAt(next)) : undefined);
}

/** The next bundles and undivided messages that a fetch will probably send. */
function* wantedBy({ offset, last, bytes, request }: Fetch, view: ReaderView): Iterable<BodyPiece> {
  const first = Math.max(offset, view.head);
  for (let i = 0, total = bytes; first + i < view.tail; i++) {
    const isAllowed = last + i < request.deliverThrough && total < request.bytesThrough;
    const row = view.bundleAt(first + i);
    if (row !== undefined) {
      if (!isAllowed) return;
      yield row;
      total += row.length;
      i = row.first + row.count - 1 - first;
      continue;
    }
    const message = view.messageAt(first + i);
    if (!isAllowed && (i >= SINGLES_AHEAD || message.position + message.length > SINGLE_END_MAX)) return;
    total += message.length;
    if (message.pieces === undefined && message.length > 0) yield message;
  }
}
