import { type Definition, listIn } from '../shovels/definition.ts';

/** The fields of the form of a webhook, as they are typed. */
export interface Draft {
  readonly queue: string;
  /** `header`: each message has the URL of its endpoint in a header. */
  readonly kind: string;
  readonly url: string;
  readonly urlHeader: string;
  readonly keyHeader: string;
  /** One `Name: value` on each line. Empty: the stored headers stay. */
  readonly headers: string;
  readonly areHeadersRemoved: boolean;
  readonly timeout: string;
  readonly calls: string;
  /** The login with which the webhook reads its queue. The stored user keeps its password if that is empty. */
  readonly user: string;
  readonly password: string;
}

export function draftOf(stored: Definition): Draft {
  const text = (field: string): string => listIn(stored, field).join(' ');
  return {
    queue: text('src-queue'),
    kind: 'dest-uri-header' in stored ? 'header' : 'url',
    url: text('dest-uri'),
    urlHeader: text('dest-uri-header'),
    keyHeader: text('dest-key-header'),
    headers: '',
    areHeadersRemoved: false,
    timeout: text('dest-timeout'),
    calls: text('src-prefetch-count') || text('prefetch-count'),
    user: userOf(stored),
    password: '',
  };
}

/** The virtual host in the URI of a source. It can differ from the one that has the definition. */
export const vhostOfSource = (uri: string): string => decodeURIComponent(/\/\/[^/?]*\/([^?]+)/.exec(uri)?.[1] ?? '/');

/** The scheme of a URI, and the user of its login. */
const LOGIN = /^(\w+:\/\/)(?:([^/?#:]*)(?::[^/?#]*)?@)?/;

/** The user with whose permissions the source is read. Only administrators may set a webhook without one. */
export const userOf = (stored: Definition): string =>
  decodeURIComponent(LOGIN.exec(listIn(stored, 'src-uri')[0] ?? '')?.[2] ?? '');

function sourceOf({ user, password }: Draft, stored: Definition, vhost: string): unknown {
  const uris = listIn(stored, 'src-uri');
  if (uris.length > 0 && user === userOf(stored) && password === '') return stored['src-uri'];
  const login = user === '' ? '' : `${encodeURIComponent(user)}:${encodeURIComponent(password)}@`;
  if (uris.length === 0) return `amqp://${login}${vhost === '/' ? '' : `/${encodeURIComponent(vhost)}`}`;
  const changed = uris.map(uri => uri.replace(LOGIN, (_, scheme) => scheme + login));
  return changed.length === 1 ? changed[0] : changed;
}

/** Undefined: the node keeps the stored headers, unless the host changes. */
function headersOf({ headers, areHeadersRemoved }: Draft): Readonly<Record<string, string>> | undefined {
  const lines = headers.split('\n').filter(line => line.trim() !== '');
  if (lines.length === 0) return areHeadersRemoved ? {} : undefined;
  return Object.fromEntries(
    lines.map(line => {
      const [, name, value] = /^\s*([^:\s]+)\s*:(.*)$/s.exec(line) ?? [];
      if (name === undefined) throw new Error('Write each header as Name: value, on a line of its own.');
      return [name, value!.trim()];
    }),
  );
}

const numberOf = (text: string): number | undefined => (text === '' ? undefined : Number(text));

/** The definition of a shovel for a draft. Fields of `stored` that the form lacks stay; undefined ones are left out of the request. */
export function definitionOf(draft: Draft, stored: Definition, vhost: string): Definition {
  const isOne = draft.kind === 'url';
  const urls = draft.url.trim().split(/\s+(?=https?:)/i);
  // With another scheme, the definition would be that of an ordinary shovel.
  if (isOne && !/^https?:\/\//i.test(urls[0]!)) throw new Error('The URL must begin with https:// or http://.');
  return {
    ...stored,
    'src-uri': sourceOf(draft, stored, vhost),
    'src-queue': 'src-exchange' in stored ? undefined : draft.queue,
    'dest-uri': isOne ? (urls.length > 1 ? urls : urls[0]) : undefined,
    'dest-uri-header': isOne ? undefined : draft.urlHeader.trim(),
    'dest-key-header': (!isOne && draft.keyHeader.trim()) || undefined,
    'dest-headers': headersOf(draft),
    'dest-timeout': numberOf(draft.timeout),
    'src-prefetch-count': numberOf(draft.calls),
    'prefetch-count': undefined,
    // The node keeps the secret, which may have been renewed since the form was opened.
    'dest-secret': undefined,
  };
}
