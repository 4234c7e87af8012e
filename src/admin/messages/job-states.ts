import { ask } from '../../broker/gateway/ask-home.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import {
  CONTENT_TYPE_BYTES_MAX,
  type JobStatePage,
  type JobStatesRequest,
  storeResult,
} from '../../broker/operators/message-status.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { attempt } from '../../lib/attempt.ts';
import type { Clock } from '../../lib/clock.ts';
import {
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
import { failed } from '../../lib/result.ts';
import { RESULT_BYTES_MAX } from '../../message/dropped-result.ts';
import { ResultMode } from '../../message/message-block.ts';
import type { Command } from '../../queue/commands/command-table.ts';
import { REMEMBERED_MAX } from '../../queue/commands/limits.ts';
import { storedEnds, storedMarks } from '../../queue/commands/message-status.ts';
import { type AskingDependencies, leaderAnswer } from './leader-answer.ts';
import { TRIES_MAX } from './stored-piece.ts';

/** What a queue with `x-track` knows about its jobs, in a backup: ends, failed attempts, marks and results. All times are times of day. */

const result = record({
  key: digest,
  expiresAtMs: number('u48'),
  contentType: optional(checked(text(), type => Buffer.byteLength(type) <= CONTENT_TYPE_BYTES_MAX)),
  body: block(RESULT_BYTES_MAX),
});

/** The pages of a backup. The numbers are in its file. */
const PAGES = new Variants({
  ends: [1, { areAttempts: flag, ends: storedEnds }],
  results: [2, { results: list('u16', result, REMEMBERED_MAX) }],
  marks: [3, { marks: storedMarks }],
});
type Page = ValueOf<typeof PAGES>;

/** Reads the pages of a queue. The results come last, because a job has its result before it ends. */
export async function* readJobStates(deps: AskingDependencies, queue: QueueRecord): AsyncGenerator<Result<Uint8Array>> {
  for (const kind of ['ends', 'attempts', 'marks', 'results'] as const) {
    for (let from: number | undefined = 0; from !== undefined;) {
      const request: JobStatesRequest = { kind, from };
      const page: Result<JobStatePage> = await leaderAnswer(deps, 'job-states', queue, request, TRIES_MAX);
      if (!page.ok) {
        // A deleted queue has no job states.
        if (page.error.code !== 'no-queue') yield page;
        return;
      }
      const { ends = [], cancelled = [], results = [], marks, next } = page.value;
      // Release 0.6.0 has no marks, and answers with ends.
      if (kind === 'marks' && marks === undefined) break;
      if (marks?.length) yield bytesOf({ kind: 'marks', marks });
      if (ends.length > 0) yield bytesOf({ kind: 'ends', areAttempts: kind === 'attempts', ends });
      if (cancelled.length > 0) yield bytesOf({ kind: 'ends', areAttempts: false, ends: cancelled });
      const withBytes = results.map(one => ({ ...one, body: Buffer.from(one.body, 'base64') }));
      if (results.length > 0) yield bytesOf({ kind: 'results', results: withBytes });
      from = next;
    }
  }
}

const bytesOf = (page: Page): Result<Uint8Array> => ({ ok: true, value: encoded(PAGES, page) });

/** A command has its length and its queue in addition to the bytes of a page. */
const COMMAND_HEAD_BYTES = 10;

interface StoringDependencies {
  readonly gateway: Pick<ClusterGateway, 'home' | 'settings' | 'aheadMs' | 'topology' | 'version'>;
  readonly clock: Pick<Clock, 'wallMs'>;
}

/** Restores one page. A queue without `x-track` ignores it. */
export async function storeJobStates(
  { gateway, clock }: StoringDependencies,
  queue: QueueRecord,
  bytes: Uint8Array,
): Promise<Result<unknown>> {
  const page = attempt(() => decoded(PAGES, bytes));
  if (page === undefined || !PAGES.isSound(page)) return invalid('the request does not contain valid job states');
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
    const outcome = await ask(home, command, bytes.length + COMMAND_HEAD_BYTES);
    return outcome === undefined || outcome.kind === 'no-such-queue' ? { ok: true, value: undefined } : unanswered;
  }
  const nowMs = Math.floor(clock.wallMs());
  const stored = await Promise.all(
    page.results
      .filter(({ expiresAtMs }) => expiresAtMs > nowMs)
      .map(({ key, expiresAtMs, ...given }) =>
        storeResult(gateway, queue, key, { ...given, ttlMs: expiresAtMs - nowMs }, ResultMode.restored),
      ),
  );
  const isExpired = gateway.topology.isRemoved(queue.id);
  if (!isExpired && stored.some(one => one.ok && !one.value)) {
    return failed({ code: 'unavailable', text: `queue '${queue.name}' has refused results` });
  }
  return stored.find(one => !one.ok) ?? { ok: true, value: undefined };
}
