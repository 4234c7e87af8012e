import { expect, it } from 'vitest';
import { type SearchOrder, searchOf } from '../../../../src/admin/messages/search-order.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';

const isAcceptedIn = (version: number, order: SearchOrder): boolean =>
  searchOf(order, { clock: { wallMs: () => 0 }, gateway: { version } }).ok;

it.each<[SearchOrder, boolean]>([
  [{ jobState: 'delayed' }, false],
  [{ states: ['retrying'] }, false],
  [{ withoutStates: ['scheduled'] }, false],
  [{ also: [{ jobState: 'delayed' }] }, false],
  [{ jobState: 'retrying' }, true],
  [{ states: ['delayed'] }, true],
])('accepts %j before the upgrade is finished only if release 1.1.0 knows the state: %s', (order, isKnown) => {
  expect([VERSIONS.v1_1_0, VERSIONS.v2_0_0].map(version => isAcceptedIn(version, order))).toEqual([isKnown, true]);
});
