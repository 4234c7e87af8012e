import { failed, type Result, succeeded } from '../../lib/result.ts';
import { type Login, type TlsParameters, UriParameters } from './amqp-address.ts';

/** An HTTP endpoint that receives messages. */
export interface HttpAddress {
  /** The URL in its normal form, without the login. Secrets by address follow from it. */
  readonly url: string;
  /** Scheme, host and port, which identify the endpoint's server. */
  readonly origin: string;
  readonly isSecured: boolean;
  readonly host: string;
  readonly port: number;
  /** The path and the query for requests. The query is as it was typed, because it may be signed. */
  readonly target: string;
  /** Whether the address has a path. Otherwise, messages may name one. */
  readonly hasPath: boolean;
  readonly login: Login | undefined;
  /** Undefined if the certificate is checked with the public authorities. */
  readonly tls: TlsParameters | undefined;
  /** The address for operators: only the origin, because the path or the query may be the secret. */
  readonly shown: string;
}

const LENGTH_MAX = 8_192;
/** Parameters of the shovel, which the endpoint does not get. */
const FILES = ['cacertfile', 'certfile', 'keyfile'];
const KEY_PASSWORD = 'password';

export const isHttp = (uri: unknown): boolean => typeof uri === 'string' && /^https?:/i.test(uri);

export const basicAuthorization = ({ user, password }: Login): string =>
  `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;

/** The query of a URL or of a path, with its `?`. Only characters that no request can contain are escaped. */
function queryIn(text: string): string {
  const [query = ''] = /\?[^#]*/.exec(text.replace(/[\t\n\r]|#.*/gs, '').trimEnd()) ?? [];
  return query.replace(/[^!-~]+|["<>]/g, found => encodeURIComponent(Buffer.from(found).toString()));
}

/** Reads the address of an endpoint from a message. Its query belongs to the endpoint. */
export function parseEndpoint(text: string): Result<HttpAddress, string> {
  if (text.length > LENGTH_MAX) return failed(`it has more than ${LENGTH_MAX} characters`);
  if (!isHttp(text)) return failed('it must begin with http:// or https://');
  if (!URL.canParse(text)) return failed('unable_to_parse_uri');
  const url = new URL(text);
  try {
    const [user, password] = [decodeURIComponent(url.username), decodeURIComponent(url.password)];
    url.username = url.password = url.hash = '';
    const { origin, pathname } = url;
    const isSecured = url.protocol === 'https:';
    return succeeded({
      url: url.href,
      origin,
      isSecured,
      host: url.hostname.replace(/^\[|\]$/g, ''),
      port: Number(url.port || (isSecured ? 443 : 80)),
      target: pathname + queryIn(text),
      hasPath: pathname !== '/',
      login: user === '' && password === '' ? undefined : { user, password },
      tls: undefined,
      shown: origin,
    });
  } catch (error) {
    if (error instanceof URIError) return failed('invalid_entity');
    throw error;
  }
}

/** Reads `dest-uri`. It may name files with certificates, and the password of a key, as the URI of a broker does. */
export function parseHttpAddress(text: string): Result<HttpAddress, string> {
  const address = parseEndpoint(text);
  if (!address.ok) return address;
  const { pathname, searchParams: given } = new URL(address.value.url);
  if (!FILES.some(name => given.has(name))) return address;
  if (!address.value.isSecured) return failed('certificates need https://');
  const query = queryIn(text).slice(1);
  const parameters = new UriParameters(query);
  const hasKey = given.has('keyfile');
  const own = hasKey ? [...FILES, KEY_PASSWORD] : FILES;
  const left = query.split('&').filter(pair => !own.some(name => new URLSearchParams(pair).has(name)));
  const target = left.length === 0 ? pathname : `${pathname}?${left.join('&')}`;
  const tls = { ...parameters.files(), keyPassword: hasKey ? parameters.text(KEY_PASSWORD) : undefined };
  return succeeded({ ...address.value, url: address.value.origin + target, target, tls });
}

/** The address with a path from a message, and with its query if it has one. The origin stays the same, whatever the path contains. */
export function withPath(address: HttpAddress, path: string): HttpAddress {
  const url = new URL(address.origin);
  url.pathname = path.replace(/\?.*/s, '');
  const query = queryIn(path.replaceAll('#', '%23'));
  const target = url.pathname + (query.length > 1 ? query : queryIn(address.target));
  return { ...address, url: address.origin + target, target };
}
