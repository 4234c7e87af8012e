import { createHash } from 'node:crypto';
import { queueType } from '../../broker/arguments/queue-type.ts';
import { isJsonObject, type JsonValue, parseJson } from '../../broker/policies/json-value.ts';
import type { Parameter } from '../../broker/policies/parameter-records.ts';
import { policyPattern } from '../../broker/policies/policy.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import type { ExchangeRecord, QueueRecord } from '../../broker/records/topology-records.ts';
import { parseUpstream, parseUpstreamSet, type SetMember, type Upstream } from './upstream.ts';

/** RabbitMQ's predefined set of all upstreams of the vhost. */
const ALL = 'all';
const ID_LENGTH = 16;
/** The prefix of all queues and exchanges that links declare on an upstream, as in RabbitMQ. */
export const LINK_PREFIX = 'federation: ';
export const KEEPS_ARGUMENTS = "changes of 'expires', 'message-ttl' and 'queue-type' do not apply to existing queues";

/** Brings the messages of an exchange or a queue on an upstream to an exchange or a queue of this cluster. */
export interface FederationLink {
  readonly vhost: string;
  readonly type: 'exchange' | 'queue';
  readonly name: string;
  /** Id of the local exchange or queue. It changes when the name is declared again. */
  readonly id: number;
  /** Name of the exchange or queue on the upstream. */
  readonly upstreamName: string;
  readonly upstream: Upstream;
  /** The parameter that defines the upstream, to which operators consent. */
  readonly parameter: Parameter;
}

/** Returns an id that is unique in the vhost. */
export const linkId = ({ type, name, upstreamName, upstream }: FederationLink): string =>
  createHash('sha256')
    .update(JSON.stringify([type, name, upstream.name, upstreamName]))
    .digest('hex')
    .slice(0, ID_LENGTH);

/** Returns the value of a federation setting in the policy. */
export type FederationPolicy = (
  key: 'federation-upstream' | 'federation-upstream-set' | 'federation-upstream-pattern',
) => JsonValue | undefined;

/** Like RabbitMQ, does not federate the default exchange and internal ones. */
export const mayFederateExchange = ({ name, internal }: ExchangeRecord): boolean =>
  name !== DEFAULT_EXCHANGE && !internal;

/** Exclusive queues end with their client, streams keep their messages, and the queues of links would receive their own messages. */
export const mayFederateQueue = ({ name, exclusiveOwner, arguments: table }: QueueRecord): boolean =>
  exclusiveOwner === undefined && queueType(table) !== 'stream' && !name.startsWith(LINK_PREFIX);

/** Upstreams and sets of a vhost. */
export interface VhostUpstreams {
  readonly upstreams: ReadonlyMap<string, Parameter>;
  readonly sets: ReadonlyMap<string, Parameter>;
}

/** Returns the links that the policy of an exchange or a queue defines. Invalid settings define none. */
export function linksOf(
  { vhost, type, name, id }: Pick<FederationLink, 'vhost' | 'type' | 'name' | 'id'>,
  policy: FederationPolicy,
  known: VhostUpstreams,
): readonly FederationLink[] {
  return membersOf(policy, known).flatMap(({ upstream: upstreamName, fields }) => {
    const parameter = known.upstreams.get(upstreamName);
    const value = parseJson(parameter?.value ?? '');
    if (parameter === undefined || !isJsonObject(value)) return [];
    const parsed = parseUpstream(upstreamName, { ...value, ...fields }, vhost);
    if (!parsed.ok) return [];
    const upstream = parsed.value;
    return [{ vhost, type, name, id, upstreamName: upstream[type] ?? name, upstream, parameter }];
  });
}

function membersOf(policy: FederationPolicy, { upstreams, sets }: VhostUpstreams): readonly SetMember[] {
  const named = (isMeant: (name: string) => boolean): readonly SetMember[] =>
    [...upstreams.keys()].filter(isMeant).map(upstream => ({ upstream, fields: {} }));
  const one = policy('federation-upstream');
  if (typeof one === 'string') return named(name => name === one);
  const pattern = policy('federation-upstream-pattern');
  if (typeof pattern === 'string') {
    const parsed = policyPattern(pattern);
    return parsed.ok ? named(name => parsed.value.matches(name)) : [];
  }
  const set = policy('federation-upstream-set');
  if (set === ALL) return named(() => true);
  const parameter = typeof set === 'string' ? sets.get(set) : undefined;
  const parsed = parameter && parseUpstreamSet(parameter.name, parseJson(parameter.value) ?? null);
  return parsed?.ok ? parsed.value : [];
}
