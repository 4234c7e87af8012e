/**
 * Nodes may know each other by short names, such as `warren-0.warren-nodes`, but a company's authority signs only full DNS names. So a
 * certificate is also valid for a host if it is valid for that host in one of this node's own domains. No other domain counts, because a
 * machine with the same short name there is another one.
 */
import type { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { attempt } from '../../lib/attempt.ts';

const RESOLVER_FILE = '/etc/resolv.conf';

/** Returns the domains in which a certificate has this host, by its name or by a wildcard. */
export function domainsIn({ subjectAltName = '', subject = '' }: X509Certificate, host: string): string[] {
  if (isIP(host) !== 0) return [];
  const alternatives = Array.from(subjectAltName.matchAll(/(?:^|, )DNS:([^,]+)/g), ([, name]) => name!);
  const names = alternatives.length > 0 ? alternatives : (/(?<=^CN=).+/m.exec(subject) ?? []);
  const beginnings = [`${host}.`, `${host.replace(/^[^.]*/, '*')}.`].map(beginning => beginning.toLowerCase());
  return names.flatMap(name =>
    beginnings.filter(beginning => name.toLowerCase().startsWith(beginning)).map(({ length }) => name.slice(length)),
  );
}

/** Returns the domains with which the resolver completes short names. The last line applies (resolv.conf(5)). */
export function searchDomains(text = attempt(() => readFileSync(RESOLVER_FILE, 'utf8')) ?? ''): string[] {
  const line = [...text.matchAll(/^(?:search|domain)[ \t]+([^#;\n]*)/gm)].at(-1)?.[1];
  return line?.match(/[^\s.]\S*/g) ?? [];
}
