import { expect, it } from 'vitest';
import { listQuery, withoutPage } from '../../../../../src/protocols/http/requests/list-query.ts';
import { parseQuery } from '../../../../../src/protocols/http/requests/query.ts';

it('refuses different values of a parameter that is read', () => {
  expect(() => listQuery(parseQuery('columns=a&columns=b'))).toThrow('columns is given more than once');
  expect(listQuery(parseQuery('columns=a&columns=a&other=1&other=2')).columns).toEqual([['a']]);
});

it('ignores a repeated unknown parameter in lists with and without pages', () => {
  const query = parseQuery('page=2&sort=name&other=1&other=2');
  expect(listQuery(query)).toMatchObject({ page: { number: 2 }, sort: ['name'] });
  expect(listQuery(withoutPage(query))).toMatchObject({ page: undefined, sort: ['name'] });
});
