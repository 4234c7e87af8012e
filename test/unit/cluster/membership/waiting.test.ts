import { expect, it } from 'vitest';
import { waitingFor } from '../../../../src/cluster/membership/waiting.ts';
import { NEWEST_VERSION, OLDEST_VERSION } from '../../../../src/lib/versions.ts';

const others = (linked: string, missing: string) => [
  ...[...linked].map(name => ({ name, isLinked: true })),
  ...[...missing].map(name => ({ name, isLinked: false })),
];

it.each([
  ['nothing, with its place', true, 'b', others('bc', ''), undefined],
  ['nothing, with one of two others away', true, 'b', others('b', 'c'), undefined],
  ['a majority', false, undefined, others('', 'bc'), "a majority of the cluster's nodes: b, c are not reached"],
  [
    'a majority, in which it was until now',
    true,
    undefined,
    others('', 'b'),
    "a majority of the cluster's nodes: b is not reached",
  ],
  ['an election', false, undefined, others('b', 'c'), 'the nodes of the cluster to elect a leader'],
  ['the leader', false, 'b', others('bc', ''), 'b, which leads the cluster, to let it in'],
])('a node waits for %s', (_, hasIncarnation, leader, nodes, expected) => {
  const versions = { version: OLDEST_VERSION, leaderSupports: OLDEST_VERSION };
  expect(waitingFor({ hasIncarnation, leader, ...versions, others: nodes })).toBe(expected);
});

it('names an unfinished upgrade that the leader does not finish by itself', () => {
  const node = { hasIncarnation: false, leader: 'b', version: OLDEST_VERSION - 1, others: others('bc', '') };
  expect(waitingFor({ ...node, leaderSupports: OLDEST_VERSION })).toContain('warren cluster finish-upgrade');
  expect(waitingFor({ ...node, leaderSupports: NEWEST_VERSION })).toContain('to let it in');
});
