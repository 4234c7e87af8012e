import { splitNames } from '../../lib/typed-values.ts';
import { choice, integer, names, type Option, type OptionValue, secret, text } from './option-kinds.ts';

const TLS_VERSIONS = ['1.2', '1.3'] as const;

export interface TlsFiles {
  /** The file with the certificate of this node and its intermediate certificates. */
  readonly certificateFile: string;
  readonly keyFile: string;
  /** Undefined or empty if the key is not encrypted. */
  readonly keyPassword?: string;
  /** The authority that signs the certificates of clients and nodes. Empty to request none. */
  readonly authorityFile: string;
  readonly versionMin: (typeof TLS_VERSIONS)[number];
  /** OpenSSL's names of the accepted ciphers. Undefined or empty for those of Node.js. */
  readonly ciphers?: readonly string[];
}

/** Whether clients are asked for a certificate. One that is sent is always checked. */
const CLIENT_AUTH = ['none', 'accepted', 'required'] as const;
export type ClientAuth = (typeof CLIENT_AUTH)[number];
const AS_OTHERS = 'default';

/** The extended key usage that a client's certificate must have, if it has any. */
const CLIENT_KEY_USAGES = ['client', 'any'] as const;
export type ClientKeyUsage = (typeof CLIENT_KEY_USAGES)[number];

/** The part of a client's certificate that contains the user name, like `ssl_cert_login_from` in RabbitMQ. */
export const USER_SOURCES = ['distinguishedName', 'commonName', 'dns', 'email', 'uri'] as const;
export type UserSource = (typeof USER_SOURCES)[number];

/** How nodes encrypt their links; see `link-encryption.ts`. */
const NODE_MODES = ['off', 'secret', 'offered', 'required'] as const;

export const needsCertificates = (mode: TlsConfig['nodes']): mode is 'offered' | 'required' =>
  mode === 'offered' || mode === 'required';

/** Without a `certificateFile`, clients have no TLS. */
export interface TlsConfig extends TlsFiles {
  readonly clientCertificates: ClientAuth;
  /** Whether clients of HTTP and WebSocket are asked for a certificate. Undefined: as `clientCertificates` says. */
  readonly httpClientCertificates?: ClientAuth | undefined;
  readonly clientKeyUsage: ClientKeyUsage;
  /** The maximum number of intermediate certificates of a client. Undefined: that of OpenSSL. */
  readonly depth?: number | undefined;
  /** With `none`, certificates are checked, but log no client in. */
  readonly userFrom: UserSource | 'none';
  readonly nodes: (typeof NODE_MODES)[number];
}

/** OpenSSL accepts no longer chains. */
const DEPTH_MAX = 100;

export const TLS_OPTIONS: readonly Option[] = [
  text('tls.certificateFile', '', 'certificate of this node, with intermediate ones (PEM); opens the TLS ports'),
  text('tls.keyFile', '', 'private key of the certificate (PEM)'),
  secret('tls.keyPassword', 'password of the private key, if it is encrypted'),
  text('tls.authorityFile', '', 'certificate authority of clients and nodes (PEM)'),
  {
    ...choice('tls.versionMin', '1.2', TLS_VERSIONS, 'oldest TLS version that is accepted'),
    // In YAML, 1.2 is a number.
    parse: raw => TLS_VERSIONS.find(version => version === String(raw)),
  },
  choice(
    'tls.clientCertificates',
    'accepted',
    CLIENT_AUTH,
    'whether clients need a certificate; a certificate that is sent is always checked',
  ),
  choice(
    'tls.httpClientCertificates',
    AS_OTHERS,
    [AS_OTHERS, ...CLIENT_AUTH],
    'the same for the ports of HTTP and WebSocket; default: as tls.clientCertificates, but accepted does not apply to the web UI',
  ),
  integer(
    'tls.depth',
    DEPTH_MAX,
    0,
    255,
    "maximum number of intermediate certificates between a client's and the root",
  ),
  names('tls.ciphers', '', "accepted ciphers by OpenSSL's names, if other than those of Node.js"),
  choice(
    'tls.clientKeyUsage',
    'client',
    CLIENT_KEY_USAGES,
    'required key usage of client certificates; any: also certificates for servers or mail that authorityFile signed directly',
  ),
  choice(
    'tls.userFrom',
    'distinguishedName',
    [...USER_SOURCES, 'none'],
    'field of a client certificate that contains the user name; none: clients need a password, too',
  ),
  choice(
    'tls.nodes',
    'secret',
    NODE_MODES,
    'TLS between nodes; secret: with a key from the secret; offered: with certificates if both nodes use them; required: only with certificates; off: none, if both nodes have off',
  ),
];

export function buildTls(values: ReadonlyMap<string, OptionValue>): TlsConfig {
  const string = (name: string): string => values.get(`tls.${name}`) as string;
  const depth = values.get('tls.depth') as number;
  return {
    certificateFile: string('certificateFile'),
    keyFile: string('keyFile'),
    keyPassword: string('keyPassword'),
    depth: depth < DEPTH_MAX ? depth : undefined,
    authorityFile: string('authorityFile'),
    versionMin: string('versionMin') as TlsFiles['versionMin'],
    ciphers: splitNames(string('ciphers')),
    clientCertificates: string('clientCertificates') as ClientAuth,
    httpClientCertificates: CLIENT_AUTH.find(one => one === string('httpClientCertificates')),
    clientKeyUsage: string('clientKeyUsage') as ClientKeyUsage,
    userFrom: string('userFrom') as TlsConfig['userFrom'],
    nodes: string('nodes') as TlsConfig['nodes'],
  };
}

/** Returns an error text if the options are contradictory. */
export function checkTls({
  certificateFile,
  keyFile,
  authorityFile,
  clientCertificates,
  httpClientCertificates,
  nodes,
}: TlsConfig): string | undefined {
  if ((certificateFile === '') !== (keyFile === ''))
    return '"tls.certificateFile" and "tls.keyFile" belong together; set both';
  if (certificateFile === '' && authorityFile !== '')
    return '"tls.authorityFile" has no effect without "tls.certificateFile"';
  if (needsCertificates(nodes) && authorityFile === '') {
    return `"tls.nodes" is ${nodes}; set "tls.authorityFile" to the authority that signs the certificates of nodes`;
  }
  if (clientCertificates === 'required' && authorityFile === '') {
    return '"tls.clientCertificates: required" needs "tls.authorityFile", the authority that signs them';
  }
  if (httpClientCertificates !== undefined && httpClientCertificates !== 'none' && authorityFile === '') {
    return `"tls.httpClientCertificates: ${httpClientCertificates}" needs "tls.authorityFile", the authority that signs them`;
  }
  return undefined;
}
