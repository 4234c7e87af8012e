/** A declaration of a job queue succeeds even if policies, arguments or operators make the queue behave differently. It warns of each. */

import { QUEUE_ARGUMENTS } from '../../broker/arguments/queue-arguments.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { effectiveDefinition, type SettingSource } from '../../broker/policies/effective-settings.ts';
import { JOB_SETTING_KEYS } from '../../broker/policies/job-settings.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import { EMPTY_TABLE, type FieldTable, textOf } from '../../message/field-table.ts';
import type { NameInVhost } from '../../service-definitions/consent/consent.ts';
import { explainSettings, type GivenValue, type QueueSetting } from './explained-settings.ts';

type Gateway = Pick<ClusterGateway, 'parameters' | 'settings' | 'topology'>;

const EXPIRES = 'a policy deletes the queue with its jobs when it is unused';
/** The maximum number of unknown fields that are named, and the length at which a name is cut. */
const NAMED_MAX = 20;
const NAME_LENGTH_MAX = 100;

/**
 * Compares the settings of a job queue, and the promise that `NAME.failed` keeps its failed jobs, with what is in effect. Other queues have
 * no warnings. `rate` is the rate limit that an operator has set, if it is known.
 */
export function jobQueueWarnings(gateway: Gateway, place: NameInVhost, rate?: number): string[] {
  const queue = gateway.parameters.jobSettings(place) && gateway.topology.queue(place.vhost, place.name);
  if (queue === undefined) return [];
  const settings = explainSettings(gateway.settings, queue);
  const isRateSet = rate !== undefined && rate !== gateway.settings.of(queue).rate?.perSecond;
  return [
    ...(settings.has('x-expires') ? [EXPIRES] : []),
    ...otherTarget(queue, settings),
    ...limitsOfFailedQueue(gateway, queue),
    ...[...settings.values()].flatMap(overridden),
    ...(isRateSet ? [`'rate-limit' is overridden by the operator: warren queues rate has set it to ${rate}`] : []),
  ];
}

/** Warns of the `fields` of a declaration that are not `known`, and of its arguments that queues do not have. */
export function unknownFields(fields: readonly string[], known: readonly string[], table: FieldTable): string[] {
  const warning = (kind: string, name: string): string =>
    `the ${kind} '${name.slice(0, NAME_LENGTH_MAX)}' has no effect: ${adviceOnSetting(name) ?? 'it is unknown'}`;
  return [
    ...fields
      .filter(name => !known.includes(name))
      .slice(0, NAMED_MAX)
      .map(name => warning('field', name)),
    ...[...table.keys()]
      .filter(name => !isArgument(name))
      .slice(0, NAMED_MAX)
      .map(name => warning('argument', name)),
  ];
}

const isArgument = (name: string): boolean => QUEUE_ARGUMENTS.some(argument => argument.name === name);

/** Says where a setting or an argument of a job queue belongs. Undefined: the name is neither. */
export function adviceOnSetting(name: string): string | undefined {
  const key = name.replace(/^x-/, '').replaceAll('_', '-');
  if (JOB_SETTING_KEYS.includes(key)) return `put '${key}' into "settings"`;
  return isArgument(`x-${key}`) ? `put 'x-${key}' into "arguments"` : undefined;
}

const isOfJobs = ({ source }: GivenValue): boolean => source === 'job settings' || source === 'job defaults';

const sourceText = ({ source, policy }: Omit<GivenValue, 'value'>): string =>
  policy === undefined ? `the ${source}` : `${source} '${policy}'`;

function overridden(setting: QueueSetting): string[] {
  const key = setting.name.slice('x-'.length);
  if (isOfJobs(setting)) return setting.obstacle ? [`'${key}' has no effect: ${setting.obstacle}`] : [];
  if (!setting.overrides?.some(({ source }) => source === 'job settings')) return [];
  return key === 'overflow'
    ? [`'max-length' has no effect: ${sourceText(setting)} would drop jobs`]
    : [`'${key}' is overridden by ${sourceText(setting)}`];
}

function otherTarget({ name }: QueueRecord, settings: ReadonlyMap<string, QueueSetting>): string[] {
  const [exchange, key] = [settings.get('x-dead-letter-exchange'), settings.get('x-dead-letter-routing-key')];
  if (exchange === undefined) return [];
  const isDirect = textOf(exchange.value) === DEFAULT_EXCHANGE;
  const queue = textOf(key?.value) ?? name;
  if (isDirect && queue === failedQueueOf(name)) return [];
  const target = isDirect ? `queue '${queue}'` : `exchange '${textOf(exchange.value)}'`;
  const cause = (isDirect && key) || exchange;
  const why = cause.source === 'argument' ? `the argument '${cause.name}'` : sourceText(cause);
  return [
    `${why} sends dead letters to ${target} instead of queue '${failedQueueOf(name)}'; a job that comes back from there runs again`,
  ];
}

function limitsOfFailedQueue({ topology, settings: { policies } }: Gateway, jobs: QueueRecord): string[] {
  const { vhost, name } = jobs;
  // An import may create the queue later.
  const queue = topology.queue(vhost, failedQueueOf(name)) ?? {
    vhost,
    name: failedQueueOf(name),
    arguments: EMPTY_TABLE,
  };
  const sources = new Map<string, SettingSource>();
  const effective = policies.argumentsOf(queue, sources);
  const ofPolicies = effectiveDefinition(policies.ofQueue(queue));
  const drops = (textOf(effective.get('x-overflow')) ?? 'drop-head') === 'drop-head';
  const isGiven = (key: string): boolean => sources.get(`x-${key}`) === 'job settings';
  const given = policies.ofQueue(jobs).jobs?.given ?? {};
  const replaced = Object.entries({ 'keep-failed': 'message-ttl', 'keep-failed-max': 'max-length' })
    .filter(([setting, key]) => setting in given && !isGiven(key))
    .map(([setting]) => `'${setting}' is overridden by a limit of queue '${queue.name}'`);
  const removing = ['message-ttl', 'expires', ...(drops ? ['max-length', 'max-length-bytes'] : [])]
    .filter(key => effective.has(`x-${key}`) && !isGiven(key))
    .map(key => {
      const setting = sources.get(`x-${key}`) === 'argument' ? undefined : ofPolicies.get(key);
      const why = setting === undefined ? `the argument 'x-${key}'` : `'${key}' of ${sourceText(setting)}`;
      return `${why} removes dead letters from queue '${queue.name}'`;
    });
  return [...replaced, ...removing];
}
