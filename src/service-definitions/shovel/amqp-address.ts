import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { ClusterIdentity } from './cluster-identity.ts';

/** A queue or an exchange of this cluster, which needs no network. */
export interface LocalAddress {
  readonly kind: 'local';
  readonly vhost: string;
  /** The user whose permissions apply. Undefined for all permissions, which only an administrator may request. */
  readonly login: Login | undefined;
  readonly shown: string;
}

export interface RemoteAddress {
  readonly kind: 'remote';
  readonly host: string;
  readonly port: number;
  readonly vhost: string;
  readonly login: Login;
  readonly mechanism: 'PLAIN' | 'EXTERNAL';
  /** Undefined if the other broker decides. */
  readonly heartbeatSeconds: number | undefined;
  readonly connectTimeoutMs: number;
  readonly tls: TlsParameters | undefined;
  /** The expected cluster; others at this address are refused. Undefined if any is accepted. */
  readonly cluster: ClusterIdentity | undefined;
  /** Whether the port, which has no TLS, demands a PROXY header from this node. */
  readonly needsProxyHeader?: boolean | undefined;
  /** The URI without passwords, for operators. */
  readonly shown: string;
}

export interface Login {
  readonly user: string;
  readonly password: string;
}

/** The files are on the node that runs the shovel. */
export interface TlsParameters {
  readonly authorityFile: string | undefined;
  readonly certificateFile: string | undefined;
  readonly keyFile: string | undefined;
  readonly keyPassword: string | undefined;
  /** The name in the certificate of the other broker, if it differs from the host. */
  readonly serverName: string | undefined;
  readonly isVerified: boolean;
}

export type AmqpAddress = LocalAddress | RemoteAddress;

export const URI =
  /^([a-z][a-z0-9+.-]*):\/\/(?:([^@/?#]*)@)?(\[[^\]]*\]|[^@:/?#]*)(?::(\d*))?(\/[^?#]*)?(?:\?([^#]*))?$/i;
const PORTS: Readonly<Record<string, number>> = { amqp: 5672, amqps: 5671 };
const PORT_MAX = 65_535;
const CONNECT_TIMEOUT_MS = 60_000;
/** The login for a URI without a user, as in RabbitMQ. */
const GUEST: Login = { user: 'guest', password: 'guest' };

/**
 * Reads a URI in the same way as RabbitMQ clients. One without a host refers to this cluster, and one without a path to `usualVhost`. An
 * error does not contain the URI, which may have a password.
 */
export function parseAmqpAddress(uri: string, usualVhost = '/'): Result<AmqpAddress, string> {
  const [, scheme = '', userInfo, host = '', port, path, query = ''] = URI.exec(uri) ?? [];
  const usualPort = PORTS[scheme.toLowerCase()];
  if (scheme === '') return failed('unable_to_parse_uri');
  if (usualPort === undefined) return failed(`{unexpected_uri_scheme,"${scheme.toLowerCase()}"}`);
  try {
    const vhost = path === undefined ? usualVhost : vhostIn(path.slice(1));
    const login = userInfo === undefined || userInfo === '' ? undefined : loginIn(userInfo);
    const shown = `${scheme.toLowerCase()}://${host}${port ? `:${port}` : ''}${path ?? ''}`;
    if (host === '') {
      if (port !== undefined) return failed('port_requires_host');
      // No virtual host has an empty name, and users of LavinMQ write `amqp:///`.
      return succeeded({ kind: 'local', vhost: vhost || usualVhost, login, shown });
    }
    const number = port ? Number(port) : usualPort;
    if (number < 1 || number > PORT_MAX) return failed(`{port_out_of_range,${number}}`);
    const parameters = new UriParameters(query);
    return succeeded({
      kind: 'remote',
      host: decodeURIComponent(host.replace(/^\[|\]$/g, '')),
      port: number,
      vhost,
      login: login ?? GUEST,
      mechanism: parameters.mechanism(),
      heartbeatSeconds: parameters.number('heartbeat'),
      connectTimeoutMs: parameters.number('connection_timeout') ?? CONNECT_TIMEOUT_MS,
      tls: scheme.toLowerCase() === 'amqps' ? parameters.tls() : undefined,
      cluster: parameters.cluster(),
      shown,
    });
  } catch (error) {
    if (error instanceof WrongPart) return failed(error.message);
    if (error instanceof URIError) return failed('invalid_entity');
    throw error;
  }
}

/** The login for a local address without a user. It has all permissions. */
export const UNLIMITED: Login = { user: '', password: '' };

/** Gives a local address the form of a remote one, with an empty host, for work that connects to both in the same way. */
export function asRemote(address: AmqpAddress): RemoteAddress {
  if (address.kind === 'remote') return address;
  const { vhost, login = UNLIMITED, shown } = address;
  return {
    kind: 'remote',
    host: '',
    port: 0,
    vhost,
    login,
    shown,
    mechanism: 'PLAIN',
    heartbeatSeconds: undefined,
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
    tls: undefined,
    cluster: undefined,
  };
}

/** Makes an address local, whatever host its URI has. */
export function asLocal({ vhost, login, shown }: AmqpAddress): LocalAddress {
  return { kind: 'local', vhost: vhost || '/', login, shown };
}

export class WrongPart extends Error {}

function vhostIn(path: string): string {
  if (path.includes('/')) throw new WrongPart(`{invalid_vhost,"${path}"}`);
  return decodeURIComponent(path);
}

export function loginIn(userInfo: string, usualPassword = GUEST.password): Login {
  const at = userInfo.indexOf(':');
  if (at < 0) return { user: decodeURIComponent(userInfo), password: usualPassword };
  return { user: decodeURIComponent(userInfo.slice(0, at)), password: decodeURIComponent(userInfo.slice(at + 1)) };
}

/** The query of a URI. Unknown parameters are ignored, as in RabbitMQ. */
export class UriParameters {
  readonly #given: URLSearchParams;
  readonly #read = new Set<string>();

  constructor(query: string) {
    this.#given = new URLSearchParams(query.replaceAll('+', '%2B'));
  }

  number(name: string): number | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    if (!/^\d{1,9}$/.test(text)) throw new WrongPart(`{invalid_amqp_params_parameter,${name}}`);
    return Number(text);
  }

  mechanism(): RemoteAddress['mechanism'] {
    const names = this.#given.getAll('auth_mechanism').map(name => name.toLowerCase());
    if (names.length === 0 || names.includes('plain')) return 'PLAIN';
    if (names.includes('external')) return 'EXTERNAL';
    throw new WrongPart(`{unknown_mechanism,"${names[0]}"}`);
  }

  tls(): TlsParameters {
    const verify = this.text('verify') ?? 'verify_peer';
    if (verify !== 'verify_peer' && verify !== 'verify_none') {
      throw new WrongPart('{invalid_ssl_parameter,verify}');
    }
    const serverName = this.text('server_name_indication');
    return {
      ...this.files(),
      keyPassword: this.text('password'),
      serverName: serverName === 'disable' ? undefined : serverName,
      isVerified: verify === 'verify_peer',
    };
  }

  /** The parameters of TLS that name files. The certificate of the other end is checked. */
  files(): TlsParameters {
    return {
      authorityFile: this.text('cacertfile'),
      certificateFile: this.text('certfile'),
      keyFile: this.text('keyfile'),
      keyPassword: undefined,
      serverName: undefined,
      isVerified: true,
    };
  }

  cluster(): ClusterIdentity | undefined {
    const [id, name] = [this.text('cluster_id'), this.text('cluster_name')];
    return id === undefined && name === undefined ? undefined : { id, name };
  }

  text(name: string): string | undefined {
    this.#read.add(name);
    return this.#given.get(name) ?? undefined;
  }

  /** The names of the parameters that nothing has asked for. */
  unread(): readonly string[] {
    return [...new Set(this.#given.keys())].filter(name => !this.#read.has(name));
  }
}
