/**
 * A job queue that connects on first use, so that a module can create it at import time, even in a build or a test without a broker. The
 * queue is declared as a part of the first connection. So each method waits for the declaration, and a failed declaration fails only the
 * calls that are waiting at that time.
 */
import { SystemClock } from '../../lib/clock.ts';
import { DISPOSAL, STOP, type StopOptions } from '../consuming/consumer.ts';
import { CONNECT, type ConnectOptions, linkOptions } from '../link/connect-options.ts';
import { afterRunning } from '../link/event-loop.ts';
import { type Declaring, Link } from '../link/link.ts';
import { mayBeUnawaited } from '../link/unawaited.ts';
import { Broker } from '../queues/broker.ts';
import type { AsJson } from '../values/arriving-types.ts';
import { checked, nonEmptyString, record } from '../values/checks.ts';
import type { WarrenError } from '../values/errors.ts';
import type { Job } from './job.ts';
import { jsonOfData, parsedData } from './job-data.ts';
import { type Declaration, declareJobQueue, JOBS, type JobsOptions } from './job-declaration.ts';
import { JOB, type JobHandle, type JobOptions, Jobs, type ScheduleOptions } from './jobs.ts';
import type { Schema } from './schema.ts';
import type { Worker, WorkOptions } from './worker.ts';

/** The options of `lazyJobs`: those of `Warren.jobs`, and those of `connect`. */
export interface LazyJobsOptions<Data = unknown, Input = Data> extends JobsOptions<Data, Input> {
  /** The options of `connect`, such as the login. Its `timeoutMs` also limits each `publish`. */
  readonly connection?: ConnectOptions;
}

type Addresses = string | readonly string[] | undefined;

/**
 * Returns a job queue with its own connection, which a web application can keep in a module-level variable. The first method call connects
 * and declares the queue. A failed call does not affect later calls. Invalid addresses or options are reported by each method call, not by
 * `lazyJobs`, so a build can import the module without any configuration.
 */
export function lazyJobs<Data = unknown, Result = unknown, Input = Data>(
  addresses: Addresses,
  name: string,
  options: LazyJobsOptions<Data, Input> & { readonly schema: Schema<Input, Data> },
): LazyJobs<Data, Result, Input, Data>;
export function lazyJobs<Data = unknown, Result = unknown, Input = Data>(
  addresses: Addresses,
  name: string,
  options?: LazyJobsOptions<Data, Input>,
): LazyJobs<Data, Result, Input>;
export function lazyJobs(addresses: Addresses, name: string, options?: LazyJobsOptions): LazyJobs {
  const queue = nonEmptyString('name', name);
  const declaration: Declaration = { effective: {}, workerWarning: undefined };
  let settings: JobsOptions = {};
  const declare = async (link: Declaring): Promise<void> => {
    const { effective, workerWarning } = await declareJobQueue(link, queue, settings);
    Object.assign(declaration, { effective: Object.assign(declaration.effective, effective), workerWarning });
  };
  let broker: Broker;
  try {
    const { connection, ...others } = checked<LazyJobsOptions>('lazyJobs', options, { ...JOBS, connection: record });
    const given = checked<ConnectOptions>('connect', connection, CONNECT);
    settings = others;
    broker = new Broker(
      new Link({ ...linkOptions(addresses, given), prepare: declare }, new SystemClock()),
      given.otel,
    );
  } catch (error) {
    const onError = options?.connection?.onError;
    const listeners = typeof onError === 'function' ? { onError } : {};
    broker = new Broker(
      new Link({ ...linkOptions('unused', listeners), invalid: error as WarrenError }, new SystemClock()),
    );
  }
  return new LazyJobs(broker, queue, declaration, options?.schema, declare);
}

/** A job queue with a connection of its own, as `lazyJobs` returns it. */
export class LazyJobs<Data = unknown, Result = unknown, Input = Data, Handled = AsJson<Data>> extends Jobs<
  Data,
  Result,
  Input,
  Handled
> {
  readonly #broker: Broker;
  /** The queue's settings, which are filled in when it is declared. A method that needs them must wait for the connection first. */
  readonly #declaration: Declaration;
  readonly #declare: (link: Declaring) => Promise<void>;
  #declaringAgain: Promise<void> | undefined;

  constructor(
    broker: Broker,
    name: string,
    declaration: Declaration,
    schema: Schema<unknown, Handled> | undefined,
    declare: (link: Declaring) => Promise<void>,
  ) {
    super(broker, name, declaration, schema);
    this.#broker = broker;
    this.#declaration = declaration;
    this.#declare = declare;
  }

  /**
   * Publishes a job, as `Jobs.publish` does, and declares the queue again if it was deleted. After the connection's `timeoutMs`, it rejects
   * with `UNAVAILABLE`, or with `UNCONFIRMED` if the job may be stored.
   */
  override publish(data: Input, options?: JobOptions): Promise<JobHandle<Result>> {
    const published = this.#broker.beforeClose(this.#publishInTime(data, options));
    return mayBeUnawaited('publish', published, this.#broker.link.notices);
  }

  async #publishInTime(data: Input, options: unknown): Promise<JobHandle<Result>> {
    const { link } = this.#broker;
    const { signal, ...given } = checked<JobOptions>('publish', options, JOB);
    // Copy the data, because the application may change it while the call waits for a connection.
    const copy = parsedData(jsonOfData(data)) as Input;
    const ending = new AbortController();
    const abort = (): void => ending.abort();
    if (signal?.aborted) abort();
    signal?.addEventListener('abort', abort);
    const cancel = afterRunning(link, link.timeoutMs, abort);
    try {
      await link.connection(undefined, ending.signal);
      return await this.#publishOrDeclare(copy, { ...given, signal: ending.signal });
    } catch (error) {
      throw (error as WarrenError).code === 'ABORTED' && !signal?.aborted ? link.unavailable() : error;
    } finally {
      cancel();
      signal?.removeEventListener('abort', abort);
    }
  }

  async #publishOrDeclare(data: Input, options: JobOptions): Promise<JobHandle<Result>> {
    try {
      return await super.publish(data, options);
    } catch (error) {
      if ((error as WarrenError).code !== 'UNROUTABLE') throw error;
    }
    this.#declaringAgain ??= this.#declare(this.#broker.link).finally(() => {
      this.#declaringAgain = undefined;
    });
    await this.#declaringAgain;
    return super.publish(data, options);
  }

  /** Starts a worker, as `Jobs.work` does. If no node is reachable, the worker keeps trying to connect, without a timeout. */
  override work(
    handler: (data: Handled, job: Job) => Result | PromiseLike<Result>,
    options?: WorkOptions<Handled>,
  ): Worker {
    const worker = super.work(handler, options);
    const { link } = this.#broker;
    const warn = (): unknown => this.#declaration.workerWarning && link.notices.warn(this.#declaration.workerWarning);
    // A failure to connect is ignored here, because the worker reports it.
    link.connection().then(warn, () => {});
    return worker;
  }

  /** Creates or updates a named schedule, as `Jobs.schedule` does. */
  override schedule(name: string, times: ScheduleOptions, data: Input, ...none: []): Promise<void> {
    const { link } = this.#broker;
    const scheduled = link.connection(link.timeoutMs).then(() => super.schedule(name, times, data, ...none));
    return mayBeUnawaited('schedule', scheduled, link.notices);
  }

  /** Stops the workers of this queue gracefully, waits for earlier publishes, and closes the connection, as `Warren.stop` does. */
  stop(options?: StopOptions): Promise<void> {
    const check = () => checked<StopOptions>('stop', options, STOP);
    return this.#broker.handlers.stop(check, given => this.#broker.stop(given));
  }

  /** Supports `await using`: calls `stop`, and waits up to 20 seconds for running jobs. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop(DISPOSAL);
  }
}
