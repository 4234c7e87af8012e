/**
 * An argument or a policy can send the failed jobs of a job queue to other queues than `NAME.failed`, also through named exchanges. Policies
 * spare those queues in the same way (`failed-queue-policies.ts`), so their settings depend on bindings and on other queues. Group 0 raises
 * the version of the parameters whenever a job queue gets a route, or a route reaches a further queue, so all caches here follow that version.
 */
import { failedQueueOf } from '../../message/failed-queue.ts';
import { type FieldTable, textOf } from '../../message/field-table.ts';
import { DEFAULT_EXCHANGE } from '../port/names.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import { possibleQueues } from '../routing/possible-queues.ts';
import type { TopologyView } from '../topology/topology.ts';
import { JOB_SETTINGS, type Parameter } from './parameter-records.ts';
import type { ParametersView } from './parameters.ts';

const EXCHANGE = 'x-dead-letter-exchange';
const ROUTING_KEY = 'x-dead-letter-routing-key';

/** Without a key, dead letters keep their own, which can be any. */
interface DeadLetterRoute {
  readonly exchange: string;
  readonly key: string | undefined;
}

/** The route of a job queue, and the values that it follows from. */
interface KnownRoute {
  readonly route: DeadLetterRoute | undefined;
  readonly settings: Parameter;
  readonly common: readonly unknown[];
}

/** A route, and the job queues that have it. */
type SharedRoute = DeadLetterRoute & { readonly jobQueues: string[] };

/** The job queues whose failed jobs a queue may get, by the name of that queue. */
export type JobQueuesByTarget = ReadonlyMap<string, readonly string[]>;

interface Dependencies {
  readonly parameters: Pick<ParametersView, 'version' | 'clusterVersion' | 'list' | 'jobSettings' | 'policiesOf'>;
  readonly topology: () => TopologyView | undefined;
  readonly argumentsOf: (jobQueue: QueueRecord) => FieldTable;
  readonly hasDeadLetterPolicy: (vhost: string) => boolean;
}

export class FailedJobTargets {
  readonly #deps: Dependencies;
  readonly #routes = new Map<string, readonly SharedRoute[]>();
  readonly #targets = new Map<string, JobQueuesByTarget>();
  /** Each new job queue raises the version. The routes of the others are not computed again. */
  readonly #ofQueues = new WeakMap<QueueRecord, KnownRoute>();
  #version = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** The job queues whose failed jobs this queue may get, unless it is their `NAME.failed`. */
  sendersTo(vhost: string, name: string): readonly string[] {
    this.#refresh();
    return this.#targets.getOrInsertComputed(vhost, () => this.current(vhost)).get(name) ?? [];
  }

  /** The targets by the present bindings. */
  current(vhost: string): JobQueuesByTarget {
    const targets = new Map<string, readonly string[]>();
    for (const route of this.#knownRoutes(vhost)) {
      for (const name of this.#reachedBy(vhost, route))
        targets.set(name, targets.get(name)?.concat(route.jobQueues) ?? route.jobQueues);
    }
    return targets;
  }

  /** Whether failed jobs may pass this exchange. Otherwise, its bindings change no targets. */
  mayPass(vhost: string, name: string): boolean {
    const exchanges = new Set(this.#knownRoutes(vhost).map(({ exchange }) => exchange));
    return exchanges.has(name) || exchanges.values().some(one => this.#deps.topology()!.exchange(vhost, one)?.leadsOn);
  }

  /** The targets of one queue. Undefined unless it is a job queue with a route of its own. */
  of(queue: QueueRecord): readonly string[] | undefined {
    const route = this.#routeOf(queue);
    return route && this.#reachedBy(queue.vhost, route);
  }

  #knownRoutes(vhost: string): readonly SharedRoute[] {
    this.#refresh();
    return this.#routes.getOrInsertComputed(vhost, () => this.#routesIn(vhost));
  }

  #routesIn(vhost: string): SharedRoute[] {
    const routes = new Map<string, SharedRoute>();
    const { parameters } = this.#deps;
    const common = [parameters.clusterVersion, ...parameters.policiesOf(vhost)];
    for (const parameter of parameters.list()) {
      const { vhost: own, component, name } = parameter;
      const queue = own === vhost && component === JOB_SETTINGS ? this.#deps.topology()?.queue(vhost, name) : undefined;
      const route = queue && this.#cachedRouteOf(queue, parameter, common);
      if (route !== undefined)
        routes.getOrInsertComputed(JSON.stringify(route), () => ({ ...route, jobQueues: [] })).jobQueues.push(name);
    }
    return [...routes.values()];
  }

  #cachedRouteOf(queue: QueueRecord, settings: Parameter, common: readonly unknown[]): DeadLetterRoute | undefined {
    const known = this.#ofQueues.get(queue);
    const isValid = known?.settings === settings && known.common.length === common.length;
    const route = isValid && known.common.every((one, i) => one === common[i]) ? known.route : this.#routeOf(queue);
    this.#ofQueues.set(queue, { route, settings, common });
    return route;
  }

  #routeOf(queue: QueueRecord): DeadLetterRoute | undefined {
    // A virtual host can have thousands of job queues, and most have the default.
    const isDeclared = queue.arguments.has(EXCHANGE) || queue.arguments.has(ROUTING_KEY);
    if (!isDeclared && !this.#deps.hasDeadLetterPolicy(queue.vhost)) return undefined;
    if (this.#deps.parameters.jobSettings(queue) === undefined) return undefined;
    const effective = this.#deps.argumentsOf(queue);
    const [exchange, key] = [textOf(effective.get(EXCHANGE)), textOf(effective.get(ROUTING_KEY))];
    const isDefault = exchange === DEFAULT_EXCHANGE && key === failedQueueOf(queue.name);
    return exchange === undefined || isDefault ? undefined : { exchange, key };
  }

  /** A temporary queue behind an exchange only watches the failed jobs. */
  #reachedBy(vhost: string, { exchange, key }: DeadLetterRoute): string[] {
    const keys = key === undefined ? undefined : [key];
    if (exchange === DEFAULT_EXCHANGE) return keys ?? [];
    return possibleQueues(this.#deps.topology()!, vhost, exchange, keys)
      .filter(({ durable, exclusiveOwner }) => durable && exclusiveOwner === undefined)
      .map(({ name }) => name);
  }

  #refresh(): void {
    const { version } = this.#deps.parameters;
    if (this.#version === version) return;
    this.#version = version;
    this.#routes.clear();
    this.#targets.clear();
  }
}
