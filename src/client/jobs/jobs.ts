import { randomUUID } from 'node:crypto';
import { RUN_HEADER } from '../../message/job-way.ts';
import type { MessageState } from '../job-state/message-state.ts';
import { pathOf } from '../link/link.ts';
import type { Broker } from '../queues/broker.ts';
import { Queue, WAIT, type WaitOptions } from '../queues/queue.ts';
import { bytesIn, jsonOf } from '../values/bodies.ts';
import { type Checks, callback, checked, nonEmptyText, shortText } from '../values/checks.ts';
import { closed, invalid } from '../values/errors.ts';
import { JSON_TYPE, PUBLISH, type PublishOptions } from '../values/outgoing.ts';
import { inSpan } from '../values/tracing.ts';
import { CheckedPublishes } from './checked-publishes.ts';
import { ID_HEADER, type Job } from './job.ts';
import type { Declaration, EffectiveArguments } from './job-declaration.ts';
import { type Schema, validated } from './schema.ts';
import { WORK, Worker, type WorkOptions } from './worker.ts';

/** The options of one job, such as its id and its delay, for `Jobs.publish`. */
export interface JobOptions extends Pick<PublishOptions, 'delayMs' | 'headers' | 'signal'> {
  /**
   * The job's id, for its state and for deduplication. A job is dropped as a duplicate if one with the same id is still waiting, or was
   * published less than the queue's `cacheTtlMs` ago (by default a day). Default: a random UUID.
   */
  readonly id?: string;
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
   * A fixed id for all jobs of the schedule, which prevents overlaps: a job is skipped while the previous one is waiting or running. By
   * default, each job has its own id, and none is skipped.
   */
  readonly id?: string;
}

const { delayMs, group, priority, headers, signal } = PUBLISH;
const JOB: Checks<JobOptions> = { id: nonEmptyText, delayMs, group, priority, headers, signal };
const SCHEDULE: Checks<Record<keyof ScheduleOptions, string>> = {
  cron: shortText,
  every: shortText,
  zone: shortText,
  missed: shortText,
  id: nonEmptyText,
};

/** A reference to a published job, with which you can await, inspect or cancel it. Any process can get one with `Jobs.job(id)`. */
export class JobHandle<Result = unknown> {
  /** The job's id: the one that the publisher has chosen, or a random UUID. */
  readonly id: string;
  /**
   * True if `publish` has dropped the job as a duplicate; the handle then refers to the earlier job with the same id. It is always false
   * with nodes before 0.8.0.
   */
  readonly isDuplicate: boolean;
  readonly #queue: Queue;

  constructor(queue: Queue, id: string, isDuplicate = false) {
    this.isDuplicate = isDuplicate;
    this.#queue = queue;
    this.id = id;
  }

  /**
   * Waits until the job is done, and returns its handler's return value. Rejects with `NO_RESULT` if the job has failed with no retry left,
   * was cancelled, or is unknown.
   */
  async result(options?: WaitOptions): Promise<Result> {
    return (await this.#queue.result(this.id, checked<WaitOptions>('result', options, WAIT))) as Result;
  }

  /** Returns the current state of the job. */
  status(): Promise<MessageState> {
    return this.#queue.status(this.id);
  }

  /** Yields the job's current state, and then each change until the job has ended: `for await (const state of job.watch())`. */
  watch(options?: WaitOptions): AsyncGenerator<MessageState, void, undefined> {
    return this.#queue.watch(this.id, checked<WaitOptions>('watch', options, WAIT));
  }

  /** Cancels the job, and returns its new state. No further attempt starts, and the `signal` of a running attempt is aborted. */
  cancel(): Promise<MessageState> {
    return this.#queue.cancel(this.id);
  }
}

/**
 * A job queue, as `Warren.jobs` returns it. `publish` takes data of the type `Input`; handlers get `Data`, and return `Result`. `Input`
 * differs from `Data` only if a schema transforms the data.
 */
export class Jobs<Data = unknown, Result = unknown, Input = Data> {
  /** The queue that stores the jobs. Use it to count or purge the jobs, or to bind the queue to an exchange. */
  readonly queue: Queue;
  readonly #broker: Broker;
  readonly #arguments: EffectiveArguments;
  readonly #workerWarning: string | undefined;
  readonly #schema: Schema<unknown, Data> | undefined;
  readonly #checked: CheckedPublishes;

  constructor(broker: Broker, name: string, declared: Declaration, schema: Schema<unknown, Data> | undefined) {
    this.queue = new Queue(broker, name);
    this.#broker = broker;
    this.#arguments = declared.effective;
    this.#workerWarning = declared.workerWarning;
    this.#schema = schema;
    this.#checked = new CheckedPublishes(broker.link, name);
  }

  /**
   * Publishes a job, whose data is sent as JSON. Resolves with its handle when a majority of the queue's replicas has it on disk. If the
   * job is a duplicate, the handle refers to the earlier job.
   */
  async publish(data: Input, options?: JobOptions): Promise<JobHandle<Result>> {
    const given = checked<JobOptions>('publish', options, JOB);
    const { id = randomUUID(), ...others } = given;
    const body = this.#jsonOf(data);
    const headers = this.#headersOf(given);
    const { name } = this.queue;
    let isDuplicate = false;
    const onDuplicate = (isLate: boolean): void => {
      isDuplicate = true;
      if (isLate)
        this.#broker.link.notices.warn(
          `queue '${name}' has not stored job '${id}': an earlier job with this id still waits`,
        );
    };
    const all = Object.assign(others, { messageId: id, headers, contentType: JSON_TYPE });
    const send = (): Promise<void> =>
      this.#broker.publish('', name, body, all, given.id === undefined ? undefined : onDuplicate);
    const { otel } = this.#broker;
    const traced = otel ? () => inSpan(otel, 'send', { queue: this.queue.name, id, headers }, send) : send;
    if (this.#schema === undefined) await traced();
    else {
      const group = headers[this.#arguments['x-group-header'] ?? '']?.toString?.();
      const check = validated(this.#schema, JSON.parse(body));
      await this.#broker.beforeClose(this.#checked.publish({ check, group, signal: given.signal, send: traced }));
    }
    return new JobHandle(this.queue, id, isDuplicate);
  }

  /** Returns the handle of a job that was published earlier, by its id. It does not check that the job exists. */
  job(id: string): JobHandle<Result> {
    return new JobHandle(this.queue, nonEmptyText('id', id));
  }

  /**
   * Starts a worker that calls the handler for each job. If the handler returns, the job is done, and the return value is its result. If
   * the handler throws, the job is retried.
   */
  work(handler: (data: Data, job: Job) => Result | PromiseLike<Result>, options?: WorkOptions): Worker {
    callback('the handler', handler);
    if (this.#broker.link.isClosed) throw closed();
    if (this.#workerWarning) this.#broker.link.notices.warn(this.#workerWarning);
    const schema = this.#schema;
    const handle = (data: unknown, job: Job): unknown =>
      schema ? validated(schema, data).then(valid => handler(valid, job)) : handler(data as Data, job);
    return new Worker(this.#broker, this.queue.name, handle, {
      ...checked<WorkOptions>('work', options, WORK),
      idHeader: this.#arguments[ID_HEADER],
    });
  }

  /**
   * Creates or updates a named schedule, by which the cluster publishes a job with this data repeatedly until `unschedule`. It is safe to
   * call at each start of your program; a schedule that an operator has paused stays paused.
   */
  async schedule(name: string, times: ScheduleOptions, data: Input): Promise<void> {
    const { link } = this.#broker;
    const path = this.#schedulePath(name);
    const { id, ...when } = checked('schedule', times, SCHEDULE) as ScheduleOptions;
    const value = {
      ...when,
      ...(id && { 'id-header': RUN_HEADER }),
      body: this.#jsonOf(data),
      properties: { content_type: JSON_TYPE, ...(id && { message_id: id, headers: this.#headersOf({ id }) }) },
    };
    if (this.#schema) await validated(this.#schema, JSON.parse(value.body));
    const { warnings } = await link.api('PUT', path, { value });
    for (const warning of warnings) link.notices.warn(`schedule '${this.queue.name}/${name}': ${warning}`);
  }

  /** Deletes the schedule with this name, if it exists. */
  async unschedule(name: string): Promise<void> {
    await this.#broker.link.api('DELETE', this.#schedulePath(name));
  }

  #schedulePath(name: string) {
    const route = 'warren/job-queues/:vhost/:queue/schedules/:name';
    return pathOf(route, this.#broker.link.vhost, this.queue.name, nonEmptyText('name', name));
  }

  #jsonOf(data: Input): string {
    if (bytesIn(data) !== undefined) throw invalid('the data of a job is JSON: encode bytes as a string');
    return jsonOf('the data', data);
  }

  #headersOf({ id, group, priority, headers: given }: JobOptions) {
    const { 'x-deduplication-header': idHeader = ID_HEADER, 'x-group-header': groupHeader } = this.#arguments;
    const { 'x-max-priority': maxPriority, 'x-queue-type': type } = this.#arguments;
    const headers = { ...given };
    if (id !== undefined) headers[ID_HEADER] = id;
    if (id !== undefined && idHeader !== 'message-id') headers[idHeader] = id;
    if (group !== undefined && groupHeader !== undefined) headers[groupHeader] = group;
    else if (group !== undefined) this.#warnOf('group', 'groupHeader');
    if (priority && !maxPriority && type !== 'quorum') this.#warnOf('priority', 'maxPriority');
    return headers;
  }

  #warnOf(option: string, needed: string): void {
    this.#broker.link.notices.warn(
      `${option} has no effect, because queue '${this.queue.name}' was created without ${needed}`,
    );
  }
}
