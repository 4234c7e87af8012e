import { isStream } from '../../broker/arguments/queue-type.ts';
import type { Actor } from '../../broker/audit/audit-trail.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { PageRequest, QueuedMessageRow, QueuedPage } from '../../broker/operators/queued-message.ts';
import { type EarlierMessage, storeAgain } from '../../broker/operators/store-again.ts';
import type {
  DeadLetterPageRequest,
  DeadLetterPosition,
  WaitingDeadLetterPage,
  WaitingDeadLetterRow,
} from '../../broker/operators/waiting-dead-letter.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import { locationsOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import { seemsToNeedRelease } from '../../broker/session/publishing/needed-release.ts';
import { delayQueue } from '../../broker/topology/delay-queues.ts';
import { isRestoredQueue } from '../../broker/topology/restored-dead-letters.ts';
import { ByteWriter, utf8Decode, utf8Encode } from '../../lib/bytes.ts';
import type { Clock } from '../../lib/clock.ts';
import { queueId } from '../../lib/ids.ts';
import { failed } from '../../lib/result.ts';
import { isSame } from '../../lib/same.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { deadLetterOf } from '../../message/death-headers.ts';
import { ownTimeOf, validTime } from '../../message/delivery-time.ts';
import {
  decodeMessageBlock,
  isMessageBlock,
  type MessageFields,
  writeMessageBlock,
} from '../../message/message-block.ts';
import { withNotes } from '../../message/note-headers.ts';
import { decodeProperties } from '../../message/properties.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';
import { DeadLetterStorer } from '../rows/dead-letter-storer.ts';
import { encodeIds, type KnownIdPage, rememberIds } from '../rows/known-ids.ts';
import { JobStateStorer, readJobStates } from './job-states.ts';
import { MissedReplacements } from './missed-replacements.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';
import type { ReadCursor } from './read-cursor.ts';
import { type SingleQueue, SingleQueueRestore } from './single-queue-restore.ts';
import {
  type BackupLocation,
  GONE,
  type OperatorCounts,
  type SetByOperator,
  STORED_BYTES_MAX,
  type Stored,
  type StoredPiece,
  TRIES_MAX,
} from './stored-piece.ts';
import { storeOffsets, withOffsets } from './stream-offsets.ts';

/** The maximum number of messages in one page, and of bytes in one piece of a large message. */
const COUNT = 200;
const PIECE_BYTES = 512 * 1024;
/** The ids of a queue are read at most this many times. Then the backup fails. */
const ID_ROUNDS_MAX = 10;

interface BackupReaderDependencies extends AskingDependencies {
  readonly queries: Pick<ClusterQueries, 'ask' | 'homes' | 'shards'>;
  readonly gateway: Pick<ClusterGateway, 'topology' | 'settings'>;
}

/** Reads messages for backups, from a running cluster or from a data directory. */
export class BackupReader {
  readonly #deps: BackupReaderDependencies;

  constructor(deps: BackupReaderDependencies) {
    this.#deps = deps;
  }

  /** Whether `read` may get a cursor. */
  get hasCursors(): boolean {
    return false;
  }

  /** Reads the messages of a queue or an exchange, page by page: all, or those after the cursor, which it advances. */
  async *read(location: BackupLocation, cursor?: ReadCursor): AsyncGenerator<Result<readonly StoredPiece[]>> {
    const found = this.queuesOf(location);
    const [one] = found.ok ? found.value : [];
    if (!found.ok) yield found;
    else if (one && isStream(one.arguments) && cursor?.isFirst !== false)
      yield* withOffsets(this.#deps, one, this.#readQueue(one, cursor));
    else for (const queue of found.value.flatMap(separatePlaces)) yield* this.#readQueue(queue, cursor);
  }

  /** Returns the ids that a queue uses for deduplication. */
  async *readIds(location: BackupLocation): AsyncGenerator<Result<Uint8Array>> {
    const found = this.queuesOf(location);
    if (!found.ok) yield found;
    else for (const queue of found.value) yield* readIds(this.#deps, queue);
  }

  /** Returns the settings that operators have made by command. Undefined: there are none. */
  async setByOperator(queue: QueueRecord, counts: OperatorCounts = {}): Promise<Result<SetByOperator | undefined>> {
    const settings = this.#deps.gateway.settings.of(queue);
    const mark =
      settings.releaseStart !== undefined && (await queryLeader(this.#deps, 'queue-mark', queue, {}, TRIES_MAX));
    if (mark && !mark.ok) return mark;
    const stoppedReleases = (mark ? mark.value.stoppedReleases : undefined) ?? [];
    const paused = counts.pausedSinceMs !== undefined;
    const rate = counts.rateLimit === settings.rate?.perSecond ? undefined : counts.rateLimit;
    const parts = queue.partsChange?.wanted;
    const isSet = paused || rate !== undefined || parts !== undefined || stoppedReleases.length > 0;
    return { ok: true, value: isSet ? { paused, rate, parts, stoppedReleases } : undefined };
  }

  /** Returns all waiting dead letters, including those of deleted queues. */
  readDeadLetters(): AsyncGenerator<Result<StoredDeadLetters>> {
    return readDeadLetters(this.#deps);
  }

  /** Returns the job states and results of all queues with `x-track`, page by page. */
  async *readJobStates(): AsyncGenerator<Result<{ readonly queue: QueueRecord; readonly page: Uint8Array }>> {
    const { topology, settings } = this.#deps.gateway;
    for (const queue of topology.queues()) {
      if (queue.exclusiveOwner !== undefined || topology.isRemoved(queue.id)) continue;
      if (settings.of(queue).track === undefined) continue;
      for await (const page of readJobStates(this.#deps, queue)) {
        yield page.ok ? { ok: true, value: { queue, page: page.value } } : page;
      }
    }
  }

  /** Returns the queues of a location. An exchange that delays messages has one queue in each shard. */
  protected queuesOf({ vhost, queue: name, exchange: delaying }: BackupLocation): Result<readonly QueueRecord[]> {
    const { gateway, queries } = this.#deps;
    if (delaying === undefined) {
      const queue = gateway.topology.queue(vhost, name);
      return queue === undefined ? failed({ code: 'no-queue', vhost, name }) : { ok: true, value: [queue] };
    }
    const exchange = gateway.topology.exchange(vhost, delaying);
    if (exchange?.delays !== true) return failed({ code: 'no-exchange', vhost, name: delaying });
    return { ok: true, value: queries.shards().map(group => delayQueue(exchange.record, group)) };
  }

  async *#readQueue(queue: QueueRecord, cursor?: ReadCursor): AsyncGenerator<Result<readonly StoredPiece[]>> {
    if (isStream(queue.arguments)) {
      const offset = cursor?.start[queue.id];
      const from = offset === undefined ? undefined : { priority: 0, position: offset };
      return yield* this.#readPages(queue, { from }, ({ rows }) => {
        const last = rows.at(-1);
        cursor?.advance(last && { [queue.id]: last.position + 1 });
        return rows;
      });
    }
    const missed = new MissedReplacements();
    yield* this.#readPages(queue, { from: undefined, afterEntries: cursor?.start }, page => {
      cursor?.advance(page.lastEntries);
      missed.note(page);
      return page.rows;
    });
    const { after } = missed;
    if (cursor === undefined || after === undefined) return;
    const search = { from: undefined, replacements: { after, through: cursor.reached } };
    yield* this.#readPages(queue, search, page => missed.among(page));
  }

  /** `toSave` gets each page, and chooses among its rows. */
  async *#readPages(
    queue: QueueRecord,
    { from, ...wanted }: Pick<PageRequest, 'from' | 'afterEntries' | 'replacements'>,
    toSave: (page: QueuedPage) => readonly QueuedMessageRow[],
  ): AsyncGenerator<Result<readonly StoredPiece[]>> {
    const hasOffsets = isStream(queue.arguments);
    do {
      const request = { from, ...wanted, countMax: COUNT, skip: 0, bytesMax: PIECE_BYTES, areNoted: true };
      const page = await queryLeader(this.#deps, 'messages', queue, request, TRIES_MAX);
      if (!page.ok) {
        yield page;
        return;
      }
      const pieces: StoredPiece[] = [];
      for (const row of toSave(page.value)) {
        const hasHeader = seemsToNeedRelease(decodeMessageBlock(row.block).properties);
        pieces.push({
          ...pieceOf(row, row.block.length),
          needsRelease: hasHeader ? row.needsRelease : undefined,
          arrivedAtMs: hasOffsets ? row.cameMs : undefined,
        });
        if (row.block.length === row.length) continue;
        yield { ok: true, value: pieces.splice(0) };
        for await (const piece of this.#restOf(queue, row)) {
          yield piece.ok ? { ok: true, value: [piece.value] } : piece;
          if (!piece.ok) return;
        }
      }
      if (pieces.length > 0) yield { ok: true, value: pieces };
      from = page.value.next;
    } while (from !== undefined);
  }

  async *#restOf(queue: QueueRecord, message: QueuedMessageRow): AsyncGenerator<Result<StoredPiece>> {
    const { priority, position, entry } = message;
    for (let through = message.block.length; through < message.length;) {
      const request = { from: { priority, position }, countMax: 1, skip: through, bytesMax: PIECE_BYTES };
      const page = await queryLeader(this.#deps, 'messages', queue, request, TRIES_MAX);
      const row = page.ok ? page.value.rows[0] : undefined;
      const isReplaced = entry !== undefined && entry !== (row?.entry ?? entry);
      if (row?.position !== position || row.priority !== priority || isReplaced) {
        // A backup goes on after a lost queue, and a restore would append the next message to the pieces of this one.
        yield { ok: true, value: GONE };
        if (!page.ok) yield page;
        return;
      }
      through += row.block.length;
      yield { ok: true, value: pieceOf(row, through) };
    }
  }
}

interface StoredMessagesDependencies extends BackupReaderDependencies {
  readonly gateway: Pick<
    ClusterGateway,
    | 'topology'
    | 'home'
    | 'settings'
    | 'whenRouting'
    | 'mayRoute'
    | 'isEnded'
    | 'version'
    | 'aheadMs'
    | 'router'
    | 'changed'
  >;
  readonly clock: Pick<Clock, 'after' | 'wallMs' | 'monotonicMs'>;
  /** The operator whom the audit trail names for restored messages. */
  readonly by?: Actor | undefined;
}

/** Reads messages for backups, and restores them. */
export class StoredMessages extends BackupReader {
  readonly #deps: StoredMessagesDependencies;

  constructor(deps: StoredMessagesDependencies) {
    super(deps);
    this.#deps = deps;
  }

  /** A node of an earlier release would ignore a cursor, and return all messages again. */
  override get hasCursors(): boolean {
    return this.#deps.gateway.version >= VERSIONS.v2_0_0;
  }

  /** Begins to restore the pages of `readJobStates`, before the messages of the backup. */
  jobStateStorer(): JobStateStorer {
    return new JobStateStorer(this.#deps);
  }

  async storeOffsets(vhost: string, name: string, bytes: Uint8Array): Promise<Result<void>> {
    const stream = this.#deps.gateway.topology.queue(vhost, name);
    return stream ? storeOffsets(this.#deps.gateway, stream, bytes) : failed({ code: 'no-queue', vhost, name });
  }

  /** Begins to restore the messages of one backup. */
  storer(): MessageStorer {
    return new MessageStorer(this.#deps, location => this.queuesOf(location));
  }
}

/** The two partitions of a moved queue are read one by one, because their positions can overlap after a recovery (R37). */
const separatePlaces = (queue: QueueRecord): readonly QueueRecord[] =>
  queue.previous && !queue.siblings ? locationsOf(queue).map(location => ({ ...location, isPart: true })) : [queue];

/** The notes of a message become headers, as in its next delivery. */
const pieceOf = (
  { block, notes, length, position, expiresMs, restsUntilMs }: QueuedMessageRow,
  through: number,
): StoredPiece => ({
  block:
    notes === undefined
      ? block
      : withNotes(block, { progress: decoded(notes.progress), annotations: decoded(notes.annotations) }),
  continues: through < length,
  expiresAtMs: expiresMs,
  notBeforeMs: restsUntilMs,
  position,
  gone: false,
});

const decoded = (text: string | undefined): Uint8Array | undefined =>
  text === undefined ? undefined : Buffer.from(text, 'base64');

/** Restores messages of a backup in their order. */
class MessageStorer {
  readonly #deps: Pick<StoredMessagesDependencies, 'gateway' | 'clock' | 'queries' | 'by'>;
  readonly #deadLetters: DeadLetterStorer;
  readonly #queuesOf: (location: BackupLocation) => Result<readonly QueueRecord[]>;
  /** The pieces of a large message that is still incomplete. */
  #pieces: StoredPiece[] = [];
  #bytes = 0;
  #turn = 0;
  #single: SingleQueueRestore | undefined;

  constructor(
    deps: Pick<StoredMessagesDependencies, 'gateway' | 'clock' | 'queries' | 'by'>,
    queuesOf: (location: BackupLocation) => Result<readonly QueueRecord[]>,
  ) {
    this.#deps = deps;
    this.#deadLetters = new DeadLetterStorer({ ...deps, shards: deps.queries.shards });
    this.#queuesOf = queuesOf;
  }

  /** Restores the ids for deduplication. Must be called before the messages of the queue are restored. */
  async storeIds(location: BackupLocation, ids: Uint8Array): Promise<Result<void>> {
    const found = this.#queuesOf(location);
    const known = found.ok ? await rememberIds(this.#deps.gateway, found.value[0]!, ids) : found;
    return hasExpired(known) ? { ok: true, value: undefined } : known;
  }

  /** Stores the next pieces. Resolves when all complete messages are stored. */
  async store(location: BackupLocation, pieces: readonly StoredPiece[], single?: SingleQueue): Promise<Result<Stored>> {
    const messages: EarlierMessage[] = [];
    for (const piece of pieces) {
      this.#pieces.push(piece);
      this.#bytes += piece.block.length;
      if (this.#bytes > STORED_BYTES_MAX) return invalid(`a message has more than ${STORED_BYTES_MAX} bytes`);
      if (piece.continues) continue;
      const first = this.#pieces[0]!;
      if (!piece.gone) {
        if (!isSound(first.block)) return invalid('the request does not contain a valid message');
        messages.push(this.#fieldsOf(first, this.#pieces.slice(1)));
      }
      this.#pieces = [];
      this.#bytes = 0;
    }
    if (single !== undefined) return this.#storeSingle(location, messages, single);
    if (messages.length === 0) return { ok: true, value: { stored: 0, refused: 0 } };
    if (location.deadLetters !== undefined) {
      const result = await this.#deadLetters.store(location.vhost, location.deadLetters, messages.map(asNew));
      if (!result.ok) return result;
      this.#note(location.vhost, location.deadLetters.queue, messages.length);
      return { ok: true, value: { stored: messages.length, refused: 0 } };
    }
    const found = this.#queuesOf(location);
    if (hasExpired(found)) return { ok: true, value: { stored: 0, refused: messages.length } };
    if (!found.ok) return found;
    const [queue] = found.value;
    if (queue === undefined) return failed({ code: 'unavailable', text: 'the cluster has no shards yet' });
    const results = await Promise.all(
      messages.map(message => storeAgain(this.#deps.gateway, queue, message, this.#turn++)),
    );
    const stored = results.filter(result => result.ok && result.value !== 'full').length;
    this.#note(queue.vhost, queue.name, stored);
    const failure = results.filter(result => !result.ok).find(result => !hasExpired(result));
    return failure ?? { ok: true, value: { stored, refused: messages.length - stored } };
  }

  async #storeSingle(
    location: BackupLocation,
    messages: EarlierMessage[],
    single: SingleQueue,
  ): Promise<Result<Stored>> {
    const { vhost, queue: name } = location;
    const queue = this.#deps.gateway.topology.queue(vhost, name);
    if (queue === undefined) return failed({ code: 'no-queue', vhost, name });
    this.#single ??= new SingleQueueRestore(queue, single, this.#deps);
    const result = await this.#single.store(messages);
    if (result.ok && !single.dryRun) this.#note(vhost, name, result.value.stored);
    return result;
  }

  #note(vhost: string, object: string, messages: number): void {
    if (messages > 0) this.#deps.by?.did({ event: 'messages.restored', vhost, object, messages });
  }

  #fieldsOf(
    { block, expiresAtMs, notBeforeMs, needsRelease, arrivedAtMs }: StoredPiece,
    more: readonly StoredPiece[],
  ): EarlierMessage {
    const { exchange, routingKey, properties, body } = decodeMessageBlock(block);
    const nowMs = this.#deps.clock.wallMs();
    const ttlMs = expiresAtMs === undefined ? undefined : Math.max(0, Math.round(expiresAtMs - nowMs));
    // A backup has no delivery counts. A delay that outlasts the message's own time is that of a retry.
    const isRetry = (validTime(ownTimeOf(properties, () => nowMs)).notBeforeMs ?? 0) <= nowMs;
    const again = { deliveryCount: 0, isAboveLimit: true };
    const whole = [body, ...more.map(piece => piece.block)];
    const times = { ttlMs, notBeforeMs, arrivedMs: arrivedAtMs && Math.min(arrivedAtMs, Math.ceil(nowMs)) };
    return { exchange, routingKey, properties, body: whole, ...times, isRetry, needsRelease, again };
  }
}

/** A queue with `x-expires` has no consumers during a restore. If it expires, its messages count as refused, and other queues get theirs. */
const hasExpired = (result: Result<unknown>): boolean => !result.ok && result.error.code === 'no-queue';

/** A dead letter leaves its queue at once, so it has no past there. */
const asNew = ({ again: _, notBeforeMs: __, ...message }: EarlierMessage): MessageFields => message;

const isSound = (block: Uint8Array): boolean =>
  isMessageBlock(block, 0, block.length) && decodeProperties(decodeMessageBlock(block).properties) !== undefined;

/**
 * Returns the deduplication ids of a queue. If the queue gets other partitions or another shard meanwhile, ids may have gone to a location that
 * was already read, so all are read again. A restore ignores ids that it gets twice.
 */
async function* readIds(deps: BackupReaderDependencies, queue: QueueRecord): AsyncGenerator<Result<Uint8Array>> {
  const locations = (): string => {
    const now = deps.gateway.topology.queueById(queue.id);
    return JSON.stringify(now && [now.moves, now.partCount, locationsOf(now).map(({ id }) => id)]);
  };
  for (let round = 0; round < ID_ROUNDS_MAX; round++) {
    const before = locations();
    for (let from: number | undefined = 0; from !== undefined;) {
      const page: Result<KnownIdPage> = await queryLeader(deps, 'known-ids', queue, { from }, TRIES_MAX);
      if (!page.ok) {
        yield page;
        return;
      }
      if (page.value.ids.length > 0) yield { ok: true, value: encodeIds(page.value.ids) };
      from = page.value.next;
    }
    if (locations() === before) return;
  }
  yield failed({ code: 'unavailable', text: `the partitions of queue '${queue.name}' keep changing` });
}

const START: DeadLetterPosition = { queue: queueId(0), number: 0 };

interface StoredDeadLetters {
  readonly location: BackupLocation;
  readonly pieces: readonly StoredPiece[];
}

/** Returns all waiting dead letters, for a backup. */
async function* readDeadLetters(
  deps: AskingDependencies & { readonly queries: Pick<ClusterQueries, 'homes'> },
): AsyncGenerator<Result<StoredDeadLetters>> {
  const { homes } = deps.queries;
  for (const home of homes()) {
    let from: DeadLetterPosition | undefined = START;
    while (from !== undefined) {
      const request: DeadLetterPageRequest = { from, countMax: COUNT, skip: 0 };
      const page: Result<WaitingDeadLetterPage> = await queryLeader(deps, 'letters', { home }, request, TRIES_MAX);
      if (!page.ok) {
        // A node that is gone has no queues left.
        if (home.kind === 'volatile' && !homes().some(other => isSame(home, other))) break;
        yield page;
        return;
      }
      for (const rows of together(page.value.rows)) {
        const location = backupLocationOf(rows[0]!);
        yield { ok: true, value: { location, pieces: rows.map(firstPieceOf) } };
        const { queue, number, length, block } = rows.at(-1)!;
        for (let through = block.length; through < length;) {
          const wanted = { from: { queue, number }, countMax: 1, skip: through };
          const next = await queryLeader(deps, 'letters', { home }, wanted, TRIES_MAX);
          if (!next.ok) {
            yield next;
            return;
          }
          const rest = next.value.rows.find(row => row.queue === queue && row.number === number);
          through = rest === undefined ? length : through + rest.block.length;
          const piece = rest && { ...GONE, block: rest.block, continues: through < length, gone: false };
          yield { ok: true, value: { location, pieces: [piece ?? GONE] } };
        }
      }
      from = page.value.next;
    }
  }
}

/** Groups the dead letters of one queue. Only the last dead letter in a group may be large, with more pieces to read. */
function together(rows: readonly WaitingDeadLetterRow[]): WaitingDeadLetterRow[][] {
  const groups: WaitingDeadLetterRow[][] = [];
  for (const row of rows) {
    const group = groups.at(-1);
    const last = group?.at(-1);
    if (group !== undefined && last?.queue === row.queue && last.block.length === last.length) group.push(row);
    else groups.push([row]);
  }
  return groups;
}

/** A due delayed message is restored to its exchange, which routes it at once. */
function backupLocationOf({ source: { vhost, name, deadLetter, delays } }: WaitingDeadLetterRow): BackupLocation {
  if (delays) return { vhost, queue: '', exchange: name };
  const { exchange, atMostOnce } = deadLetter!;
  return { vhost, queue: '', exchange: undefined, deadLetters: { queue: name, exchange, atMostOnce } };
}

/** Adds the headers of a dead letter, which contain its reason. */
function firstPieceOf(row: WaitingDeadLetterRow): StoredPiece {
  const { queue, source, timeMs, length, block } = row;
  const isMade = source.delays === true || isRestoredQueue(queue);
  return {
    block: isMade ? block : deadLetterBlockOf(row),
    continues: block.length < length,
    expiresAtMs: source.delays ? timeMs : undefined,
    gone: false,
  };
}

function deadLetterBlockOf({ source, reason, timeMs, failure, block }: WaitingDeadLetterRow): Uint8Array {
  const { exchange, routingKey, properties, body } = decodeMessageBlock(block);
  const target = source.deadLetter!;
  const deadLetter = deadLetterOf(properties, {
    queue: source.name,
    reason,
    exchange: utf8Decode(exchange),
    routingKey: utf8Decode(routingKey),
    timeMs,
    deadLetterRoutingKey: target.routingKey,
    deadLetterExchange: target.exchange,
    failure,
  });
  const out = new ByteWriter(block.length + deadLetter.properties.length);
  writeMessageBlock(out, {
    exchange: utf8Encode(target.exchange),
    routingKey: utf8Encode(deadLetter.routingKey),
    properties: deadLetter.properties,
    body: [body],
  });
  return out.finish();
}
