import { createHash, generateKeyPairSync, type KeyObject, randomBytes, sign } from 'node:crypto';
import { isIP } from 'node:net';

const DAY_MS = 24 * 60 * 60 * 1_000;

/** The ASN.1 tags of X.509 in DER. */
const Tag = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  sequence: 0x30,
  set: 0x31,
} as const;
/** Return the tag of an alternative or an optional field with this number. */
const primitive = (number: number): number => 0x80 | number;
const constructed = (number: number): number => 0xa0 | number;

/** Object identifiers of the parts of a distinguished name. */
const ATTRIBUTES = {
  CN: '2.5.4.3',
  O: '2.5.4.10',
  OU: '2.5.4.11',
} as const;

const PURPOSES = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2', mail: '1.3.6.1.5.5.7.3.4' } as const;

export interface Subject {
  readonly CN: string;
  readonly O?: string;
  readonly OU?: string;
}

export interface CertificateRequest {
  readonly subject: Subject;
  /** DNS names and IP addresses in the certificate. */
  readonly hosts?: readonly string[];
  readonly fromMs: number;
  readonly days: number;
  /** The extended key usage. Undefined for servers and clients. */
  readonly purposes?: readonly (keyof typeof PURPOSES)[];
}

/** A certificate and its private key, as PEM texts. */
export interface KeyAndCertificate {
  readonly certificate: string;
  readonly key: string;
}

/**
 * A temporary authority for `warren dev --tls` and tests. Its key is never stored. By default, its certificates are for both servers and
 * clients, as nodes need them.
 */
export class ThrowAwayAuthority {
  readonly certificate: string;
  readonly #key: KeyObject;
  readonly #keyId: Buffer;
  readonly #subject: Subject;

  /** With a `parent`, the authority is an intermediate one. */
  constructor(name: string, fromMs: number, days: number, parent?: ThrowAwayAuthority) {
    const { publicKey, privateKey } = newKeys();
    this.#key = privateKey;
    this.#keyId = keyIdOf(publicKey);
    this.#subject = { CN: name };
    const extensions = [
      extension('2.5.29.19', der(Tag.sequence, der(Tag.boolean, Buffer.of(0xff))), { isCritical: true }),
      // Key usage: keyCertSign and cRLSign.
      extension('2.5.29.15', der(Tag.bitString, Buffer.of(1, 0b00000110)), { isCritical: true }),
      extension('2.5.29.14', der(Tag.octetString, this.#keyId)),
    ];
    this.certificate = (parent ?? this).#sign({ subject: this.#subject, fromMs, days }, publicKey, extensions);
  }

  issue(request: CertificateRequest): KeyAndCertificate {
    const { hosts = [], purposes = ['server', 'client'] } = request;
    const { publicKey, privateKey } = newKeys();
    const extensions = [
      // Key usage: digitalSignature.
      extension('2.5.29.15', der(Tag.bitString, Buffer.of(7, 0b10000000)), { isCritical: true }),
      extension('2.5.29.37', der(Tag.sequence, ...purposes.map(purpose => oid(PURPOSES[purpose])))),
      extension('2.5.29.35', der(Tag.sequence, der(primitive(0), this.#keyId))),
    ];
    if (hosts.length > 0) extensions.push(extension('2.5.29.17', der(Tag.sequence, ...hosts.map(hostName))));
    return {
      certificate: this.#sign(request, publicKey, extensions),
      key: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
    };
  }

  #sign({ subject, fromMs, days }: CertificateRequest, publicKey: KeyObject, extensions: readonly Buffer[]): string {
    const ecdsaWithSha256 = der(Tag.sequence, oid('1.2.840.10045.4.3.2'));
    const content = der(
      Tag.sequence,
      der(constructed(0), der(Tag.integer, Buffer.of(2))),
      // The serial number must be positive and unique.
      der(Tag.integer, Buffer.concat([Buffer.of(0x01), randomBytes(15)])),
      ecdsaWithSha256,
      distinguishedName(this.#subject),
      der(Tag.sequence, time(fromMs), time(fromMs + days * DAY_MS)),
      distinguishedName(subject),
      publicKey.export({ type: 'spki', format: 'der' }),
      der(constructed(3), der(Tag.sequence, ...extensions)),
    );
    const signature = sign('sha256', content, this.#key);
    const certificate = der(Tag.sequence, content, ecdsaWithSha256, der(Tag.bitString, Buffer.of(0), signature));
    const lines = certificate.toString('base64').match(/.{1,64}/g)!;
    return `-----BEGIN CERTIFICATE-----\n${lines.join('\n')}\n-----END CERTIFICATE-----\n`;
  }
}

const newKeys = () => generateKeyPairSync('ec', { namedCurve: 'prime256v1' });

const keyIdOf = (key: KeyObject): Buffer =>
  createHash('sha1')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest();

/** Returns an element in DER: its tag, its length, its contents. */
function der(tag: number, ...contents: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(contents);
  const { length } = content;
  const head = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...head), content]);
}

function oid(dotted: string): Buffer {
  const [first, second, ...rest] = dotted.split('.').map(Number);
  const bytes = [first! * 40 + second!];
  for (const arc of rest) {
    const digits = [arc & 0x7f];
    for (let left = arc >> 7; left > 0; left >>= 7) digits.unshift(0x80 | (left & 0x7f));
    bytes.push(...digits);
  }
  return der(Tag.oid, Buffer.from(bytes));
}

function distinguishedName(subject: Subject): Buffer {
  const parts = Object.entries(subject) as [keyof Subject, string][];
  const attribute = ([type, value]: (typeof parts)[number]): Buffer =>
    der(Tag.set, der(Tag.sequence, oid(ATTRIBUTES[type]), der(Tag.utf8String, Buffer.from(value))));
  return der(Tag.sequence, ...parts.map(attribute));
}

/** Returns a UTCTime, which has whole seconds and ends in 2049. */
const time = (atMs: number): Buffer =>
  der(Tag.utcTime, Buffer.from(`${new Date(atMs).toISOString().replace(/[-:T]/g, '').slice(2, 14)}Z`));

function extension(id: string, value: Buffer, { isCritical = false } = {}): Buffer {
  const critical = isCritical ? [der(Tag.boolean, Buffer.of(0xff))] : [];
  return der(Tag.sequence, oid(id), ...critical, der(Tag.octetString, value));
}

const hostName = (host: string): Buffer =>
  isIP(host) === 0 ? der(primitive(2), Buffer.from(host)) : der(primitive(7), addressBytes(host));

function addressBytes(address: string): Buffer {
  if (isIP(address) === 4) return Buffer.from(address.split('.').map(Number));
  const [before = '', after = ''] = address.split('::');
  const groups = (text: string): string[] => (text === '' ? [] : text.split(':'));
  const [left, right] = [groups(before), groups(after)];
  const all = [...left, ...Array<string>(8 - left.length - right.length).fill('0'), ...right];
  return Buffer.from(all.map(group => group.padStart(4, '0')).join(''), 'hex');
}
