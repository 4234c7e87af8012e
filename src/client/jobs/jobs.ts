import { randomUUID } from 'node:crypto';
import { DELAY_MAX_MS } from '../../message/delay-header.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import { ID_HEADER, RUN_HEADER } from '../../message/job-key.ts';
import { PROBE_HEADER } from '../../message/note-headers.ts';
import type { MessageState } from '../job-state/message-state.ts';
import { type Link, pathOf } from '../link/link.ts';
import { mayBeUnawaited } from '../link/unawaited.ts';
import type { OnConfirm } from '../publishing/publisher.ts';
import type { Broker } from '../queues/broker.ts';
import { type OnSend, publishAll } from '../queues/publish-all.ts';
import { Queue, WAIT, type WaitOptions } from '../queues/queue.ts';
import type { AsJson } from '../values/arriving-types.ts';
import {
  type Checks,
  callback,
  checked,
  flag,
  milliseconds,
  nonEmptyString,
  noOptions,
  shortString,
} from '../values/checks.ts';
import { closed, invalid, WarrenError } from '../values/errors.ts';
import { JSON_TYPE, PUBLISH, type PublishOptions } from '../values/outgoing.ts';
import { inSpan } from '../values/tracing.ts';
import { type BatchProgress, batchProgress, rulesOfQueues } from './batch.ts';
import { CheckedPublishes } from './checked-publishes.ts';
import type { Job } from './job.ts';
import { jsonOfData, knownData, parsedData } from './job-data.ts';
import { type Declaration, declareJobQueue, type EffectiveArguments } from './job-declaration.ts';
import {
  type JobCounts,
  type JobFilter,
  JobQueueRoutes,
  type ListedJob,
  type PurgeFilter,
  type RetryFilter,
} from './job-queue-routes.ts';
import { addRetryHeaders, attemptsOf, RETRY_RULES, type RetryRules } from './retry-rules.ts';
import { type Schema, validated } from './schema.ts';
import { WORK, Worker, type WorkOptions } from './worker.ts';

/** The options of one job, such as its id and its delay, for `Jobs.publish`. */
export interface JobOptions extends Pick<PublishOptions, 'headers' | 'signal'>, RetryRules {
  /**
   * The job's id, for its state and for deduplication. A job is dropped as a duplicate if one with the same id still waits or runs, or
   * was published less than the queue's `cacheTtlMs` ago (by default a day). Default: a random UUID, which is not remembered for that.
   */
  readonly id?: string;
  /**
   * A name for deduplication that can be used again as soon as its job has ended. A new job is dropped only while another job with the same
   * key is waiting, delayed or running. Each job gets an id of its own, and handlers find the key in `job.key`. A job cannot have both a `key` and an `id`.
   */
  readonly key?: string;
  /**
   * If true, a job with a `key` is never dropped. It replaces the waiting or delayed job with that key, or starts when the running one has
   * ended, so the newest data always runs. Default: false.
   */
  readonly keepLast?: boolean;
  /** The kind of job, which handlers find in `job.name`, and which operators see and search. */
  readonly name?: string;
  /** The delay in milliseconds until the job can run, at most a year. A negative value counts as 0. Default: no delay. */
  readonly delayMs?: number;
  /**
   * The job's group, such as a customer's id. The jobs of a group run in order, by default one at a time. The queue needs the option
   * `groupHeader`.
   */
  readonly group?: string;
  /** The job's priority, from 0 to 255; jobs with a higher one run first. The queue needs the option `maxPriority`. */
  readonly priority?: number;
}

/** The times at which `Jobs.schedule` publishes a recurring job. Set either `cron` or `every`. */
export interface ScheduleOptions {
  /** The times at which the job is published, as a cron expression, such as `0 3 * * *`. */
  readonly cron?: string;
  /** The interval at which the job is published, such as `30s`, `10m`, `1h` or `7d`. */
  readonly every?: string;
  /** The time zone of `cron`, such as `Europe/Berlin`. Default: UTC. */
  readonly zone?: string;
  /** The scheduled jobs to publish late if the cluster was down at their times: `none`, only the `last` one, or `all`. Default: `last`. */
  readonly missed?: 'none' | 'last' | 'all';
  /**
   * The key of all jobs of the schedule, which prevents overlaps: a job is skipped while the previous one is waiting or running. By
   * default, none is skipped. Each job has an id of its own.
   */
  readonly id?: string;
  /** The name of the schedule's jobs, which handlers find in `job.name`. */
  readonly name?: string;
}

/** A schedule, as `Jobs.schedules` returns it. */
export interface ListedSchedule<Data = unknown> {
  /** The name that `Jobs.schedule` was given. */
  readonly name: string;
  /** The options that `Jobs.schedule` was given. */
  readonly times: ScheduleOptions;
  /** The data of its jobs. It is undefined if it is not JSON, or does not match the schema. */
  readonly data: Data | undefined;
  /** When its next job is published. It is undefined if the schedule is paused, or has no further time. */
  readonly nextAt: Date | undefined;
  /** Whether an operator, a restore or an import has paused the schedule. */
  readonly isPaused: boolean;
}

const { group, priority, headers, signal } = PUBLISH;
const anyDelay = milliseconds(DELAY_MAX_MS, Number.MIN_SAFE_INTEGER);
export const JOB: Checks<JobOptions> = {
  id: nonEmptyString,
  key: nonEmptyString,
  keepLast: flag,
  name: shortString,
  delayMs: (name, value) => Math.max(0, anyDelay(name, value)),
  group,
  priority,
  headers,
  signal,
  ...RETRY_RULES,
};
const WORK_FAILED = { concurrency: WORK.concurrency, timeoutMs: WORK.timeoutMs };
const SCHEDULE: Checks<Record<keyof ScheduleOptions, string>> = {
  cron: shortString,
  every: shortString,
  zone: shortString,
  missed: shortString,
  id: nonEmptyString,
  name: shortString,
};

/** A reference to a published job, with which you can await, inspect or cancel it. Any process can get one with `Jobs.job(id)`. */
export class JobHandle<Result = unknown> {
  /** The job's id: the id that the publisher has chosen, or a UUID. For `Jobs.job`, the id or key that it was given. */
  readonly id: string;
  /** True if `publish` has dropped the job as a duplicate; the handle then refers to the earlier job with the id or key. */
  readonly isDuplicate: boolean;
  readonly #queue: Queue;
  readonly #link: Link;

  constructor(link: Link, queue: Queue, id: string, isDuplicate = false) {
    this.#link = link;
    this.isDuplicate = isDuplicate;
    this.#queue = queue;
    this.id = id;
  }

  /**
   * Waits until the job is done, and returns its handler's return value. Rejects with `NO_RESULT` if the job has failed with no retry left,
   * was cancelled or is unknown, or if the return value could not be stored.
   */
  async result(options?: WaitOptions): Promise<AsJson<Result>> {
    return (await this.#queue.result(this.id, checked<WaitOptions>('result', options, WAIT))) as AsJson<Result>;
  }

  /** Returns the current state of the job. */
  status(...none: []): Promise<MessageState> {
    return this.#queue.status(this.id, ...none);
  }

  /** Yields the job's current state, and then each change until the job has ended: `for await (const state of job.watch())`. */
  watch(options?: WaitOptions): AsyncGenerator<MessageState, void, undefined> {
    return this.#queue.watch(this.id, checked<WaitOptions>('watch', options, WAIT));
  }

  /** Returns how far the job's batch has come. It is undefined until the job has published all parts of one (`Job.batch`). */
  async batch(...none: []): Promise<BatchProgress | undefined> {
    noOptions('batch', none);
    return batchProgress(this.#link, this.#queue.name, this.id);
  }

  /**
   * Cancels the job, and returns its new state. No further attempt starts, and the `signal` of a running attempt is aborted. The parts and
   * the final job of its batch are cancelled, too, even if the job itself is done.
   */
  cancel(...none: []): Promise<MessageState> {
    return this.#queue.cancel(this.id, ...none);
  }
}

/**
 * A job queue, as `Warren.jobs` returns it. `publish` takes data of the type `Input`, which differs from `Data` only if a schema transforms the
 * data. Handlers get `Handled`, which is the schema's output, or else `Data` as it arrives in JSON. They return `Result`.
 */
export class Jobs<Data = unknown, Result = unknown, Input = Data, Handled = AsJson<Data>> {
  /** The queue that stores the jobs. Use it to bind the queue to an exchange. */
  readonly queue: Queue;
  /** The dead-letter queue `NAME.failed`. Use it to purge the failed jobs. */
  readonly failed: Queue;
  /** The queue for the handles from `publish`, whose ids must not be taken as keys. */
  readonly #byIdOnly: Queue;
  readonly #routes: JobQueueRoutes<Handled>;
  readonly #broker: Broker;
  readonly #arguments: EffectiveArguments;
  readonly #workerWarning: string | undefined;
  readonly #schema: Schema<unknown, Handled> | undefined;
  readonly #checked: CheckedPublishes;
  /** Set while the queue's settings are read again. Further publishes wait for it, and so keep their order. */
  #reading: Promise<void> | undefined;

  constructor(broker: Broker, name: string, declared: Declaration, schema: Schema<unknown, Handled> | undefined) {
    this.queue = new Queue(broker, name);
    this.failed = new Queue(broker, failedQueueOf(name));
    this.#byIdOnly = new Queue(broker, name, { ask: question => broker.questions.ask({ ...question, onlyId: true }) });
    this.#routes = new JobQueueRoutes(broker.link, name, schema);
    this.#broker = broker;
    this.#arguments = declared.effective;
    this.#workerWarning = declared.workerWarning;
    this.#schema = schema;
    this.#checked = new CheckedPublishes(broker.link, name);
    rulesOfQueues.set(this, {
      schema,
      untilNextStream: () => broker.untilNextStream(),
      readArguments: async isFresh => {
        if (isFresh) this.#reading ??= this.#readArguments();
        await this.#reading;
        return this.#arguments;
      },
    });
  }

  /**
   * Publishes a job, whose data is sent as JSON. Resolves with its handle when a majority of the queue's replicas has it on disk. If the
   * job is a duplicate, the handle refers to the earlier job.
   */
  publish(data: Input, options?: JobOptions): Promise<JobHandle<Result>> {
    return mayBeUnawaited('publish', this.#publish(data, options), this.#broker.link.notices);
  }

  /**
   * Publishes a job for each item of an array or a generator, in their order and in constant memory. `optionsOf` returns the options of
   * each job. Resolves with the number of items, duplicates included, when all are stored. After an error, no further item is read, and
   * the jobs that were sent stay; give them ids, so that you can repeat the call.
   */
  publishAll(
    items: Iterable<Input> | AsyncIterable<Input>,
    optionsOf?: (data: Input, index: number) => JobOptions | undefined,
  ): Promise<number> {
    const all = async (): Promise<number> => {
      if (optionsOf !== undefined) callback('optionsOf', optionsOf);
      return publishAll(items, (data, index, onSend) => this.#publish(data, optionsOf?.(data, index), onSend));
    };
    return mayBeUnawaited('publishAll', all(), this.#broker.link.notices);
  }

  #publish(data: Input, options?: JobOptions, onSend?: OnSend): Promise<JobHandle<Result>> {
    try {
      const given = checked<JobOptions>('publish', options, JOB);
      const body = jsonOfData(data);
      // Another program may have raised the queue's limit since this one has declared it.
      if ((given.attempts ?? 0) > attemptsOf(this.#arguments)) this.#reading ??= this.#readArguments();
      if (this.#reading === undefined) return this.#send(body, given, onSend);
      const copy = { ...given, headers: { ...given.headers } };
      return this.#broker.beforeClose(this.#reading.then(() => this.#send(body, copy, onSend)));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async #readArguments(): Promise<void> {
    // A declaration would create a deleted queue without its options. If it is deleted, or no node responds, the known limit decides.
    const declared = await this.queue
      .count()
      .then(() => declareJobQueue(this.#broker.link, this.queue.name, {}))
      .catch(() => undefined);
    Object.assign(this.#arguments, declared?.effective);
    this.#reading = undefined;
  }

  async #send(body: string, given: JobOptions, onSend: OnSend | undefined): Promise<JobHandle<Result>> {
    const { key, keepLast, id = key ?? randomUUID(), name: type, delayMs, group, priority, signal } = given;
    const isKeyed = key !== undefined;
    if (isKeyed && given.id !== undefined) throw invalid('a job has either an id or a key');
    if (keepLast && !isKeyed) throw invalid("'keepLast' needs a 'key'");
    const headers = this.#headersOf(given);
    const { name } = this.queue;
    let isDuplicate = false;
    let jobId = id;
    const onConfirm: OnConfirm = outcome => {
      isDuplicate = outcome.reason !== '';
      // The node gives a job with a key its id.
      jobId = outcome.jobId || id;
    };
    const timestamp = new Date();
    const all = { messageId: id, type, timestamp, headers, contentType: JSON_TYPE, delayMs, group, priority, signal };
    const isNamed = isKeyed || given.id !== undefined;
    const idKind = keepLast ? 'last' : isKeyed ? 'key' : isNamed ? undefined : 'generated';
    const send = (): Promise<void> => {
      const confirm = this.#broker.publish(
        '',
        name,
        body,
        all as PublishOptions,
        isNamed ? onConfirm : undefined,
        idKind,
      );
      onSend?.(confirm);
      return confirm;
    };
    const { otel } = this.#broker;
    const traced = otel ? () => inSpan(otel, 'send', { queue: this.queue.name, id, headers }, send) : send;
    if (this.#schema === undefined) await traced();
    else {
      const group = headers[this.#arguments['x-group-header'] ?? '']?.toString?.();
      const check = validated(this.#schema, parsedData(body));
      await this.#broker.beforeClose(this.#checked.publish({ check, group, signal, send: traced }));
    }
    // Only a node of 1.1.0 drops such a job.
    if (keepLast && isDuplicate)
      throw new WarrenError(
        'NOT_IMPLEMENTED',
        "the job is not stored: its key is taken, and 'keepLast' needs a finished upgrade of the cluster to 2.0",
      );
    return new JobHandle(this.#broker.link, this.#byIdOnly, jobId, isDuplicate);
  }

  /** Returns the handle of a job that was published earlier, by its id. A key stands for the last job with it at the time of each call. It does not check that the job exists. */
  job(id: string, ...none: []): JobHandle<Result> {
    noOptions('job', none);
    return new JobHandle(this.#broker.link, this.queue, nonEmptyString('id', id));
  }

  /**
   * Starts a worker that calls the handler for each job. If the handler returns, the job is done, and the return value is its result. If
   * the handler throws, the job is retried.
   */
  work(handler: (data: Handled, job: Job) => Result | PromiseLike<Result>, options?: WorkOptions<Handled>): Worker {
    callback('the handler', handler);
    if (this.#broker.link.isClosed) throw closed();
    if (this.#workerWarning) this.#broker.link.notices.warn(this.#workerWarning);
    return new Worker(this.#broker, this.queue.name, (data, job) => handler(data as Handled, job), {
      ...checked<WorkOptions>('work', options, WORK),
      arguments: this.#arguments,
      schema: this.#schema,
      takesDeadLetters: false,
    });
  }

  /**
   * Starts a worker for the dead-letter queue. The worker calls the handler at least once for each job that has finally failed, including
   * jobs whose workers have crashed. When the handler returns, the failed job is deleted. If the handler throws, it is called again a
   * minute later. `data` is undefined if the job's data is not JSON, or does not match the schema.
   */
  workFailed(
    handler: (data: Handled | undefined, job: Job & { readonly reason: string }) => unknown,
    options?: { readonly concurrency?: number; readonly timeoutMs?: number },
  ): Worker {
    callback('the handler', handler);
    if (this.#broker.link.isClosed) throw closed();
    if (this.#arguments['x-on-failure'] === 'hold')
      this.#broker.link.notices.warn(
        `queue '${this.queue.name}': workFailed does not get the failed jobs of groups, which are on hold`,
      );
    const handle = (data: unknown, job: Job): unknown => {
      const { 'x-failure-reason': given, 'x-last-death-reason': cause } = job.headers;
      return handler(data as Handled | undefined, Object.assign(job, { reason: String(given ?? cause ?? '') }));
    };
    return new Worker(this.#broker, this.failed.name, handle, {
      ...checked<Pick<WorkOptions, keyof typeof WORK_FAILED>>('workFailed', options, WORK_FAILED),
      arguments: this.#arguments,
      schema: this.#schema,
      takesDeadLetters: true,
    });
  }

  /** Returns the numbers of jobs by state, and whether the queue is paused. The call does not get slower as the queue grows. */
  counts(...none: []): Promise<JobCounts> {
    return this.#routes.counts(none);
  }

  /**
   * Yields jobs with their data: the unfinished jobs, then the failed jobs, then the jobs that are done, each group oldest first. Jobs that
   * are done are listed only if the queue has the setting `keepDone`, or another history. A job whose state changes during the
   * listing can be missed or seen twice.
   */
  list(filter?: JobFilter): AsyncIterable<ListedJob<Handled>> {
    return this.#routes.list(filter);
  }

  /**
   * Retries jobs now: either the failed jobs, or the jobs that wait for a retry delay. Returns the number of retried jobs. A failed job
   * starts again with its full number of attempts.
   */
  retry(filter: RetryFilter): Promise<number> {
    return mayBeUnawaited('retry', this.#routes.retry(filter), this.#broker.link.notices);
  }

  /** Deletes the jobs that are in one state at this moment, and returns their number. */
  purge(filter: PurgeFilter): Promise<number> {
    return mayBeUnawaited('purge', this.#routes.purge(filter), this.#broker.link.notices);
  }

  /** Stops the deliveries to all workers of the queue until `resume`. Running jobs go on, and the queue still accepts new ones. */
  pause(...none: []): Promise<void> {
    return mayBeUnawaited('pause', this.#routes.pause(true, none), this.#broker.link.notices);
  }

  /** Resumes the deliveries of a paused queue, even if an operator has paused it. */
  resume(...none: []): Promise<void> {
    return mayBeUnawaited('resume', this.#routes.pause(false, none), this.#broker.link.notices);
  }

  /**
   * Creates or updates a named schedule, by which the cluster publishes a job with this data repeatedly until `unschedule`. It is safe to
   * call at each start of your program; a schedule that an operator has paused stays paused.
   */
  schedule(name: string, times: ScheduleOptions, data: Input, ...none: []): Promise<void> {
    return mayBeUnawaited('schedule', this.#schedule(name, times, data, none), this.#broker.link.notices);
  }

  async #schedule(name: string, times: ScheduleOptions, data: Input, none: []): Promise<void> {
    noOptions('the job of a schedule', none);
    const { link } = this.#broker;
    const path = this.#schedulePath(name);
    const { id, name: type, ...when } = checked('schedule', times, SCHEDULE) as ScheduleOptions;
    if (when.zone !== undefined && when.cron === undefined) throw invalid('zone has no effect without cron');
    const value = {
      ...when,
      ...(id && { 'id-header': RUN_HEADER }),
      body: jsonOfData(data),
      properties: {
        content_type: JSON_TYPE,
        ...(type && { type }),
        ...(id && { message_id: id, headers: this.#headersOf({ id }) }),
      },
    };
    if (this.#schema) await validated(this.#schema, parsedData(value.body));
    const { warnings } = await link.api('PUT', path, { value });
    for (const warning of warnings) link.notices.warn(`schedule '${this.queue.name}/${name}': ${warning}`);
  }

  /** Returns the schedules of this queue, in the order of their names. */
  async schedules(...none: []): Promise<ListedSchedule<Handled>[]> {
    noOptions('schedules', none);
    const { link } = this.#broker;
    const all = await link.api('GET', pathOf('warren/job-queues/:vhost/:queue/schedules', link.vhost, this.queue.name));
    return Array.fromAsync(all, async ({ name, cron, every, zone, missed, id, job_name, body, next_at, paused }) => ({
      name,
      times: Object.fromEntries(
        Object.entries({ cron, every, zone, missed, id, name: job_name }).filter(([, value]) => value !== undefined),
      ),
      data: await knownData(body, this.#schema),
      nextAt: next_at === undefined ? undefined : new Date(next_at),
      isPaused: paused,
    }));
  }

  /** Deletes the schedule with this name, if it exists. */
  unschedule(name: string, ...none: []): Promise<void> {
    const { link } = this.#broker;
    const unschedule = async (): Promise<void> => {
      noOptions('unschedule', none);
      await link.api('DELETE', this.#schedulePath(name));
    };
    return mayBeUnawaited('unschedule', unschedule(), link.notices);
  }

  #schedulePath(name: string) {
    const route = 'warren/job-queues/:vhost/:queue/schedules/:name';
    return pathOf(route, this.#broker.link.vhost, this.queue.name, nonEmptyString('name', name));
  }

  #headersOf(options: JobOptions) {
    const { id, key, group, priority, attempts, headers: given } = options;
    const { 'x-deduplication-header': idHeader = ID_HEADER, 'x-group-header': groupHeader } = this.#arguments;
    const { 'x-max-priority': maxPriority, 'x-queue-type': type } = this.#arguments;
    const headers = { ...given };
    // A handler may pass on its own headers. With the header of a probe, the new job would never reach its last attempt.
    if (headers[PROBE_HEADER] === true) delete headers[PROBE_HEADER];
    addRetryHeaders(headers, options);
    if (attempts !== undefined) this.#checkAttempts(attempts);
    // Until an upgrade from 1.1.0 is finished, the key stays the job's id, and only this header differs.
    if (key !== undefined) headers[RUN_HEADER] = randomUUID();
    if (id !== undefined) headers[ID_HEADER] = id;
    if (id !== undefined && idHeader !== 'message-id') headers[idHeader] = id;
    if (group !== undefined && groupHeader !== undefined) headers[groupHeader] = group;
    else if (group !== undefined) this.#refuse('group', 'groupHeader');
    if (priority && !maxPriority && type !== 'quorum') this.#refuse('priority', 'maxPriority');
    return headers;
  }

  #checkAttempts(attempts: number): void {
    const [name, allowed] = [this.queue.name, attemptsOf(this.#arguments)];
    if (attempts > allowed)
      throw invalid(`a job asks for ${attempts} attempts, but queue '${name}' allows only ${allowed}`);
  }

  #refuse(option: string, needed: string): never {
    throw invalid(`${option} has no effect, because queue '${this.queue.name}' was created without ${needed}`);
  }
}
