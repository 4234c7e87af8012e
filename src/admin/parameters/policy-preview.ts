import type { QueueStatistics } from '../../broker/operators/queue-statistics.ts';
import { NOT_SHOWN } from '../../broker/operators/shown-queues.ts';
import type { Matched } from '../../broker/policies/effective-settings.ts';
import { jobSettingsFault } from '../../broker/policies/job-settings.ts';
import { parseJson } from '../../broker/policies/json-value.ts';
import { checkParameterCommand } from '../../broker/policies/parameter-commands.ts';
import { ADDITIVE_POLICY, JOB_SETTINGS, type Parameter, POLICY } from '../../broker/policies/parameter-records.ts';
import { isAmong } from '../../broker/policies/policies.ts';
import type { Result } from '../../broker/port/broker.ts';
import { type BrokerError, moreThanShown } from '../../broker/port/broker-error.ts';
import { digestOf } from '../../lib/digest.ts';
import { failed, succeeded } from '../../lib/result.ts';
import type { FieldValue } from '../../message/field-table.ts';
import { turnsOf } from '../lists/loop-share.ts';
import { isSameValue } from './explained-settings.ts';
import type { PolicyChange, SettingsChange } from './policy-change.ts';
import { type Effect, type EffectDependencies, effectsOf } from './policy-effects.ts';
import { LOSSES, type Loss } from './policy-losses.ts';
import { inSafeOrder } from './policy-order.ts';
import { type PolicyWarning, PolicyWarningTexts } from './policy-warnings.ts';

export interface SettingChange {
  readonly name: string;
  /** Undefined if there is no value. */
  readonly before: FieldValue | undefined;
  readonly after: FieldValue | undefined;
}

export interface QueueChange {
  readonly queue: string;
  /** The policy of the same kind that the queue has now. Additive policies displace none. */
  readonly policyBefore: string | undefined;
  readonly changes: readonly SettingChange[];
  readonly losses: readonly Loss[];
  /** Messages that are removed as soon as the policy applies. */
  readonly surplus: number;
}

/** One kind of loss, summed over all queues. */
export interface TotalLoss extends Omit<Loss, 'to' | 'isWhole'> {
  readonly queues: number;
}

/** The changes that a new policy, or the removal of one, would cause now. */
export interface PolicyPreview extends PolicyWarnings {
  /** The numbers of queues and exchanges to which the policy would apply; for a removal, to which it applies now. */
  readonly queues: number;
  readonly exchanges: number;
  /** The number of queues that match the policy, but have another one with a higher priority. */
  readonly outranked: number;
  /** The number of queues whose settings would change. */
  readonly changed: number;
  readonly surplus: number;
  /** The worst first. */
  readonly losses: readonly TotalLoss[];
  /** The first changed queues, ordered by the number of lost messages, then by name. */
  readonly first: readonly QueueChange[];
  /** Sentences about settings that are lost or have no effect. */
  readonly remarks: readonly string[];
}

/** What changes of policies take away, or do not achieve. */
export interface PolicyWarnings {
  /** The worst first. */
  readonly warnings: readonly string[];
  readonly deletesData: boolean;
  /** The number of messages that are deleted. */
  readonly messages: number;
  /** For `withinShown`: that number, and a digest of all other deletions, if there are any. */
  readonly shown: string;
}

/** Fails if changes would now delete more messages than their dry run has shown, or other data. Undefined: there was no dry run. */
export function withinShown(now: PolicyWarnings, shown: string | undefined): Result<PolicyWarnings> {
  if (shown === undefined) return succeeded(now);
  const [, messages, others] = /^(\d{1,15})-([\da-z]*)$/.exec(shown) ?? [];
  if (messages === undefined) return NOT_SHOWN;
  const isWithin = now.messages <= Number(messages) && (now.shown.endsWith('-') || now.shown.endsWith(`-${others}`));
  return isWithin
    ? succeeded(now)
    : failed(moreThanShown(`the change now deletes more than was shown: ${now.warnings[0]}`));
}

const SHOWN_MAX = 100;
/** The maximum number of warnings. Further ones are only counted. */
const WARNINGS_MAX = 20;

/** Tells what changes of policies would cause. Changes nothing. */
export class PolicyPreviews {
  readonly #deps: EffectDependencies;

  constructor(deps: EffectDependencies) {
    this.#deps = deps;
  }

  /** Returns previews for the time when all consumers have returned their messages, which then count towards length limits. */
  afterRequeue(): PolicyPreviews {
    const { count, countPartitions } = this.#deps;
    return new PolicyPreviews({
      ...this.#deps,
      count: async ids => new Map(Array.from(await count(ids), ([id, counts]) => [id, requeued(counts)])),
      countPartitions: async queue => (await countPartitions(queue)).map(counts => counts && requeued(counts)),
    });
  }

  async of(change: PolicyChange): Promise<Result<PolicyPreview>> {
    const fault = faultIn(change);
    if (fault !== undefined) return failed(fault);
    const effects = await effectsOf(this.#deps, change.vhost, [change]);
    const policy = { component: change.component, policy: change };
    const held = effects.filter(one => isAmong((change.value === undefined ? one.before : one.after).matched, policy));
    const queues = held.filter(({ kind }) => kind === 'queue').length;
    const matching = effects.filter(
      ({ kind, record, selected }) => kind === 'queue' && selected[0]?.isForTypeOf(record),
    );
    const changed = effects.flatMap(effect => queueChange(effect, change) ?? []);
    const goingIn = ({ losses, surplus }: QueueChange): number => Math.max(messagesIn(losses, ['deleted']), surplus);
    changed.sort((a, b) => goingIn(b) - goingIn(a) || (a.queue < b.queue ? -1 : 1));
    const warnings = await this.#warningsOn(effects);
    return succeeded({
      ...summaryOf(warnings),
      queues,
      outranked: Math.max(0, matching.length - queues),
      exchanges: held.length - queues,
      changed: changed.length,
      surplus: changed.reduce((sum, { surplus }) => sum + surplus, 0),
      losses: totalsOf(changed.flatMap(({ losses }) => losses)),
      first: changed.slice(0, SHOWN_MAX),
      remarks: firstTexts(warnings.all().filter(({ topic }) => topic === 'lost-setting' || topic === 'no-effect')),
    });
  }

  /** Invalid policies cause no warnings, because they are refused. */
  async warningsOf(changes: readonly SettingsChange[], isStepwise = false): Promise<PolicyWarnings> {
    const vhosts = new Map<string, SettingsChange[]>();
    for (const change of changes) {
      if (faultIn(change) === undefined) vhosts.getOrInsertComputed(change.vhost, () => []).push(change);
    }
    const effects: Effect[][] = [];
    for (const [vhost, own] of vhosts) effects.push(await effectsOf(this.#deps, vhost, own, isStepwise));
    return summaryOf(await this.#warningsOn(effects.flat()));
  }

  /**
   * The warnings for an import, which sets one policy after the other, and then the settings of job queues. It leaves a policy alone if it
   * has the same value.
   */
  async warningsOfImport(changes: readonly SettingsChange[]): Promise<PolicyWarnings> {
    const valid = changes.filter(
      (one): one is PolicyChange & Parameter =>
        one.component !== JOB_SETTINGS && one.value !== undefined && faultIn(one) === undefined,
    );
    const { independent, dependent } = await inSafeOrder(this.#deps, valid);
    return this.warningsOf(
      [...independent, ...dependent, ...changes.filter(({ component }) => component === JOB_SETTINGS)].filter(
        change => this.#deps.gateway.parameters.get(change)?.value !== change.value,
      ),
      true,
    );
  }

  async #warningsOn(effects: readonly Effect[]): Promise<PolicyWarningTexts> {
    const warnings = new PolicyWarningTexts();
    const turns = turnsOf(this.#deps);
    for (const effect of effects) {
      if (turns.isOver) await turns.pause();
      warnings.add(effect);
    }
    return warnings;
  }
}

function summaryOf(texts: PolicyWarningTexts): PolicyWarnings {
  const { messages, others } = texts.deletions();
  const digest =
    others.length === 0
      ? ''
      : digestOf(others.join('\n'))
          .map(word => (word >>> 0).toString(36))
          .join('');
  const warnings = firstTexts(texts.all());
  return { warnings, deletesData: messages + others.length > 0, messages, shown: `${messages}-${digest}` };
}

const requeued = (counts: QueueStatistics): QueueStatistics => ({
  ...counts,
  ready: counts.ready + counts.unacked,
  unacked: 0,
  unackedBytes: 0,
});

function faultIn({ vhost, component, name, value }: SettingsChange): BrokerError | undefined {
  if (value === undefined) return undefined;
  const text = component === JOB_SETTINGS ? jobSettingsFault(parseJson(value)) : undefined;
  return text
    ? { code: 'invalid', text }
    : checkParameterCommand({ kind: 'set-parameter', vhost, component, name, value });
}

function firstTexts(warnings: readonly PolicyWarning[]): string[] {
  const texts = warnings.slice(0, WARNINGS_MAX).map(({ text }) => text);
  return warnings.length > WARNINGS_MAX ? [...texts, `and ${warnings.length - WARNINGS_MAX} more warnings`] : texts;
}

function queueChange({ record, before, after, losses }: Effect, { component }: PolicyChange): QueueChange | undefined {
  const changes = [...new Set([...before.settings.keys(), ...after.settings.keys()])]
    .sort()
    .map(name => ({ name, before: before.settings.get(name)?.value, after: after.settings.get(name)?.value }))
    .filter(change => !isSameValue(change.before, change.after));
  if (changes.length === 0) return undefined;
  const { policy, operatorPolicy }: Matched = before.matched;
  const policyBefore =
    component === ADDITIVE_POLICY ? undefined : (component === POLICY ? policy : operatorPolicy)?.name;
  const surplus = messagesIn(losses, ['dropped', 'dead-lettered']);
  return { queue: record.name, policyBefore, changes, losses, surplus };
}

const messagesIn = (losses: readonly Loss[], kinds: readonly Loss['kind'][]): number =>
  losses.reduce((sum, { kind, messages }) => sum + (kinds.includes(kind) ? messages : 0), 0);

/** Sums up the losses of each kind. A total has their smallest `ms`. */
function totalsOf(losses: readonly Loss[]): TotalLoss[] {
  return LOSSES.flatMap(kind => {
    const alike = losses.filter(loss => loss.kind === kind);
    if (alike.length === 0) return [];
    const ms = alike.reduce((least, loss) => Math.min(least, loss.ms ?? least), Number.POSITIVE_INFINITY);
    const total = { kind, queues: alike.length, messages: messagesIn(alike, [kind]) };
    return [Number.isFinite(ms) ? { ...total, ms } : total];
  });
}
