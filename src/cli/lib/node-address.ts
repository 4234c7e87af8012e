import { readFileSync } from 'node:fs';
import { createSecureContext, type SecureContext } from 'node:tls';
import { attempt } from '../../lib/attempt.ts';
import { SystemClock } from '../../lib/clock.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { CLIENT_PORTS } from '../../node/config/client-ports.ts';
import { WrongInput } from '../../node/config/text-input.ts';
import type { TlsFiles } from '../../node/config/tls-options.ts';
import {
  type CallSecurity,
  PLAIN_CALLS,
  parseAddress,
  probeSecurely,
  secureCalls,
  tlsReason,
} from '../../node/tls/node-links.ts';
import { type NamedFile, ownCertificate } from '../../node/tls/pem.ts';
import { certificatesIn, NO_CERTIFICATE } from '../../service-definitions/shovel/tls-options.ts';
import type { FlagSpec } from './arguments.ts';
import { ownTls } from './own-way.ts';
import { variable } from './variables.ts';

/** In some commands, `--key` is a routing key. */
const TLS_KEY = 'tls-key';

export const ADDRESS_FLAGS: readonly FlagSpec[] = [
  {
    name: 'address',
    value: 'HOST:PORT,...',
    help: 'gRPC ports of nodes, tried in this order; tls://HOST:PORT with TLS (WARREN_ADDRESS; default: the nodes of warren dev)',
  },
  {
    name: 'authority',
    value: 'FILE',
    help: 'with TLS: certificate authority of the nodes (WARREN_AUTHORITY; default: the public authorities)',
  },
  {
    name: 'server-name',
    value: 'NAME',
    help: "with TLS: name that the node's certificate must have (WARREN_SERVER_NAME; default: the host in the address)",
  },
  { name: 'certificate', value: 'FILE', help: 'with TLS: client certificate (WARREN_CERTIFICATE)' },
  {
    name: 'key',
    storedAs: TLS_KEY,
    value: 'FILE',
    help: 'private key of the client certificate (WARREN_KEY, which commands with another --key need)',
  },
];

export const TLS_SCHEME = 'tls://';
export const GRPC_PORT = CLIENT_PORTS.grpc.port;

/** The settings for a channel to a node, or the reason why it cannot be opened. */
export type NodeChannel = Result<{ readonly target: string } & CallSecurity, string>;

/** Other schemes of gRPC, such as `unix:` and `dns:`, have their own forms. */
const OF_GRPC = /^(dns|ipv4|ipv6|unix|unix-abstract|xds):/;

/** Returns the error in an address. */
export function addressFault(address: string): string | undefined {
  const target = address.startsWith(TLS_SCHEME) ? address.slice(TLS_SCHEME.length) : address;
  if (OF_GRPC.test(address) || parseAddress(target) !== undefined) return undefined;
  const [, scheme, host] = /^([a-z][\w+.-]*):\/\/([^/:]+)/i.exec(target) ?? [];
  if (scheme !== undefined) {
    return `the address ${address} begins with ${scheme}://; write HOST:PORT with the gRPC port, such as ${host}:${GRPC_PORT}, or tls://HOST:PORT`;
  }
  return /^[^\s:/]+:?$/.test(target)
    ? `the address ${address} has no port; write ${address.replace(/:$/, '')}:${GRPC_PORT}`
    : `the address ${address} is not of the form HOST:PORT`;
}

/** Returns a hint for addresses without an answer, if one has the default port of another protocol. Otherwise the hint is empty. */
export function portHint(addresses: readonly string[]): string {
  const { grpc, grpcTls, ...others } = CLIENT_PORTS;
  for (const address of addresses) {
    const other = Object.values(others).find(({ port }) => address.endsWith(`:${port}`));
    if (other === undefined) continue;
    const meant = address.replace(/\d+$/, String((address.startsWith(TLS_SCHEME) ? grpcTls : grpc).port));
    return `; ${other.port} is the port for ${other.help}, but commands use gRPC: try ${meant}`;
  }
  return '';
}

/** With `own`, the command uses the TLS files of a node instead of those that its flags name. */
export async function channelTo(
  address: string,
  flags: ReadonlyMap<string, string>,
  own?: TlsFiles,
): Promise<NodeChannel> {
  if (!address.startsWith(TLS_SCHEME)) return succeeded({ target: address, ...PLAIN_CALLS });
  const target = address.slice(TLS_SCHEME.length);
  const place = parseAddress(target);
  if (place === undefined) return failed(`${address} is not of the form tls://HOST:PORT`);
  const tls = own === undefined ? succeeded({ host: place.host, contexts: [contextOf(flags)] }) : await ownTls(own);
  if (!tls.ok) return failed(`no TLS with ${target}: ${tls.error}`);
  const host = serverNameIn(flags) ?? tls.value.host;
  let reason: string | undefined;
  for (const context of tls.value.contexts) {
    const found = await probeSecurely(place, host, { context, explain: tlsReason }, new SystemClock());
    if (found.found === 'secure') return succeeded({ target, ...secureCalls(context, host) });
    reason ??= found.found === 'fault' ? found.reason : 'it does not use TLS; remove tls://';
  }
  return failed(`no TLS with ${target}: ${reason}`);
}

/** Reads the TLS files that the flags name. Throws a `WrongInput` if one cannot be used. */
export function tlsFilesOf(flags: ReadonlyMap<string, string>): {
  ca?: string;
  cert?: string | Buffer;
  key?: string | Buffer;
} {
  const read = (flag: string, storedAs = flag): NamedFile | undefined => {
    const path = flags.get(storedAs) ?? variable(`WARREN_${flag.toUpperCase()}`);
    try {
      return path === undefined ? undefined : { name: `--${flag} ${path}`, path, bytes: readFileSync(path) };
    } catch (error) {
      throw new WrongInput(`--${flag}: ${path} cannot be read: ${(error as Error).message}`);
    }
  };
  const [authority, certificate, key] = [read('authority'), read('certificate'), read('key', TLS_KEY)];
  // One file may contain both the certificate and the key.
  const own = certificate && ownCertificate(certificate, key ?? certificate);
  if (own?.ok === false) throw new WrongInput(own.error);
  const ca = authority && attempt(() => certificatesIn(authority.bytes).join('\n'));
  if (authority !== undefined && ca === undefined) throw new WrongInput(`${authority.name} ${NO_CERTIFICATE}`);
  return {
    ...(ca && { ca }),
    ...(own && { cert: own.value.cert, key: own.value.key }),
  };
}

function contextOf(flags: ReadonlyMap<string, string>): SecureContext {
  const files = tlsFilesOf(flags);
  return usable(() => createSecureContext(files));
}

function usable<Value>(read: () => Value): Value {
  try {
    return read();
  } catch (error) {
    throw new WrongInput(`the certificates cannot be used: ${(error as Error).message}`);
  }
}

export const serverNameIn = (flags: ReadonlyMap<string, string>): string | undefined =>
  flags.get('server-name') ?? variable('WARREN_SERVER_NAME');
