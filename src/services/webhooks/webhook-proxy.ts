import { BlockList, isIP } from 'node:net';
import type { HttpAddress } from '../../service-definitions/shovel/http-address.ts';

/** The HTTP proxy through which shovels call endpoints. */
export interface ProxySettings {
  readonly address: HttpAddress;
  /** Hosts that are called directly, as in `NO_PROXY`: names with all names below them, IP addresses, networks or `*`, perhaps with a port. */
  readonly exceptions: readonly string[];
}

/** The proxy for this host. Undefined: it is called directly. */
export function proxyFor(
  proxy: ProxySettings | undefined,
  { host, port }: Pick<HttpAddress, 'host' | 'port'>,
): HttpAddress | undefined {
  return proxy?.exceptions.some(entry => covers(entry.toLowerCase(), host, port)) ? undefined : proxy?.address;
}

function covers(entry: string, host: string, port: number): boolean {
  if (entry === '*') return true;
  const [, bracketed, plain, only] = /^(?:\[(.*)\]|([^:]*))(?::(\d+))?$/.exec(entry) ?? [];
  if (only !== undefined && Number(only) !== port) return false;
  const [name = '', bits] = (bracketed ?? plain ?? entry).split('/');
  const family = isIP(name);
  if (family === 0) return `.${host.replace(/\.$/, '')}`.endsWith(`.${name.replace(/^\*?\.|\.$/g, '')}`);
  const [type, bitsMax] = family === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  const prefix = bits === undefined ? bitsMax : Number.parseInt(bits, 10);
  if (isIP(host) !== family || !(prefix >= 0 && prefix <= bitsMax)) return false;
  const network = new BlockList();
  network.addSubnet(name, prefix, type);
  return network.check(host, type);
}
