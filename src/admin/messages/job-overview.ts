/** Counts and lists the jobs of a job queue for applications. The jobs come from the queue, its dead-letter queue and its history. */

import type { SessionAccess } from '../../broker/access/session-access.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { JOB_ID } from '../../broker/operators/message-search.ts';
import type { QueueSummary } from '../../broker/operators/queue-summary.ts';
import { isOnHold } from '../../broker/operators/queued-jobs.ts';
import { type QueuedMessageRow, queuedStateOf } from '../../broker/operators/queued-message.ts';
import type { Result } from '../../broker/port/broker.ts';
import { type BrokerError, invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { JobCounts, ListedState } from '../../http-api/job-queues.ts';
import {
  isKindOfDelayed,
  isUnfinished,
  JOB_STATE_OF_MESSAGE,
  type JobStateName,
  jobStateNamed,
  QUEUED_STATES,
  type QueuedState,
  type StateFilter,
} from '../../http-api/job-states.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import { failureReasonIn, lastDeathReason } from '../../message/first-life.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { ownRetriesOf } from '../../message/own-retries.ts';
import { type BasicProperties, decodeProperties, trackedIdOf } from '../../message/properties.ts';
import { isLiving } from '../../queue/rules/remembering/tracking.ts';
import { unfitForJobs } from '../parameters/job-queues.ts';
import { countJobs, lengthOf } from './job-counts.ts';
import type { KeptMessages } from './kept-messages.ts';
import type { QueueStatus } from './message-states.ts';
import { BROWSED_BODY_BYTES_MAX, type Messages } from './messages.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';
import { bodyBytesOf, parseMessagePosition, positionText } from './queued-message.ts';
import { STATE_NAMES, statesNamed } from './state-names.ts';
import type { StateReads } from './state-reads.ts';

/** The limits of one page of jobs. The page ends after `PAGE_JOBS_MAX` jobs, or as soon as its bodies add up to `PAGE_BYTES_MAX`. */
const PAGE_JOBS_MAX = 100;
const PAGE_BYTES_MAX = 1024 * 1024;

/** Where jobs are: in the queue, in its dead-letter queue, or in its history. The names are part of a cursor. */
const SOURCES = ['unfinished', 'failed', 'done'] as const;
type Source = (typeof SOURCES)[number];

/** Failed jobs are still in a queue with groups if they are on hold. */
function sourcesOf(state: JobStateName, hasGroups: boolean): readonly Source[] {
  if (isUnfinished(state) || isKindOfDelayed(state)) return ['unfinished'];
  if (state !== 'failed') return ['done'];
  return hasGroups ? ['unfinished', 'failed'] : ['failed'];
}

const queuedStateFor = (state: JobStateName): QueuedState | undefined =>
  QUEUED_STATES.find(name => JOB_STATE_OF_MESSAGE[name] === state);

export interface ListRequest {
  readonly state: StateFilter | undefined;
  readonly id: string | undefined;
  /** The cursor `next` of the previous page. It says whether unfinished, failed or done jobs come next, and from which position. */
  readonly after: string | undefined;
}

export interface JobRow {
  /** The value of `after` with which a list continues behind this job. */
  readonly cursor: string;
  readonly id: string | undefined;
  readonly properties: BasicProperties;
  /** The job's body. Undefined if it is too large for a list. */
  readonly body: Uint8Array | undefined;
  readonly state: ListedState;
  readonly attempts: number;
  readonly reason: string | undefined;
}

interface Found {
  readonly rows: readonly QueuedMessageRow[];
  readonly next: string | undefined;
}

const NONE: Result<Found> = succeeded({ rows: [], next: undefined });

export interface JobOverviewDependencies extends AskingDependencies {
  readonly gateway: Pick<ClusterGateway, 'topology' | 'settings'>;
  readonly messages: Pick<Messages, 'findIn' | 'one'>;
  readonly kept: Pick<KeptMessages, 'find'>;
  readonly states: Pick<StateReads, 'read' | 'jobIdOf'>;
}

export class JobOverview {
  readonly #deps: JobOverviewDependencies;

  constructor(deps: JobOverviewDependencies) {
    this.#deps = deps;
  }

  /** Returns the number of jobs in each state, without reading messages. A job on its way to the dead-letter queue is not counted. */
  async counts(queue: QueueRecord): Promise<Result<JobCounts>> {
    const summaryOf = (one: QueueRecord) => queryLeader(this.#deps, 'queue-mark', one, { countsDone: one === queue });
    const letters = this.#queueOf('failed', queue);
    const [own, dead] = await Promise.all([summaryOf(queue), letters && summaryOf(letters)]);
    if (!own.ok) return own;
    if (dead?.ok === false) return dead;
    const countsIn = ({ ready, unacked, delayed, onHold }: QueueSummary) => ({
      ready,
      unacked,
      resting: delayed,
      onHold,
    });
    const jobs = countJobs(countsIn(own.value), dead ? lengthOf(countsIn(dead.value)) : 0);
    const { waiting, delayed, running } = jobs;
    const { done, isPaused: paused } = own.value;
    return succeeded({
      waiting,
      delayed,
      running,
      failed: jobs.failed,
      ...(done !== undefined && { done }),
      paused,
    });
  }

  /** Returns one page of jobs. All jobs of a page have the same source: the queue, its dead-letter queue, or its history. */
  async list(
    access: SessionAccess,
    queue: QueueRecord,
    request: ListRequest,
  ): Promise<Result<{ readonly jobs: readonly JobRow[]; readonly next: string | undefined }>> {
    const state = request.state && jobStateNamed(request.state);
    const sources = this.#sourcesOf(queue, state);
    const names = sources.map(source => (source === 'failed' ? failedQueueOf(queue.name) : queue.name));
    const refused = names.map(name => this.#refusalOf(access, queue.vhost, name)).find(error => error !== undefined);
    if (refused !== undefined) return failed(refused);
    const [named, position = ''] = request.after?.split(':') ?? [sources[0]];
    const source = sources.find(one => one === named);
    if (source === undefined || (position !== '' && parseMessagePosition(position) === undefined))
      return invalid(`after is '${request.after}', which is not a 'next' value`);

    const id =
      request.id === undefined
        ? undefined
        : await this.#deps.states.jobIdOf(access, queue.vhost, queue.name, request.id);
    if (id?.ok === false) return id;
    const found = await this.#find(access, queue, source, position, state, id?.value);
    if (!found.ok) return found;
    const page = await this.#withWholeBodies(this.#queueOf(source, queue), found.value);
    if (!page.ok) return page;
    const { rows, next } = page.value;
    const jobs: JobRow[] = [];
    for (const job of await Promise.all(rows.map(row => this.#jobOf(access, queue, source, row)))) {
      if (!job.ok) return job;
      jobs.push(job.value);
    }
    return succeeded({ jobs, next: next === undefined ? sources[sources.indexOf(source) + 1] : `${source}:${next}` });
  }

  /**
   * Returns an error if the user may not list this queue: the user lacks the read permission, or this kind of queue cannot hold jobs. The
   * second check keeps another connection's exclusive queue private.
   */
  #refusalOf(access: SessionAccess, vhost: string, name: string): BrokerError | undefined {
    const queue = this.#deps.gateway.topology.queue(vhost, name);
    return access.queue('read', name) ?? (queue && unfitForJobs(queue));
  }

  #sourcesOf(queue: QueueRecord, state: JobStateName | undefined): readonly Source[] {
    if (state !== undefined) return sourcesOf(state, this.#deps.gateway.settings.of(queue).groupHeader !== undefined);
    return SOURCES.filter(source => this.#queueOf(source, queue) !== undefined);
  }

  #queueOf(source: Source, queue: QueueRecord): QueueRecord | undefined {
    const { topology, settings } = this.#deps.gateway;
    if (source === 'unfinished') return queue;
    return source === 'done' ? settings.historyOf(queue) : topology.queue(queue.vhost, failedQueueOf(queue.name));
  }

  async #find(
    access: SessionAccess,
    queue: QueueRecord,
    source: Source,
    position: string,
    state: JobStateName | undefined,
    id: string | undefined,
  ): Promise<Result<Found>> {
    const record = this.#queueOf(source, queue);
    if (record === undefined && source === 'failed') return NONE;
    // The state of a job says whether it is in the queue, and where it is in the history. A dead letter can outlast the state.
    const isTracked = id !== undefined && source !== 'failed' && record !== undefined;
    const known = await this.#statusOf(access, queue, isTracked ? id : undefined, source === 'done');
    if (!known.ok) return known;
    const status = known.value;
    if (isTracked && (status === undefined || isLiving(status) === (source === 'done'))) return NONE;
    const where = id === undefined ? {} : { [JOB_ID]: status?.id ?? id };
    const from = parseMessagePosition(position);
    const wanted = { count: PAGE_JOBS_MAX, bodyBytesMax: BROWSED_BODY_BYTES_MAX };
    if (source === 'done') {
      const request = { vhost: queue.vhost, queue: queue.name, from: from?.position, ...wanted };
      const offsets = status?.offset === undefined ? undefined : [{ first: status.offset, end: status.offset + 1 }];
      const page = await this.#deps.kept.find(request, { where, offsets, states: statesNamed(state ?? 'done') });
      return page.ok ? succeeded({ rows: page.value.rows, next: page.value.next?.toString() }) : page;
    }
    const queued = state && source === 'unfinished' ? queuedStateFor(state) : undefined;
    const search = {
      where,
      jobState: source === 'unfinished' && state !== 'waiting' && state !== 'running' ? state : undefined,
    };
    const request = { from, fromId: status?.id, state: queued, ...wanted, ...(isTracked && { count: 1 }) };
    const page = await this.#deps.messages.findIn(record!, request, search);
    if (!page.ok) return page;
    const { rows, next } = page.value;
    return succeeded({ rows, next: next && !(isTracked && rows.length > 0) ? positionText(next) : undefined });
  }

  /** Reads the whole body of each found message, because a search returns only the beginning of a large body. */
  async #withWholeBodies(source: QueueRecord | undefined, { rows: found, next }: Found): Promise<Result<Found>> {
    const rows: QueuedMessageRow[] = [];
    let bytes = 0;
    for (const row of found) {
      if (bytes >= PAGE_BYTES_MAX) return succeeded({ rows, next: positionText(row) });
      const isCut = row.block.length < row.length && bodyBytesOf(row) <= BROWSED_BODY_BYTES_MAX;
      const whole = isCut && source ? await this.#deps.messages.one(source, row) : succeeded(row);
      if (!whole.ok) return whole;
      // The message has left the queue since the search found it.
      if (whole.value === undefined) continue;
      rows.push({ ...row, block: whole.value.block });
      bytes += whole.value.block.length;
    }
    return succeeded({ rows, next });
  }

  async #jobOf(
    access: SessionAccess,
    queue: QueueRecord,
    source: Source,
    row: QueuedMessageRow,
  ): Promise<Result<JobRow>> {
    const block = decodeMessageBlock(row.block);
    const [id, properties] = [trackedIdOf(block.properties), decodeProperties(block.properties) ?? {}];
    const cursor = `${source}:${positionText({ priority: row.priority, position: row.position + 1 })}`;
    const job = { cursor, id, properties, body: row.block.length < row.length ? undefined : block.body };
    if (source === 'done') {
      const { state = 'done', attempts = 1 } = row.status ?? {};
      return succeeded({ ...job, state: (STATE_NAMES[state] ?? state) as ListedState, attempts, reason: undefined });
    }
    // Look up the job's status if the row cannot tell the number of attempts. `row.returns` also counts requeues without a failure, and
    // starts again from 0 in the dead-letter queue.
    const known = await this.#statusOf(access, queue, source === 'failed' || row.returns > 0 ? id : undefined);
    if (!known.ok) return known;
    const status = known.value;
    if (isOnHold(row))
      return succeeded({
        ...job,
        state: 'failed',
        attempts: status?.attempts ?? row.returns,
        reason: row.failure?.reason,
      });
    if (source === 'unfinished') {
      const state = JOB_STATE_OF_MESSAGE[queuedStateOf(row)];
      const attempts = status?.state === state ? status.attempts : row.returns + Number(state === 'running');
      return succeeded({ ...job, state, attempts, reason: row.failure?.reason || undefined });
    }
    const cause = lastDeathReason(properties.headers);
    const { attempts: own } = ownRetriesOf(properties.headers);
    const { deliveryLimit } = this.#deps.gateway.settings.of(queue);
    const allowed = deliveryLimit === undefined ? (own ?? 1) : Math.min(deliveryLimit + 1, own ?? deliveryLimit + 1);
    const least = cause === 'delivery_limit' ? allowed : Number(cause === 'rejected');
    const attempts = status !== undefined && status.state === cause ? status.attempts : least;
    return succeeded({ ...job, state: 'failed', attempts, reason: failureReasonIn(properties.headers) ?? cause });
  }

  async #statusOf(
    access: SessionAccess,
    { vhost, name }: QueueRecord,
    id: string | undefined,
    withAttempts = false,
  ): Promise<Result<QueueStatus | undefined>> {
    if (id === undefined || access.queue('read', name) !== undefined) return succeeded(undefined);
    const states = await this.#deps.states.read(access, { vhost, queue: name, id, withAttempts, withoutResult: true });
    return states.ok ? succeeded(states.value.found[0]) : states;
  }
}
