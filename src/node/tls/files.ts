import type { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { attempt } from '../../lib/attempt.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { certificatesIn, NO_CERTIFICATE } from '../../service-definitions/shovel/tls-options.ts';
import type { TlsFiles } from '../config/tls-options.ts';
import { refusalByPeers } from './peer-check.ts';
import { ownCertificate } from './pem.ts';

export interface TlsContents {
  readonly certificate: Buffer;
  readonly key: Buffer;
  readonly authority: Buffer | undefined;
}

/** The parsed files. */
export interface TlsMaterial {
  /** The options from which servers create their own contexts. */
  readonly options: SecureContextOptions;
  readonly context: SecureContext;
  readonly certificate: X509Certificate;
  readonly authorities: readonly X509Certificate[];
  /** The certificate that expires first, among this node's and those of its issuers. */
  readonly firstToEnd: X509Certificate;
}

/** Reads the files. Returns an error text if one cannot be read. */
export async function readTlsFiles(files: TlsFiles): Promise<Result<TlsContents, string>> {
  const read = async (option: string, path: string): Promise<Result<Buffer, string>> => {
    try {
      return succeeded(await readFile(path));
    } catch (error) {
      return failed(`"tls.${option}" cannot be read: ${(error as Error).message}`);
    }
  };
  const certificate = await read('certificateFile', files.certificateFile);
  const key = await read('keyFile', files.keyFile);
  const authority =
    files.authorityFile === '' ? succeeded(undefined) : await read('authorityFile', files.authorityFile);
  if (!certificate.ok) return certificate;
  if (!key.ok) return key;
  return authority.ok
    ? succeeded({ certificate: certificate.value, key: key.value, authority: authority.value })
    : authority;
}

export const isSame = (a: TlsContents, b: TlsContents): boolean =>
  a.certificate.equals(b.certificate) &&
  a.key.equals(b.key) &&
  (a.authority ?? Buffer.alloc(0)).equals(b.authority ?? Buffer.alloc(0));

/** Parses the files. Returns an error text if they are invalid, or if peers that reach this node at `peersHost` would refuse them. */
export async function understandTls(
  files: TlsFiles,
  contents: TlsContents,
  peersHost?: string,
): Promise<Result<TlsMaterial, string>> {
  const material = parseTls(files, contents);
  if (!material.ok || peersHost === undefined) return material;
  const refusal = await refusalByPeers(material.value.options, files.certificateFile, peersHost);
  return refusal === undefined ? material : failed(refusal);
}

function parseTls(files: TlsFiles, { certificate, key, authority }: TlsContents): Result<TlsMaterial, string> {
  const read = ownCertificate(
    { name: `"tls.certificateFile" ${files.certificateFile}`, path: files.certificateFile, bytes: certificate },
    { name: `"tls.keyFile" ${files.keyFile}`, path: files.keyFile, bytes: key },
    files.keyPassword,
  );
  if (!read.ok) return read;
  const own = read.value;
  const authorities = authoritiesIn(authority);
  if (authorities === undefined) return failed(`"tls.authorityFile" ${files.authorityFile} ${NO_CERTIFICATE}`);
  const options: SecureContextOptions = {
    cert: own.cert,
    key: own.key,
    // Without this line, all public authorities would be trusted.
    ca: authorities.map(String),
    minVersion: `TLSv${files.versionMin}`,
    ...(files.ciphers?.length && { ciphers: files.ciphers.join(':') }),
  };
  try {
    const firstToEnd = firstToEndOf(own.certificate, [...certificatesIn(Buffer.from(own.cert)), ...authorities]);
    return succeeded({
      options,
      context: createSecureContext(options),
      certificate: own.certificate,
      authorities,
      firstToEnd,
    });
  } catch (error) {
    return failed(`the TLS files cannot be used: ${(error as Error).message}`);
  }
}

export const endMsOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/** An issuer may be there in several versions, of which the one that lasts longest counts. */
function firstToEndOf(certificate: X509Certificate, all: readonly X509Certificate[]): X509Certificate {
  const others = all.filter(other => !other.publicKey.equals(certificate.publicKey));
  const [issuer] = others
    .filter(other => certificate.checkIssued(other) && certificate.verify(other.publicKey))
    .map(other => firstToEndOf(other, others))
    .sort((a, b) => endMsOf(b) - endMsOf(a));
  return issuer !== undefined && endMsOf(issuer) < endMsOf(certificate) ? issuer : certificate;
}

const authoritiesIn = (authority: Buffer | undefined): readonly X509Certificate[] | undefined =>
  authority === undefined ? [] : attempt(() => certificatesIn(authority));
