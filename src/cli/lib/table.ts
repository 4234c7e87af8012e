import { LongInteger } from '../../lib/exact-json.ts';
import { printable } from '../../lib/printable.ts';

/** A value that is already JSON. `shown` replaces it in tables. */
interface JsonCell {
  readonly json: string;
  readonly shown?: string;
}

/** The value of a row in a column. Undefined if it is unknown. */
export type Cell = string | number | bigint | boolean | undefined | readonly string[] | JsonCell;

export interface Column<Row> {
  readonly name: string;
  readonly value: (row: Row) => Cell;
  /** Whether tables show the column only on request, or, with `some`, only if a row has a value in it. */
  readonly isDetail?: boolean | 'some';
  /** With `some`: the value that decides instead of the column's own. */
  readonly shownWith?: (row: Row) => Cell;
}

/** Returns the columns of a table without `--columns`. Optional ones come last, because scripts rely on the positions of the others. */
export const usualColumns = <Row>(columns: readonly Column<Row>[], rows: readonly Row[]): readonly Column<Row>[] => [
  ...columns.filter(({ isDetail }) => !isDetail),
  ...columns.filter(
    ({ isDetail, value, shownWith = value }) => isDetail === 'some' && rows.some(row => shownWith(row) !== undefined),
  ),
];

/** Spaces between two columns. */
const GAP = 2;

/** Formats rows as a table. Each column is as wide as its longest text. */
export const textTable = <Row>(columns: readonly Column<Row>[], rows: readonly Row[]): string =>
  growingTable(columns)(rows);

/** Formats a table whose rows arrive in parts. Its columns only get wider. */
export function growingTable<Row>(columns: readonly Column<Row>[]): (rows: readonly Row[]) => string {
  let names = [columns.map(({ name }) => name)];
  let widths = columns.map(() => 0);
  return rows => {
    const lines = [...names, ...rows.map(row => columns.map(({ value }) => cellText(value(row))))];
    names = [];
    widths = widths.map((before, at) => lines.reduce((width, line) => Math.max(width, widthOf(line[at]!)), before));
    return lines
      .map(line =>
        line
          .map((text, at) => text + ' '.repeat(widths[at]! - widthOf(text)))
          .join(' '.repeat(GAP))
          .trimEnd(),
      )
      .join('\n');
  };
}

/** Formats rows as a JSON list of objects with all columns. Unknown values are null. */
export function jsonTable<Row>(columns: readonly Column<Row>[], rows: readonly Row[]): string {
  return rows.length === 0 ? '[]' : `[\n${rows.map(row => jsonRow(columns, row)).join(',\n')}\n]`;
}

export const jsonRow = <Row>(columns: readonly Column<Row>[], row: Row): string =>
  `{${columns.map(({ name, value }) => `${JSON.stringify(name)}:${cellJson(value(row))}`).join(',')}}`;

/** Formats one row with a line for each column. */
export function textRow<Row>(columns: readonly Column<Row>[], row: Row): string {
  const width = Math.max(...columns.map(({ name }) => name.length));
  return columns.map(({ name, value }) => `${name.padEnd(width + GAP)}${cellText(value(row))}`.trimEnd()).join('\n');
}

/** Names are not shortened to fewer characters while other columns can be left out. */
const SHORTENED_MIN = 30;

/**
 * Returns the columns of a table that is at most `widthMax` characters wide. It leaves out the `expendable` columns in their order. If
 * that is not enough, it shortens the longest strings in their middle, and then leaves out the last columns.
 */
export function fittingColumns<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  { widthMax, expendable }: { readonly widthMax: number; readonly expendable: readonly string[] },
): readonly Column<Row>[] {
  let kept = columns.map(column => ({
    column,
    width: rows.reduce((width, row) => Math.max(width, widthOf(cellText(column.value(row)))), column.name.length),
  }));
  const excess = (): number => kept.reduce((sum, { width }) => sum + width + GAP, -GAP) - widthMax;
  for (const name of expendable) if (excess() > 0) kept = kept.filter(({ column }) => column.name !== name);
  while (excess() > 0 && kept.length > 1) {
    const widest = kept.reduce((a, b) => (b.width > a.width ? b : a));
    if (widest.width > SHORTENED_MIN) widest.width--;
    else kept.pop();
  }
  return kept.map(({ column, width }) => ({ ...column, value: row => shortened(cellText(column.value(row)), width) }));
}

/** Keeps both ends, because generated names often differ only in their last characters. */
function shortened(text: string, width: number): string {
  const characters = [...text];
  if (characters.length <= width) return text;
  const head = Math.floor(width / 2);
  return [...characters.slice(0, head), '…', ...characters.slice(head + 1 - width)].join('');
}

/** Sorts rows in ascending order by the first of these columns, then by the next. */
export function sortRows<Row>(rows: Row[], columns: readonly Column<Row>[]): Row[] {
  return rows.sort((a, b) => {
    for (const { value } of columns) {
      const order = compare(value(a), value(b));
      if (order !== 0) return order;
    }
    return 0;
  });
}

function compare(a: Cell, b: Cell): number {
  const [x, y] = typeof a === 'number' && typeof b === 'number' ? [a, b] : [cellText(a), cellText(b)];
  return x < y ? -1 : x > y ? 1 : 0;
}

function cellText(cell: Cell): string {
  if (cell === undefined) return '-';
  if (Array.isArray(cell)) return printable(cell.join(' '));
  if (typeof cell === 'object') {
    const { json, shown = json } = cell as JsonCell;
    return printable(shown.replace(/^\{\}$/, ''));
  }
  return printable(String(cell));
}

function cellJson(cell: Cell): string {
  if (cell === undefined) return 'null';
  if (typeof cell === 'bigint') return String(cell);
  if (typeof cell === 'object' && !Array.isArray(cell)) return (cell as JsonCell).json;
  return JSON.stringify(cell);
}

const widthOf = (text: string): number => [...text].length;

/** Formats an answer as one line of JSON, with numbers as numbers, and without names of types. */
export const objectJson = (response: object): string =>
  `${JSON.stringify(response, (key, value) => (key === '$typeName' ? undefined : typeof value === 'bigint' ? new LongInteger(value) : value))}\n`;
