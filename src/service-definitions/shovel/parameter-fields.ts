import { isJsonObject, type JsonObject, type JsonValue, jsonTerm } from '../../broker/policies/json-value.ts';
import { InvalidArgument, tableFromJson } from '../../broker/records/json-arguments.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import type { Result } from '../../lib/result.ts';
import type { FieldTable } from '../../message/field-table.ts';
import type { BasicProperties } from '../../message/properties.ts';
import { type AmqpAddress, asLocal, parseAmqpAddress } from './amqp-address.ts';
import { type DatabaseAddress, parseDatabaseAddress } from './database-address.ts';
import { type HttpAddress, parseHttpAddress } from './http-address.ts';
import { publishedProperties } from './published-properties.ts';

/** The shovel ends after this number of messages, or after those that the queue has at the start. */
export type DeleteAfter = 'never' | 'queue-length' | number;

const PREFETCH = 1_000;
/** The maximum in AMQP 0-9-1. */
const PREFETCH_MAX = 65_535;
const NAME_BYTES_MAX = 255;
const SECOND_MS = 1_000;

/**
 * Reads the fields of a parameter about another broker. Errors have RabbitMQ's words. If a field has two names, the first has priority; the
 * second is from before RabbitMQ 3.7.
 */
export class ParameterFields {
  readonly #owner: string;
  readonly #fields: JsonObject;
  readonly #known = new Set<string>();
  readonly #problems: string[] = [];

  constructor(owner: string, fields: JsonObject) {
    this.#owner = owner;
    this.#fields = fields;
  }

  has(name: string): boolean {
    return Object.hasOwn(this.#fields, name);
  }

  /** Whether the value of a field, or one of the values in its list, is such a value. */
  some(name: string, isSuch: (value: JsonValue) => boolean): boolean {
    const value = this.#fields[name];
    return Array.isArray(value) ? value.some(isSuch) : value !== undefined && isSuch(value);
  }

  wrong(problem: string): void {
    this.#problems.push(problem);
  }

  /** Returns all errors, including unknown fields. Must be called after all fields were read. */
  end(): readonly string[] {
    const rest = Object.entries(this.#fields).filter(([field]) => !this.#known.has(field));
    if (rest.length === 0) return this.#problems;
    const terms = rest.map(([field, value]) => `{${jsonTerm(field)},${jsonTerm(withoutSecrets(field, value))}}`);
    return [...this.#problems, `Unrecognised terms [${terms.join(',')}] in ${this.#owner}`];
  }

  text(name: string): string | undefined {
    return this.#read([name], value => (typeof value === 'string' ? value : this.#mustBe(name, 'binary', value)));
  }

  /** Reads a string or a list of strings. Other values are left out, and no problem shows them, because they may be secret. */
  texts(name: string): readonly string[] {
    const read = (value: JsonValue): readonly string[] =>
      (Array.isArray(value) ? value : [value]).map(one => (typeof one === 'string' ? one : ''));
    return this.#read([name], read) ?? [];
  }

  /** Reads a value that the caller checks, because it may be secret. */
  unchecked(name: string): JsonValue | undefined {
    return this.#read([name], value => value);
  }

  queueName(name: string): string | undefined {
    const text = this.text(name);
    const bytes = utf8Encode(text ?? '').length;
    if (bytes > NAME_BYTES_MAX) this.wrong(`${name} should be less than 255 bytes, actually was ${bytes}`);
    return text;
  }

  flag(...names: readonly string[]): boolean {
    const read = (value: JsonValue, name: string): boolean | undefined =>
      typeof value === 'boolean' ? value : this.#mustBe(name, 'boolean', value);
    return this.#read(names, read) ?? false;
  }

  number(...names: readonly string[]): number | undefined {
    return this.#read(names, (value, name) =>
      typeof value === 'number' ? value : this.#mustBe(name, 'a number', value),
    );
  }

  /** Reads a number of seconds, and returns milliseconds. */
  seconds(...names: readonly string[]): number | undefined {
    const read = (value: JsonValue, name: string): number | undefined =>
      typeof value === 'number' && value > 0
        ? value * SECOND_MS
        : this.#mustBe(name, 'a number of seconds above 0', value);
    return this.#read(names, read);
  }

  /** Accepts fields of newer versions of RabbitMQ: the name of the consumer, and a mark for shovels of plugins. */
  acceptWithoutEffect(): void {
    this.text('src-consumer-name');
    this.flag('internal');
    this.#known.add('internal_owner');
  }

  /** 0 means unlimited in RabbitMQ; here it is the maximum. */
  prefetch(...names: readonly string[]): number {
    const count = Math.floor(this.number(...names) ?? PREFETCH);
    return count < 1 || count > PREFETCH_MAX ? PREFETCH_MAX : count;
  }

  deleteAfter(...names: readonly string[]): DeleteAfter {
    const read = (value: JsonValue, name: string): DeleteAfter | undefined => {
      if (value === 'never' || value === 'queue-length') return value;
      if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
      const allowed = 'a number greater than or equal to 0, "never" or "queue-length"';
      return this.#mustBe(name, allowed, value);
    };
    return this.#read(names, read) ?? 'never';
  }

  choice<Choice extends string>(name: string, choices: readonly Choice[], usual: Choice): Choice {
    const read = (value: JsonValue): Choice | undefined => {
      if (typeof value !== 'string') return this.#mustBe(name, 'binary', value);
      return choices.find(choice => choice === value) ?? this.#mustBe(name, `one of ${jsonTerm(choices)}`, value);
    };
    return this.#read([name], read) ?? usual;
  }

  protocol(name: string): string {
    if (this.#fields[name] !== 'amqp10') return this.choice(name, ['amqp091', 'local'], 'amqp091');
    this.#known.add(name);
    this.wrong(`${name} is 'amqp10', and shovels do not support AMQP 1.0: use 'amqp091', which RabbitMQ supports, too`);
    return 'amqp091';
  }

  /** `usualVhost` applies to URIs without a path. */
  addresses(name: string, protocol: string, usualVhost = '/'): readonly AmqpAddress[] {
    const found = this.#uris(name, uri => parseAmqpAddress(uri, usualVhost));
    return protocol === 'local' ? found.map(asLocal) : found;
  }

  databases(name: string): readonly DatabaseAddress[] {
    return this.#uris(name, parseDatabaseAddress);
  }

  endpoints(name: string): readonly HttpAddress[] {
    return this.#uris(name, parseHttpAddress);
  }

  table(name: string): FieldTable {
    const read = (value: JsonValue): FieldTable | undefined => {
      try {
        return tableFromJson(value);
      } catch (error) {
        if (!(error instanceof InvalidArgument)) throw error;
        this.wrong(`${name}: ${error.message}`);
        return undefined;
      }
    };
    return this.#read([name], read) ?? new Map();
  }

  properties(...names: readonly string[]): BasicProperties {
    const read = (value: JsonValue, name: string): BasicProperties => {
      const { properties, problems } = publishedProperties(name, value);
      for (const problem of problems) this.wrong(problem);
      return properties;
    };
    return this.#read(names, read) ?? {};
  }

  /** Returns the value of the first name that exists. */
  #read<Value>(
    names: readonly string[],
    read: (value: JsonValue, name: string) => Value | undefined,
  ): Value | undefined {
    for (const name of names) this.#known.add(name);
    const name = names.find(one => this.has(one));
    return name === undefined ? undefined : read(this.#fields[name]!, name);
  }

  #uris<Address extends object>(name: string, parse: (uri: string) => Result<Address, string>): readonly Address[] {
    const readOne = (uri: JsonValue): readonly Address[] => {
      if (typeof uri !== 'string') return this.#mustBe(name, 'binary', uri) ?? [];
      const address = parse(uri);
      if (address.ok) return [address.value];
      this.wrong(`"${withoutLogin(uri)}" not a valid URI: ${address.error}`);
      return [];
    };
    const read = (value: JsonValue): readonly Address[] | undefined => {
      const uris = typeof value === 'string' ? [value] : value;
      return Array.isArray(uris) ? uris.flatMap(readOne) : this.#mustBe(name, 'list', value);
    };
    const found = this.#read([name], read);
    if (found === undefined && !this.has(name)) this.wrong(`Key "${name}" not found in ${this.#owner}`);
    if (found?.length === 0 && this.#problems.length === 0) this.wrong(`${name} should be a URI, actually was []`);
    return found ?? [];
  }

  #mustBe(name: string, what: string, value: JsonValue): undefined {
    this.wrong(`${name} should be ${what}, actually was ${jsonTerm(withoutLogins(value))}`);
  }
}

/** The text does not have to be a URI. The part before the last @ may contain a password, and the path of an HTTP endpoint may be one. */
const withoutLogin = (uri: string): string =>
  uri
    .replace(/^([a-z]+:\/\/)?.*@/is, '$1')
    .replace(/\?.*$/s, '')
    .replace(/^(\s*https?:\/*[^/]*).*$/is, '$1');

/** Returns the definition of a shovel or an upstream without the logins in its URIs and headers. */
export function withoutCredentials(definition: JsonValue): JsonValue {
  if (!isJsonObject(definition)) return withoutLogins(definition);
  const fields = Object.entries(definition);
  return Object.fromEntries(
    fields.map(([name, value]) => [name, /(^|-)uri$|^dest-headers$/.test(name) ? withoutSecrets(name, value) : value]),
  );
}

/** A field that is not known may be a misspelt `dest-headers`. */
const withoutSecrets = (field: string, value: JsonValue): JsonValue =>
  /headers/i.test(field) || (/header/i.test(field) && isJsonObject(value)) ? '...' : withoutLogins(value);

const withoutLogins = (value: JsonValue): JsonValue => {
  if (typeof value === 'string' && value.startsWith('whsec_')) return 'whsec_';
  if (typeof value === 'string') return /[@?]|^https?:/i.test(value) ? withoutLogin(value) : value;
  if (Array.isArray(value)) return value.map(withoutLogins);
  if (!isJsonObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, withoutLogins(field)]));
};
