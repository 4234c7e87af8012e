import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { InternalClient, InternalMessage } from '../../broker/internal/internal-client.ts';
import type { ScheduleRow } from '../../broker/operators/schedule-row.ts';
import type { ParametersView } from '../../broker/policies/parameters.ts';
import type { Clock } from '../../lib/clock.ts';
import { SCHEDULE, scheduleConsent, scheduleOf } from '../../service-definitions/schedule/definition.ts';
import { progressIn, progressOf, progressParameter } from '../../service-definitions/schedule/progress.ts';
import type { SingletonDefinition, SingletonRun } from '../singleton/singleton-service.ts';
import { ScheduledWork, type ScheduledWorkDependencies } from './scheduled-work.ts';

export interface ScheduleRunnerDependencies {
  readonly gateway: () =>
    | Pick<ClusterGateway, 'parameters' | 'changeParameter' | 'mayRoute' | 'router' | 'settings'>
    | undefined;
  readonly clock: Clock;
  /** The time of day that the nodes agree on, in milliseconds since 1970. */
  readonly wallMs: () => number;
  readonly nextTurn: () => Promise<void>;
}

interface Known {
  /** The text of the consent. */
  readonly text: string;
  /** Undefined if the definition is invalid. */
  readonly work: ScheduledWork | undefined;
}

/** Time between two calls of `check`. */
const CHECK_MS = 1_000;
/** Time between two updates of the stored progress. If a run since the last update is published again, its queue recognises it. */
const STORE_MS = 5_000;
/** Definitions that are read without a pause. Each takes up to 0.5 ms (R10). */
const READ_PER_TURN = 10;
const NO_FIELDS = { moreRoutingKeys: [], headers: () => undefined, property: () => undefined };

/** Publishes the due messages of all schedules in one virtual host, for the whole cluster. */
export class ScheduleRunner implements SingletonRun {
  readonly #vhost: string;
  readonly #deps: ScheduleRunnerDependencies;
  readonly #schedules = new Map<string, Known>();
  /** The client that holds the claim, so no run is published without it. */
  readonly #client: InternalClient;
  #hasHadLease = false;
  #isBusy = false;
  #isOver = false;
  #changes = -1;
  /** The stored progress by name (see `progressIn`): runs up to this time are done. */
  readonly #storedMs = new Map<string | undefined, number>();
  /** The time of the last check. Runs that were due then are published, being published, or held. */
  #checkedMs = 0;
  #storing: Promise<void> | undefined;
  #nextStoreMs = Number.NEGATIVE_INFINITY;
  #cancelTimer = (): void => {};

  constructor({ vhost }: SingletonDefinition, client: InternalClient, deps: ScheduleRunnerDependencies) {
    this.#client = client;
    this.#vhost = vhost;
    this.#deps = deps;
    this.check();
  }

  get rows(): readonly ScheduleRow[] {
    return this.#works.map(({ schedule: { vhost, name }, lastMs, doneMs, problem, failingSinceMs }) => ({
      vhost,
      name,
      lastMs,
      throughMs: Math.min(doneMs, this.#checkedMs),
      trouble: problem,
      failingSinceMs,
    }));
  }

  check(): void {
    if (!this.#isBusy && !this.#isOver) void this.#go();
  }

  /** Resolves after the outcomes of all current runs. */
  async stop(): Promise<void> {
    this.#isOver = true;
    this.#cancelTimer();
    await Promise.all(this.#works.map(work => work.settled()));
    await this.#storeProgress();
  }

  abandon(): void {
    this.#isOver = true;
    this.#cancelTimer();
  }

  get #works(): ScheduledWork[] {
    return [...this.#schedules.values()].flatMap(({ work }) => work ?? []);
  }

  async #go(): Promise<void> {
    this.#isBusy = true;
    this.#cancelTimer();
    const gateway = this.#deps.gateway();
    // A node without a lease may not know the progress that the previous node has stored (R2).
    this.#hasHadLease ||= gateway?.mayRoute() === true;
    if (gateway !== undefined && this.#hasHadLease) await this.#publishDue(gateway.parameters);
    this.#isBusy = false;
  }

  async #publishDue(parameters: ParametersView): Promise<void> {
    if (parameters.changes !== this.#changes) await this.#read(parameters);
    const nowMs = this.#deps.wallMs();
    for (const work of this.#works) await work.check(nowMs);
    if (this.#isOver) return;
    this.#checkedMs = nowMs;
    this.#planNext();
    if (this.#deps.clock.monotonicMs() >= this.#nextStoreMs) void this.#storeProgress();
  }

  /** If a run is due before the next check, it is published at the exact time. A run that is held waits for the next check. */
  #planNext(): void {
    const { clock, wallMs } = this.#deps;
    const soonestMs = this.#works.reduce((least, { nextMs }) => Math.min(least, nextMs ?? least), Infinity);
    const waitMs = soonestMs - wallMs();
    if (soonestMs > this.#checkedMs && waitMs < CHECK_MS)
      this.#cancelTimer = clock.after(Math.max(1, Math.ceil(waitMs)), () => this.check());
  }

  /** Reads the schedules, which may be added, changed and paused at any time. */
  async #read(parameters: ParametersView): Promise<void> {
    this.#changes = parameters.changes;
    const { clock, wallMs, nextTurn } = this.#deps;
    const deps: Omit<ScheduledWorkDependencies, 'storedMs' | 'isOver'> = {
      client: this.#client,
      clock,
      wallMs,
      nextTurn,
      storeProgress: () => this.#storeProgress(),
      isAllOrNothing: message => this.#isAllOrNothing(message),
    };
    const gone = new Set(this.#schedules.keys());
    let count = 0;
    for (const parameter of parameters.list()) {
      const { vhost, component, name } = parameter;
      if (component !== SCHEDULE || vhost !== this.#vhost) continue;
      const agreement = scheduleConsent.of(parameter, parameters);
      if (agreement === undefined) continue;
      gone.delete(name);
      const { text, atMs: beginMs } = agreement;
      if (this.#schedules.get(name)?.text === text) continue;
      const parsed = scheduleOf(parameter);
      const progress = progressIn(agreement);
      if (!this.#storedMs.has(progress)) this.#storedMs.set(progress, progressOf(parameters, vhost, progress));
      const storedMs = (): number => this.#storedMs.get(progress)!;
      const isOver = (): boolean => {
        const current = parameters.get(parameter);
        return this.#isOver || current === undefined || scheduleConsent.of(current, parameters)?.text !== text;
      };
      const schedule = parsed.ok && { vhost, name, beginMs, progress, definition: parsed.value };
      this.#schedules.set(name, {
        text,
        work: schedule ? new ScheduledWork(schedule, { ...deps, storedMs, isOver }) : undefined,
      });
      if (++count % READ_PER_TURN === 0) await nextTurn();
    }
    for (const name of gone) this.#schedules.delete(name);
  }

  /** Whether a refusal means that no queue has the message. A queue with `reject-publish-dlx` makes a dead letter of each attempt. */
  #isAllOrNothing(message: InternalMessage): boolean {
    const gateway = this.#deps.gateway();
    const route = gateway?.router.route(this.#vhost, message.exchange, { ...NO_FIELDS, ...message });
    if (gateway === undefined || route === undefined || 'code' in route) return true;
    return (
      route.length <= 1 && route.every(queue => gateway.settings.of(queue).length?.overflow !== 'reject-publish-dlx')
    );
  }

  /** Stores the progress if it has changed. */
  async #storeProgress(): Promise<void> {
    await this.#storing;
    this.#storing ??= this.#storeAllProgress().then(() => {
      this.#storing = undefined;
    });
    await this.#storing;
  }

  async #storeAllProgress(): Promise<void> {
    for (const [progress, storedMs] of this.#storedMs) await this.#storeProgressOf(progress, storedMs);
  }

  async #storeProgressOf(progress: string | undefined, storedMs: number): Promise<void> {
    const gateway = this.#deps.gateway();
    const works = this.#works.filter(({ schedule }) => schedule.progress === progress);
    // `lastMs` is later than the last check if the clocks were ahead.
    const lastMs = works.reduce((latest, work) => Math.max(latest, work.lastMs ?? 0), 0);
    const throughMs = works.reduce((least, { doneMs }) => Math.min(least, doneMs), Math.max(this.#checkedMs, lastMs));
    if (gateway === undefined || lastMs <= storedMs || throughMs <= storedMs) return;
    const parameter = progressParameter(this.#vhost, throughMs, progress);
    const stored = await gateway.changeParameter({ kind: 'set-parameter', ...parameter });
    if (stored.ok) this.#storedMs.set(progress, throughMs);
    this.#nextStoreMs = this.#deps.clock.monotonicMs() + STORE_MS;
  }
}
