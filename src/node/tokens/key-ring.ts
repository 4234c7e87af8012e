import { createPublicKey, createSecretKey, type JsonWebKeyInput, type KeyObject, X509Certificate } from 'node:crypto';
import { isRecord } from '../../broker/access/tokens/claims.ts';
import { attempt } from '../../lib/attempt.ts';
import { decodeText } from '../config/text-input.ts';

/** The maximum number of keys. Issuers have two or three. */
const KEYS_MAX = 100;

type Entry = readonly [id: string | undefined, key: KeyObject];

/** The keys for checking signatures, some of them with an id. */
export class KeyRing {
  readonly #keys: readonly Entry[];

  constructor(keys: readonly Entry[]) {
    this.#keys = keys;
  }

  /** Returns the keys that an issuer publishes. */
  static published(set: unknown): KeyRing {
    if (!isKeySet(set)) throw new Error('there is no list of keys');
    return new KeyRing(keysOfSet(set));
  }

  /** Returns the keys with the id in the header of a token, or all keys if the header has none. */
  find(id: unknown): readonly KeyObject[] {
    const fitting = id === undefined ? this.#keys : this.#keys.filter(([known]) => known === id);
    return fitting.map(([, key]) => key);
  }
}

interface KeySet {
  readonly keys: readonly unknown[];
}

const isKeySet = (value: unknown): value is KeySet => isRecord(value) && Array.isArray(value.keys);

/** Returns the public keys of a JWK set (RFC 7517). Secret keys and unknown types are ignored. */
const keysOfSet = ({ keys }: KeySet, id?: string): Entry[] =>
  keys.slice(0, KEYS_MAX).flatMap(jwk => {
    if (!isRecord(jwk) || jwk.kty === 'oct' || (jwk.use !== undefined && jwk.use !== 'sig')) return [];
    const key = attempt(() => createPublicKey({ key: jwk as JsonWebKeyInput['key'], format: 'jwk' }));
    return key === undefined ? [] : [[typeof jwk.kid === 'string' ? jwk.kid : id, key] as const];
  });

/**
 * Returns the keys in a file: a public key or certificate in PEM or DER, a JWK, or a JWK set, whose keys have their own ids. `id` applies
 * to other keys. Empty if the file has none.
 */
export function readKeys(bytes: Buffer, id: string): readonly Entry[] {
  const input = decodeText(bytes);
  const json = input.ok ? attempt(() => JSON.parse(input.value) as unknown) : undefined;
  if (isKeySet(json)) return keysOfSet(json, id);
  const key = isRecord(json)
    ? keyOfJwk(json)
    : input.ok
      ? attempt(() => createPublicKey(input.value))
      : keyInDer(bytes);
  return key === undefined ? [] : [[id, key]];
}

function keyOfJwk(jwk: JsonWebKeyInput['key']): KeyObject | undefined {
  if (jwk.kty === 'oct' && typeof jwk.k === 'string') {
    const key = createSecretKey(jwk.k, 'base64url');
    // Everybody could sign with an empty key.
    return key.symmetricKeySize === 0 ? undefined : key;
  }
  return attempt(() => createPublicKey({ key: jwk, format: 'jwk' }));
}

const keyInDer = (key: Buffer): KeyObject | undefined =>
  attempt(() => createPublicKey({ key, format: 'der', type: 'spki' })) ??
  attempt(() => new X509Certificate(key).publicKey);
