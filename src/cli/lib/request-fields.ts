import { AdminError } from './admin-error.ts';
import { type FlagSpec, type Given, REPEATED, wholeNumber } from './arguments.ts';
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

/** Reads a repeated option with `NAME=VALUE`. */
export const pairsOf = (flags: Given['flags'], flag: string): [string, string][] =>
  (flags.get(flag)?.split(REPEATED) ?? []).map(line => {
    const end = line.indexOf('=');
    if (end < 1) throw new AdminError(`--${flag} '${line}' is not NAME=VALUE`);
    return [line.slice(0, end), line.slice(end + 1)];
  });
