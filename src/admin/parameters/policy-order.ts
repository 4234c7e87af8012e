/**
 * Orders the policies of an import. Each policy takes effect by itself, so queues pass through settings that they have neither before nor
 * after the import: `max-length` without `overflow` drops messages. A policy therefore waits for others while it would take something from a
 * queue that both its old and its final settings keep. The order does not depend on the messages in the queues, which change in the meantime.
 */
import { type Parameter, parameterKey } from '../../broker/policies/parameter-records.ts';
import { type Policies, type Selection, selectionOf } from '../../broker/policies/policies.ts';
import { tableToJson } from '../../broker/records/json-arguments.ts';
import type { ExchangeRecord, QueueRecord } from '../../broker/records/topology-records.ts';
import { type Slices, turnsOf } from '../lists/loop-share.ts';
import { type EffectDependencies, settingsBy } from './policy-effects.ts';
import { LOSSES, risksOf } from './policy-losses.ts';

export type OrderDependencies = Pick<EffectDependencies, 'gateway' | 'clock' | 'nextTurn'>;

/** The maximum number of rounds through the waiting policies. The rest is then set in the given order. */
const ROUNDS_MAX = 20;
/** The worst first. The expiry of a queue comes last, because it needs a slow or interrupted import. */
const RISKS = [...LOSSES.filter(kind => kind !== 'deleted'), 'deleted'] as const;

/** Policies by `parameterKey`. */
type PolicySet = ReadonlyMap<string, Parameter>;

/** What the new policies can do to one queue or exchange. */
interface Harm {
  /** The keys of the new policies that change it. */
  readonly keys: readonly string[];
  /** How bad it is if only these keys have their new policies. 0: harmless. */
  of(isSet: (key: string) => boolean): number;
}

export interface PolicyOrder<Given> {
  /** Policies that can be set in any order. */
  readonly independent: readonly Given[];
  /** Policies that must be set one after the other. Several entries for one policy keep their order. */
  readonly dependent: readonly Given[];
  /** Returns an earlier policy without which this one could cause a loss. `missing` has those that were not set, by `parameterKey`. */
  neededBy(policy: Given, missing: ReadonlyMap<string, Given>): Promise<Given | undefined>;
}

/** Returns an order that loses nothing, or as little as possible. */
export async function inSafeOrder<Given extends Parameter>(
  deps: OrderDependencies,
  policies: readonly Given[],
): Promise<PolicyOrder<Given>> {
  const turns = turnsOf(deps);
  const vhosts = new Map<string, Map<string, Given[]>>();
  for (const policy of policies) {
    const ofVhost = vhosts.getOrInsertComputed(policy.vhost!, () => new Map<string, Given[]>());
    ofVhost.getOrInsertComputed(parameterKey(policy), () => []).push(policy);
  }
  const independent: Given[] = [];
  const dependent: Given[] = [];
  const places = new Map<string, { readonly at: number; readonly harms: readonly Harm[] }>();
  for (const [vhost, given] of vhosts) {
    const news = new Map(Array.from(given, ([key, same]) => [key, same.at(-1)!]));
    const harms = await harmsIn(deps, turns, vhost, news);
    for (const key of await orderOf([...given.keys()], harms, turns)) {
      const entries = given.get(key)!;
      places.set(key, { at: places.size, harms: harms.get(key) ?? [] });
      (harms.has(key) || entries.length > 1 ? dependent : independent).push(...entries);
    }
  }
  const neededBy: PolicyOrder<Given>['neededBy'] = async (policy, missing) => {
    if (missing.size === 0) return undefined;
    const { at, harms } = places.get(parameterKey(policy))!;
    const isSet = (key: string): boolean => places.has(key) && places.get(key)!.at <= at && !missing.has(key);
    for (const harm of harms) {
      if (turns.isOver) await turns.pause();
      const needed = harm.keys.find(key => missing.has(key));
      if (needed !== undefined && harm.of(isSet) > 0) return missing.get(needed);
    }
    return undefined;
  };
  return { independent, dependent, neededBy };
}

async function orderOf(keys: readonly string[], harms: ReadonlyMap<string, readonly Harm[]>, turns: Slices) {
  const done = new Set<string>();
  for (let round = 0; round < ROUNDS_MAX && done.size < keys.length; round++) {
    const doneBefore = done.size;
    let least = { key: '', harm: Number.POSITIVE_INFINITY };
    for (const key of keys.filter(one => !done.has(one))) {
      let harm = 0;
      for (const one of harms.get(key) ?? []) {
        if (turns.isOver) await turns.pause();
        const own = one.of(other => other === key || done.has(other));
        harm = Math.max(harm, own);
      }
      if (harm === 0) done.add(key);
      else if (harm < least.harm) least = { key, harm };
    }
    if (done.size === doneBefore) done.add(least.key);
  }
  return new Set([...done, ...keys]);
}

/** Returns, for the key of each new policy, the harms for the queues and exchanges that it changes together with other policies. */
async function harmsIn({ gateway }: OrderDependencies, turns: Slices, vhost: string, given: PolicySet) {
  const { parameters, topology } = gateway;
  const harms = new Map<string, Harm[]>();
  const olds: PolicySet = new Map(parameters.policiesOf(vhost).map(policy => [parameterKey(policy), policy]));
  const news: PolicySet = new Map([...given].filter(([key, { value }]) => olds.get(key)?.value !== value));
  if (news.size < 2) return harms;
  const selections: { readonly key: string; readonly selection: Selection | undefined }[] = [];
  for (const [key, policy] of [...olds, ...news]) {
    if (turns.isOver) await turns.pause();
    selections.push({ key, selection: selectionOf(policy) });
  }
  const seen = new Set<string>();
  for (const target of targetsIn(topology, vhost)) {
    if (turns.isOver) await turns.pause();
    const matching = selections.flatMap(({ selection }, at) => (selection && target.isIn(selection) ? at : []));
    const keys = [...new Set(matching.map(at => selections[at]!.key))];
    const changed = keys.filter(key => news.has(key));
    // Thousands of queues often have the same policies and arguments.
    const likeness = `${matching} ${target.likeness}`;
    if (changed.length < 2 || seen.has(likeness)) continue;
    seen.add(likeness);
    const policiesWith = (isSet: (key: string) => boolean): Policies => {
      const own = keys.flatMap(key => (isSet(key) ? news.get(key) : undefined) ?? olds.get(key) ?? []);
      return settingsBy(gateway, own).policies;
    };
    const harmBy = target.between(
      policiesWith(() => false),
      policiesWith(() => true),
    );
    const harm: Harm = { keys: changed, of: isSet => harmBy(policiesWith(isSet)) };
    for (const key of changed) harms.getOrInsertComputed(key, () => []).push(harm);
  }
  return harms;
}

/** A queue or an exchange. */
interface Target {
  isIn(selection: Selection): boolean;
  /** The properties that decide on the effect of a policy, except for the name. */
  readonly likeness: string;
  /** Returns a function that tells the harm of policies between the old and the final ones. */
  between(old: Policies, final: Policies): (passing: Policies) => number;
}

function* targetsIn(topology: OrderDependencies['gateway']['topology'], vhost: string): Generator<Target> {
  for (const queue of topology.queues(vhost)) yield queueTarget(queue);
  for (const exchange of topology.exchanges(vhost)) yield exchangeTarget(exchange);
}

function queueTarget(queue: QueueRecord): Target {
  const between: Target['between'] = (...ends) => {
    const tables = ends.map(policies => policies.argumentsOf(queue));
    return passing => {
      const table = passing.argumentsOf(queue);
      const risks = tables.map(end => risksOf(end, table));
      const worst = RISKS.findIndex(kind => risks.every(kinds => kinds.includes(kind)));
      return worst < 0 ? 0 : RISKS.length - worst;
    };
  };
  return { isIn: selection => selection.hasQueue(queue), likeness: tableToJson(queue.arguments), between };
}

const exchangeTarget = (exchange: ExchangeRecord): Target => ({
  isIn: selection => selection.hasExchange(exchange),
  likeness: 'exchange',
  between: (...ends) => {
    const hasAlternate = (policies: Policies): boolean => policies.alternateExchange(exchange) !== undefined;
    const isNeeded = ends.every(hasAlternate);
    return passing => Number(isNeeded && !hasAlternate(passing));
  },
});
