import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, SecureContext, SecureContextOptions } from 'node:tls';
import type { ConfigurationProblem } from '../../broker/operators/node-facts.ts';
import { timeText } from '../../broker/operators/problem.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Result, succeeded } from '../../lib/result.ts';
import type { TlsFiles } from '../config/tls-options.ts';
import { endMsOf, isSame, readTlsFiles, type TlsContents, type TlsMaterial, understandTls } from './files.ts';

/** The interval at which the files are checked, because certificates are renewed while the node runs. */
const CHECK_MS = 10_000;
/** The remaining share of a certificate's lifetime that causes a warning. */
const LATE_SHARE = 0.1;
/** The maximum time by which the warning precedes the end. */
const LATE_MS_MAX = 30 * 24 * 3_600_000;
/** The number of checks with the same error after which it is reported. While several files are being replaced, they do not match. */
const LASTING_CHECKS = 2;

type Lateness = 'in time' | 'soon' | 'over';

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
  #logged: Lateness = 'in time';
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
  static async read(files: TlsFiles, deps: TlsIdentityDeps): Promise<Result<TlsIdentity, string>> {
    const contents = await readTlsFiles(files);
    if (!contents.ok) return contents;
    const material = await understandTls(files, contents.value, deps.peersHost);
    if (!material.ok) return material;
    return succeeded(new TlsIdentity(files, contents.value, material.value, deps));
  }

  get options(): SecureContextOptions {
    return this.#material.options;
  }

  get certificate(): X509Certificate {
    return this.#material.certificate;
  }

  get context(): SecureContext {
    return this.#material.context;
  }

  /** The time at which the certificate or one of its issuers expires, in milliseconds since 1970. */
  get certificateEndMs(): number {
    return endMsOf(this.#material.firstToEnd);
  }

  problems(): ConfigurationProblem[] {
    const problems: ConfigurationProblem[] = [];
    if (this.#fault.count >= LASTING_CHECKS) {
      problems.push({
        level: 'error',
        text: `keeps its previous TLS certificate, and would not start again with the present files: ${this.#fault.text}`,
        next: 'correct the files before a node restarts; the node reads them every ten seconds',
      });
    }
    const lateness = this.#lateness();
    if (lateness === 'in time') return problems;
    const { certificate, firstToEnd } = this.#material;
    const which = firstToEnd === certificate ? 'that' : `whose issuer "${subjectOf(firstToEnd)}"`;
    const end = `${lateness === 'soon' ? 'expires' : 'has expired'} at ${timeText(this.certificateEndMs)}`;
    const level = lateness === 'soon' ? 'warning' : 'error';
    const next = `renew ${this.#files.certificateFile}, because clients and nodes refuse an expired certificate; no restart is needed`;
    return [...problems, { level, text: `has a TLS certificate ${which} ${end}`, next }];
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
    if (!contents.ok) return this.#refuse(contents.error);
    const isKnown = isSame(contents.value, this.#contents);
    const material = isKnown
      ? succeeded(this.#material)
      : await understandTls(this.#files, contents.value, this.#deps.peersHost);
    if (!material.ok) return this.#refuse(material.error);
    this.#fault = { text: '', count: 0 };
    if (isKnown) return;
    this.#contents = contents.value;
    this.#material = material.value;
    this.#logged = 'in time';
    this.#introduce();
    for (const changed of this.#changed) changed();
  }

  #refuse(text: string): void {
    this.#fault = { text, count: this.#fault.text === text ? this.#fault.count + 1 : 1 };
    if (this.#fault.count === LASTING_CHECKS)
      this.#deps.logger.warn({}, `${text}; the previous certificate stays in use`);
  }

  #introduce(): void {
    const { certificate } = this.#material;
    const fields = { subject: subjectOf(certificate), hosts: certificate.subjectAltName, validTo: certificate.validTo };
    this.#deps.logger.info(fields, 'TLS certificate in use');
    this.#warnIfLate();
  }

  #lateness(): Lateness {
    const { firstToEnd } = this.#material;
    const leftMs = this.certificateEndMs - this.#deps.clock.wallMs();
    const lifeMs = this.certificateEndMs - Date.parse(firstToEnd.validFrom);
    return leftMs <= 0 ? 'over' : leftMs > Math.min(lifeMs * LATE_SHARE, LATE_MS_MAX) ? 'in time' : 'soon';
  }

  #warnIfLate(): void {
    const lateness = this.#lateness();
    if (lateness === this.#logged) return;
    this.#logged = lateness;
    const { logger } = this.#deps;
    const fields = { certificateFile: this.#files.certificateFile, validTo: this.#material.firstToEnd.validTo };
    if (lateness === 'soon') logger.warn(fields, 'the TLS certificate expires soon: renew it');
    if (lateness === 'over')
      logger.error(fields, 'the TLS certificate has expired, and clients and nodes refuse it: renew it');
  }
}

// `subject` is undefined for a certificate without one, although its type is a string.
const subjectOf = ({ subject }: X509Certificate): string => (subject ?? '').replaceAll('\n', ', ');
