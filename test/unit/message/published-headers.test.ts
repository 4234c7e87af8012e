import { expect, it } from 'vitest';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { storedHeaders } from '../../../src/message/published-headers.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';

const list = (name: string): FieldValue => ({ type: 'array', value: [text(name)] });

it('shows receivers neither blind copies nor numbers of other clusters', () => {
  const published = table({
    n: int(1),
    CC: list('a'),
    BCC: list('b'),
    'x-delivery-count': int(7),
    'x-warren-publish': int(7),
  });
  expect(storedHeaders(published)).toEqual(table({ n: int(1), CC: list('a'), 'x-delivery-count': int(7) }));
  const plain = table({ n: int(1) });
  expect(storedHeaders(plain)).toBe(plain);
});
