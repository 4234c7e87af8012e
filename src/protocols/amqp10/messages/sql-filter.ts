import { utf8Decode } from '../../../lib/bytes.ts';
import { failed, type Result, succeeded } from '../../../lib/result.ts';
import { type Fault, fault } from '../codec/errors.ts';
import type { Metadata } from './delivered-message.ts';
import { PROPERTIES } from './fields.ts';
import type { Matches } from './message-filter.ts';
import {
  and,
  arithmetic,
  COMPARISONS,
  compared,
  type Expression,
  isOneOf,
  like,
  not,
  or,
  type SqlValue,
  sqlValueOf,
} from './sql-values.ts';

/** Priority of a message that has none (part 3, 3.2.1). */
const PRIORITY = 4;
const PATTERN_MAX = 256;

/** Returns a condition for an expression in SQL ("AMQP Filter Expressions", 6), or why it is invalid. */
export function sqlCondition(text: string, nowMs: () => number): Result<Matches, Fault> {
  const tokens = tokensOf(text);
  if (!tokens.ok) return tokens;
  try {
    const expression = new Parser(tokens.value, nowMs).parse();
    return succeeded(metadata => expression(metadata) === true);
  } catch (error) {
    if (error instanceof Mistake) return failed(invalid(error.message));
    throw error;
  }
}

/** Thrown to end the parser at any depth. */
class Mistake extends Error {}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #nowMs: () => number;
  #at = 0;

  constructor(tokens: readonly Token[], nowMs: () => number) {
    this.#tokens = tokens;
    this.#nowMs = nowMs;
  }

  parse(): Expression {
    const expression = this.#or();
    if (this.#at < this.#tokens.length) this.#unexpected();
    return expression;
  }

  #or(): Expression {
    let left = this.#and();
    while (this.#takes('OR')) left = or(left, this.#and());
    return left;
  }

  #and(): Expression {
    let left = this.#not();
    while (this.#takes('AND')) left = and(left, this.#not());
    return left;
  }

  #not(): Expression {
    return this.#takes('NOT') ? not(this.#not()) : this.#predicate();
  }

  #predicate(): Expression {
    const left = this.#sum();
    const compares = this.#takesOneOf(COMPARISONS);
    if (compares !== undefined) return compared(compares, left, this.#sum());
    if (this.#takes('IS')) {
      const isNegated = this.#takes('NOT');
      this.#expect('NULL');
      return message => (left(message) === undefined) !== isNegated;
    }
    const isNegated = this.#takes('NOT');
    const test = this.#takes('LIKE') ? this.#like(left) : this.#takes('IN') ? this.#in(left) : undefined;
    if (test === undefined) return isNegated ? this.#unexpected() : left;
    return isNegated ? not(test) : test;
  }

  #like(left: Expression): Expression {
    const pattern = this.#text();
    const escapedBy = this.#takes('ESCAPE') ? this.#text() : undefined;
    if (pattern.length > PATTERN_MAX) throw new Mistake(`a pattern has more than ${PATTERN_MAX} characters`);
    if (escapedBy !== undefined && [...escapedBy].length !== 1) throw new Mistake('ESCAPE needs one character');
    return like(left, pattern, escapedBy) ?? this.#fail('a pattern ends with its escape character');
  }

  #in(left: Expression): Expression {
    this.#expect('(');
    const choices = [this.#sum()];
    while (this.#takes(',')) choices.push(this.#sum());
    this.#expect(')');
    return isOneOf(left, choices);
  }

  #sum(): Expression {
    let left = this.#product();
    for (let how = this.#takesOneOf(SUMS); how !== undefined; how = this.#takesOneOf(SUMS)) {
      left = arithmetic(how, left, this.#product());
    }
    return left;
  }

  #product(): Expression {
    let left = this.#signed();
    for (let how = this.#takesOneOf(PRODUCTS); how !== undefined; how = this.#takesOneOf(PRODUCTS)) {
      left = arithmetic(how, left, this.#signed());
    }
    return left;
  }

  #signed(): Expression {
    const how = this.#takesOneOf(SUMS);
    return how === undefined ? this.#operand() : arithmetic(how, () => 0, this.#signed());
  }

  #operand(): Expression {
    const token = this.#tokens[this.#at++];
    if (token?.kind === 'name') return this.#field(token.value);
    if (token?.kind === 'number' || token?.kind === 'text') return constant(token.value);
    switch (token?.value) {
      case 'TRUE':
        return constant(true);
      case 'FALSE':
        return constant(false);
      case 'UTC':
        this.#expect('(');
        this.#expect(')');
        return this.#nowMs;
      case '(': {
        const inner = this.#or();
        this.#expect(')');
        return inner;
      }
      default:
        this.#at--;
        return this.#unexpected();
    }
  }

  /** A name without a section is that of an application property. */
  #field(name: string): Expression {
    if (!this.#takes('.')) return applicationProperty(name);
    const token = this.#tokens[this.#at++];
    const field = token?.kind === 'name' || token?.kind === 'symbol' ? token.value : '';
    const place = PROPERTIES.indexOf(field.toLowerCase().replaceAll('_', '-'));
    if (/^(a|application_properties)$/.test(name) && token?.kind === 'name') return applicationProperty(field);
    if (/^(h|header)$/.test(name) && field === 'priority') return ({ priority }) => priority ?? PRIORITY;
    if (/^(p|properties)$/.test(name) && place >= 0) return ({ properties }) => sqlValueOf(properties[place]);
    return this.#fail(`there is no field '${name}.${field}'`);
  }

  #text(): string {
    const token = this.#tokens[this.#at++];
    if (token?.kind === 'text') return token.value;
    this.#at--;
    return this.#unexpected();
  }

  #takes(symbol: string): boolean {
    const token = this.#tokens[this.#at];
    if (token?.kind !== 'symbol' || token.value !== symbol) return false;
    this.#at++;
    return true;
  }

  #takesOneOf<Operator extends string>(symbols: readonly Operator[]): Operator | undefined {
    return symbols.find(symbol => this.#takes(symbol));
  }

  #expect(symbol: string): void {
    if (!this.#takes(symbol)) this.#unexpected();
  }

  #unexpected(): never {
    const token = this.#tokens[this.#at];
    return this.#fail(token === undefined ? 'it ends too early' : `unexpected '${token.value}'`);
  }

  #fail(text: string): never {
    throw new Mistake(text);
  }
}

const SUMS = ['+', '-'] as const;
const PRODUCTS = ['*', '/', '%'] as const;

const constant =
  (value: SqlValue): Expression =>
  () =>
    value;

const applicationProperty =
  (name: string): Expression =>
  ({ applicationProperties }: Metadata) =>
    sqlValueOf(applicationProperties.get(name));

/** The maximum length of an expression. */
const CHARACTERS_MAX = 4_096;
/** Limits the cost of each message, and the depth of parentheses. */
const TOKENS_MAX = 200;

type Token =
  | { readonly kind: 'number'; readonly value: number | bigint }
  | { readonly kind: 'text'; readonly value: string }
  /** `[name]` is never a keyword. */
  | { readonly kind: 'name'; readonly value: string }
  /** An operator, or a keyword in upper case. */
  | { readonly kind: 'symbol'; readonly value: string };

const WORDS: ReadonlySet<string> = new Set([
  'AND',
  'OR',
  'NOT',
  'IN',
  'IS',
  'NULL',
  'LIKE',
  'ESCAPE',
  'TRUE',
  'FALSE',
  'UTC',
]);

const TOKEN = new RegExp(
  [
    String.raw`\s+`,
    '(?<bytes>0x(?:[0-9a-f]{2})+)',
    String.raw`(?<number>(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)`,
    `'(?<single>(?:[^']|'')*)'`,
    `"(?<double>(?:[^"]|"")*)"`,
    String.raw`\[(?<delimited>[^\]]+)\]`,
    String.raw`(?<name>[\p{L}_$][\p{L}\p{N}_$]*)`,
    `(?<symbol><>|!=|<=|>=|[-+*/%=<>().,])`,
  ].join('|'),
  'iuy',
);

const textOfHex = (digits: string): string =>
  utf8Decode(Uint8Array.from(digits.match(/../g)!, pair => Number.parseInt(pair, 16)));

const invalid = (text: string): Fault => fault('amqp:invalid-field', `the SQL filter is invalid: ${text}`);

/** Splits an expression into tokens ("AMQP Filter Expressions", 6). */
function tokensOf(expression: string): Result<readonly Token[], Fault> {
  if (expression.length > CHARACTERS_MAX) return failed(invalid(`it has more than ${CHARACTERS_MAX} characters`));
  const tokens: Token[] = [];
  TOKEN.lastIndex = 0;
  while (TOKEN.lastIndex < expression.length) {
    const at = TOKEN.lastIndex;
    const groups = TOKEN.exec(expression)?.groups;
    if (groups === undefined) return failed(invalid(`unexpected text at character ${at + 1}`));
    const token = toToken(groups);
    if (token !== undefined) tokens.push(token);
    if (tokens.length > TOKENS_MAX) return failed(invalid(`it has more than ${TOKENS_MAX} parts`));
  }
  return succeeded(tokens);
}

/** Returns undefined for white space. */
function toToken(groups: Readonly<Record<string, string | undefined>>): Token | undefined {
  const { bytes, number, single, double, delimited, name, symbol } = groups;
  if (bytes !== undefined) return { kind: 'text', value: textOfHex(bytes.slice(2)) };
  if (number !== undefined) return { kind: 'number', value: /^\d+$/.test(number) ? BigInt(number) : Number(number) };
  if (single !== undefined) return { kind: 'text', value: single.replaceAll("''", "'") };
  if (double !== undefined) return { kind: 'text', value: double.replaceAll('""', '"') };
  if (delimited !== undefined) return { kind: 'name', value: delimited };
  if (symbol !== undefined) return { kind: 'symbol', value: symbol };
  if (name === undefined) return undefined;
  const word = name.toUpperCase();
  return WORDS.has(word) ? { kind: 'symbol', value: word } : { kind: 'name', value: name };
}
