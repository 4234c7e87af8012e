import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { columnsIn, leastWidth, widthsIn } from '../lib/columns.ts';
import { UNKNOWN } from '../lib/counts.ts';
import type { CsvColumn } from '../lib/csv.ts';
import { dateTime } from '../lib/format.ts';
import { useTurnedColumns } from './column-choice.tsx';
import { AsOf, Count } from './small.tsx';

/** A cell shows its `value`, unless the column has a `cell`. */
export interface Column<Row> extends CsvColumn<Row> {
  /** The field by which the node can sort the list. */
  readonly sort?: string;
  /** Whether the first click sorts ascending. */
  readonly isLeastFirst?: boolean;
  /** See `columnsIn`. */
  readonly width?: number;
  readonly widthMin?: number;
  readonly from?: number;
  readonly isExtra?: boolean;
  readonly isNumber?: boolean;
  readonly cell?: (row: Row) => ComponentChildren;
}

function shownIn<Row>({ cell, value }: Column<Row>, row: Row): ComponentChildren {
  if (cell !== undefined) return cell(row);
  const plain = value?.(row);
  if (typeof plain === 'number' || plain === UNKNOWN) return <Count of={plain} />;
  return plain instanceof Date ? dateTime(plain.getTime()) : <span title={plain ?? ''}>{plain}</span>;
}

/** Rows that are loaded when they become visible. */
export interface Rows<Row> {
  /** Undefined before the first answer. */
  readonly count: number | undefined;
  readonly at: (index: number) => Row | undefined;
  /** The rows are still those of the previous filter or order. */
  readonly isLoading?: boolean;
  /** The time at which the rows arrived. */
  readonly asOf?: number | undefined;
  /** Called with the visible rows. */
  readonly show?: (first: number, last: number) => void;
}

export interface Order {
  readonly sort: string;
  readonly isReverse: boolean;
}

export interface Selection<Row> {
  readonly has: (row: Row) => boolean;
  readonly toggle: (row: Row) => void;
  readonly isAll: boolean;
  readonly toggleAll: () => void;
}

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: Rows<Row>;
  readonly keyOf: (row: Row) => string;
  readonly order?: Order;
  readonly onOrder?: (order: Order) => void;
  readonly selection?: Selection<Row> | undefined;
  /** Shown if there are no rows. */
  readonly empty: ComponentChildren;
  /** The maximum height in pixels; if missing, the table fills the page. */
  readonly heightMax?: number;
}

const ROW_PX = matchMedia('(pointer: coarse)').matches ? 42 : 32;
const MARGIN_ROWS = 10;
const TICK_PX = 50;

export const listed = <Row,>(rows: readonly Row[] | undefined): Rows<Row> => ({
  count: rows?.length,
  at: index => rows?.[index],
});

/** A table that renders only its visible rows. Arrow keys move between rows. */
export function Table<Row>(props: TableProps<Row>) {
  const { label, columns, rows, keyOf, order, onOrder, selection, empty, heightMax } = props;
  const box = useRef<HTMLDivElement>(null);
  const [view, setView] = useState({ top: 0, height: 600, width: 1_000 });
  useLayoutEffect(() => {
    const element = box.current!;
    const measure = (): void =>
      setView({ top: element.scrollTop, height: element.clientHeight, width: element.clientWidth });
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    const pressed = (event: KeyboardEvent): void => stepRows(event, element);
    element.addEventListener('scroll', measure, { passive: true });
    element.addEventListener('keydown', pressed);
    measure();
    return () => {
      observer.disconnect();
      element.removeEventListener('scroll', measure);
      element.removeEventListener('keydown', pressed);
    };
  }, []);

  const count = rows.count ?? 0;
  const [turned] = useTurnedColumns(label);
  const tickPx = selection === undefined ? 0 : TICK_PX;
  const shown = columnsIn(columns, view.width - tickPx, turned);
  const widthMin = leastWidth(shown, view.width - tickPx) + tickPx;
  const first = Math.max(0, Math.min(count, Math.floor(view.top / ROW_PX)) - MARGIN_ROWS);
  const last = Math.min(count, Math.ceil((view.top + view.height) / ROW_PX) + MARGIN_ROWS);
  useLayoutEffect(() => rows.show?.(first, last), [rows.show, first, last]);

  const sortBy = (field: string, isLeastFirst: boolean): void => {
    const isSame = order?.sort === field;
    onOrder?.({ sort: field, isReverse: isSame ? !order.isReverse : !isLeastFirst });
  };
  const indexes = Array.from({ length: Math.max(0, last - first) }, (_, i) => first + i);
  const spans = shown.length + (selection === undefined ? 0 : 1);
  return (
    <div
      class={heightMax === undefined ? 'table fills' : 'table'}
      ref={box}
      style={heightMax === undefined ? {} : { maxHeight: `${heightMax}px` }}
    >
      {rows.isLoading && (
        <p class="loading" role="status">
          <span>Loading…</span>
        </p>
      )}
      <table
        aria-label={label}
        aria-rowcount={rows.count ?? -1}
        style={{ '--row': `${ROW_PX}px`, minWidth: `${widthMin}px` }}
      >
        <colgroup>
          {selection !== undefined && <col style={{ width: `${TICK_PX}px` }} />}
          {widthsIn(shown, view.width - tickPx).map((width, i) => (
            <col key={shown[i]!.title} style={width === undefined ? {} : { width: `${width}px` }} />
          ))}
        </colgroup>
        <thead>
          <tr>
            {selection !== undefined && (
              <th class="tick">
                <input
                  type="checkbox"
                  aria-label="Select all"
                  checked={selection.isAll}
                  disabled={rows.isLoading || rows.count === undefined}
                  onChange={selection.toggleAll}
                />
              </th>
            )}
            {shown.map(({ title, sort, isNumber, isLeastFirst = sort === 'name' }) => (
              <th key={title} class={isNumber ? 'number' : ''} aria-sort={sortedAs(order, sort)}>
                {title === '' ? (
                  <span class="unseen">Actions</span>
                ) : sort === undefined || onOrder === undefined ? (
                  title
                ) : (
                  <button type="button" onClick={() => sortBy(sort, isLeastFirst)}>
                    {title}
                  </button>
                )}
              </th>
            ))}
          </tr>
        </thead>
        <AsOf.Provider value={rows.asOf}>
          <tbody>
            {first > 0 && <Gap rows={first} />}
            {indexes.map(index => {
              const row = rows.at(index);
              if (row === undefined) {
                return (
                  <tr key={`#${index}`} class="coming">
                    <td colSpan={spans} />
                  </tr>
                );
              }
              return (
                <tr
                  key={keyOf(row)}
                  data-row={index}
                  aria-rowindex={index + 1}
                  class={selection?.has(row) ? 'selected' : ''}
                >
                  {selection !== undefined && (
                    <td class="tick">
                      <input
                        type="checkbox"
                        aria-label={`Select ${keyOf(row)}`}
                        checked={selection.has(row)}
                        onChange={() => selection.toggle(row)}
                      />
                    </td>
                  )}
                  {shown.map(column => (
                    <td key={column.title} class={column.isNumber ? 'number' : ''}>
                      {shownIn(column, row)}
                    </td>
                  ))}
                </tr>
              );
            })}
            {last < count && <Gap rows={count - last} />}
          </tbody>
        </AsOf.Provider>
      </table>
      {rows.count === 0 && <div class="empty">{empty}</div>}
    </div>
  );
}

const sortedAs = (order: Order | undefined, field: string | undefined) =>
  order === undefined || order.sort !== field ? undefined : order.isReverse ? 'descending' : 'ascending';

const Gap = ({ rows }: { readonly rows: number }) => <tr class="gap" style={{ height: `${rows * ROW_PX}px` }} />;

const KEYS: Readonly<Record<string, number>> = { ArrowDown: 1, ArrowUp: -1, j: 1, k: -1 };

function stepRows(event: KeyboardEvent, box: HTMLElement): void {
  const step = KEYS[event.key];
  const focused = event.target as HTMLElement;
  if (
    step === undefined ||
    event.ctrlKey ||
    event.metaKey ||
    focused.closest('input:not([type=checkbox]), select, textarea')
  )
    return;
  const row = focused.closest<HTMLElement>('tr[data-row]');
  const next = row === null ? 0 : Number(row.dataset.row) + step;
  const target = box.querySelector<HTMLElement>(`tr[data-row="${next}"]`);
  if (target === null) return;
  event.preventDefault();
  const wanted = focused.matches('input') ? 'input' : 'a, button, input';
  target.querySelector<HTMLElement>(wanted)?.focus({ preventScroll: true });
  target.scrollIntoView({ block: 'nearest' });
}
