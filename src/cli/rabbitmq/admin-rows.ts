import { isObject } from '../../broker/records/json-arguments.ts';
import { printable } from '../../lib/printable.ts';
import type { AdminOptions } from './admin-options.ts';
import { Fault } from './tool.ts';

type Row = Readonly<Record<string, unknown>>;

/** The columns that come first if a command names none. */
const FIRST = ['vhost', 'name', 'type', 'source', 'destination', 'destination_type', 'routing_key'];

const place = (column: string): number => {
  const at = FIRST.indexOf(column);
  return at < 0 ? FIRST.length : at;
};

/** Texts of values as in `rabbitmqadmin`, which Python writes. */
function textOf(value: unknown): string {
  if (value === undefined || value === null) return '';
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  if (Array.isArray(value) && value.every(one => typeof one === 'string')) return value.join(' ');
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

/** The cells of a row. Objects within it become columns such as `queue_totals.messages`, down to a depth; `asJson` are shown whole. */
export function cellsOf(row: Row, depth: number, asJson: readonly string[], before = ''): ReadonlyMap<string, string> {
  const cells = new Map<string, string>();
  for (const [key, value] of Object.entries(row)) {
    if (!isObject(value) || asJson.includes(key)) cells.set(`${before}${key}`, textOf(value));
    else if (depth > 1) for (const cell of cellsOf(value, depth - 1, asJson, `${before}${key}.`)) cells.set(...cell);
  }
  return cells;
}

/** Formats rows like `rabbitmqadmin`. Without `columns`, all of them are shown. */
export function formatted(
  text: string,
  columns: readonly string[],
  { format = 'table', depth = '1', quiet }: AdminOptions,
  asJson: readonly string[] = [],
): string {
  if (format === 'raw_json') return `${text}\n`;
  const answer = JSON.parse(text) as Row | readonly Row[];
  if (format === 'pretty_json') return `${JSON.stringify(answer, null, 2)}\n`;
  const found = [answer].flat().map(row => cellsOf(row, columns.length > 0 ? Infinity : Number(depth), asJson));
  const all = [...new Set(found.flatMap(cells => [...cells.keys()]))];
  const names = columns.length > 0 ? columns : all.sort((a, b) => place(a) - place(b) || (a < b ? -1 : 1));
  const rows = found.map(cells => names.map(name => shownCell(name, cells.get(name) ?? '')));
  if (!Object.hasOwn(FORMATS, format)) throw new Fault(1, `Format ${format} not recognised`);
  if (rows.length === 0) return quiet ? '' : 'No items\n';
  return FORMATS[format]!(names, rows, quiet === true);
}

/** The body of a message keeps its lines. */
export const shownCell = (name: string, text: string): string => (name === 'payload' ? text : printable(text));

type Formatter = (names: readonly string[], rows: readonly (readonly string[])[], isQuiet: boolean) => string;

const LINE = `\n${'-'.repeat(80)}\n\n`;

const FORMATS: Readonly<Record<string, Formatter>> = {
  tsv: (names, rows, isQuiet) => (isQuiet ? rows : [names, ...rows]).map(line => `${line.join('\t')}\n`).join(''),
  kvp: (names, rows) => rows.map(row => `${names.map((name, i) => `${name}="${row[i]}"`).join(' ')}\n`).join(''),
  long: (names, rows) => {
    const width = Math.max(...names.map(name => name.length));
    const blocks = rows.map(row => names.map((name, i) => `${name.padStart(width)}: ${row[i]}\n`).join(''));
    return `${LINE}${blocks.join(LINE)}${LINE}`;
  },
  bash: (names, rows) => (names.includes('name') ? `${rows.map(row => row[names.indexOf('name')]).join(' ')}\n` : ''),
  table: (names, rows) => {
    const widths = names.map((name, i) => Math.max(name.length, ...rows.map(row => row[i]!.length)));
    const border = `+${widths.map(width => '-'.repeat(width + 2)).join('+')}+\n`;
    const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |\n`;
    const heading = line(names.map((name, i) => name.padStart((name.length + widths[i]!) >> 1).padEnd(widths[i]!)));
    return `${border}${heading}${border}${rows.map(row => line(row.map((cell, i) => cell.padEnd(widths[i]!)))).join('')}${border}`;
  },
};
