import { AdminError } from './admin-error.ts';
import { type FlagSpec, type Given, REPEATED, splitOnce, wholeNumber } from './arguments.ts';
import type { Reader } from './duration.ts';

/** An option that becomes a field of a request to the HTTP API. */
interface FieldFlag extends FlagSpec {
  /** The name of the field, if it is not that of the option. */
  readonly field?: string;
  /** Converts the value of the option. Throws an `AdminError`. */
  readonly read: (flag: string, text: string, reader?: Reader) => unknown;
}

export type Flags = readonly (FlagSpec | FieldFlag)[];

/** Returns the fields of a request for the options on the command line. */
export const fieldsIn = (specs: Flags, flags: ReadonlyMap<string, string>, reader?: Reader): Record<string, unknown> =>
  Object.fromEntries(
    specs.flatMap(spec => {
      const text = flags.get(spec.name);
      return text === undefined || !('read' in spec)
        ? []
        : [[spec.field ?? spec.name, spec.read(spec.name, text, reader)]];
    }),
  );

export const asText = (_: string, text: string): string => text;

/** Reads a whole number from 1 to `max`. */
export const wholeUpTo =
  (max: number) =>
  (flag: string, text: string): number =>
    wholeNumber(flag, text, 1, max);

/** Returns the pairs of an option that can be repeated as `--flag NAME=VALUE`. A second value for a name is refused. */
export function pairsOf(flags: Given['flags'], flag: string): [string, string][] {
  const pairs = new Map<string, string>();
  for (const line of flags.get(flag)?.split(REPEATED) ?? []) {
    const [name, value] = splitOnce(line, '=');
    if (name === '' || value === undefined) throw new AdminError(`--${flag} '${line}' is not NAME=VALUE`);
    if ((pairs.get(name) ?? value) !== value)
      throw new AdminError(`--${flag} ${name} is given more than once; it takes one value`);
    pairs.set(name, value);
  }
  return [...pairs];
}
