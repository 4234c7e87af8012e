import { isJsonObject, type JsonObject, type JsonValue, jsonTerm } from '../../broker/policies/json-value.ts';
import { failed, type Result } from '../../lib/result.ts';
import { Consent } from '../consent/consent.ts';
import { asRemote, type RemoteAddress } from '../shovel/amqp-address.ts';
import type { AckMode } from '../shovel/definition.ts';
import { ParameterFields } from '../shovel/parameter-fields.ts';

/** Components of RabbitMQ's parameters. */
export const UPSTREAM = 'federation-upstream';
export const UPSTREAM_SET = 'federation-upstream-set';
/** Links run while an operator has consented to the current definition of their upstream. */
export const upstreamConsent = new Consent('federation-upstream-consent', () => true);

/** Another cluster that sends messages to this one, and the settings of its links. */
export interface Upstream {
  readonly name: string;
  /** Tried in this order. */
  readonly addresses: readonly RemoteAddress[];
  /** Undefined if it has the same name as the local one. */
  readonly exchange: string | undefined;
  readonly queue: string | undefined;
  readonly consumerTag: string;
  readonly ackMode: AckMode;
  /** The maximum number of unconfirmed messages. */
  readonly prefetch: number;
  /** Undefined for delays that grow with each attempt. */
  readonly reconnectDelayMs: number | undefined;
  /** The maximum number of clusters that a message of an exchange may pass, including this one. */
  readonly maxHops: number;
  /** The queue on the upstream expires after this time without a consumer. Undefined for never. */
  readonly expiresMs: number | undefined;
  readonly messageTtlMs: number | undefined;
  readonly queueType: 'classic' | 'quorum';
  /** Whether messages keep the user ids of their publishers. */
  readonly trustsUserId: boolean;
  /** Whether the queue on the upstream is deleted with the link. */
  readonly isCleanedUp: boolean;
}

/** An upstream in a set, with the settings that the set overrides. */
export interface SetMember {
  readonly upstream: string;
  readonly fields: JsonObject;
}

const HOPS_MAX = 100;
const SECOND_MS = 1_000;
/** Settings of RabbitMQ for its way of declaring bindings, its channels, and mirrors of classic queues. */
const WITHOUT_EFFECT = ['bind-nowait', 'channel-use-mode', 'ha-policy'] as const;

/**
 * Reads the value of a parameter of component `federation-upstream`. Links connect to the virtual host of their own exchange or queue, `vhost`,
 * if the URI names none, as in RabbitMQ.
 */
export function parseUpstream(name: string, value: JsonValue, vhost: string): Result<Upstream, readonly string[]> {
  if (!isJsonObject(value)) return failed([`${name} not a list ${jsonTerm(value)}`]);
  const fields = new ParameterFields(name, value);
  const addresses = fields.addresses('uri', 'amqp091', vhost).map(asRemote);
  const upstream = { ...sharedFields(name, fields), name, addresses };
  const problems = fields.end();
  return problems.length === 0 ? { ok: true, value: upstream } : failed(problems);
}

/** Reads the value of a parameter of component `federation-upstream-set`. */
export function parseUpstreamSet(name: string, value: JsonValue): Result<readonly SetMember[], readonly string[]> {
  if (!Array.isArray(value)) return failed([`${name} should be list, actually was ${jsonTerm(value)}`]);
  const problems: string[] = [];
  const members = value.flatMap(member => {
    if (!isJsonObject(member)) {
      problems.push(`${name} not a list ${jsonTerm(member)}`);
      return [];
    }
    const fields = new ParameterFields(name, member);
    const upstream = fields.text('upstream');
    if (upstream === undefined && !fields.has('upstream')) fields.wrong(`Key "upstream" not found in ${name}`);
    sharedFields(name, fields);
    problems.push(...fields.end());
    const { upstream: _, ...others } = member;
    return upstream === undefined ? [] : [{ upstream, fields: others }];
  });
  return problems.length === 0 ? { ok: true, value: members } : failed(problems);
}

/** Returns the names of the fields without effect. */
export function idleFields(component: string, value: JsonValue): readonly string[] {
  const objects = component === UPSTREAM_SET && Array.isArray(value) ? value : [value];
  return WITHOUT_EFFECT.filter(field => objects.some(one => isJsonObject(one) && Object.hasOwn(one, field)));
}

function sharedFields(name: string, fields: ParameterFields): Omit<Upstream, 'name' | 'addresses'> {
  const delaySeconds = fields.number('reconnect-delay') ?? 0;
  fields.flag(WITHOUT_EFFECT[0]);
  fields.choice(WITHOUT_EFFECT[1], ['multiple', 'single'], 'multiple');
  fields.text(WITHOUT_EFFECT[2]);
  return {
    exchange: fields.queueName('exchange'),
    queue: fields.queueName('queue'),
    consumerTag: fields.queueName('consumer-tag') ?? `federation-link-${name}`,
    ackMode: fields.choice('ack-mode', ['no-ack', 'on-publish', 'on-confirm'], 'on-confirm'),
    prefetch: fields.prefetch('prefetch-count'),
    reconnectDelayMs: delaySeconds > 0 ? delaySeconds * SECOND_MS : undefined,
    maxHops: hopsIn(fields),
    expiresMs: fields.number('expires'),
    messageTtlMs: fields.number('message-ttl'),
    queueType: fields.choice('queue-type', ['classic', 'quorum'], 'classic'),
    trustsUserId: fields.flag('trust-user-id'),
    isCleanedUp: fields.choice('resource-cleanup-mode', ['default', 'never'], 'default') === 'default',
  };
}

function hopsIn(fields: ParameterFields): number {
  const hops = fields.number('max-hops') ?? 1;
  if (Number.isInteger(hops) && hops >= 1 && hops <= HOPS_MAX) return hops;
  fields.wrong(`max-hops should be an integer between 1 and ${HOPS_MAX}, actually was ${hops}`);
  return 1;
}
