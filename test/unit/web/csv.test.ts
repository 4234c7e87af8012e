import { expect, it } from 'vitest';
import { type CsvValue, csvOf } from '../../../web/src/lib/csv.ts';

/** Returns the text of one cell in the file. */
const cellOf = (value: CsvValue, decimal = '.'): string =>
  csvOf([{ title: 'x', value: () => value }], [0], decimal).split('\r\n', 2)[1]!;

it.each(['00123', '1e5', '3-4', '12345678901234567890', '10.12.2026', '12:30', '5 pm', '10 %', '€ 5', '(7)', '1 000'])(
  'keeps the text %s from becoming a number or a date',
  text => expect(cellOf(text)).toBe(`"'${text}"`),
);

it.each(['SEPT2', 'march-7', '3 Dec 2026', 'true', '=1+1', '+49 30', '-x', '@sum(a1)', ' =1+1', '＝1+1', '"=1+1'])(
  'keeps the text %s from becoming something else',
  text => expect(cellOf(text)).toBe(`"'${text.replaceAll('"', '""')}"`),
);

it.each(['orders', 'queue1', 'a1', 'orders-2026', '4711-abc', 'marx-2', '127.0.0.1:5 -> 127.0.0.1:5672', 'tmp.e5', ''])(
  'leaves the text %s alone',
  text => expect(cellOf(text)).toBe(`"${text}"`),
);

it('hides no formula behind what separates columns elsewhere', () => {
  expect(cellOf('a;=1+1')).toBe(`"a;'=1+1"`);
  expect(cellOf('a;"=1+1"')).toBe(`"a;""'=1+1"""`);
  expect(cellOf('a\n-1')).toBe(`"a\n'-1"`);
  expect(cellOf('\t=1+1')).toBe(`"'\t'=1+1"`);
  expect(cellOf('a,=1+1', ',')).toBe(`"a,'=1+1"`);
});

it('leaves numbers numbers, in countries with a decimal comma, too, and writes times as ISO 8601', () => {
  expect([cellOf(-12.5), cellOf(-12.5, ','), cellOf(undefined)]).toEqual(['-12.5', '-12,5', '']);
  expect(cellOf(new Date(0))).toBe('1970-01-01T00:00:00.000Z');
});

it('has the headings of the web UI, and the separator of the country', () => {
  const columns = [
    { title: 'Name', value: ({ name }: { readonly name: string }) => name },
    { title: 'In/s', unit: 'bytes', value: () => 7 },
    { title: '' },
  ];
  const rows = [{ name: 'a' }, { name: 'b' }];
  expect(csvOf(columns, rows, '.')).toBe('"Name","In/s (bytes)"\r\n"a",7\r\n"b",7\r\n');
  expect(csvOf(columns, rows, ',')).toBe('"Name";"In/s (bytes)"\r\n"a";7\r\n"b";7\r\n');
});
