import { parseInstant } from '../../../admin/messages/instant.ts';
import type { SearchOrder } from '../../../admin/messages/search-order.ts';
import { STATE_FILTERS } from '../../../http-api/job-states.ts';
import {
  exactObject,
  type Field,
  type FieldValues,
  flag,
  number,
  oneOf,
  optional,
  string,
  withDefault,
} from './fields.ts';
import { badRequest } from './refusal.ts';

const SECOND_MS = 1_000;

/** Maps each header name to the wanted value, or to a list of wanted values. */
type WantedHeaders = Readonly<Record<string, string | readonly string[]>>;

const headers: Field<WantedHeaders> = (value, name) =>
  Object.fromEntries(
    Object.entries(exactObject(value, name)).map(([header, wanted]) => {
      const values = [wanted].flat();
      if (values.length === 0 || !values.every(one => ['string', 'number', 'bigint', 'boolean'].includes(typeof one)))
        throw badRequest(`${name}.${header} must be a string, or a list of strings`);
      return [header, [...new Set(values.map(String))]];
    }),
  );

export function headerOrder(wanted: WantedHeaders = {}): Pick<SearchOrder, 'where' | 'whereAny'> {
  const all = Object.entries(wanted).map(([name, values]) => [name, [values].flat()] as const);
  const several = all.filter(([, values]) => values.length > 1);
  return {
    where: Object.fromEntries(all.flatMap(([name, values]) => (values.length > 1 ? [] : [[name, values[0]!]]))),
    whereAny: several.length === 0 ? undefined : Object.fromEntries(several),
  };
}

/** Milliseconds since 1970, or a text with a time zone, because the caller's zone is unknown. */
export const time: Field<number> = (value, name) => {
  if (typeof value === 'number' && value >= 0) return value;
  if (typeof value === 'string' && /^\d{1,15}$/.test(value)) return Number(value);
  const instant = typeof value === 'string' ? parseInstant(value) : undefined;
  if (instant?.hasZone) return instant.ms;
  const wanted = "a time with its zone, such as '2026-12-01T08:00:00Z', or milliseconds since 1970";
  throw badRequest(`${name} must be ${wanted}`);
};

const seconds: Field<number> = (value, name) => {
  const found = number(value, name);
  if (found < 0) throw badRequest(`${name} is negative`);
  return found;
};

export const stateFilter = oneOf(...STATE_FILTERS);

/** Conditions for the messages of a queue. */
export const SEARCH_FIELDS = {
  where: withDefault({}, headers),
  key: optional(string),
  older_than: optional(seconds),
  newer_than: optional(seconds),
  reason: optional(string),
  text: optional(string),
  since: optional(time),
  until: optional(time),
  match: optional(oneOf('part')),
  failure: optional(string),
  failed_in: optional(string),
  exact: optional(flag),
  name: optional(string),
  job_state: optional(stateFilter),
} as const;

type Sought = FieldValues<typeof SEARCH_FIELDS>;

const milliseconds = (age: number | undefined): number | undefined =>
  age === undefined ? undefined : Math.round(age * SECOND_MS);

export const searchOrder = ({
  older_than: olderThan,
  newer_than: newerThan,
  since: sinceMs,
  until: untilMs,
  failure,
  failed_in: failedIn,
  exact: isExact,
  job_state: jobState,
  where,
  ...others
}: Partial<Sought>): SearchOrder => ({
  ...others,
  ...headerOrder(where),
  jobState,
  olderThanMs: milliseconds(olderThan),
  newerThanMs: milliseconds(newerThan),
  sinceMs,
  untilMs,
  failure: failure === undefined && failedIn === undefined ? undefined : { reason: failure, queue: failedIn, isExact },
});
