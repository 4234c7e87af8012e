import { NEWEST_VERSION, VERSIONS } from '../../lib/versions.ts';
import { queueOfFailed } from '../../message/failed-queue.ts';
import type { Result } from '../port/broker.ts';
import { invalid } from '../port/broker-error.ts';
import { BUCKETS } from '../records/buckets.ts';
import type { ParameterCommand } from './parameter-commands.ts';
import {
  ADDITIVE_POLICY,
  isPolicy,
  JOB_SETTINGS,
  type Parameter,
  type ParameterKey,
  parameterBucket,
  parameterKey,
  QUEUE_SETTINGS,
} from './parameter-records.ts';

/** Limits of the replicated state. Policies have a lower one, because all of them are compared with the names of queues. */
const PARAMETERS_MAX = 10_000;
const POLICIES_OF_VHOST_MAX = 1_000;

/** Called before the state changes, so that a checkpoint can still copy it (R14). */
export interface ParameterObserver {
  beforeParameterChange(bucket: number, before: Parameter | undefined, after: Parameter | undefined): void;
  /** Called before a policy of this virtual host changes. */
  beforePolicyChange(vhost: string): void;
}

/** A virtual host, or one of its queues. */
export interface SettingsScope {
  readonly vhost: string;
  readonly name?: string;
}

/** The part that only reads. Group 0's machine alone makes changes. */
export type ParametersView = Omit<
  Parameters,
  'apply' | 'removeSome' | 'queueRemoved' | 'vhostRemoved' | 'versionRaised' | 'restore' | 'clear'
>;

const DONE: Result<void> = { ok: true, value: undefined };

/** The parameters of the cluster and its virtual hosts, as group 0 stores them. They change only in the order of the log. */
export class Parameters {
  readonly #observer: ParameterObserver;
  readonly #clusterVersion: () => number;
  readonly #buckets: Map<string, Parameter>[] = Array.from({ length: BUCKETS }, () => new Map());
  readonly #policies = new Map<string, Map<string, Parameter>>();
  readonly #revisions = new Map<string, number>();
  /** By virtual host and job queue: the changes of its job settings that `#revisions` does not count. */
  readonly #jobRevisions = new Map<string, Map<string, number>>();
  /** Several services list all parameters after each change, so the list is kept in order. */
  readonly #sorted: Parameter[] = [];
  #version = 0;
  #changes = 0;

  constructor(observer: ParameterObserver, clusterVersion = () => NEWEST_VERSION) {
    this.#clusterVersion = clusterVersion;
    this.#observer = observer;
  }

  // ---- Reading ----

  /** Changes with each policy, so that callers can cache values that depend on policies. */
  get version(): number {
    return this.#version;
  }

  /** The version of the cluster, on which defaults depend. */
  get clusterVersion(): number {
    return this.#clusterVersion();
  }

  /** Changes with each change of a parameter. */
  get changes(): number {
    return this.#changes;
  }

  /**
   * Rises with each change that may concern the queue, or without a name, all queues of the virtual host. Settings with a lower revision
   * are outdated. Job settings concern only their queue and its `NAME.failed`.
   */
  revisionOf({ vhost, name }: SettingsScope): number {
    const own = (queue: string | undefined): number =>
      queue === undefined ? 0 : (this.#jobRevisions.get(vhost)?.get(queue) ?? 0);
    return (this.#revisions.get(vhost) ?? 0) + own(name) + own(name && queueOfFailed(name));
  }

  /** The part of the revisions that belongs to single job queues, in the same order on every replica. */
  jobRevisionsIn(vhost: string): [name: string, revision: number][] {
    return [...(this.#jobRevisions.get(vhost) ?? [])].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  get(key: ParameterKey): Parameter | undefined {
    return this.#buckets[parameterBucket(key)]!.get(parameterKey(key));
  }

  get count(): number {
    return this.#sorted.length;
  }

  /** The parameter that makes a queue a job queue. */
  jobSettings({ vhost, name }: { readonly vhost: string; readonly name: string }): Parameter | undefined {
    const key = { vhost, component: JOB_SETTINGS, name };
    return this.#isOfQueue(key) ? this.get(key) : undefined;
  }

  hasPolicies(vhost: string): boolean {
    return this.#policies.has(vhost);
  }

  /** Policies of all kinds, in no particular order. */
  policiesOf(vhost: string): readonly Parameter[] {
    return [...(this.#policies.get(vhost)?.values() ?? [])].filter(policy => this.#isPolicy(policy));
  }

  /** All parameters in ascending order of virtual host, component and name. Global ones come first. */
  list(): Parameter[] {
    return this.#sorted.slice();
  }

  /** The parameters of a bucket in ascending order of keys, which is the same on every replica. */
  inBucket(bucket: number): Parameter[] {
    const parameters = this.#buckets[bucket]!;
    return [...parameters.keys()].sort().map(key => parameters.get(key)!);
  }

  // ---- Changing ----

  apply(command: ParameterCommand): Result<void> {
    if (command.kind === 'clear-parameter') {
      if (this.get(command) === undefined) return invalid('Parameter does not exist');
      this.#remove(command);
      return DONE;
    }
    const { vhost, component, name, value } = command;
    const existing = this.get(command);
    if (existing !== undefined && (existing.value === value || command.kind === 'add-parameter')) return DONE;
    const full = existing === undefined ? this.#checkRoom(command) : undefined;
    if (full !== undefined) return full;
    const parameter = { vhost, component, name, value };
    this.#beforeChange(parameter, parameter);
    this.#add(parameter);
    return DONE;
  }

  /** Removes the first `countMax` parameters, by key, of a virtual host that is being deleted. Returns their number. */
  removeSome(vhost: string, countMax: number): number {
    const own = this.list()
      .filter(parameter => parameter.vhost === vhost)
      .slice(0, countMax);
    for (const parameter of own) this.#remove(parameter);
    return own.length;
  }

  /** Removes the settings of a deleted queue. */
  queueRemoved({ vhost, name }: { readonly vhost: string; readonly name: string }): void {
    for (const component of [QUEUE_SETTINGS, JOB_SETTINGS]) {
      const key = { vhost, component, name };
      if (this.#isOfQueue(key) && this.get(key) !== undefined) this.#remove(key);
    }
  }

  /** Called when the virtual host has no parameters any more. */
  vhostRemoved(vhost: string): void {
    this.#revisions.delete(vhost);
    this.#jobRevisions.delete(vhost);
    this.#version++;
  }

  /** Called when the settings of a queue have changed without a policy. */
  settingsChanged(vhost: string): void {
    this.#observer.beforePolicyChange(vhost);
    this.#revisions.set(vhost, this.revisionOf({ vhost }) + 1);
    this.#version++;
  }

  /** Called when the version of the cluster has risen from `before`. */
  versionRaised(before: number): void {
    if (before < VERSIONS.v74) {
      const ofJobs = this.list().filter(one => one.component === JOB_SETTINGS && this.#isOfQueue(one));
      for (const { vhost } of ofJobs) this.settingsChanged(vhost!);
    }
    if (before >= VERSIONS.v71) return;
    for (const vhost of [...this.#policies.keys()].sort()) {
      if (this.policiesOf(vhost).some(({ component }) => component === ADDITIVE_POLICY)) this.settingsChanged(vhost);
    }
  }

  // ---- Restoring from a checkpoint or snapshot ----

  clear(): void {
    for (const parameters of this.#buckets) parameters.clear();
    this.#policies.clear();
    this.#revisions.clear();
    this.#jobRevisions.clear();
    this.#sorted.length = 0;
    this.#version++;
    this.#changes++;
  }

  restore(parameter: Parameter): void {
    this.#add(parameter);
    this.#version++;
    this.#changes++;
  }

  restoreRevision({ vhost, name }: SettingsScope, revision: number): void {
    if (name === undefined) this.#revisions.set(vhost, revision);
    else this.#jobRevisions.getOrInsertComputed(vhost, () => new Map()).set(name, revision);
    this.#version++;
  }

  // ---- Inside ----

  /** Earlier versions store parameters of the component of additive policies like those of any unknown component. */
  #isPolicy(key: ParameterKey): boolean {
    return isPolicy(key) && (key.component !== ADDITIVE_POLICY || this.#clusterVersion() >= VERSIONS.v71);
  }

  /** Earlier versions store job settings like the parameters of any unknown component. */
  #isOfQueue({ vhost, component }: ParameterKey): boolean {
    const isOfJobs = component === JOB_SETTINGS && this.#clusterVersion() >= VERSIONS.v74;
    return vhost !== undefined && (component === QUEUE_SETTINGS || isOfJobs);
  }

  #checkRoom(key: ParameterKey): Result<void> | undefined {
    if (this.count >= PARAMETERS_MAX) return invalid(`there are ${PARAMETERS_MAX} parameters; no more can be added`);
    if (!this.#isPolicy(key) || this.policiesOf(key.vhost!).length < POLICIES_OF_VHOST_MAX) return undefined;
    return invalid(`vhost '${key.vhost}' has ${POLICIES_OF_VHOST_MAX} policies; no more can be added`);
  }

  #beforeChange(key: ParameterKey, after?: Parameter): void {
    this.#changes++;
    this.#observer.beforeParameterChange(parameterBucket(key), this.get(key), after);
    if (!this.#isPolicy(key) && !this.#isOfQueue(key)) return;
    if (key.component !== JOB_SETTINGS || this.clusterVersion < VERSIONS.v2_0_0) this.settingsChanged(key.vhost!);
    else this.#jobSettingsChanged(key.vhost!, key.name, after === undefined);
  }

  /** The virtual host takes over the count of removed settings, so that no revision falls. */
  #jobSettingsChanged(vhost: string, name: string, areRemoved: boolean): void {
    this.#observer.beforePolicyChange(vhost);
    const revisions = this.#jobRevisions.getOrInsertComputed(vhost, () => new Map());
    const own = (revisions.get(name) ?? 0) + 1;
    if (areRemoved) {
      revisions.delete(name);
      this.#revisions.set(vhost, this.revisionOf({ vhost }) + own);
    } else revisions.set(name, own);
    this.#version++;
  }

  #add(parameter: Parameter): void {
    const key = parameterKey(parameter);
    const parameters = this.#buckets[parameterBucket(parameter)]!;
    this.#unlist(parameters.get(key));
    this.#sorted.splice(placeIn(this.#sorted, parameter), 0, parameter);
    parameters.set(key, parameter);
    if (isPolicy(parameter)) this.#policies.getOrInsertComputed(parameter.vhost!, () => new Map()).set(key, parameter);
  }

  #unlist(stored: Parameter | undefined): void {
    if (stored !== undefined) this.#sorted.splice(placeIn(this.#sorted, stored), 1);
  }

  #remove(parameter: ParameterKey): void {
    this.#beforeChange(parameter);
    this.#unlist(this.get(parameter));
    const key = parameterKey(parameter);
    this.#buckets[parameterBucket(parameter)]!.delete(key);
    if (!isPolicy(parameter)) return;
    const policies = this.#policies.get(parameter.vhost!)!;
    policies.delete(key);
    if (policies.size === 0) this.#policies.delete(parameter.vhost!);
  }
}

/** The number of parameters that come before a key. */
function placeIn(sorted: readonly Parameter[], key: ParameterKey): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(sorted[middle]!, key)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function isBefore(a: ParameterKey, b: ParameterKey): boolean {
  if (a.vhost !== b.vhost) return a.vhost === undefined || (b.vhost !== undefined && a.vhost < b.vhost);
  return a.component === b.component ? a.name < b.name : a.component < b.component;
}
