/**
 * Returns a URL without its login and its query, for logs, errors and printed settings. The URL may be malformed, and a password may contain
 * any character, so everything before the last @ counts as the login.
 */
export function shownUrl(url: string): string {
  const [, scheme = '', rest = ''] = /^(\s*[a-z][\w+.-]*:\/\/)?(.*)$/is.exec(url)!;
  const [query, at] = [rest.indexOf('?'), rest.lastIndexOf('@')];
  // Either the password has a question mark, or the query has an @.
  if (query >= 0 && query < at) return `${scheme}...`;
  return `${scheme}${rest.replace(/^.*@/s, '...@').replace(/\?.*/s, '?...')}`;
}
