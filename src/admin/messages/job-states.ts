import { ask } from '../../broker/gateway/ask-home.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import {
  CONTENT_TYPE_BYTES_MAX,
  type JobStatePage,
  type JobStatesRequest,
  type KeyedResult,
  type ResultRest,
  storeResult,
} from '../../broker/operators/message-status.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { attempt } from '../../lib/attempt.ts';
import type { Clock } from '../../lib/clock.ts';
import {
  added,
  block,
  checked,
  decoded,
  digest,
  encoded,
  flag,
  list,
  number,
  optional,
  record,
  text,
  type ValueOf,
  Variants,
} from '../../lib/layout.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { LISTED_RESULT_BYTES } from '../../message/dropped-result.ts';
import { ResultMode } from '../../message/message-block.ts';
import type { Command } from '../../queue/commands/command-table.ts';
import { isGroupNumber, storedGroup } from '../../queue/commands/group-number.ts';
import { REMEMBERED_MAX } from '../../queue/commands/limits.ts';
import { storedCancellations, storedEnds } from '../../queue/commands/message-status.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';
import { decodedResult, piecesOfResult } from './result-pieces.ts';
import { STORED_BYTES_MAX, TRIES_MAX } from './stored-piece.ts';

/** What a queue with `x-track` knows about its jobs, in a backup: ends, failed attempts, marks and results. All times are times of day. */

const result = record({
  key: digest,
  expiresAtMs: number('u48'),
  contentType: optional(checked(text(), type => Buffer.byteLength(type) <= CONTENT_TYPE_BYTES_MAX)),
  body: block(LISTED_RESULT_BYTES),
});

/** The group of the unfinished batch that needs the results of a page. These do not expire in the backup. */
const neededBy = added(checked(storedGroup, isGroupNumber));

/** The pages of a backup. The numbers are in its file. */
const PAGES = new Variants({
  ends: [1, { areAttempts: flag, ends: storedEnds }],
  results: [2, { results: list('u16', result, REMEMBERED_MAX), batch: neededBy }],
  marks: [3, { marks: storedCancellations }],
  /** The beginning of a result, and the size of its rest. The rest is incomplete if the result was deleted during the backup. */
  largeResult: [4, { result, restBytes: checked(number('u32'), bytes => bytes <= STORED_BYTES_MAX), batch: neededBy }],
  resultPiece: [5, { piece: block() }],
});
type Page = ValueOf<typeof PAGES>;
type WholePage = Exclude<Page, { readonly kind: 'largeResult' | 'resultPiece' }>;

/** Reads the pages of a queue. The results come last, because a job has its result before it ends. */
export async function* readJobStates(deps: AskingDependencies, queue: QueueRecord): AsyncGenerator<Result<Uint8Array>> {
  for (const kind of ['ends', 'attempts', 'marks', 'results'] as const) {
    for (let from: number | undefined = 0; from !== undefined;) {
      const request: JobStatesRequest = { kind, from };
      const page: Result<JobStatePage> = await queryLeader(deps, 'job-states', queue, request, TRIES_MAX);
      if (!page.ok) {
        // A deleted queue has no job states.
        if (page.error.code !== 'no-queue') yield page;
        return;
      }
      const { ends = [], cancelled = [], results = [], marks, next } = page.value;
      if (marks?.length) yield bytesOf({ kind: 'marks', marks });
      if (ends.length > 0) yield bytesOf({ kind: 'ends', areAttempts: kind === 'attempts', ends });
      if (cancelled.length > 0) yield bytesOf({ kind: 'ends', areAttempts: false, ends: cancelled });
      const small = results.filter(({ rest }) => rest === undefined).map(decodedResult);
      for (const [batch, some] of Map.groupBy(small, one => one.batch))
        yield bytesOf({ kind: 'results', results: some, batch });
      for (const one of results) if (one.rest !== undefined) yield* readLargeResult(deps, queue, one, one.rest);
      from = next;
    }
  }
}

async function* readLargeResult(
  deps: AskingDependencies,
  queue: QueueRecord,
  start: KeyedResult,
  rest: ResultRest,
): AsyncGenerator<Result<Uint8Array>> {
  yield bytesOf({ kind: 'largeResult', result: decodedResult(start), restBytes: rest.bytes, batch: start.batch });
  for await (const piece of piecesOfResult(deps, queue, rest, TRIES_MAX)) {
    if (piece.ok) yield bytesOf({ kind: 'resultPiece', piece: piece.value });
    else if (piece.error.code !== 'no-queue') yield piece;
  }
}

const bytesOf = (page: Page): Result<Uint8Array> => ({ ok: true, value: encoded(PAGES, page) });

/** A command has its length and its queue in addition to the bytes of a page. */
const COMMAND_HEAD_BYTES = 10;

interface StoringDependencies {
  readonly gateway: Pick<ClusterGateway, 'home' | 'settings' | 'aheadMs' | 'topology' | 'version'>;
  readonly clock: Pick<Clock, 'wallMs'>;
}

const INVALID = 'the request does not contain valid job states';

/** Restores the pages of one backup, in their order. */
export class JobStateStorer {
  readonly #deps: StoringDependencies;
  /** The large result whose pieces are arriving. */
  #large:
    | {
        readonly start: Extract<Page, { readonly kind: 'largeResult' }>;
        readonly pieces: Uint8Array[];
        leftBytes: number;
      }
    | undefined;

  constructor(deps: StoringDependencies) {
    this.#deps = deps;
  }

  async store(vhost: string, name: string, bytes: Uint8Array): Promise<Result<unknown>> {
    const page = attempt(() => decoded(PAGES, bytes));
    if (page === undefined || !PAGES.isSound(page)) return invalid(INVALID);
    const whole = this.#joined(page);
    if (!whole.ok) return whole;
    const queue = this.#deps.gateway.topology.queue(vhost, name);
    // A queue with `x-expires` may have expired, and one that was declared during the backup may be missing.
    if (queue === undefined || whole.value === undefined) return succeeded(undefined);
    return storePage(this.#deps, queue, whole.value, bytes.length);
  }

  /** Turns the last piece of a large result into a page with the whole result. Undefined: more pieces follow. */
  #joined(page: Page): Result<WholePage | undefined> {
    const large = this.#large;
    this.#large = undefined;
    if (page.kind === 'largeResult') {
      this.#large = { start: page, pieces: [page.result.body], leftBytes: page.restBytes };
      return succeeded(undefined);
    }
    if (page.kind !== 'resultPiece') return succeeded(page);
    if (large === undefined || page.piece.length > large.leftBytes) return invalid(INVALID);
    large.pieces.push(page.piece);
    large.leftBytes -= page.piece.length;
    if (large.leftBytes === 0) {
      const results = [{ ...large.start.result, body: Buffer.concat(large.pieces) }];
      return succeeded({ kind: 'results', results, batch: large.start.batch });
    }
    this.#large = large;
    return succeeded(undefined);
  }
}

/** Restores one page. A queue without `x-track` ignores it. */
async function storePage(
  { gateway, clock }: StoringDependencies,
  queue: QueueRecord,
  page: WholePage,
  pageBytes: number,
): Promise<Result<unknown>> {
  if (gateway.settings.of(queue).track === undefined) return { ok: true, value: undefined };
  const home = gateway.home(queue.home);
  const unanswered = failed({
    code: 'unavailable',
    text: `no answer from the leader of queue '${queue.name}'`,
  } as const);
  if (home === undefined) return unanswered;
  if (page.kind !== 'results') {
    const aheadMs = gateway.aheadMs(queue.home);
    const shifted = <One extends { atMs: number }>(one: One): One => ({
      ...one,
      atMs: Math.max(0, one.atMs + aheadMs),
    });
    home.introduce(queue.id, gateway.settings.of(queue));
    const command: Command =
      page.kind === 'marks'
        ? { kind: 'remember-marks', queue: queue.id, marks: page.marks.map(shifted) }
        : { kind: 'remember-ends', queue: queue.id, areAttempts: page.areAttempts, ends: page.ends.map(shifted) };
    const outcome = await ask(home, command, pageBytes + COMMAND_HEAD_BYTES);
    return outcome === undefined || outcome.kind === 'no-such-queue' ? { ok: true, value: undefined } : unanswered;
  }
  const nowMs = Math.floor(clock.wallMs());
  const { batch } = page;
  const stored = await Promise.all(
    page.results
      .filter(({ expiresAtMs }) => expiresAtMs > nowMs || batch !== undefined)
      .map(({ key, expiresAtMs, ...given }) => {
        const ttlMs = batch === undefined ? expiresAtMs - nowMs : undefined;
        return storeResult(gateway, queue, key, { ...given, ttlMs, batch }, ResultMode.restored);
      }),
  );
  const isExpired = gateway.topology.isRemoved(queue.id);
  if (!isExpired && stored.some(one => one.ok && !one.value)) {
    return failed({ code: 'unavailable', text: `queue '${queue.name}' has refused results` });
  }
  return stored.find(one => !one.ok) ?? { ok: true, value: undefined };
}
