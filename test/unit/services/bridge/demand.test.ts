import { expect, it } from 'vitest';
import { AHEAD_MAX, flowBetween, Lease, NO_FLOW } from '../../../../src/services/bridge/demand.ts';

const ALL = Number.POSITIVE_INFINITY;
const level = (messages: number, consumers: number) => ({ messages, consumers });

it.each([
  ['there are no consumers', level(0, 0), level(9, 0), NO_FLOW],
  ['consumers are here alone', level(0, 1), level(9, 0), { toHere: ALL, toThere: 0 }],
  ['they have enough to do', level(AHEAD_MAX, 1), level(9, 0), NO_FLOW],
  ['they went back', level(9, 0), level(0, 1), { toHere: 0, toThere: ALL }],
  ['both ends have consumers and messages', level(1, 1), level(9, 1), NO_FLOW],
  ['those here have run dry', level(0, 1), level(9, 1), { toHere: 5, toThere: 0 }],
  ['those there have run dry', level(1, 1), level(0, 1), { toHere: 0, toThere: 1 }],
  ['both have run dry', level(0, 1), level(0, 1), NO_FLOW],
])('messages go where consumers wait for them: %s', (_, here, there, flow) => {
  expect(flowBetween('on-demand', here, there)).toEqual(flow);
});

it('takes all to one end, wherever consumers wait', () => {
  expect(flowBetween('to-here', level(9, 0), level(9, 1))).toEqual({ toHere: ALL, toThere: 0 });
  expect(flowBetween('to-there', level(9, 1), level(9, 0))).toEqual({ toHere: 0, toThere: ALL });
});

it('two ends with slow consumers come to rest with about as many messages each', () => {
  let here = 0;
  let there = 500;
  let moved = 0;
  for (let look = 0; look < 50; look++) {
    const { toHere, toThere } = flowBetween('on-demand', level(here, 1), level(there, 1));
    here += toHere - toThere;
    there += toThere - toHere;
    moved += toHere + toThere;
  }
  expect([here, there, moved]).toEqual([250, 250, 250]);
});

it('a lease is due after a third of its time without a consumer, until a consumer is seen', () => {
  const lease = new Lease();
  const due = (nowMs: number, consumers: number): number => lease.due(level(5, consumers), nowMs, 30_000);
  expect([due(50_000, 0), due(59_999, 0), due(60_000, 0), due(61_000, 0)]).toEqual([0, 0, 1, 1]);
  expect([due(62_000, 1), due(71_999, 0), due(72_000, 0), due(999_000, 1)]).toEqual([0, 0, 1, 0]);
  expect(lease.due(level(5, 0), 1e12)).toBe(0);
});
