import { type Claims, isRecord } from './claims.ts';
import { requestedScopes } from './rich-authorization.ts';

/** The claims of a token that contain scopes. */
export interface ScopeClaims {
  /** The name of this cluster at the issuer, which is the audience of its tokens. */
  readonly resourceServerId: string;
  /** The `type` of rich authorization requests for this cluster; empty: they are ignored. */
  readonly resourceServerType: string;
  /** The prefix of scopes for this cluster. */
  readonly scopePrefix: string;
  /** Further scopes that each scope includes. */
  readonly scopeAliases: ReadonlyMap<string, readonly string[]>;
  /** Claims that contain scopes in addition to `scope`, separated by spaces. A dot leads to a field of a claim. */
  readonly additionalScopesKey: string;
}

/** Keycloak's claim for clients that request permissions (UMA). */
const KEYCLOAK_PERMISSIONS = 'authorization.permissions.scopes';

/** All scopes of a token with their prefixes, without duplicates. */
export function claimedScopes(claims: Claims, places: ScopeClaims): string[] {
  const { resourceServerId, scopeAliases, additionalScopesKey } = places;
  const paths = ['scope', KEYCLOAK_PERMISSIONS, ...words(additionalScopesKey)];
  const claimed = paths.flatMap(path =>
    valuesAt(claims, path.split('.')).flatMap(value => scopesIn(value, resourceServerId)),
  );
  const aliased = claimed.flatMap(scope => scopeAliases.get(scope) ?? []);
  return [...new Set([...claimed, ...aliased, ...requestedScopes(claims, places)])];
}

/** The values at a path. In a list, the path continues in each item. */
function valuesAt(value: unknown, [key, ...rest]: readonly string[]): unknown[] {
  if (key === undefined) return [value];
  const records = Array.isArray(value) ? value : [value];
  return records
    .filter(record => isRecord(record) && Object.hasOwn(record, key))
    .flatMap(record => valuesAt((record as Claims)[key], rest));
}

/** Reads a text with spaces, a list, or an object that has one of the two under this cluster's name, where scopes have no prefix. */
function scopesIn(value: unknown, resourceServerId: string): string[] {
  if (!isRecord(value)) return wordsIn(value);
  const own = Object.hasOwn(value, resourceServerId) ? wordsIn(value[resourceServerId]) : [];
  return own.map(scope => `${resourceServerId}.${scope}`);
}

function wordsIn(value: unknown): string[] {
  if (typeof value === 'string') return words(value);
  return Array.isArray(value) ? value.filter(item => typeof item === 'string') : [];
}

export const words = (text: string): string[] => text.split(' ').filter(word => word !== '');
