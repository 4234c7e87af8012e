import { expect, it } from 'vitest';
import {
  type BrokenLink,
  brokenLinks,
  fillingNodes,
  type LinkReport,
} from '../../../../src/cluster/peers/broken-links.ts';
import { type NodeId, nodeId } from '../../../../src/lib/ids.ts';

type Reports = Readonly<Record<number, readonly (number | readonly [to: number, over: string])[]>>;

const reportsOf = (reports: Reports): Map<NodeId, LinkReport[]> =>
  new Map(
    Object.entries(reports).map(([node, links]) => [
      nodeId(Number(node)),
      links.map(link => (typeof link === 'number' ? { to: nodeId(link) } : { to: nodeId(link[0]), over: link[1] })),
    ]),
  );

it.each<[string, Reports, [number, number, string | undefined][]]>([
  ['none between nodes that reach each other', { 1: [2, 3], 2: [1, 3], 3: [1, 2] }, []],
  ['one that a third node carries', { 1: [[2, 'c'], 3], 2: [[1, 'c'], 3], 3: [1, 2] }, [[1, 2, 'c']]],
  ['one without a third node, though one end does not answer', { 1: [3], 3: [1, 2] }, [[1, 2, undefined]]],
  ['one that only one end has lost', { 1: [2, 3], 2: [3], 3: [1, 2] }, [[1, 2, undefined]]],
  ['none to a node that is down', { 1: [3], 3: [1] }, []],
])('names %s', (_, reports, expected) => {
  const found = brokenLinks(reportsOf(reports));
  expect(found).toEqual(expected.map(([node, other, over]) => ({ node, other, over }) as BrokenLink<NodeId>));
});

it('names none of a node that is being filled', () => {
  const [a, b, c] = [nodeId(1), nodeId(2), nodeId(4)];
  const filling = fillingNodes([
    { replicas: [a, b, c], voters: [a, b, nodeId(3)] },
    { replicas: [a, b, c], voters: undefined },
  ]);
  expect([...filling]).toEqual([c]);
  const reports = reportsOf({ 1: [2], 2: [1, 4], 4: [2] });
  expect([brokenLinks(reports).length, brokenLinks(reports, filling).length]).toEqual([1, 0]);
});
