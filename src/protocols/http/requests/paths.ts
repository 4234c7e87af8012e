/** Matches paths that a proxy has encoded twice, such as `/api/queues/%252F`. */
const ENCODED_TWICE = /^\/api\/[a-z-]+\/%252f(\/|$)/i;
/** Some clients send the address of the node before the path, as to a proxy. */
const ADDRESS = /^https?:\/\/[^/?#]+\/?/i;

/**
 * Restores the path that the client sent. Some proxies decode `%2F`, the name of the default vhost, or encode it twice: `/api/queues///q`
 * and `/api/queues/%252F/q` become `/api/queues/%2F/q`. Two slashes at the end of a DELETE are kept, because they probably stand for an
 * empty name, as from an unset variable of a script.
 */
export function meantUrl(method: string, given: string): string {
  const url = given.replace(ADDRESS, '/');
  const end = url.indexOf('?');
  const path = end === -1 ? url : url.slice(0, end);
  const query = end === -1 ? '' : url.slice(end);
  const once = ENCODED_TWICE.test(path) ? path.replaceAll('%25', '%') : path;
  const whole = once.replaceAll('///', '/%2F/');
  return `${method === 'DELETE' ? whole : whole.replace(/(?<=.)\/\/$/, '/%2F')}${query}`;
}
