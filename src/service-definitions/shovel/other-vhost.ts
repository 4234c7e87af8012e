// A shovel names the virtual hosts of its ends in its URIs. A copy of it in another virtual host would take the messages of the first one,
// so an import changes the URIs that name the virtual host from which the shovel comes.

import { isJsonObject, type JsonValue } from '../../broker/policies/json-value.ts';
import { type AmqpAddress, URI } from './amqp-address.ts';
import { isOwnMachine, parseShovel } from './definition.ts';

interface MovedShovel {
  readonly value: JsonValue;
  /** For the operator: what has changed, and which ends are still outside the new virtual host. */
  readonly warnings: readonly string[];
}

/** Undefined for another broker. */
const vhostHere = (address: AmqpAddress): string | undefined =>
  address.kind === 'local' || isOwnMachine(address) ? address.vhost || '/' : undefined;

function withVhost(uri: string, vhost: string): string {
  const [, , , , , path = ''] = URI.exec(uri)!;
  const end = uri.includes('?') ? uri.indexOf('?') : uri.length;
  return `${uri.slice(0, end - path.length)}/${encodeURIComponent(vhost)}${uri.slice(end)}`;
}

/**
 * Returns the definition of a shovel for the virtual host `to`. Some exports do not say which one it comes `from`. That is then the only
 * one that its URIs name in this cluster. An invalid definition stays as it is.
 */
export function movedShovel(value: JsonValue, from: string | undefined, to: string): MovedShovel {
  const parsed = parseShovel('', value);
  if (from === to || !parsed.ok || !isJsonObject(value)) return { value, warnings: [] };
  const ends = [
    ['src-uri', 'reads from', parsed.value.source.addresses.map(vhostHere)],
    ['dest-uri', 'publishes to', parsed.value.destination.addresses.map(vhostHere)],
  ] as const;
  const named = new Set(ends.flatMap(([, , vhosts]) => vhosts.filter(vhost => vhost !== undefined)));
  const origin = from ?? (named.size === 1 ? [...named][0] : undefined);
  const moved: Record<string, JsonValue> = { ...value };
  const warnings = new Set<string>();
  for (const [field, does, vhosts] of ends) {
    if (vhosts.length === 0) continue;
    const given = value[field] as string | readonly string[];
    const uris = [given].flat().map((uri, i) => {
      const vhost = vhosts[i];
      if (vhost === undefined || vhost === to) return uri;
      warnings.add(
        vhost === origin ? `it ${does} vhost '${to}' instead of '${vhost}'` : `it still ${does} vhost '${vhost}'`,
      );
      return vhost === origin ? withVhost(uri, to) : uri;
    });
    moved[field] = typeof given === 'string' ? uris[0]! : uris;
  }
  return { value: moved, warnings: [...warnings] };
}
