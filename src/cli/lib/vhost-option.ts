import { at } from '../../http-api/paths.ts';
import type { FlagSpec } from './arguments.ts';

/** For lists, which by default show all virtual hosts. */
export const VHOST_FLAG: FlagSpec = { name: 'vhost', value: 'VHOST', help: 'only in this virtual host' };

/** For commands that need a single virtual host. */
export const IN_VHOST: FlagSpec = { name: 'vhost', value: 'VHOST', help: 'virtual host (default /)' };

export const vhostIn = (flags: ReadonlyMap<string, string>): string => flags.get('vhost') ?? '/';

/** Returns the path of a list in the HTTP API: that of the virtual host in `VHOST_FLAG`, or else that of all. */
export const listPath = <List extends string>(list: List, flags: ReadonlyMap<string, string>) =>
  flags.has('vhost') ? (`${list}/${at(':vhost', vhostIn(flags))}` as const) : list;
