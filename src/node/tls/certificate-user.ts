import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { CERTIFIED, type CertificateLogin, type GivenCredentials } from '../../broker/port/identity.ts';
import { failed, succeeded } from '../../lib/result.ts';
import type { UserSource } from '../config/tls-options.ts';

/** Names of attributes in RabbitMQ's form (RFC 4514), where OpenSSL's differ. */
const ATTRIBUTES: Readonly<Record<string, string>> = {
  GN: 'GIVENNAME',
  emailAddress: 'EMAILADDRESS',
  generationQualifier: 'GENERATIONQUALIFIER',
  initials: 'INITIALS',
  pseudonym: 'PSEUDONYM',
  serialNumber: 'SERIALNUMBER',
  street: '2.5.4.9',
  title: 'TITLE',
};
const ALTERNATIVES = { dns: 'DNS:', email: 'email:', uri: 'URI:' } as const;

/** Returns the user in the certificate behind a socket. */
export function certificateLogin(socket: Socket, source: UserSource): CertificateLogin {
  const certificate = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
  return certificate && loginOf(certificate, source);
}

export function loginOf(certificate: X509Certificate, source: UserSource): GivenCredentials {
  const user = userOf(certificate, source);
  return user === undefined
    ? failed(`the client's certificate has no ${source}`)
    : succeeded({ user, proof: CERTIFIED });
}

/** Returns undefined if the certificate does not contain this name. */
export function userOf(certificate: X509Certificate, source: UserSource): string | undefined {
  // `subject` is undefined for a certificate without one, although its type is a string.
  const subject: string | undefined = certificate.subject;
  // Each line is a part of the name, which may have several attributes.
  const parts = (subject ?? '').split('\n').map(line => line.split(' + ').map(splitPart));
  if (source === 'distinguishedName') {
    const written = parts.map(together => together.map(([type, value]) => `${type}=${escapeRest(value)}`).join('+'));
    return written.reverse().join(',') || undefined;
  }
  if (source === 'commonName') {
    const names = parts.flat().filter(([type]) => type === 'CN');
    return names.map(([, value]) => withoutEscapes(value)).join(',') || undefined;
  }
  return alternativeName(certificate.subjectAltName ?? '', ALTERNATIVES[source]);
}

function splitPart(part: string): readonly [string, string] {
  const at = part.indexOf('=');
  const type = part.slice(0, at);
  return [ATTRIBUTES[type] ?? type, part.slice(at + 1)];
}

/** OpenSSL has escaped the characters in the standard. RabbitMQ also writes characters from `~` on as bytes. */
const escapeRest = (value: string): string =>
  value.replace(/[^\0-}]/gu, character =>
    [...Buffer.from(character)].map(byte => `\\${byte.toString(16).toUpperCase().padStart(2, '0')}`).join(''),
  );

const withoutEscapes = (value: string): string =>
  value.replace(/\\([0-9A-F]{2}|.)/g, (_, escaped: string) =>
    escaped.length === 2 ? String.fromCharCode(Number.parseInt(escaped, 16)) : escaped,
  );

/** Returns the first alternative name of a kind. Names with unusual characters are quoted as in JSON. */
function alternativeName(names: string, kind: string): string | undefined {
  for (const [, type, quoted, plain] of names.matchAll(/(?:^|, )([A-Za-z ]+:)(?:("(?:[^"\\]|\\.)*")|([^,]*))/g)) {
    if (type === kind) return quoted === undefined ? plain : (JSON.parse(quoted) as string);
  }
  return undefined;
}
