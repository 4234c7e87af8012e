import { expect, it } from 'vitest';
import type { BindingRow } from '../../../../../src/admin/lists/topology-rows.ts';
import type { FieldTable } from '../../../../../src/message/field-table.ts';
import { bindingNamed, propertiesKey } from '../../../../../src/protocols/http/rows/binding-row.ts';

const row = (routingKey: string, table: FieldTable = new Map()): BindingRow => ({
  vhost: '/',
  source: 'x',
  destination: 'q',
  destinationType: 'queue',
  routingKey,
  arguments: table,
  queue: undefined,
});

const SHORT: FieldTable = new Map([['n', { type: 'int32', value: 1 }]]);
const LONG: FieldTable = new Map([['n', { type: 'int64', value: 1n }]]);
const ROWS = [
  row(''),
  row('k'),
  row('k', SHORT),
  row('k', LONG),
  row('', LONG),
  row('a b'),
  row('a+b'),
  row('a\tb'),
  row('caf\udce9'),
  row('caf\udce8'),
  row('caf\ufffd'),
  row('ü'),
  row('100%~'),
];

it('each binding has a key of its own, which leads to it alone', () => {
  expect(new Set(ROWS.map(propertiesKey)).size).toBe(ROWS.length);
  for (const one of ROWS) {
    expect(bindingNamed(ROWS, propertiesKey(one))).toBe(one);
    const others = ROWS.filter(other => other !== one);
    expect(bindingNamed(others, propertiesKey(one))).toBeUndefined();
  }
});

it('a key may be written with fewer characters encoded', () => {
  expect(bindingNamed(ROWS, '100%%7E')).toBe(ROWS.at(-1));
  expect(bindingNamed(ROWS, 'ü')).toBe(ROWS.at(-2));
  expect(bindingNamed(ROWS, 'a~b~c')).toBeUndefined();
});

it('a key is encoded byte by byte, also if it is not UTF-8', () => {
  const keys = ['caf\udce9', 'café', "a b\t_-.!'()*~#/"].map(key => propertiesKey(row(key)));
  expect(keys).toEqual(['caf%E9', 'caf%C3%A9', 'a+b%09_-.%21%27%28%29%2A%7E%23%2F']);
});
