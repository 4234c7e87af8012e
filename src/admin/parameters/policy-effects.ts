import { QueueSettings } from '../../broker/gateway/queue-settings.ts';
import type { QueueStatistics } from '../../broker/operators/queue-statistics.ts';
import type { Matched } from '../../broker/policies/effective-settings.ts';
import { declaredSettings } from '../../broker/policies/job-settings.ts';
import { jsonText } from '../../broker/policies/json-value.ts';
import { JOB_SETTINGS, type Parameter, parameterKey } from '../../broker/policies/parameter-records.ts';
import type { ParametersView } from '../../broker/policies/parameters.ts';
import { type Selection, selectionOf } from '../../broker/policies/policies.ts';
import { queueSettingsOf } from '../../broker/policies/queue-settings.ts';
import type { ExchangeRecord, QueueRecord } from '../../broker/records/topology-records.ts';
import type { TopologyView } from '../../broker/topology/topology.ts';
import type { Clock } from '../../lib/clock.ts';
import type { QueueId } from '../../lib/ids.ts';
import { queueOfFailed } from '../../message/failed-queue.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { turnsOf } from '../lists/loop-share.ts';
import { explainSettings, type QueueSetting } from './explained-settings.ts';
import type { SettingsChange } from './policy-change.ts';
import { isLimitLowered, type Loss, lossesBy, mayDrop } from './policy-losses.ts';

/** The policies and settings of a queue or an exchange. Exchanges have no `settings`. */
export interface Side {
  readonly matched: Matched;
  readonly settings: ReadonlyMap<string, QueueSetting>;
}

/** The effect of changed policies on one queue or exchange. */
export interface Effect {
  readonly kind: 'queue' | 'exchange';
  readonly record: QueueRecord | ExchangeRecord;
  readonly before: Side;
  readonly after: Side;
  /** The new policies whose patterns match. */
  readonly selected: readonly Selection[];
  readonly losses: readonly Loss[];
  /** Further losses that happen when only the first changes are made. */
  readonly passingLosses: readonly Loss[];
  /** Whether the queue would delete messages above a new limit, and its length is unknown. */
  readonly isLengthUnknown: boolean;
}

export interface EffectDependencies {
  readonly gateway: {
    readonly parameters: ParametersView;
    readonly topology: TopologyView;
  };
  readonly count: (queues: readonly QueueId[]) => Promise<ReadonlyMap<QueueId, QueueStatistics>>;
  readonly countPartitions: (queue: QueueRecord) => Promise<readonly (QueueStatistics | undefined)[]>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly nextTurn: () => Promise<void>;
}

const NO_SETTINGS: Side['settings'] = new Map();
const NO_LOSSES = { losses: [], passingLosses: [], isLengthUnknown: false } as const;
/** The maximum number of states between changes that are checked for one queue. Losses in later ones cause no warning. */
const STEPS_MAX = 20;

/** The arguments of a queue before the changes, between them, and after them. */
interface Course {
  readonly old: FieldTable;
  readonly between: readonly FieldTable[];
  readonly next: FieldTable;
}

/**
 * Compares each queue and exchange that the old or new policies match, or whose job settings change, with its state after the changes. Changes nothing. `isStepwise`: the
 * changes take effect one after the other.
 */
export async function effectsOf(
  deps: EffectDependencies,
  vhost: string,
  all: readonly SettingsChange[],
  isStepwise = false,
): Promise<Effect[]> {
  const { gateway } = deps;
  const { parameters, topology } = gateway;
  const changes = all.filter(({ component }) => component !== JOB_SETTINGS);
  const jobs = new Map(all.flatMap(one => (one.component === JOB_SETTINGS ? [[one.name, one]] : [])));
  const keys = new Set(changes.map(parameterKey));
  const isChanged = (policy: Parameter): boolean => keys.has(parameterKey(policy));
  const present = parameters.policiesOf(vhost);
  const added = changes.flatMap(({ value, ...key }) => (value === undefined ? [] : { ...key, value }));
  const today = settingsBy(gateway, present);
  const then = settingsBy(gateway, [...present.filter(policy => !isChanged(policy)), ...added], queue => {
    const change = jobs.get(queue.name);
    if (change === undefined) return parameters.jobSettings(queue);
    if (change.value === undefined) return undefined;
    const [stored, given] = [parameters.jobSettings(queue), { ...change, value: change.value }];
    if (!change.isDeclared || stored === undefined) return given;
    return { ...given, value: jsonText(declaredSettings(queueSettingsOf(stored), queueSettingsOf(given))) };
  });
  const olds = present.filter(isChanged).flatMap(policy => selectionOf(policy) ?? []);
  const news = added.flatMap(policy => selectionOf(policy) ?? []);
  const turns = turnsOf(deps);
  const effects: Effect[] = [];
  const argumentsBetween = isStepwise ? stepsOf(gateway, present, added) : () => [];
  const uncounted = new Map<QueueRecord, Course & { readonly at: number }>();
  for (const record of topology.queues(vhost)) {
    if (turns.isOver) await turns.pause();
    const selected = news.filter(one => one.hasQueue(record));
    const hasJobChange = jobs.has(record.name) || jobs.has(queueOfFailed(record.name) ?? '');
    if (selected.length === 0 && !hasJobChange && !olds.some(one => one.hasQueue(record))) continue;
    const [before, after] = [sideOf(today, record), sideOf(then, record)];
    const [old, between, next] = [inForce(before), argumentsBetween(record), inForce(after)];
    const mayLose = (table: FieldTable) => lossesBy(old, table, undefined).length > 0 || isLimitLowered(old, table);
    if ([next, ...between].some(mayLose)) uncounted.set(record, { at: effects.length, old, between, next });
    effects.push({ kind: 'queue', record, before, after, selected, ...NO_LOSSES });
  }
  const counted = await deps.count(Array.from(uncounted.keys(), ({ id }) => id));
  for (const [record, { at, ...course }] of uncounted) {
    if (turns.isOver) await turns.pause();
    effects[at] = { ...effects[at]!, ...(await lossesIn(deps, record, course, counted.get(record.id))) };
  }
  for (const record of topology.exchanges(vhost)) {
    if (turns.isOver) await turns.pause();
    const selected = news.filter(one => one.hasExchange(record));
    if (selected.length === 0 && !olds.some(one => one.hasExchange(record))) continue;
    const before = { matched: today.policies.ofExchange(record), settings: NO_SETTINGS };
    const after = { matched: then.policies.ofExchange(record), settings: NO_SETTINGS };
    effects.push({ kind: 'exchange', record, before, after, selected, ...NO_LOSSES });
  }
  return effects;
}

async function lossesIn(
  deps: EffectDependencies,
  queue: QueueRecord,
  { old, between, next }: Course,
  counts: QueueStatistics | undefined,
) {
  const { partCount = 1 } = queue;
  const tables = [next, ...between];
  // One partition can exceed its share of a limit that the whole queue keeps.
  const isDivided = partCount > 1 && counts !== undefined && tables.some(table => isLimitLowered(old, table));
  const partitions = isDivided ? (await deps.countPartitions(queue)).slice(0, partCount) : [counts];
  const losses = lossesBy(old, next, counts, partitions);
  const passing = new Map<Loss['kind'], Loss>();
  for (const loss of between.flatMap(table => lossesBy(old, table, counts, partitions))) {
    const known = passing.get(loss.kind) ?? losses.find(({ kind }) => kind === loss.kind);
    const isWorse = known === undefined || loss.messages > known.messages || (loss.isWhole && !known.isWhole);
    if (isWorse) passing.set(loss.kind, loss);
  }
  const isLengthUnknown = partitions.includes(undefined) && tables.some(table => mayDrop(old, table));
  return { losses, passingLosses: [...passing.values()], isLengthUnknown };
}

/** Returns a function that gives the arguments of a queue after each new policy that concerns it, except after the last one. */
function stepsOf(gateway: EffectDependencies['gateway'], present: readonly Parameter[], added: readonly Parameter[]) {
  const entryOf = (policy: Parameter) => ({ key: parameterKey(policy), policy, selection: selectionOf(policy) });
  const [olds, news] = [present.map(entryOf), added.map(entryOf)];
  return (queue: QueueRecord): FieldTable[] => {
    // Only the policies that match the queue are compiled for each step.
    const own = new Map(olds.filter(one => one.selection?.hasQueue(queue)).map(one => [one.key, one.policy]));
    const steps = news.filter(({ key, selection }) => own.has(key) || selection?.hasQueue(queue));
    return steps.slice(0, Math.min(steps.length - 1, STEPS_MAX)).map(({ key, policy }) => {
      own.set(key, policy);
      return inForce(sideOf(settingsBy(gateway, [...own.values()]), queue));
    });
  };
}

/** The settings that follow from these policies. They stay the same if another operator changes policies in the meantime. */
export const settingsBy = (
  { parameters, topology }: EffectDependencies['gateway'],
  policies: readonly Parameter[],
  jobSettings: ParametersView['jobSettings'] = queue => parameters.jobSettings(queue),
): QueueSettings =>
  new QueueSettings(
    {
      version: 0,
      clusterVersion: parameters.clusterVersion,
      revisionOf: () => 0,
      hasPolicies: () => policies.length > 0,
      policiesOf: () => policies,
      get: key => parameters.get(key),
      list: () => parameters.list(),
      jobSettings,
    },
    undefined,
    () => topology,
  );

const sideOf = (settings: QueueSettings, queue: QueueRecord): Side => ({
  matched: settings.policies.ofQueue(queue),
  settings: explainSettings(settings, queue),
});

/** The arguments that have an effect. */
function inForce({ settings }: Side): FieldTable {
  const table = new Map();
  for (const { name, value, obstacle } of settings.values()) if (obstacle === undefined) table.set(name, value);
  return table;
}
