import { promises as dns, type LookupAddress } from 'node:dns';
import { isIP } from 'node:net';
import { BACKGROUND, pause } from '../../lib/clock.ts';

/** A way to the node behind an address. */
export interface Route {
  /** `host:port`, as the application has given it. */
  readonly address: string;
  /** The IP address and the port. Undefined: a proxy or grpc-js resolves the address. */
  readonly endpoint?: { readonly host: string; readonly port: number };
  /** The variable with the HTTP proxy, if one is used. */
  readonly proxy?: string | undefined;
}

/** The time after which the previous answer for a name is used. A resolver waits 5 seconds for a dead name server. */
const LOOKUP_MS = 500;

const LOOPBACK = /^((.+\.)?localhost\.?|(\[::ffff:)?127(\.\d+){1,3}\]?|\[[0:]+:0*1\]|0\.0\.0\.0)$/i;

/** Reads the variables as grpc-js does, which also finds IP addresses in ranges. */
function proxyFor(host: string): string | undefined {
  const { env } = process;
  const exempt = (env.no_grpc_proxy || env.no_proxy || undefined)?.split(',') ?? [];
  if (LOOPBACK.test(host) || exempt.some(suffix => host.endsWith(suffix))) return undefined;
  return ['grpc_proxy', 'https_proxy', 'http_proxy'].find(variable => env[variable]);
}

/** The routes to one address. */
export class Routes {
  readonly address: string;
  /** Spreads the clients over the IP addresses of a name. */
  #turn = Math.floor(Math.random() * 2 ** 16);
  #known: readonly LookupAddress[] | undefined;
  /** A lookup occupies a thread and cannot be cancelled, so attempts share it. */
  #lookup: Promise<readonly LookupAddress[]> | undefined;

  constructor(address: string) {
    this.address = address;
  }

  /** Returns a route for each IP address, with alternating IP versions (RFC 8305, 4). Each call begins with another one. */
  async next(): Promise<Route[]> {
    const { address } = this;
    const colon = address.lastIndexOf(':');
    const [host, port] = [address.slice(0, colon), Number(address.slice(colon + 1))];
    const proxy = proxyFor(host);
    const bare = host.replace(/^\[(.*)\]$/, '$1');
    if (isIP(bare) !== 0) return [{ address, endpoint: { host: bare, port }, proxy }];
    if (proxy !== undefined || host.includes(':')) return [{ address, proxy }];
    const turn = this.#turn++;
    const found = await this.#resolve(host);
    const families = [4, 6].map(family => found.flatMap(one => (one.family === family ? one.address : [])).sort());
    return found
      .flatMap((_, i) => families.flatMap(all => (i < all.length ? all[(turn + i) % all.length]! : [])))
      .map(ip => ({ address, endpoint: { host: ip, port } }));
  }

  #resolve(host: string): Promise<readonly LookupAddress[]> {
    this.#lookup ??= this.#lookUp(host).finally(() => {
      this.#lookup = undefined;
    });
    const known = this.#known;
    if (known === undefined) return this.#lookup;
    return Promise.race([this.#lookup, pause(BACKGROUND, LOOKUP_MS).then(() => known)]);
  }

  async #lookUp(host: string): Promise<readonly LookupAddress[]> {
    try {
      this.#known = await dns.lookup(host, { all: true });
    } catch (error) {
      // With EAI_AGAIN, no name server has answered.
      if ((error as NodeJS.ErrnoException).code !== 'EAI_AGAIN') this.#known = undefined;
      if (this.#known === undefined) throw error;
    }
    return this.#known;
  }
}
