import { createHash } from 'node:crypto';
import { NAME_BYTES_MAX } from '../../../broker/port/names.ts';
import { shortened } from '../../../message/text.ts';

const HASH_CHARACTERS = 22;

/**
 * The name of a queue or binding from `prefix` and `text`. If it would be too long, or has a line break, which names cannot have, it has
 * `longPrefix`, a hash and the beginning of the text.
 */
export function nameFor(text: string, prefix: string, longPrefix = prefix): string {
  const name = prefix + text;
  const firstLine = text.split(/[\r\n]/, 1)[0]!;
  if (firstLine === text && Buffer.byteLength(name) <= NAME_BYTES_MAX) return name;
  const hash = createHash('sha256').update(text).digest('base64url').slice(0, HASH_CHARACTERS);
  const head = `${longPrefix}${hash}-`;
  return head + shortened(firstLine, NAME_BYTES_MAX - Buffer.byteLength(head));
}

/** The beginning of the text in a name that `nameFor` has made with `longPrefix`. */
export const beginningIn = (name: string, longPrefix: string): string =>
  name.slice(longPrefix.length + HASH_CHARACTERS + 1);
