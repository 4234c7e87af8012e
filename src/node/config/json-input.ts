import { parseLongJson } from '../../lib/exact-json.ts';
import { parseRelaxedJson } from '../../lib/relaxed-json.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { lineAndColumnAfter, type TextInput } from './text-input.ts';

/** Returns the value of JSON that may be written by hand, or an error text that continues the name of its source. Long integers are `bigint`. */
export function parseJsonInput(input: TextInput): Result<unknown, string> {
  if (!input.ok) return input;
  try {
    return succeeded(parseRelaxedJson(input.value, parseLongJson));
  } catch (error) {
    return failed(`is not valid JSON: ${jsonFault(input.value, (error as Error).message)}`);
  }
}

/** Adds the line and the column as editors show them. Node.js 22 and later add their own, in other words. */
function jsonFault(text: string, given: string): string {
  const message = given.replace(/ \(line \d+ column \d+\)$/, '');
  const [, position] = / at position (\d+)$/.exec(message) ?? [];
  const place = position === undefined ? '' : ` (${lineAndColumnAfter(text.slice(0, Number(position)))})`;
  return message.replace(/\s+/g, ' ') + place;
}
