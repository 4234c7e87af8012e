/**
 * Warren's own routes refuse what they would not follow. An ignored field is a wrong result: a misspelt filter or `dry_run` makes a deletion
 * take more than its caller meant. RabbitMQ's routes ignore unknown input, as its tools expect.
 */
import { isObject } from '../../../broker/records/json-arguments.ts';
import { nearestName } from '../../../lib/near-names.ts';
import { shortened } from '../../../message/text.ts';
import type { Call } from './endpoint.ts';
import { type BodyCheck, flag } from './fields.ts';
import { StrictRefusal } from './refusal.ts';

/** Query parameters by name. `needs` is another parameter without which this one has no effect. */
export type QueryParameters = Readonly<
  Record<string, readonly [type: 'string' | 'integer' | 'number' | 'boolean', description: string, needs?: string]>
>;

/** The parts of a JSON Schema that name fields. Without `properties`, an object can have any. */
interface Shape {
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly additionalProperties?: Shape;
  readonly items?: Shape;
}

const NAME_BYTES_MAX = 100;

function unknown(kind: string, prefix: string, name: string, known: readonly string[], advice?: string) {
  const near = nearestName(name, known);
  const all = known.length === 0 ? 'the request takes none' : `the ${kind}s are ${known.join(', ')}`;
  const hint = advice ?? (near === undefined ? all : `did you mean '${near}'?`);
  return new StrictRefusal(`unknown ${kind} '${prefix}${shortened(name, NAME_BYTES_MAX)}'; ${hint}`);
}

/** Throws a `Refusal` for a query parameter that is unknown or cannot take effect. */
export function checkQuery(query: Call['query'], known: QueryParameters): void {
  for (const [name, value] of Object.entries(query)) {
    if (!Object.hasOwn(known, name)) throw unknown('query parameter', '', name, Object.keys(known));
    const [type, , needs] = known[name]!;
    if (type === 'boolean' && !flag(value, name)) continue;
    if (needs !== undefined && (query[needs] ?? 'false') === 'false')
      throw new StrictRefusal(`the query parameter '${name}' has no effect without '${needs}'`);
  }
}

/** Throws a `Refusal` for a field that the check does not read, at any depth. A body may repeat the parameters of the path. */
export function checkFields(
  body: unknown,
  check: Omit<BodyCheck<unknown>, 'read'> | undefined,
  path: Call['path'] = {},
): void {
  const visit = (value: unknown, { properties, additionalProperties, items }: Shape, prefix: string): void => {
    if (Array.isArray(value) && items !== undefined)
      for (const [i, item] of value.entries()) visit(item, items, `${prefix}${i}.`);
    if (!isObject(value) || (properties ?? additionalProperties) === undefined) return;
    for (const [name, field] of Object.entries(value)) {
      const shape = properties && Object.hasOwn(properties, name) ? properties[name] : additionalProperties;
      if (shape !== undefined) visit(field, shape, `${prefix}${name}.`);
      else if (prefix !== '' || path[name] !== field)
        throw unknown('field', prefix, name, Object.keys(properties!), check?.adviceOn?.(name));
    }
  };
  visit(body, (check?.schema ?? { properties: {} }) as Shape, '');
}

/** Filters that select everything if they are empty. */
const NEVER_EMPTY: ReadonlySet<string> = new Set(['text', 'offsets', 'states']);

/**
 * Throws a `Refusal` for a field of a bulk operation that has no value. That is what a script sends if its variable is unset, and without
 * the field the operation would take more. Only the cursor of a dry run may be `null`.
 */
export function checkBulkFields(body: unknown, prefix = ''): void {
  if (!isObject(body)) return;
  for (const [name, value] of Object.entries(body)) {
    const isEmpty = NEVER_EMPTY.has(name) && (value === '' || (Array.isArray(value) && value.length === 0));
    if (isEmpty || (value === null && name !== 'after'))
      throw new StrictRefusal(
        `the field '${prefix}${name}' is ${isEmpty ? 'empty' : 'null'}; give it a value, or leave it out`,
      );
    if (name === 'also' && Array.isArray(value))
      for (const [i, one] of value.entries()) checkBulkFields(one, `also.${i}.`);
  }
}
