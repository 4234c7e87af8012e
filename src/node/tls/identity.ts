import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, SecureContext, SecureContextOptions } from 'node:tls';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { TlsFiles } from '../config/tls-options.ts';
import { isSame, readTlsFiles, type TlsContents, type TlsMaterial, understandTls } from './files.ts';

/** The interval at which the files are checked, because certificates are renewed while the node runs. */
const CHECK_MS = 10_000;
/** The remaining share of a certificate's lifetime that causes a warning. */
const LATE_SHARE = 0.1;

export interface TlsIdentityDeps {
  readonly clock: Pick<Clock, 'every' | 'wallMs'>;
  readonly logger: Logger;
  /** The host for which peers check the certificate. Undefined if none does. */
  readonly peersHost?: string | undefined;
}

/** The certificate of this node and the authorities that it trusts. All listeners share this object. */
export class TlsIdentity {
  readonly #files: TlsFiles;
  readonly #deps: TlsIdentityDeps;
  readonly #changed: (() => void)[] = [];
  readonly #stopChecking: () => void;
  #contents: TlsContents;
  #material: TlsMaterial;
  #lateness: 'in time' | 'soon' | 'over' = 'in time';
  /** The error of the last check, and the number of consecutive checks with it. */
  #fault = { text: '', count: 0 };

  private constructor(files: TlsFiles, contents: TlsContents, material: TlsMaterial, deps: TlsIdentityDeps) {
    this.#files = files;
    this.#deps = deps;
    this.#contents = contents;
    this.#material = material;
    this.#stopChecking = deps.clock.every(CHECK_MS, () => void this.check());
    this.#introduce();
  }

  /** Reads the files. Returns an error text if they are invalid. */
  static async read(files: TlsFiles, deps: TlsIdentityDeps): Promise<TlsIdentity | string> {
    const contents = await readTlsFiles(files);
    if (typeof contents === 'string') return contents;
    const material = await understandTls(files, contents, deps.peersHost);
    if (typeof material === 'string') return material;
    return new TlsIdentity(files, contents, material, deps);
  }

  get options(): SecureContextOptions {
    return this.#material.options;
  }

  get context(): SecureContext {
    return this.#material.context;
  }

  /** The time at which the certificate expires, in milliseconds since 1970. */
  get certificateEndMs(): number {
    return Date.parse(this.#material.certificate.validTo);
  }

  /** Whether certificates of clients can be checked. */
  get hasAuthority(): boolean {
    return this.#contents.authority !== undefined;
  }

  /** Whether one of the authorities has signed the certificate directly. */
  hasSigned(certificate: X509Certificate): boolean {
    return this.#material.authorities.some(
      authority => authority.ca && certificate.checkIssued(authority) && certificate.verify(authority.publicKey),
    );
  }

  /** Whether at most `depth` certificates lie between a peer's certificate and a root among the authorities. */
  isWithin(depth: number, { raw, issuerCertificate }: DetailedPeerCertificate): boolean {
    const certificate = new X509Certificate(raw);
    const isRoot = (one: X509Certificate): boolean => one.checkIssued(one);
    if (this.#material.authorities.some(one => isRoot(one) && certificate.verify(one.publicKey))) return true;
    // Node.js links the certificates of a peer by their names alone.
    if (depth === 0 || !issuerCertificate || !certificate.verify(new X509Certificate(issuerCertificate.raw).publicKey))
      return false;
    return this.isWithin(depth - 1, issuerCertificate);
  }

  /** Calls `changed` after each change of the files. Later connections use the new ones. */
  onChange(changed: () => void): void {
    this.#changed.push(changed);
  }

  close(): void {
    this.#stopChecking();
  }

  async check(): Promise<void> {
    this.#warnIfLate();
    const contents = await readTlsFiles(this.#files);
    if (typeof contents === 'string') return this.#refuse(contents);
    this.#fault = isSame(contents, this.#contents) ? { text: '', count: 0 } : this.#fault;
    if (isSame(contents, this.#contents)) return;
    const material = await understandTls(this.#files, contents, this.#deps.peersHost);
    if (typeof material === 'string') return this.#refuse(material);
    this.#contents = contents;
    this.#material = material;
    this.#lateness = 'in time';
    this.#introduce();
    for (const changed of this.#changed) changed();
  }

  /** While several files are being replaced, they do not match for a moment. Only a repeated error is therefore logged. */
  #refuse(text: string): void {
    this.#fault = { text, count: this.#fault.text === text ? this.#fault.count + 1 : 1 };
    if (this.#fault.count === 2) this.#deps.logger.warn({}, `${text}; the previous certificate stays in use`);
  }

  #introduce(): void {
    const { subject, subjectAltName, validTo } = this.#material.certificate;
    // `subject` is undefined for a certificate without one, although its type is a string.
    const fields = { subject: (subject ?? '').replaceAll('\n', ', '), hosts: subjectAltName, validTo };
    this.#deps.logger.info(fields, 'TLS certificate in use');
    this.#warnIfLate();
  }

  #warnIfLate(): void {
    const { clock, logger } = this.#deps;
    const { validFrom, validTo } = this.#material.certificate;
    const endMs = Date.parse(validTo);
    const leftMs = endMs - clock.wallMs();
    if (leftMs > (endMs - Date.parse(validFrom)) * LATE_SHARE) return;
    const lateness = leftMs > 0 ? 'soon' : 'over';
    if (lateness === this.#lateness) return;
    this.#lateness = lateness;
    const { certificateFile } = this.#files;
    if (lateness === 'soon') logger.warn({ certificateFile, validTo }, 'the TLS certificate expires soon: renew it');
    else
      logger.error(
        { certificateFile, validTo },
        'the TLS certificate has expired, and clients and nodes refuse it: renew it',
      );
  }
}
