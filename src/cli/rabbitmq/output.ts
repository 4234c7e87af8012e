import { printable } from '../../lib/printable.ts';
import { EXIT, Fault } from './tool.ts';
import type { Words } from './words.ts';

export type Row = Readonly<Record<string, unknown>>;

/** Returns a line that is only for people. `--quiet` leaves it out. */
export const unlessQuiet = ({ isQuiet }: Words, text: string): string => (isQuiet ? '' : `${text}\n`);

/**
 * Formats rows like RabbitMQ's tools: separated by tabs with a header, as comma-separated values, or as JSON. `empty` replaces a table
 * without rows, because RabbitMQ writes an empty line for some lists and nothing for others.
 */
export function tableText(
  { formatter, isSilent }: Words,
  columns: readonly string[],
  rows: readonly Row[],
  empty = '\n',
): string {
  const cells = rows.map(row => columns.map(column => row[column]));
  switch (formatter) {
    case 'json': {
      const objects = rows.map(row => JSON.stringify(Object.fromEntries(columns.map(name => [name, row[name] ?? '']))));
      return rows.length === 0 ? '[]\n' : `[\n${objects.join('\n,')}\n]\n`;
    }
    case 'csv':
      return [columns, ...cells].map(line => `${line.map(cell => quoted(cellText(cell))).join(',')}\n`).join('');
    case 'table':
    case 'pretty_table': {
      if (rows.length === 0) return empty;
      return [...(isSilent ? [] : [columns]), ...cells]
        .map(line => `${line.map(cell => printable(cellText(cell))).join('\t')}\n`)
        .join('');
    }
    default:
      throw new Fault(EXIT.usage, `there is no formatter ${formatter} here; there are table, csv and json`);
  }
}

const quoted = (text: string): string => `"${text.replaceAll('"', '""')}"`;

function cellText(value: unknown): string {
  if (value === undefined || value === null) return '';
  if (Array.isArray(value) && value.every(one => typeof one === 'string')) return `[${value.join(', ')}]`;
  return typeof value === 'object' ? termOf(value) : String(value);
}

/** RabbitMQ writes tables, such as the properties of a client, as Erlang terms. Programs search for them. */
function termOf(value: unknown): string {
  if (typeof value === 'string') return `"${value.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')}"`;
  if (Array.isArray(value)) return `[${value.map(termOf).join(',')}]`;
  if (typeof value !== 'object' || value === null) return value === null ? 'undefined' : String(value);
  const entries = Object.entries(value).map(([name, inner]) => `{${termOf(name)},${termOf(inner)}}`);
  return `[${entries.join(',')}]`;
}
