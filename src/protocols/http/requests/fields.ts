import { InvalidArgument, isObject, tableFromJson } from '../../../broker/records/json-arguments.ts';
import type { FieldTable } from '../../../message/field-table.ts';
import type { JsonObject } from './json.ts';
import { badRequest } from './refusal.ts';

/**
 * Checks one value of a request's body and returns it. Throws a `Refusal` that calls the value `name`. Only numbers and booleans may also
 * be texts, as `rabbitmqadmin` sends them and RabbitMQ accepts them.
 */
export interface Field<Value> {
  (value: unknown, name: string): Value;
  /** The value in JSON Schema, for the description of the API. Undefined for any value. */
  readonly schema?: JsonObject | undefined;
  readonly isOptional?: boolean;
}

/** Checks a whole body. It is an object so that TypeScript infers the type of an action's body from it. */
export interface BodyCheck<Body> {
  readonly read: (body: unknown) => Body;
  readonly schema: JsonObject;
  /** Returns what to do instead of sending this unknown field. */
  readonly adviceOn?: (name: string) => string | undefined;
}

const described = <Value>(
  schema: JsonObject | undefined,
  read: (value: unknown, name: string) => Value,
  isOptional = false,
): Field<Value> => Object.assign(read, { schema, isOptional });

const wrong = (value: unknown, name: string, wanted: string) =>
  badRequest(value === undefined ? `${name} is missing` : `${name} must be ${wanted}`);

export const string: Field<string> = described({ type: 'string' }, (value, name) => {
  if (typeof value === 'string') return value;
  throw wrong(value, name, 'a string');
});

export const flag: Field<boolean> = described({ type: 'boolean' }, (value, name) => {
  if (value === true || value === 'true') return true;
  if (value === false || value === 'false') return false;
  throw wrong(value, name, 'true or false');
});

export const integer = (min = Number.MIN_SAFE_INTEGER, max = Number.MAX_SAFE_INTEGER): Field<number> =>
  described({ type: 'integer', minimum: min, maximum: max }, (value, name) => {
    const number = typeof value === 'string' && /^-?\d{1,16}$/.test(value) ? Number(value) : value;
    if (typeof number === 'number' && Number.isInteger(number) && number >= min && number <= max) return number;
    const range =
      min === Number.MIN_SAFE_INTEGER
        ? ''
        : max === Number.MAX_SAFE_INTEGER
          ? `, at least ${min}`
          : ` from ${min} to ${max}`;
    throw wrong(value, name, `a whole number${range}`);
  });

export const number: Field<number> = described({ type: 'number' }, (value, name) => {
  const found = typeof value === 'bigint' || (typeof value === 'string' && value.trim() !== '') ? Number(value) : value;
  if (typeof found === 'number' && Number.isFinite(found)) return found;
  throw wrong(value, name, 'a number');
});

/** Tools send these for a value that is not set, so a refusal does not offer them. */
const UNSET: readonly string[] = ['undefined', ''];

export const oneOf = <Choice extends string>(...choices: readonly Choice[]): Field<Choice> =>
  described({ type: 'string', enum: choices }, (value, name) => {
    const found = choices.find(choice => choice === value);
    if (found === undefined) throw wrong(value, name, choices.filter(choice => !UNSET.includes(choice)).join(' or '));
    return found;
  });

const STRINGS = { type: 'array', items: { type: 'string' } };

export const strings: Field<readonly string[]> = described(STRINGS, (value, name) => {
  if (Array.isArray(value) && value.every(item => typeof item === 'string')) return value;
  throw wrong(value, name, 'a list of strings');
});

/** An object with any fields, in which long integers are `bigint`. Some clients write an empty one as an empty list. */
export const exactObject: Field<Readonly<Record<string, unknown>>> = described({ type: 'object' }, (value, name) => {
  if (isObject(value)) return value;
  if (Array.isArray(value) && value.length === 0) return {};
  throw wrong(value, name, 'an object');
});

/** Settings are `number`s. A long integer in them stands for no limit, so the nearest number has the same effect. */
function withoutBigInts(value: unknown): unknown {
  if (typeof value === 'bigint') return Number(value);
  if (Array.isArray(value)) return value.map(withoutBigInts);
  return isObject(value)
    ? Object.fromEntries(Object.entries(value).map(([name, one]) => [name, withoutBigInts(one)]))
    : value;
}

/** An object with any settings. */
export const object = described({ type: 'object' }, (value, name) => exactObject(withoutBigInts(value), name));

/**
 * Decodes base64. Throws a `Refusal` for any other text, because Node.js would ignore invalid characters and a different message would be
 * stored.
 */
export function bytesOfBase64(given: string): Buffer {
  const digits = given.replace(/[ \t\r\n]+/g, '');
  const end = digits.search(/[^A-Za-z0-9+/]/);
  const padding = end === -1 ? '' : digits.slice(end);
  if (digits.length % 4 !== 0 || !['', '=', '=='].includes(padding)) throw badRequest('payload is not valid base64');
  return Buffer.from(digits, 'base64');
}

/** Arguments or headers. A missing value is an empty table. */
export const table: Field<FieldTable> = described(
  { type: 'object' },
  value => {
    try {
      return tableFromJson(value ?? undefined);
    } catch (error) {
      throw error instanceof InvalidArgument ? badRequest(error.message) : error;
    }
  },
  true,
);

/** Any JSON value, including `null`. */
export const anything: Field<unknown> = (value, name) => {
  if (value === undefined) throw wrong(value, name, 'there');
  return withoutBigInts(value);
};

/** An object whose values all pass the check, as pairs of name and value. */
export const pairs = <Value>(check: BodyCheck<Value>): Field<readonly (readonly [string, Value])[]> =>
  described({ type: 'object', additionalProperties: check.schema }, (value, name) =>
    Object.entries(object(value, name)).map(([key, one]) => [key, check.read(one)]),
  );

/** A list of objects that all pass the check. */
export const listOf = <Value>(check: BodyCheck<Value>): Field<readonly Value[]> =>
  described({ type: 'array', items: check.schema }, (value, name) => {
    if (Array.isArray(value)) return value.map(one => check.read(one));
    throw wrong(value, name, 'a list');
  });

/** A field that may be missing or `null`. */
export const optional = <Value>(field: Field<Value>): Field<Value | undefined> =>
  described(
    field.schema,
    (value, name) => (value === undefined || value === null ? undefined : field(value, name)),
    true,
  );

/** A field with a default value. */
export const withDefault = <Value>(byDefault: Value, field: Field<Value>): Field<Value> =>
  described(field.schema, (value, name) => optional(field)(value, name) ?? byDefault, true);

/** Reads the condition of a deletion from a query. An invalid one is refused, because ignoring it would delete more. */
export const condition = (query: Readonly<Record<string, string>>, name: string): boolean =>
  withDefault(false, flag)(query[name], name);

type Shape = Readonly<Record<string, Field<unknown>>>;

/** The values that the fields of a body have after their checks. */
export type FieldValues<Of extends Shape> = { readonly [Name in keyof Of]: ReturnType<Of[Name]> };

/** Checks the fields of a body. It ignores unknown fields; `checkFields` refuses them for Warren's own routes. */
export const fields = <Of extends Shape>(shape: Of): BodyCheck<FieldValues<Of>> => ({
  read: body => {
    if (!isObject(body)) throw badRequest('not_json');
    const read = Object.entries(shape).map(([name, field]) => [
      name,
      field(Object.hasOwn(body, name) ? body[name] : undefined, name),
    ]);
    return Object.fromEntries(read);
  },
  schema: schemaOf(shape),
});

function schemaOf(shape: Shape): JsonObject {
  const required = Object.keys(shape).filter(name => shape[name]!.isOptional !== true);
  const properties = Object.fromEntries(Object.entries(shape).map(([name, { schema = {} }]) => [name, schema]));
  return { type: 'object', properties, ...(required.length > 0 && { required }) };
}
