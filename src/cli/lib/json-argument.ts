import { isJsonObject, parseJson } from '../../broker/policies/json-value.ts';
import { fromJsonText, longJsonText } from '../../lib/exact-json.ts';
import { succeeded } from '../../lib/result.ts';
import { parseJsonInput } from '../../node/config/json-input.ts';
import type { JsonObject } from '../../protocols/http/requests/json.ts';
import { AdminError } from './admin-error.ts';
import type { Given } from './arguments.ts';

/** Converts an argument to strict JSON. Comments, single quotes and a trailing comma are allowed, as in definitions. */
export function jsonArgument(name: string, text: string): string {
  const read = parseJsonInput(succeeded(text));
  if (read.ok) return parseJson(text) === undefined ? longJsonText(read.value) : text;
  const isStripped = /^\s*[[{]/.test(text) && !/["']/.test(text);
  const cause = `the quotes are missing: Windows PowerShell removes them, unless they are written as \\", as in '{\\"max-length\\":1000}'`;
  throw new AdminError(isStripped ? `${name} is ${text}; ${cause}` : `${name} ${read.error}`);
}

/** Reads an option with a JSON object, such as arguments or headers. Without the option, the object is empty. */
export function objectIn(flags: Given['flags'], flag: string): JsonObject {
  const text = jsonArgument(`--${flag}`, flags.get(flag) ?? '{}');
  if (!isJsonObject(parseJson(text)))
    throw new AdminError(`--${flag} must be a JSON object, such as '{"name":"value"}'`);
  return fromJsonText(text) as JsonObject;
}
