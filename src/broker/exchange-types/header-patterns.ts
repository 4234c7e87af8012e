import { utf8Decode } from '../../lib/bytes.ts';
import { INTEGERS } from '../../message/erlang-term.ts';
import type { FieldTable, FieldValue } from '../../message/field-table.ts';
import { sameFieldValue } from '../records/argument-equivalence.ts';
import type { BindingRecord, Destination } from '../records/topology-records.ts';
import type { RouteCollector } from './route-collector.ts';

interface Pattern {
  readonly destination: Destination;
  readonly matchesAny: boolean;
  readonly fields: readonly (readonly [string, FieldValue])[];
}

/** Patterns by binding id. */
type Patterns = Map<number, Pattern>;

/**
 * The patterns of a headers exchange by field: under one of its fields if a pattern needs all of them, and under each if it needs any. A
 * match only compares patterns that have a field in common with the message, and those without fields.
 */
export class HeaderPatterns {
  readonly #byField = new Map<string, Patterns>();
  /** The index keys of each binding. */
  readonly #keys = new Map<number, readonly string[]>();
  /** Patterns of type `all` without fields, which match every message. */
  readonly #always: Patterns = new Map();

  add(binding: BindingRecord): void {
    const pattern = patternOf(binding);
    const keys = this.#chooseKeys(pattern);
    this.#keys.set(binding.id, keys);
    for (const key of keys) this.#byField.getOrInsertComputed(key, () => new Map()).set(binding.id, pattern);
    if (pattern.fields.length === 0 && !pattern.matchesAny) this.#always.set(binding.id, pattern);
  }

  remove(binding: BindingRecord): void {
    for (const key of this.#keys.get(binding.id) ?? []) {
      const patterns = this.#byField.get(key);
      patterns?.delete(binding.id);
      if (patterns?.size === 0) this.#byField.delete(key);
    }
    this.#keys.delete(binding.id);
    this.#always.delete(binding.id);
  }

  match(headers: FieldTable, into: RouteCollector): void {
    for (const { destination } of this.#always.values()) into.add(destination);
    if (this.#byField.size === 0) return;
    for (const [name, field] of headers) {
      this.#matchAmong(this.#byField.get(presenceKey(name)), headers, into);
      this.#matchAmong(this.#byField.get(fieldKey(name, field)), headers, into);
    }
  }

  #matchAmong(patterns: Patterns | undefined, headers: FieldTable, into: RouteCollector): void {
    if (patterns === undefined) return;
    for (const pattern of patterns.values()) {
      if (into.hasMatch && into.has(pattern.destination)) continue;
      if (isMatch(pattern, headers)) into.add(pattern.destination);
    }
  }

  /** A pattern that needs all of its fields is indexed by the field with the fewest other patterns. */
  #chooseKeys({ fields, matchesAny }: Pattern): readonly string[] {
    const keys = fields.map(([name, wanted]) => (wanted.type === 'void' ? presenceKey(name) : fieldKey(name, wanted)));
    if (matchesAny || keys.length < 2) return keys;
    const sizes = keys.map(key => this.#byField.get(key)?.size ?? 0);
    return [keys[sizes.indexOf(Math.min(...sizes))]!];
  }
}

/** The pattern of a binding's arguments. */
export function patternOf({ destination, arguments: wanted }: BindingRecord): Pattern {
  const match = wanted.get('x-match');
  const mode = match?.type === 'string' ? match.value : 'all';
  const withX = mode.endsWith('-with-x');
  const fields = [...wanted].filter(([name]) => name !== 'x-match' && (withX || !name.startsWith('x-')));
  return { destination, matchesAny: mode.startsWith('any'), fields };
}

const presenceKey = (name: string): string => `${name.length} ${name}`;

/** The key is equal for values that a headers exchange treats as equal, whatever their types. Different values rarely have the same key. */
function fieldKey(name: string, field: FieldValue): string {
  const start = presenceKey(name);
  if (field.type === 'string') return `${start}=${field.value}`;
  if (field.type === 'bytes') return `${start}=${utf8Decode(field.value)}`;
  if (INTEGERS.has(field.type) || field.type === 'timestamp') return `${start}#${(field as { value: unknown }).value}`;
  if (field.type === 'float' || field.type === 'double') return `${start}#${numberKey(field.value)}`;
  return `${start}${field.type}`;
}

/** Formats a number like an integer of the same value. */
const numberKey = (value: number): string => (Number.isInteger(value) ? String(BigInt(value)) : String(value));

function isMatch(pattern: Pattern, headers: FieldTable): boolean {
  for (const [name, wanted] of pattern.fields) {
    const field = headers.get(name);
    // A field without a value in the binding only needs to be present.
    const fits = field !== undefined && (wanted.type === 'void' || sameFieldValue(wanted, field));
    if (fits === pattern.matchesAny) return pattern.matchesAny;
  }
  return !pattern.matchesAny;
}
