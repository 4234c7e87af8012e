import { useCallback, useMemo, useRef, useState } from 'preact/hooks';
import type { Page } from '../../../src/http-api/common.ts';
import type { RowAt } from '../../../src/http-api/paths.ts';
import { ApiError, api } from '../lib/api.ts';
import { now } from '../lib/clock.ts';
import { expressionOf } from '../lib/name-filter.ts';
import { EVERY_MS, useRepeated } from '../lib/polled.ts';
import type { Order, Rows } from './table.tsx';

const PAGE_ROWS = 100;
/** The number of rows from which a sorted list is requested less often, because sorting costs the node time. */
const SORTED_ROWS_MANY = 5_000;
const SORTED_EVERY_MS = 15_000;

export interface ListQuery {
  /** A part of the name, or a regular expression between slashes. */
  readonly name: string;
  readonly where?: string;
  readonly columns?: string;
  readonly order: Order;
}

export interface ServerRows<Row> extends Rows<Row> {
  /** The number of rows without the filter. */
  readonly total: number | undefined;
  readonly error: ApiError | undefined;
  readonly reload: () => void;
}

/** The filter in the format of the HTTP API. */
export function nameQuery(name: string): Readonly<Record<string, string>> {
  const expression = expressionOf(name);
  if (expression !== undefined) return { name: expression, use_regex: 'true' };
  return name === '' ? {} : { name };
}

export function pagePath<List extends string>(
  path: List,
  { name, where, columns, order }: ListQuery,
  page: number,
  size: number,
) {
  const query = new URLSearchParams({ page_size: String(size), ...nameQuery(name) });
  if (where) query.set('where', where);
  if (columns) query.set('columns', columns);
  if (order.sort !== '' && order.sort !== 'name') query.set('sort', order.sort);
  if (order.isReverse) query.set('sort_reverse', 'true');
  return `${path}?page=${page}&${query}` as const;
}

/** Requests a page of any list. */
export const askPage = <List extends string>(path: `${List}?page=${string}`, signal?: AbortSignal) =>
  api<'GET', string>('GET', path, undefined, signal) as Promise<Page<RowAt<List>>>;

/** The part of an error message that concerns the user's regular expression. */
function refusalOf({ status, message }: ApiError, { name }: ListQuery): ApiError | undefined {
  const [, problem] =
    /^Pagination parameters are invalid: pattern .*': (.+?)(?: at character \d+)?$/s.exec(message) ?? [];
  if (problem === undefined) return undefined;
  return new ApiError(status, `${expressionOf(name)} is not a valid regular expression: ${problem}.`);
}

interface Held<Row> {
  readonly key: string;
  readonly pages: ReadonlyMap<number, readonly Row[]>;
  readonly count: number | undefined;
  readonly total: number | undefined;
  readonly asOf?: number;
  readonly error: ApiError | undefined;
}

const NOTHING = { pages: new Map(), count: undefined, total: undefined, error: undefined };

/** While the user points at a row, the rows stay in their places, although their order may have changed. */
function inPlace<Row>(before: readonly Row[] | undefined, fresh: readonly Row[]): readonly Row[] {
  if (before === undefined || document.querySelector('.table tbody:is(:hover, :focus-within)') === null) return fresh;
  const idOf = (row: Row): string => {
    const { vhost, name } = row as { readonly vhost?: string; readonly name?: string };
    return JSON.stringify([vhost, name]);
  };
  const places = new Map(before.map((row, i) => [idOf(row), i]));
  const placeOf = (row: Row): number => places.get(idOf(row)) ?? before.length;
  return fresh.toSorted((a, b) => placeOf(a) - placeOf(b));
}

/** A long list. The node sorts and filters it, and sends only the visible pages. */
export function useServerRows<List extends string>(path: List, query: ListQuery): ServerRows<RowAt<List>> {
  const key = pagePath(path, query, 1, PAGE_ROWS);
  const [held, setHeld] = useState<Held<RowAt<List>>>({ ...NOTHING, key });
  const sight = useRef({ first: 1, last: 1 });
  const asked = useRef(key);
  if (asked.current !== key) {
    asked.current = key;
    sight.current = { first: 1, last: 1 };
  }

  const load = async (signal: AbortSignal): Promise<void> => {
    const { first, last } = sight.current;
    const numbers = Array.from({ length: last - first + 1 }, (_, i) => first + i);
    try {
      const pages = await Promise.all(
        numbers.map(number => askPage<List>(pagePath(path, query, number, PAGE_ROWS), signal)),
      );
      const { filtered_count: count, total_count: total } = pages[0]!;
      setHeld(before => {
        const near = before.key === key ? [...before.pages].filter(([number]) => Math.abs(number - first) < 20) : [];
        const kept = new Map(near);
        const fresh = pages.map(({ items }, i) => [numbers[i]!, inPlace(kept.get(numbers[i]!), items)] as const);
        return { key, pages: new Map([...kept, ...fresh]), count, total, asOf: now(), error: undefined };
      });
    } catch (thrown) {
      if (signal.aborted) return;
      const error = thrown instanceof ApiError ? thrown : new ApiError(0, String(thrown));
      // The list is shorter than at the last request.
      const isBeyond = error.status === 400 && first > 1;
      const refusal = refusalOf(error, query);
      if (refusal !== undefined) return setHeld({ ...NOTHING, key, error: refusal });
      if (isBeyond) sight.current = { first: 1, last: 1 };
      setHeld(before => (isBeyond ? { ...before, count: 0 } : { ...before, error }));
    }
  };
  const isByNumbers = !!query.where || (query.order.sort !== '' && query.order.sort !== 'name');
  const isCostly = isByNumbers && (held.total ?? 0) > SORTED_ROWS_MANY;
  const reload = useRepeated(load, isCostly ? SORTED_EVERY_MS : EVERY_MS, key);

  const pages = useRef(held.pages);
  pages.current = held.pages;
  const show = useCallback(
    (firstRow: number, lastRow: number) => {
      const first = Math.floor(firstRow / PAGE_ROWS) + 1;
      const last = Math.max(first, Math.ceil(lastRow / PAGE_ROWS));
      if (first === sight.current.first && last === sight.current.last) return;
      sight.current = { first, last };
      for (let page = first; page <= last; page++) {
        if (!pages.current.has(page)) {
          reload();
          return;
        }
      }
    },
    [reload],
  );
  return useMemo(
    () => ({
      count: held.count,
      total: held.total,
      asOf: held.asOf,
      error: held.error,
      isLoading: held.key !== key && held.error === undefined,
      at: (index: number) => held.pages.get(Math.floor(index / PAGE_ROWS) + 1)?.[index % PAGE_ROWS],
      show,
      reload,
    }),
    [held, key, show, reload],
  );
}
