import { failed, type Result, succeeded } from '../../lib/result.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { loginIn, type RemoteAddress, URI, UriParameters, WrongPart } from './amqp-address.ts';

export type DatabaseKind = 'postgresql' | 'mysql';

/** A database with an outbox. MariaDB is a `mysql`. */
export interface DatabaseAddress extends Pick<RemoteAddress, 'host' | 'port' | 'login' | 'tls' | 'connectTimeoutMs'> {
  readonly kind: DatabaseKind;
  readonly database: string;
  readonly sslMode: SslMode;
  /** The first behaviour version whose nodes all accept the URI. */
  readonly since: number;
  /** The URI without the login, for operators. */
  readonly shown: string;
  /** Names of parameters that have no effect, such as `ssl`. */
  readonly ignored: readonly string[];
}

/** The names of databases, as in URIs and for `warren outbox table`. */
export const DATABASES: Readonly<Record<string, DatabaseKind>> = {
  postgresql: 'postgresql',
  postgres: 'postgresql',
  mysql: 'mysql',
  mariadb: 'mysql',
};
const PORTS: Readonly<Record<DatabaseKind, number>> = { postgresql: 5432, mysql: 3306 };
const CONNECT_TIMEOUT_MS = 10_000;
/** The values of libpq, PostgreSQL's client library. */
const SSL_MODES = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'] as const;
export type SslMode = (typeof SSL_MODES)[number];
/** Nodes of 1.1.0 refuse a URI that names one of these, and its outbox would stop on them. */
const LATER_MODES: readonly (string | undefined)[] = ['allow', 'prefer', 'verify-ca'];

/** Reads a URI such as `postgresql://USER:PASSWORD@HOST/DATABASE?sslmode=verify-full`. */
export function parseDatabaseAddress(uri: string): Result<DatabaseAddress, string> {
  const scheme = uri.slice(0, Math.max(0, uri.indexOf('://'))).toLowerCase();
  const kind = Object.hasOwn(DATABASES, scheme) ? DATABASES[scheme]! : undefined;
  if (kind === undefined) return failed(`it must begin with ${Object.keys(DATABASES).join('://, ')}://`);
  const parts = URI.exec(uri);
  if (parts === null) return failed('in the user and password, write @ as %40, / as %2F, # as %23 and ? as %3F');
  const [, , userInfo = '', host = '', port, path = '', query = ''] = parts;
  if (host === '') return failed('the host is missing');
  if (userInfo === '') return failed('the user is missing');
  if (!/^\/[^/]+$/.test(path)) return failed('the name of the database is missing');
  const number = port ? Number(port) : PORTS[kind];
  if (number < 1 || number > 65_535) return failed(`port ${number} is out of range`);
  try {
    const parameters = new UriParameters(query);
    const named = parameters.text('sslmode');
    const mode = SSL_MODES.find(known => known === (named ?? 'prefer'));
    if (mode === undefined) return failed(`sslmode must be one of ${SSL_MODES.join(', ')}`);
    const tls = tlsOf(mode, parameters);
    // Everybody can get a certificate from a public authority.
    if (mode === 'verify-ca' && tls?.authorityFile === undefined) return failed('sslmode=verify-ca needs cacertfile=');
    const connectTimeoutMs = parameters.number('connection_timeout') || CONNECT_TIMEOUT_MS;
    const isUnchecked = mode === 'require' && tls?.authorityFile !== undefined;
    const isOverruled = mode === 'require' && parameters.text('verify') === 'verify_peer';
    return succeeded({
      kind,
      host: decodeURIComponent(host.replace(/^\[|\]$/g, '')),
      port: number,
      database: decodeURIComponent(path.slice(1)),
      login: loginIn(userInfo, ''),
      tls,
      sslMode: mode,
      since: LATER_MODES.includes(named) ? VERSIONS.v2_0_0 : 0,
      connectTimeoutMs,
      shown: `${scheme}://${host}${port ? `:${port}` : ''}${path}`,
      ignored: [...parameters.unread(), ...(isUnchecked ? ['cacertfile'] : []), ...(isOverruled ? ['verify'] : [])],
    });
  } catch (error) {
    if (error instanceof WrongPart) return failed(error.message);
    if (error instanceof URIError) return failed('a part is not encoded correctly');
    throw error;
  }
}

/** A mode that can do without TLS reads no TLS parameters, because a certificate in the URI would only look like a protection. */
function tlsOf(mode: SslMode, parameters: UriParameters): DatabaseAddress['tls'] {
  if (mode === 'disable') return undefined;
  const isOptional = mode === 'allow' || mode === 'prefer';
  return { ...(isOptional ? new UriParameters('') : parameters).tls(), isVerified: mode.startsWith('verify-') };
}

/** Says why a new shovel cannot use an address with parameters that have no effect: they may ask for TLS. */
export function ignoredParameters({ shown, ignored }: Pick<DatabaseAddress, 'shown' | 'ignored'>): string | undefined {
  if (ignored.length === 0) return undefined;
  const remedy = 'for TLS, use sslmode=verify-full, with cacertfile= for an authority of your own, or sslmode=require';
  return `${ignored.join(', ')} ${ignored.length === 1 ? 'has' : 'have'} no effect in "${shown}": ${remedy}`;
}
