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

/** The options of a job. */
export interface JobOptions extends Pick<PublishOptions, 'delayMs' | 'headers' | 'signal'> {
  /** The queue stores one job for each id, by default within a day, and for as long as that job waits. Default: a UUID. */
  readonly id?: string;
  /** Jobs of one group run one after the other. The queue needs `groupHeader`. */
  readonly group?: string;
  /** Jobs with a higher priority run first. The queue needs `maxPriority`. */
  readonly priority?: number;
}

/** The times of a schedule: either `cron` or `every`. */
export interface ScheduleOptions {
  /** A cron expression, such as `0 3 * * *`. */
  readonly cron?: string;
  /** An interval, such as `30s`, `10m`, `1h` or `7d`. */
  readonly every?: string;
  /** The time zone of `cron`, such as `Europe/Berlin`. Default: UTC. */
  readonly zone?: string;
  /** The missed runs that are published after the cluster was down. Default: `last`. */
  readonly missed?: 'none' | 'last' | 'all';
  /** The id of all runs. A run is then skipped while an earlier one waits or runs. Default: each run has its own, and none is skipped. */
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

/** A job by its id. Any process can get a handle with `Jobs.job`. */
export class JobHandle<Result = unknown> {
  /** The id that the publisher has chosen, or a UUID. */
  readonly id: string;
  /** Whether `publish` has stored nothing, because an earlier job has this id. Always false with nodes before 0.8.0. */
  readonly isDuplicate: boolean;
  readonly #queue: Queue;

  constructor(queue: Queue, id: string, isDuplicate = false) {
    this.isDuplicate = isDuplicate;
    this.#queue = queue;
    this.id = id;
  }

  /** Waits until the job is done, and returns what its handler has returned. Rejects with `NO_RESULT` if it ends in another way. */
  async result(options?: WaitOptions): Promise<Result> {
    return (await this.#queue.result(this.id, checked<WaitOptions>('result', options, WAIT))) as Result;
  }

  /** The present state of the job. */
  status(): Promise<MessageState> {
    return this.#queue.status(this.id);
  }

  /** `for await (const state of job.watch())`: the present state, and each further one until the job has ended. */
  watch(options?: WaitOptions): AsyncGenerator<MessageState, void, undefined> {
    return this.#queue.watch(this.id, checked<WaitOptions>('watch', options, WAIT));
  }

  /** Cancels the job, and returns its state. No further attempt starts, and the signal of a running one is aborted. */
  cancel(): Promise<MessageState> {
    return this.#queue.cancel(this.id);
  }
}

/** A job queue. Publishers give `Input`, and handlers get `Data` and return `Result`. Only a schema makes `Input` differ from `Data`. */
export class Jobs<Data = unknown, Result = unknown, Input = Data> {
  /** The underlying queue, for counts, bindings and single messages. */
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

  /** Publishes a job with JSON data. Resolves when it is on disk on a majority of the replicas. A duplicate gets the first job's handle. */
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

  /** The handle of a job that was published earlier. */
  job(id: string): JobHandle<Result> {
    return new JobHandle(this.queue, nonEmptyText('id', id));
  }

  /** Starts a worker. When the handler returns, the job is done, with that result. When it throws, the job is retried. */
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

  /** Lets the cluster publish a job at these times, until `unschedule`. Call it at each start: an operator's pause stays. */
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

  /** Deletes a schedule, if it exists. */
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
