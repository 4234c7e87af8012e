import { expect, it } from 'vitest';
import { nameFilter } from '../../../src/protocols/http/requests/list-query.ts';
import { expressionOf, wordsFilter } from '../../../web/src/lib/name-filter.ts';

it('takes for an expression what is clearly one', () => {
  expect(['/a|b/', '^tmp\\.', 'orders\\d+', 'a.*b'].map(expressionOf)).toEqual([
    'a|b',
    '^tmp\\.',
    'orders\\d+',
    'a.*b',
  ]);
  expect(['orders.new', 'a/b', '/', 'cost$', 'a+b'].map(expressionOf)).toEqual(Array(5).fill(undefined));
});

it('finds names by several words, in any order', () => {
  expect([' orders ', '^tmp x'].map(wordsFilter)).toEqual(['orders', '^tmp x']);
  const names = ['Payments.settlement', 'settled-pay', 'payments', 'b/a+,ü', 'aab'];
  const found = (text: string): string[] =>
    names.filter(nameFilter({ name: expressionOf(wordsFilter(text))!, use_regex: 'true' })!);
  expect(['pay settl', 'a+ b/ ,ü', 'd-p s'].map(found)).toEqual([names.slice(0, 2), ['b/a+,ü'], ['settled-pay']]);
});
