import { expect, it } from 'vitest';
import { whyNeeded } from '../../../../src/admin/diagnostics/needed-by.ts';

const members = ['a', 'b', 'c', 'd'].map(name => ({ name, neededBy: [] }));
const neededWith = (over: string | undefined): string[] =>
  members.map(({ name }) => name).filter(name => whyNeeded(members, [{ node: 'a', other: 'b', over }], name));

it('needs the node through which two others are linked', () => {
  expect(neededWith('c')).toEqual(['c']);
  expect(whyNeeded(members, [], 'c')).toBeUndefined();
});

it('needs all other nodes while two nodes have no link at all', () => {
  expect(neededWith(undefined)).toEqual(['c', 'd']);
});
