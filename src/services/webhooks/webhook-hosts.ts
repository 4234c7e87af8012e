import { BlockList, isIP } from 'node:net';
import type { HttpAddress } from '../../service-definitions/shovel/http-address.ts';

const ANY = '*';

/** Addresses that only the machine, its network or special services use (IANA's registries of special-purpose addresses). */
const SPECIAL = new BlockList();
for (const network of [
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.0.2.0/24',
  '192.88.99.0/24',
  '192.168.0.0/16',
  '198.18.0.0/15',
  '198.51.100.0/24',
  '203.0.113.0/24',
  '224.0.0.0/3',
]) {
  const [address = '', bits] = network.split('/');
  SPECIAL.addSubnet(address, Number(bits), 'ipv4');
}
// Within 2000::/3: protocols such as Teredo, documentation, and 6to4, which contain addresses of IPv4.
for (const [address, bits] of [
  ['2001::', 23],
  ['2001:db8::', 32],
  ['2002::', 16],
  ['3fff::', 20],
] as const) {
  SPECIAL.addSubnet(address, bits, 'ipv6');
}
const GLOBAL = new BlockList();
GLOBAL.addSubnet('2000::', 3, 'ipv6');

/** Networks without a router, where clouds offer the secrets of their machines. */
const LINK_LOCAL = new BlockList();
LINK_LOCAL.addSubnet('169.254.0.0', 16, 'ipv4');
LINK_LOCAL.addSubnet('fe80::', 10, 'ipv6');

const isPublic = (address: string): boolean =>
  isIP(address) === 4
    ? !SPECIAL.check(address, 'ipv4')
    : GLOBAL.check(address, 'ipv6') && !SPECIAL.check(address, 'ipv6');

const isLinkLocal = (address: string): boolean => LINK_LOCAL.check(address, isIP(address) === 4 ? 'ipv4' : 'ipv6');

/** An entry of `push.hosts`. Without a scheme or a port, it allows all. */
interface HostEntry {
  readonly isSecured: boolean | undefined;
  readonly name: string;
  readonly port: number | undefined;
}

type Server = Pick<HttpAddress, 'origin' | 'isSecured' | 'host' | 'port'>;

const ENTRY =
  /^(?:(?<scheme>https?):\/\/)?(?:(?:(?<name>\*|(?:\*\.)?[\w-]+(?:\.[\w-]+)*)|\[(?<inBrackets>[\da-f:.]+)\])(?::(?<port>\d{1,5}))?|(?<bare>[\da-f:.]*:[\da-f:.]*))$/;
const PORT_MAX = 65_535;

/** Undefined if the text is no entry. */
export function parseHostEntry(text: string): HostEntry | undefined {
  const { scheme, name, inBrackets, bare, port } = ENTRY.exec(text.toLowerCase())?.groups ?? {};
  const host = name ?? inBrackets ?? bare;
  if (host === undefined || Number(port ?? 1) < 1 || Number(port ?? 1) > PORT_MAX) return undefined;
  return {
    isSecured: scheme === undefined ? undefined : scheme === 'https',
    name: host,
    port: port === undefined ? undefined : Number(port),
  };
}

/** The hosts that shovels may call: names, `*.NAME`, IP addresses, or `*` for all public addresses. */
export class WebhookHosts {
  readonly #entries: readonly HostEntry[];

  constructor(entries: readonly string[]) {
    this.#entries = entries.flatMap(entry => parseHostEntry(entry) ?? []);
  }

  /** Why no host at all may be called. */
  get refusal(): string | undefined {
    return this.#entries.length === 0 ? "'push.hosts' in the configuration of this node allows no calls" : undefined;
  }

  /** Returns why no IP address of this server may be called. */
  refusalOf(server: Server): string | undefined {
    if (this.refusal !== undefined) return this.refusal;
    const isAllowed = this.isListed(server) || (isIP(server.host) === 0 && this.#namesFor(server).includes(ANY));
    return isAllowed ? undefined : `'push.hosts' in the configuration of this node does not allow ${server.origin}`;
  }

  /** Returns why a webhook may call none of its servers. It has none if each message names its own. */
  refusalOfAll(servers: readonly Server[]): string | undefined {
    const refusals = servers.map(server => this.refusalOf(server));
    return refusals.includes(undefined) ? undefined : (refusals[0] ?? this.refusal);
  }

  /** Whether the server is allowed by its name, or is an allowed IP address. */
  isListed(server: Server): boolean {
    return isIP(server.host) === 0 ? isNamed(server.host, this.#namesFor(server)) : this.allows(server, server.host);
  }

  /**
   * Whether a server may be called at this IP address. Hosts that an operator has named can have private addresses, and link-local ones only
   * if the address itself is named.
   */
  allows(server: Server, address: string): boolean {
    const names = this.#namesFor(server);
    if (names.includes(address.toLowerCase())) return true;
    return (isNamed(server.host, names) && !isLinkLocal(address)) || (names.includes(ANY) && isPublic(address));
  }

  /** The entries that allow the scheme and the port of the server. */
  #namesFor({ isSecured, port }: Server): readonly string[] {
    return this.#entries
      .filter(entry => (entry.isSecured ?? isSecured) === isSecured && (entry.port ?? port) === port)
      .map(({ name }) => name);
  }
}

function isNamed(host: string, names: readonly string[]): boolean {
  const name = host.toLowerCase().replace(/\.$/, '');
  return names.some(entry =>
    entry.startsWith('*.') ? name.endsWith(entry.slice(1)) : entry !== ANY && entry === name,
  );
}
