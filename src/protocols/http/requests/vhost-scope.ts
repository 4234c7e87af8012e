import { DEFAULT_EXCHANGE, DEFAULT_EXCHANGE_ALIAS } from '../../../broker/port/names.ts';
import type { Call } from './endpoint.ts';
import { notFound, type Refusal, refusalOf } from './refusal.ts';

interface Named {
  readonly vhost: string;
  readonly name: string;
}

/** Creating something in a missing vhost reports the missing vhost, as in RabbitMQ. Other requests get `not found`. */
export const vhostNotFound = ({ method, path }: Call): Refusal =>
  (method === 'PUT' || method === 'POST' ? refusalOf : notFound)({ code: 'no-vhost', vhost: path.vhost! });

/**
 * Returns the vhost in the path. Throws if it does not exist or the caller may not see it. With `forMonitors`, the tag `monitoring` is
 * enough.
 */
export function vhostOf(call: Call, forMonitors = false): string {
  const { path, caller, management } = call;
  const vhost = path.vhost!;
  if (!management.topology.hasVhost(vhost)) throw vhostNotFound(call);
  if (!forMonitors || !caller.has('monitoring')) caller.requireVhost(vhost);
  return vhost;
}

export const exchangeNamed = (name: string): string => (name === DEFAULT_EXCHANGE_ALIAS ? DEFAULT_EXCHANGE : name);

/**
 * Returns the items in the vhost that the path or the header `X-Vhost` names, or else in all vhosts that the caller may see. `forMonitors` is
 * as for `vhostOf`.
 */
export function visible<Item extends { readonly vhost: string }>(
  call: Call,
  items: readonly Item[],
  forMonitors = false,
): readonly Item[] {
  const seesAll = forMonitors && call.caller.has('monitoring');
  const only = call.path.vhost === undefined ? call.headers['x-vhost'] : vhostOf(call);
  const seen = new Map<string, boolean>();
  return items.filter(({ vhost }) => {
    if (typeof only === 'string' && only !== '' && vhost !== only) return false;
    return seen.getOrInsertComputed(vhost, () => seesAll || call.caller.sees(vhost));
  });
}

export const compareNames = (a: Named, b: Named): number =>
  a.vhost === b.vhost ? compareTexts(a.name, b.name) : compareTexts(a.vhost, b.vhost);

export const compareTexts = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
