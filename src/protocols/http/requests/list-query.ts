import { Pattern } from '../../../broker/policies/pattern.ts';
import type { Json, JsonObject } from './json.ts';
import { badRequest, Refusal } from './refusal.ts';

const PAGE_SIZE_USUAL = 100;
const PAGE_SIZE_MAX = 500;

/** The maximum number of conditions in `where`. */
const CONDITIONS_MAX = 10;

export type Path = readonly string[];

export interface PageQuery {
  readonly number: number;
  readonly size: number;
  /** Whether the item's name matches the query. Undefined if all names match. */
  readonly isWanted: ((name: string) => boolean) | undefined;
  /** Conditions on the fields of a row. Undefined if there are none. */
  readonly where: Conditions | undefined;
}

export interface Conditions {
  readonly fields: Fields;
  readonly hold: (row: object) => boolean;
}

/** Names of the fields that a row must have. Undefined for all fields. */
export type Fields = ReadonlySet<string> | undefined;

/** The parameters of a request for a list. */
export interface ListQuery {
  /** The requested page. Undefined for the whole list as an array. */
  readonly page: PageQuery | undefined;
  /** The requested fields. Undefined for all of them. */
  readonly columns: readonly Path[] | undefined;
  readonly sort: Path | undefined;
  readonly isReverse: boolean;
}

type Query = Readonly<Record<string, string | undefined>>;

export const listQuery = (query: Query): ListQuery => ({
  page: query.page === undefined ? undefined : pageQuery(query),
  columns: columnsOf(query),
  sort: query.sort === undefined || query.sort === '' ? undefined : query.sort.split('.'),
  isReverse: query.sort_reverse === 'true',
});

/** Reads no parameter, unlike a copy: see `parseQuery`. */
export const withoutPage = <Given extends Query>(query: Given): Given =>
  Object.create(query, { page: { value: undefined } });

export const fieldsOf = (paths: readonly Path[] | undefined): Fields => paths && new Set(paths.map(([name]) => name!));

export const columnsOf = ({ columns }: Query): readonly Path[] | undefined =>
  columns === undefined || columns === '' ? undefined : columns.split(',').map(column => column.split('.'));

function pageQuery(query: Query): PageQuery {
  const { page, page_size, where = '' } = query;
  const number = wholeNumber(page);
  const size = wholeNumber(page_size ?? String(PAGE_SIZE_USUAL));
  if (number === undefined || size === undefined) throw badRequest('Pagination parameters are invalid');
  if (number < 1 || size < 1 || size > PAGE_SIZE_MAX) {
    const reason = `Invalid pagination parameters: page number ${number}, page size ${size}; at most ${PAGE_SIZE_MAX}`;
    throw new Refusal(400, 'invalid_pagination_parameters', reason);
  }
  return { number, size, isWanted: nameFilter(query), where: where === '' ? undefined : conditions(where) };
}

/** Parses conditions such as `messages>0,consumers=0`, which must all be true. A missing field counts as 0 or an empty text. */
function conditions(where: string): Conditions {
  const parts = where.split(',');
  if (parts.length > CONDITIONS_MAX)
    throw badRequest(`where has ${parts.length} conditions; at most ${CONDITIONS_MAX}`);
  const all = parts.map(part => {
    const [, field, sign, wanted] = /^([\w.-]+)(!?=|>)(.*)$/s.exec(part) ?? [];
    const isNumber = /^-?\d{1,15}$/.test(wanted ?? '');
    if (field === undefined || wanted === undefined || (sign === '>' && !isNumber)) {
      throw badRequest(`where: '${part}' is not a condition such as consumers=0, messages>0 or type=stream`);
    }
    const path = field.split('.');
    const holds = (row: object): boolean => {
      const value = valueAt(row, path);
      if (sign === '>') return Number(value ?? 0) > Number(wanted);
      return (isNumber ? Number(value ?? 0) === Number(wanted) : String(value ?? '') === wanted) === (sign === '=');
    };
    return { path, holds };
  });
  return { fields: fieldsOf(all.map(({ path }) => path)), hold: row => all.every(({ holds }) => holds(row)) };
}

/** Returns a function that says whether a name matches. Undefined if all names match. */
export function nameFilter({ name = '', use_regex }: Query): ((candidate: string) => boolean) | undefined {
  if (name === '') return undefined;
  if (use_regex !== 'true') {
    const part = name.toLowerCase();
    return candidate => candidate.toLowerCase().includes(part);
  }
  const anyCase = `(?i)${name}`;
  const pattern = Pattern.parse(anyCase);
  if (!pattern.ok) throw badRequest(`Pagination parameters are invalid: pattern '${anyCase}': ${pattern.error}`);
  return candidate => pattern.value.matches(candidate);
}

const wholeNumber = (text: string | undefined): number | undefined =>
  text !== undefined && /^-?\d{1,9}$/.test(text) ? Number(text) : undefined;

export function valueAt(value: unknown, path: Path): Json | undefined {
  let found = value;
  for (const name of path) {
    if (typeof found !== 'object' || found === null || !Object.hasOwn(found, name)) return undefined;
    found = (found as JsonObject)[name];
  }
  return found as Json | undefined;
}

/** Returns the row with only the fields at these paths. Paths without a value are left out. The type stays that of the whole row. */
export function picked<Row extends object>(row: Row, columns: readonly Path[] | undefined): Row {
  if (columns === undefined) return row;
  const fields: Record<string, Json> = {};
  for (const path of columns) {
    const value = valueAt(row, path);
    if (value === undefined) continue;
    let place: Record<string, Json> = fields;
    for (const name of path.slice(0, -1)) {
      const inner = { ...(Object.hasOwn(place, name) ? (place[name] as JsonObject) : {}) } as Record<string, Json>;
      place[name] = inner;
      place = inner;
    }
    place[path.at(-1)!] = value;
  }
  return fields as Row;
}

/** Compares values for sorting. Values of different types are ordered by type. */
export function compareValues(a: Json | undefined, b: Json | undefined): number {
  const [rankA, rankB] = [rankOf(a), rankOf(b)];
  if (rankA !== rankB) return rankA - rankB;
  const [left, right] = rankA === 3 ? [JSON.stringify(a), JSON.stringify(b)] : [a!, b!];
  return left === right || rankA === 0 ? 0 : left < right ? -1 : 1;
}

function rankOf(value: Json | undefined): number {
  if (value === undefined || value === null) return 0;
  if (typeof value === 'number' || typeof value === 'boolean') return 1;
  return typeof value === 'string' ? 2 : 3;
}
