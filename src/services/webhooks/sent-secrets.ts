/** Servers often repeat parts of a request in their errors. An error becomes a failure reason, which all readers of the queue see. */
import { attempt } from '../../lib/attempt.ts';
import { basicAuthorization, type HttpAddress } from '../../service-definitions/shovel/http-address.ts';

/** The parts of a request that can contain secrets. */
export interface SentSecrets {
  readonly address: Pick<HttpAddress, 'target' | 'login'>;
  /** The headers of a webhook's definition. */
  readonly headers?: ReadonlyMap<string, string>;
}

/** Except for a password, a shorter text is no secret, and may be a part of other words. */
const SECRET_LENGTH_MIN = 8;

const isLong = ({ length }: string): boolean => length >= SECRET_LENGTH_MIN;
const percentDecoded = (text: string): string => attempt(() => decodeURIComponent(text)) ?? text;
/** The credentials of a header such as `Bearer TOKEN`. */
const lastWord = (text: string): string => text.slice(text.lastIndexOf(' ') + 1);

/** Replaces each secret in the text of a response with dots. */
export function withoutSecrets(text: string, { address: { target, login }, headers }: SentSecrets): string {
  const [path = '', ...query] = target.split(/[?&]/);
  const inAddress = [path.slice(path.lastIndexOf('/') + 1), ...query.map(pair => pair.slice(pair.indexOf('=') + 1))];
  const values = [...(headers?.values() ?? [])];
  const secrets = [...inAddress, ...inAddress.map(percentDecoded), ...values, ...values.map(lastWord)]
    .filter(isLong)
    .concat(login === undefined ? [] : [lastWord(basicAuthorization(login)), login.password].filter(Boolean))
    // PHP escapes slashes in JSON.
    .flatMap(secret => [secret, secret.replaceAll('/', '\\/')])
    .sort((a, b) => b.length - a.length);
  const withoutPath = [target, path].filter(isLong).reduce((left, secret) => left.replaceAll(secret, '/...'), text);
  return secrets.reduce((left, secret) => left.replaceAll(secret, '...'), withoutPath);
}
