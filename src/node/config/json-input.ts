import { parseLongJson } from '../../lib/exact-json.ts';
import { parseRelaxedJson } from '../../lib/relaxed-json.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { TextInput } from './text-input.ts';

/** Returns the value of JSON that may be written by hand, or an error text that continues the name of its source. Long integers are `bigint`. */
export function parseJsonInput(input: TextInput): Result<unknown, string> {
  if (!input.ok) return input;
  try {
    return succeeded(parseRelaxedJson(input.value, parseLongJson));
  } catch (error) {
    return failed(`is not valid JSON: ${(error as Error).message.replace(/\s+/g, ' ')}`);
  }
}
