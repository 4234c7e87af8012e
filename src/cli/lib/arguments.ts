import { isOneEditApart } from '../../lib/near-names.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { AdminError } from './admin-error.ts';

/** Options of a command line: `--name value`, `--name=value`, `--switch`. */
export interface FlagSpec {
  readonly name: string;
  /** The name of its value in the help. Undefined for a switch. */
  readonly value?: string;
  readonly help: string;
  /** Whether the option may be repeated; its values are then joined with line breaks. Otherwise a second value is refused. */
  readonly mayRepeat?: boolean;
  /** Whether the command uses all values of a repeated option: the last from `Given.flags`, and the others from `Given.earlier`. */
  readonly needsAll?: boolean;
  /** The option's key in `Given.flags`, if some commands have another option of the same name. */
  readonly storedAs?: string;
}

/** Separates the values of an option that may be repeated. */
export const REPEATED = '\n';

export interface Positional {
  readonly name: string;
  /** `many` stands for any number of words at the end. */
  readonly count: 'one' | 'maybe' | 'many';
}

export interface Grammar {
  /** The words of the command, such as `users add`. */
  readonly name: string;
  readonly positionals?: readonly Positional[];
  readonly flags: readonly FlagSpec[];
}

export interface Given {
  readonly positionals: readonly string[];
  readonly flags: ReadonlyMap<string, string>;
  /** For each option with `needsAll` that was given several times: its values before the last one. */
  readonly earlier?: ReadonlyMap<string, readonly string[]>;
}

/** Parses a command line, or returns an error text with the correct form. After `--` there are no options. */
export function parseArguments(grammar: Grammar, given: readonly string[]): Result<Given, string> {
  const flags = new Map<string, string>();
  const earlier = new Map<string, readonly string[]>();
  const positionals: string[] = [];
  const wrong = (text: string): Result<Given, string> => failed(`warren ${grammar.name}${text}`);
  let isOption = true;
  for (let i = 0; i < given.length; i++) {
    const text = given[i]!;
    if (isOption && text === '--') isOption = false;
    else if (!isOption || !text.startsWith('-') || text === '-') positionals.push(text);
    else {
      const [flag, inline] = splitOnce(text, '=');
      const spec = grammar.flags.find(({ name }) => flag === `--${name}`);
      if (spec === undefined) return wrong(unknownFlag(flag, grammar.flags));
      if (spec.value === undefined && inline !== undefined) return wrong(`: ${flag} takes no value`);
      const value = spec.value === undefined ? '' : (inline ?? given[++i]);
      if (value === undefined) return wrong(`: ${flag} needs a value, ${spec.value}`);
      const key = spec.storedAs ?? spec.name;
      const before = flags.get(key);
      if (!spec.mayRepeat && before !== undefined && before !== value) {
        if (!spec.needsAll) return wrong(`: ${flag} is given more than once; it takes one value`);
        earlier.set(spec.name, [...(earlier.get(spec.name) ?? []), before]);
      }
      flags.set(key, spec.mayRepeat && before !== undefined ? `${before}${REPEATED}${value}` : value);
    }
  }
  const counted = checkPositionals(grammar.positionals ?? [], positionals);
  return counted === undefined
    ? succeeded({ positionals, flags, ...(earlier.size > 0 && { earlier }) })
    : wrong(counted);
}

function checkPositionals(specs: readonly Positional[], given: readonly string[]): string | undefined {
  const missing = specs.find(({ count }, at) => count === 'one' && given[at] === undefined);
  if (missing !== undefined)
    return specs.length === 1 ? ` needs ${missing.name}` : ` needs ${missing.name}: ${usageOf(specs)}`;
  const isMany = specs.some(({ count }) => count === 'many');
  if (isMany || given.length <= specs.length) return undefined;
  const wanted = specs.length === 0 ? 'takes options only' : `takes ${usageOf(specs)}`;
  return ` does not know ${given[specs.length]}; it ${wanted}`;
}

const WORDS = {
  one: (name: string) => name,
  maybe: (name: string) => `[${name}]`,
  many: (name: string) => `[${name} ...]`,
};

export const usageOf = (specs: readonly Positional[]): string =>
  specs.map(({ name, count }) => WORDS[count](name)).join(' ');

function unknownFlag(flag: string, flags: readonly FlagSpec[]): string {
  const known = flags.map(({ name }) => `--${name}`);
  const near = known.find(name => name.startsWith(flag) || flag.startsWith(name) || isOneEditApart(name, flag));
  return ` does not know ${flag}; ${near === undefined ? `it knows ${known.join(', ')}` : `did you mean ${near}?`}`;
}

/** Returns the whole number in an option. Throws an `AdminError` for any other text. */
export function wholeNumber(flag: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= min && value <= max) return value;
  throw new AdminError(`--${flag} is "${text}"; it must be a whole number from ${min} to ${max}`);
}

export function splitOnce(text: string, separator: string): [string, string | undefined] {
  const at = text.indexOf(separator);
  return at === -1 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
}
