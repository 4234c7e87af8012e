import { createSecureContext, type SecureContext } from 'node:tls';
import { SystemClock } from '../../lib/clock.ts';
import { type Result, succeeded } from '../../lib/result.ts';
import { type Config, hasSecret } from '../../node/config/config.ts';
import type { TlsFiles } from '../../node/config/tls-options.ts';
import { SECRET_HOLDER, secretPassword } from '../../node/secret-login.ts';
import { readTlsFiles, understandTls } from '../../node/tls/files.ts';
import { readToolsToken } from '../../node/tools-token.ts';
import { readToolConfig } from './configuration.ts';
import { readInstalledConfig } from './installed-node.ts';

/** Returns the settings in the environment if they include a cluster's secret, as in a container of a node. It may be too short for a login. */
export function nodeSettings(): Config | undefined {
  const read = readToolConfig(undefined, process.env);
  return read.ok && read.value.secret !== '' ? read.value : undefined;
}

/** Returns the token of the node on this machine or in this container, if this user may read it. */
export function installedToken(): string | undefined {
  const read = readInstalledConfig(process.env);
  return read.ok && !hasSecret(read.value) ? readToolsToken(read.value.dataDir) : undefined;
}

/** Returns a login with the secret as `user:password`. It is valid for a minute. */
export const secretCredentials = (secret: string): string =>
  `${SECRET_HOLDER}:${secretPassword(secret, new SystemClock().wallMs())}`;

/** The TLS settings with which a command that has the files of a node connects to a node. */
export interface OwnTls {
  /** A host in the certificate. Nodes must be valid for it, because the certificate may lack the address that is used. */
  readonly host: string;
  /** The first sends the certificate. The second does not, because nodes refuse a certificate that is only for servers. */
  readonly contexts: readonly SecureContext[];
}

export async function ownTls(files: TlsFiles): Promise<Result<OwnTls, string>> {
  const contents = await readTlsFiles(files);
  const material = contents.ok ? await understandTls(files, contents.value) : contents;
  if (!material.ok) return material;
  const { options, certificate, authorities } = material.value;
  // The certificate itself is trusted, too, because the authority may be that of clients alone.
  const trust = { ca: [...authorities, certificate].map(String), allowPartialTrustChain: true };
  const [, host = ''] =
    /(?:^|, )(?:DNS|IP Address):([^,]+)/.exec(certificate.subjectAltName ?? '') ??
    /^CN=(.+)/m.exec(certificate.subject) ??
    [];
  return succeeded({
    host: host.replace('*', 'node'),
    contexts: [createSecureContext({ ...options, ...trust }), createSecureContext(trust)],
  });
}
