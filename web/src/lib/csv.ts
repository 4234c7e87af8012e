import { type Amount, UNKNOWN } from './counts.ts';
/** The value of a cell. A string stays text in the spreadsheet, whatever it looks like. */
export type CsvValue = string | Amount | Date | null | undefined;

export interface CsvColumn<Row> {
  readonly title: string;
  /** The unit of the numbers, if the title does not name it. */
  readonly unit?: string;
  readonly value?: (row: Row) => CsvValue;
}

/** Characters that begin a formula in spreadsheets, which ignore quotes and spaces in front of them. */
const FORMULA = '[=+\\-@＝＋－＠]';
const BEGINS_FORMULA = new RegExp(`^[\\s"]*${FORMULA}`);
/** The characters of numbers, amounts, times and dates in all countries. */
const NUMBER = /^[\s\d.,:/()%'’\p{Sc}+-]*$/u;
const BOOLEAN = /^\s*(true|false)\s*$/i;
/** Letters behind a digit that belong to a number: an exponent, or the time of day. */
const NUMBER_LETTERS = /(?<=\d\s?)([ap]m?|e|t|z)(?!\p{L})/giu;

const MONTHS = [undefined, 'en'].flatMap(language => {
  const format = new Intl.DateTimeFormat(language, { month: 'long', timeZone: 'UTC' });
  return Array.from({ length: 12 }, (_, month) => format.format(Date.UTC(2000, month, 1)).toLowerCase());
});

/** Spreadsheets accept the first letters of a month. */
const isMonth = (word: string): boolean => MONTHS.some(month => month.startsWith(word.toLowerCase()));

function looksLikeNumber(text: string): boolean {
  const rest = text.replace(/\p{L}{3,}/gu, word => (isMonth(word) ? '' : word)).replace(NUMBER_LETTERS, '');
  return /\d/.test(rest) && NUMBER.test(rest);
}

/** The decimal sign of the browser's language. With a comma, spreadsheets expect semicolons between columns. */
export const decimalSign = (): string =>
  new Intl.NumberFormat().formatToParts(0.5).find(({ type }) => type === 'decimal')!.value;

/** A CSV file with the columns that have values. */
export function csvOf<Row>(columns: readonly CsvColumn<Row>[], rows: readonly Row[], decimal: string): string {
  const [separator, other] = decimal === ',' ? [';', ','] : [',', ';'];
  // An application that expects another separator takes the text behind it for the beginning of a cell.
  const hidden = new RegExp(`([${other}\\t\\r\\n][\\s"]*)(?=${FORMULA})`, 'g');
  const textCell = (text: string): string => {
    const isText = !BEGINS_FORMULA.test(text) && !BOOLEAN.test(text) && !looksLikeNumber(text);
    // Spreadsheets convert quoted numbers, too. An apostrophe prevents it in all of them.
    return `"${(isText ? text : `'${text}`).replace(hidden, "$1'").replaceAll('"', '""')}"`;
  };
  const cellOf = (value: CsvValue): string => {
    if (value === undefined || value === null || value === UNKNOWN) return '';
    if (value instanceof Date) return value.toISOString();
    return typeof value === 'number' ? String(value).replace('.', decimal) : textCell(value);
  };
  const shown = columns.filter(({ value }) => value !== undefined);
  const titles = shown.map(({ title, unit }) => textCell(unit === undefined ? title : `${title} (${unit})`));
  const lines = [titles, ...rows.map(row => shown.map(({ value }) => cellOf(value!(row))))];
  return lines.map(cells => `${cells.join(separator)}\r\n`).join('');
}
