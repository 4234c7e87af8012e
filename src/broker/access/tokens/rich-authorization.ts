import type { ScopeClaims } from './claimed-scopes.ts';
import { type Claims, isRecord } from './claims.ts';
import { Wildcard } from './wildcard.ts';

const OPERATIONS: readonly string[] = ['configure', 'write', 'read'];
export const TAGS: readonly string[] = [
  'administrator',
  'monitoring',
  'policymaker',
  'management',
  'viewer',
  'auditor',
];

/**
 * Converts rich authorization requests (RFC 9396) to scopes. A request permits its `actions`, which are operations and tags, in its
 * `locations`, such as `cluster:ID/vhost:V/queue:Q/routing-key:K`.
 */
export function requestedScopes(claims: Claims, places: ScopeClaims): string[] {
  const { resourceServerId, resourceServerType, scopePrefix } = places;
  const requests = claims.authorization_details;
  if (!Array.isArray(requests) || resourceServerType === '') return [];
  return requests
    .filter(request => isRecord(request) && request.type === resourceServerType)
    .flatMap(({ actions, locations }) => {
      const found = texts(locations).flatMap(location => resourceOf(location, resourceServerId) ?? []);
      if (found.length === 0) return [];
      const wanted = texts(actions);
      const tags = wanted.filter(action => TAGS.includes(action)).map(tag => `tag:${tag}`);
      const operations = wanted.filter(action => OPERATIONS.includes(action));
      return [...tags, ...operations.flatMap(operation => found.map(place => `${operation}:${place}`))];
    })
    .map(scope => `${scopePrefix}${scope}`);
}

/** The location as `VHOST/NAME/KEY`. Undefined if it is in another cluster, or has a queue and an exchange with different names. */
function resourceOf(location: string, resourceServerId: string): string | undefined {
  const parts = new Map<string, string>();
  for (const part of location.split('/')) {
    const [name, value] = part.split(':').filter(text => text !== '');
    if (name !== undefined && value !== undefined) parts.set(name, value);
  }
  const [cluster, queue, exchange] = ['cluster', 'queue', 'exchange'].map(name => parts.get(name));
  if (cluster === undefined || Wildcard.parse(cluster)?.matches(resourceServerId) !== true) return undefined;
  if (queue !== undefined && exchange !== undefined && queue !== exchange) return undefined;
  return [parts.get('vhost'), queue ?? exchange, parts.get('routing-key')].map(text => text ?? '*').join('/');
}

function texts(value: unknown): string[] {
  const list = Array.isArray(value) ? value : [value];
  return list.filter(item => typeof item === 'string');
}
