import { createHash } from 'node:crypto';

const NAME_LENGTH_MAX = 60;

/** Returns a part for a longer name. Such names are stored, so the result must not change. */
export const nameOrDigest = (name: string): string =>
  name.length <= NAME_LENGTH_MAX ? name : createHash('sha256').update(name).digest('base64url');
