import { ARGUMENT_OF_OPTION, type QueueArgumentOptions } from '../../gen/queue-options.ts';
import { DURATION_EXAMPLES, parseDuration } from '../../lib/typed-values.ts';
import {
  type Check,
  type Checks,
  checked,
  flag,
  integer,
  milliseconds,
  refuse,
  shortString,
} from '../values/checks.ts';
import { invalid, WarrenError } from '../values/errors.ts';
import { table, toFields, type Value } from '../values/fields.ts';
import type { Broker } from './broker.ts';

/** The settings with which `Warren.queue` declares a queue. */
export interface QueueOptions extends QueueArgumentOptions {
  /** If true, the queue is replicated and stored on disk. If false, it exists only in the memory of one node. Default: true. */
  readonly durable?: boolean;
  /** If true, the queue is deleted when its last consumer has left. Default: false. */
  readonly autoDelete?: boolean;
  /** Queue arguments by their AMQP names, such as `x-message-ttl`. They take precedence over the other options. */
  readonly arguments?: Readonly<Record<string, Value>>;
}

export function queueArguments(options: QueueOptions): Readonly<Record<string, Value | undefined>> {
  const names = Object.entries(ARGUMENT_OF_OPTION) as [keyof QueueArgumentOptions, string][];
  return { ...Object.fromEntries(names.map(([option, name]) => [name, options[option]])), ...options.arguments };
}

/** The node checks the rest. */
const scalar: Check<unknown> = (name, value) =>
  Number.isFinite(value) || ['string', 'boolean', 'bigint'].includes(typeof value)
    ? value
    : refuse(name, 'a number, a string or a boolean', value);

export const QUEUE: Checks<QueueOptions> = {
  ...(Object.fromEntries(
    Object.keys(ARGUMENT_OF_OPTION).map(option => [option, /Ms(Max)?$/.test(option) ? milliseconds() : scalar]),
  ) as Checks<QueueArgumentOptions>),
  // The node ignores a limit that is no integer, as RabbitMQ does. For Infinity, that is the right result.
  deliveryLimit: (name, value) =>
    value === Number.POSITIVE_INFINITY ? value : integer(Number.MIN_SAFE_INTEGER)(name, value),
  durable: flag,
  autoDelete: flag,
  arguments: table,
};

type Option = keyof QueueArgumentOptions;

/** The options that have an effect only together with one of some others. */
const PARTNERS: { readonly [Name in Option]?: readonly Option[] } = {
  deadLetterRoutingKey: ['deadLetterExchange'],
  deadLetterStrategy: ['deadLetterExchange', 'deliveryLimit'],
  whenFull: ['maxMessages', 'maxBytes'],
  retryAfterMsMax: ['retryAfterMs'],
  retryMultiplier: ['retryAfterMs'],
  retryJitter: ['retryAfterMs'],
  deduplicationHeader: ['messageDeduplication'],
  deduplicationKeep: ['messageDeduplication'],
  deduplicationDelayMaxMs: ['deduplicationKeep'],
  cacheTtlMs: ['messageDeduplication'],
  cacheSize: ['cacheTtlMs'],
  groupConcurrency: ['groupHeader'],
  groupTurns: ['groupHeader'],
  onFailure: ['groupHeader'],
  groupRateLimit: ['groupHeader'],
  rateBurst: ['rateLimit'],
  historyMaxMessages: ['historyMaxAge', 'historyMaxBytes'],
  trackMax: ['track'],
};

/** Returns one of the options that has no effect on a queue with these arguments, and says why. */
export function idleOption(options: QueueArgumentOptions, args: object): { name: Option; text: string } | undefined {
  for (const [name, partners] of Object.entries(PARTNERS) as [Option, Option[]][]) {
    const isMissing = (partner: Option): boolean => Reflect.get(args, ARGUMENT_OF_OPTION[partner]) === undefined;
    if (options[name] !== undefined && partners.every(isMissing))
      return { name, text: `${name} has no effect without ${partners.join(' or ')}` };
  }
  return undefined;
}

/** Adds the names of the options to a text in which a node names arguments or settings. */
export function withOptions(text: string, argumentOf: Readonly<Record<string, string>> = ARGUMENT_OF_OPTION): string {
  const words = new Set(text.split(/[^a-z-]+/));
  const options = Object.keys(argumentOf).filter(option => words.has(argumentOf[option]!));
  return options.length === 0 ? text : `${text} (option ${options.join(', ')})`;
}

/** A node refuses a duration in RabbitMQ's words, which name no unit. Returns the addition to such a refusal. */
export const unitHints = (options: QueueArgumentOptions): string =>
  (['track', 'maxAge', 'historyMaxAge'] as const)
    .filter(name => options[name] !== undefined && parseDuration(String(options[name])) === undefined)
    .map(name => `; ${name} must be a duration with a unit, such as ${DURATION_EXAMPLES}`)
    .join('');

/** Returns the name of the queue, which the broker chooses if none is given. */
export async function declareQueue(broker: Broker, name: string, given: QueueOptions | undefined): Promise<string> {
  const options = checked<QueueOptions>('queue', given, QUEUE);
  const args = queueArguments(options);
  const idle = idleOption(options, args);
  if (idle) throw invalid(`${idle.text}; if a policy sets that, put '${ARGUMENT_OF_OPTION[idle.name]}' into arguments`);
  const limit = (['maxMessages', 'maxBytes'] as const).find(one => options[one] !== undefined);
  if (limit !== undefined && args['x-overflow'] === undefined && args['x-queue-type'] !== 'stream') {
    throw invalid(
      `${limit} needs whenFull: 'reject-publish' refuses new messages, and 'drop-head' deletes the oldest; for a queue that exists without it, put '${ARGUMENT_OF_OPTION[limit]}' into arguments`,
    );
  }
  const { durable = true, autoDelete = false } = options;
  const request = {
    name: shortString('name', name ?? ''),
    durable,
    autoDelete,
    arguments: toFields(args),
  };
  const declared = await broker.link.call('declareQueue', request).catch(({ code, message }: WarrenError) => {
    throw new WarrenError(code, withOptions(message) + unitHints(options));
  });
  // RabbitMQ accepts some differences from the existing queue, so a node only warns of them. An omitted option asks for nothing.
  const isGiven = (warning: string): boolean =>
    Object.keys(args).some(name => args[name] !== undefined && warning.includes(`'${name}'`));
  const difference = declared.warnings.find(isGiven);
  if (difference !== undefined) throw new WarrenError('INEQUIVALENT', withOptions(difference));
  for (const warning of declared.warnings) broker.link.notices.warn(withOptions(warning));
  return declared.name;
}
