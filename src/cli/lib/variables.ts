import { hasControlCharacter, variableText } from '../../node/config/environment.ts';
import { AdminError } from './admin-error.ts';

/** Returns an environment variable for commands, such as `WARREN_ADDRESS`. */
export function variable(name: string): string | undefined {
  const raw = process.env[name];
  if (raw === undefined) return undefined;
  const read = variableText(name, raw);
  if (!read.ok) throw new AdminError(read.error);
  if (hasControlCharacter(read.value)) {
    throw new AdminError(`${name} contains a line break or another control character; remove it`);
  }
  return read.value;
}
