import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { StopTurns } from '../../../../src/cluster/membership/stop-turns.ts';
import { nodeId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

/** Nodes whose calls arrive, and are answered, when `delay` says so. */
function cluster(count: number, delay: () => Promise<unknown> = async () => {}) {
  const clock = new ManualClock();
  const members = Array.from({ length: count }, (_, i) => ({ id: nodeId(i + 1), name: `node-${i + 1}` }));
  const handlers = new Map<number, (argument: never) => unknown>();
  const versions = new Map<number, number>(members.map(({ id }) => [id, VERSIONS.v71]));
  const silent = new Set<number>();
  const nodes = members.map(
    ({ id }) =>
      new StopTurns({
        self: id,
        clock,
        members: () => members,
        versionOf: node => versions.get(node),
        calls: {
          handle: (_name, handle) => void handlers.set(id, handle),
          call: async (node, _name, argument) => {
            await delay();
            const answer = silent.has(node) ? undefined : handlers.get(node)!(argument as never);
            await delay();
            return answer;
          },
        },
      }),
  );
  const ask = (node: number, need?: string) =>
    nodes[node - 1]!.ask(0, async () => {
      await delay();
      return need;
    });
  return { ask, clock, versions, silent };
}

describe('the turn to stop', () => {
  it('goes to exactly one of the nodes that ask together, in any order of their calls', async () =>
    await fc.assert(
      fc.property(
        fc.scheduler(),
        fc.subarray([1, 2, 3, 4, 5], { minLength: 1, maxLength: 4 }),
        async (order, asking) => {
          const { ask } = cluster(5, () => order.schedule(Promise.resolve()));
          const stopping = new Set<number>();
          const round = () =>
            Promise.all(
              asking.map(async node => {
                await order.schedule(Promise.resolve());
                if ((await ask(node)) === undefined) stopping.add(node);
              }),
            );
          for (let i = 0; i < 4; i++) await order.waitFor(round());
          expect(stopping.size).toBe(1);
        },
      ),
    ));

  it('goes to all nodes when all ask, also if some have stopped meanwhile', async () => {
    const { ask, versions } = cluster(3);
    expect([await ask(1), await ask(2)]).toEqual([undefined, 'node node-1 stops first']);
    versions.delete(1);
    expect(await ask(2, 'needed')).toBe('needed');
    await ask(3, 'needed');
    expect([await ask(2, 'needed'), await ask(3, 'needed')]).toEqual([undefined, undefined]);
  });

  it('does not go to the two nodes that are left after a failure', async () => {
    const { ask, versions } = cluster(3);
    versions.delete(1);
    for (const node of [2, 3, 2, 3]) expect(await ask(node, 'needed')).toBe('needed');
  });

  it('passes on when its node goes on running, whose wish then no longer counts', async () => {
    const { ask, clock } = cluster(3);
    expect([await ask(1), await ask(2)]).toEqual([undefined, 'node node-1 stops first']);
    clock.advance(31_000);
    expect([await ask(2), await ask(3)]).toEqual([undefined, 'node node-2 stops first']);
  });

  it('waits for a node that does not answer, but not for one that is gone', async () => {
    const { ask, versions, silent } = cluster(3);
    silent.add(2);
    expect(await ask(1)).toBe('node node-2 does not answer');
    versions.delete(2);
    expect(await ask(1)).toBeUndefined();
  });
});
