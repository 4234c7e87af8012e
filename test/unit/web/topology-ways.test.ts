import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Topology, TopologyEdge, TopologyNode } from '../../../src/http-api/topology.ts';
import { drawn } from '../../../web/src/pages/topology/graph.ts';
import { runs } from '../../harness/runs.ts';

const node = (id: string): TopologyNode => ({ id, name: id, vhost: '/', kind: 'queue', type: 'quorum' });
const edge = (from: string, to: string, label: string): TopologyEdge => ({
  from,
  to,
  label,
  kind: 'binding',
  count: 1,
});
const STEPS = Array.from({ length: 21 }, (_, i) => i / 20);

/** Points on a path of SVG. */
function pointsOn(path: string): (readonly [number, number])[] {
  let [x, y] = [0, 0];
  return [...path.matchAll(/([MHC])([^MHC]+)/g)].flatMap(([, command, text]) => {
    const given = text!.trim().split(/[ ,]/).map(Number);
    if (command === 'M') [x, y] = given as [number, number];
    const to = command === 'H' ? given[0]! : x;
    const all = [x, y, ...(command === 'C' ? given : [x, y, to, y, to, y])];
    [x, y] = [all[6]!, all[7]!];
    const at = (t: number, axis: number): number =>
      [(1 - t) ** 3, 3 * t * (1 - t) ** 2, 3 * t * t * (1 - t), t ** 3].reduce(
        (sum, weight, i) => sum + weight * all[2 * i + axis]!,
        0,
      );
    return STEPS.map(t => [at(t, 0), at(t, 1)] as const);
  });
}

function hiddenEdges(topology: Pick<Topology, 'nodes' | 'edges'>): string[] {
  const { ways, places } = drawn(topology);
  return ways.flatMap(({ edge: { from, to }, path }) => {
    const points = pointsOn(path);
    expect(points.length).toBeGreaterThan(STEPS.length);
    return [...places]
      .filter(([, box]) =>
        points.some(([x, y]) => Math.abs(x - box.x) < box.width / 2 - 1 && Math.abs(y - box.y) < box.height / 2 - 1),
      )
      .map(([id]) => `${from} → ${to} runs behind ${id}`);
  });
}

it('leads bindings around a block of queues that is wider than their exchange', () => {
  const queues = ['a', 'b', 'c', 'd', 'e', 'f'];
  const nodes = ['events', ...queues, ...Array.from({ length: 17 }, (_, i) => `tenant.${i}`)].map(node);
  expect(hiddenEdges({ nodes, edges: queues.map(queue => edge('events', queue, `order.${queue}`)) })).toEqual([]);
});

it('draws no edge behind a box, also with cycles and with names of any length', async () => {
  const ids = Array.from({ length: 20 }, (_, i) => `${i}${'x'.repeat((i * 7) % 34)}`);
  const end = fc.constantFrom(...ids.slice(0, 11));
  const edges = fc.array(fc.tuple(end, end, fc.constantFrom('', 'a', 'order.created.europe')), { maxLength: 14 });
  await fc.assert(
    fc.property(edges, all => {
      const between = all.filter(([from, to]) => from !== to).map(one => edge(...one));
      expect(hiddenEdges({ nodes: ids.map(node), edges: between })).toEqual([]);
    }),
    { numRuns: runs(30) },
  );
});
