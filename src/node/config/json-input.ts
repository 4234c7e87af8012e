import { parseLongJson } from '../../lib/exact-json.ts';
import { parseRelaxedJson } from '../../lib/relaxed-json.ts';
import { lineAndColumnAfter, type TextInput } from './text-input.ts';

/** Returns the value of JSON that may be written by hand, or an error text that continues the name of its source. Long integers are `bigint`. */
export function parseJsonInput(input: TextInput): { readonly value: unknown } | { readonly fault: string } {
  if ('fault' in input) return input;
  try {
    return { value: parseRelaxedJson(input.text, parseLongJson) };
  } catch (error) {
    return { fault: `is not valid JSON: ${jsonFault(input.text, (error as Error).message)}` };
  }
}

/** Adds the line and the column as editors show them. Newer releases of Node.js report them themselves. */
function jsonFault(text: string, message: string): string {
  const [, position] = / at position (\d+)$/.exec(message) ?? [];
  const place = position === undefined ? '' : ` (${lineAndColumnAfter(text.slice(0, Number(position)))})`;
  return message.replace(/\s+/g, ' ') + place;
}
