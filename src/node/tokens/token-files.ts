import { readFile } from 'node:fs/promises';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { ENCODING_ADVICE } from '../../service-definitions/shovel/tls-options.ts';
import type { OAuthConfig } from '../config/login-options.ts';
import { readAuthorities } from '../tls/pem.ts';
import { KeyRing, readKeys } from './key-ring.ts';

export interface TokenFiles {
  /** Empty if the issuer publishes its keys. */
  readonly keys: KeyRing;
}

/** Reads the files in `oauth2`. Returns an error text if one cannot be used. */
export async function readTokenFiles({ authorityFile, signingKeys }: OAuthConfig): Promise<Result<TokenFiles, string>> {
  const authority =
    authorityFile === '' ? succeeded(undefined) : await readAuthorities('oauth2.authorityFile', authorityFile);
  if (!authority.ok) return authority;
  try {
    const keys = await Promise.all(
      Array.from(signingKeys, async ([id, file]) => {
        const found = readKeys(await readFile(file), id);
        if (found.length === 0)
          throw new Error(`${file} holds no public key (PEM, DER, JWK or a set of JWK); ${ENCODING_ADVICE}`);
        return found;
      }),
    );
    return succeeded({ keys: new KeyRing(keys.flat()) });
  } catch (error) {
    return failed(`a file of "oauth2" cannot be used: ${(error as Error).message}`);
  }
}
