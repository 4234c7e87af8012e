import { useEffect, useState } from 'preact/hooks';

/** The part of the address behind `#`, in the same form as in RabbitMQ's page: `#/queues/%2F/orders`. */
interface Route {
  readonly path: readonly string[];
  readonly query: Readonly<Record<string, string>>;
}

type Query = Readonly<Record<string, string | undefined>>;

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** A name that is not UTF-8 has lone surrogates, for which `encodeURIComponent` throws. */
const encoded = (part: string): string => encodeURIComponent(part.toWellFormed());

function routeOf(hash: string): Route {
  const [path = '', query = ''] = hash.replace(/^#?\/?/, '').split(/\?(.*)/s);
  return {
    path: path.split('/').filter(Boolean).map(decoded),
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

/** Pages about one virtual host may have it in their path: `#/trace/shop`. The choice for lists is in the query: `?vhost=shop`. */
const OF_ONE_VHOST: readonly (string | undefined)[] = ['topology', 'trace'];

/** The virtual host that the web UI shows; undefined for all. */
export const vhostIn = ({ path: [page, vhost], query }: Route): string | undefined =>
  (OF_ONE_VHOST.includes(page) ? vhost : undefined) ?? query.vhost;

/** The address of a page. The virtual host that was chosen for lists is kept, but not that of a page about a single one. */
export function href(path: readonly string[], query: Query = {}): string {
  const { vhost = routeOf(location.hash).query.vhost, ...others } = query;
  const given = Object.entries({ vhost, ...others });
  const text = new URLSearchParams(given.filter((entry): entry is [string, string] => !!entry[1])).toString();
  return `#/${path.map(encoded).join('/')}${text === '' ? '' : `?${text}`}`;
}

export const go = (path: readonly string[], query?: Query): void => {
  location.hash = href(path, query);
};

/** Changes the query of the address without an entry in the browser's history; for filters and orders. */
export function refine(query: Query): void {
  const now = routeOf(location.hash);
  history.replaceState(null, '', href(now.path, { ...now.query, ...query }));
  dispatchEvent(new HashChangeEvent('hashchange'));
}

export function useRoute(): Route {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const changed = (): void => setHash(location.hash);
    addEventListener('hashchange', changed);
    return () => removeEventListener('hashchange', changed);
  }, []);
  return routeOf(hash);
}
