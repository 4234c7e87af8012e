import { expect, it } from 'vitest';
import { Judgement, type Report, suspectIn } from '../../../../src/cluster/slow-nodes/judgement.ts';
import { nodeId } from '../../../../src/lib/ids.ts';

interface Health extends Partial<Omit<Report, 'roundTrips'>> {
  /** The time that the node adds to each round trip: always, and often. */
  readonly farMs?: number;
  readonly lateMs?: number;
}

function reportsOf(...nodes: readonly Health[]) {
  const all = nodes.map((health, at) => ({ id: nodeId(at + 1), farMs: 0, lateMs: 1, ...health }));
  return new Map(
    all.map(own => {
      const trips = all
        .filter(other => other !== own)
        .map(({ id, farMs, lateMs }) => {
          const shortestMs = own.farMs + farMs;
          return [id, { shortestMs, lateMs: shortestMs + own.lateMs + lateMs }] as const;
        });
      const usual = { syncMs: 2, worstSyncMs: own.syncMs ?? 2, stallMs: 0, workMs: 5, verdict: undefined };
      return [own.id, { ...usual, ...own, roundTrips: new Map(trips) }];
    }),
  );
}

const PAUSED = { lateMs: 400, stallMs: 380, syncMs: 400 };
const DISK = { syncMs: 100 };
const HICCUP = { worstSyncMs: 100 };

it.each<[string, Health[]]>([
  ['disk', [DISK, {}, {}]],
  ['disk', [DISK, HICCUP, {}]],
  ['disk', [{ ...DISK, verdict: 'disk' }, HICCUP, HICCUP]],
  ['cpu', [PAUSED, {}, {}]],
  ['cpu', [PAUSED, DISK, {}, {}, {}]],
  ['cpu', [{ ...PAUSED, workMs: 60, farMs: 15 }, { farMs: 15 }, { farMs: 15 }]],
  ['network', [{ lateMs: 200 }, {}, {}]],
  ['network', [{ farMs: 300 }, {}, {}]],
])('finds a slow %s in %j', (cause, nodes) => {
  expect(suspectIn(reportsOf(...nodes))).toMatchObject({ node: 1, cause });
});

it.each<[string, Health[]]>([
  ['all are busy', [{ lateMs: 200 }, { lateMs: 60 }, { lateMs: 60 }]],
  ['all disks are slow', [DISK, { syncMs: 40 }, { syncMs: 40 }]],
  ['shared storage has stalled, and one node has counted a third second first', [DISK, HICCUP, HICCUP]],
  ['all are far apart', [{ farMs: 200 }, { farMs: 50 }, { farMs: 50 }]],
  ['one is 30 ms away', [{ farMs: 60 }, {}, {}]],
  ['one works hard', [{ lateMs: 150, stallMs: 100, workMs: 140 }, {}, {}]],
  ['the two others pause together', [{ lateMs: 400 }, { stallMs: 380 }, { stallMs: 380 }]],
  ['two are late', [PAUSED, PAUSED, {}]],
  ['there are only two', [PAUSED, {}]],
])('finds no slow node if %s', (_, nodes) => {
  expect(suspectIn(reportsOf(...nodes))).toBeUndefined();
});

it('blames no node for one bad link', () => {
  const reports = reportsOf({}, {}, {});
  reports.get(nodeId(1))!.roundTrips.set(nodeId(2), { shortestMs: 0, lateMs: 500 });
  expect(suspectIn(reports)).toBeUndefined();
});

it('finds pauses that one other node misses, but none that both miss', () => {
  const reports = reportsOf(PAUSED, {}, {});
  const missedBy = (id: number) => {
    reports.get(nodeId(id))!.roundTrips.set(nodeId(1), { shortestMs: 0, lateMs: 0 });
    return suspectIn(reports);
  };
  expect(missedBy(2)).toMatchObject({ node: 1, cause: 'cpu' });
  expect(missedBy(3)).toBeUndefined();
});

/** Returns a function that lets seconds pass, and counts those in which each of three nodes led nothing. */
function threeNodes() {
  const judges = [1, 2, 3].map(id => new Judgement(nodeId(id)));
  let verdicts: Report['verdict'][] = [];
  let nowMs = 0;
  return (seconds: number, ...nodes: Health[]): number[] => {
    const counts = [0, 0, 0];
    for (let left = seconds; left > 0; left--, nowMs += 1_000) {
      const reports = reportsOf(...judges.map((_, at) => ({ ...nodes[at], verdict: verdicts[at] })));
      verdicts = judges.map(one => one.judge(nowMs, reports)?.cause);
      expect(verdicts.filter(Boolean).length).toBeLessThan(2);
      for (const [at, verdict] of verdicts.entries()) if (verdict) counts[at]!++;
    }
    return counts;
  };
}

it('doubles the probation with each relapse, up to 20 minutes, and forgets after an hour', () => {
  const pass = threeNodes();
  const probation = (wellSeconds: number) => pass(1, DISK)[0]! + pass(wellSeconds)[0]!;
  const probations = [30, 50, 100, 200, 400, 700, 3_700, 30].map(probation);
  expect(probations).toEqual([20, 40, 80, 160, 320, 640, 1_200, 20]);
});

it('ends a probation of any length at once when another node becomes slow', () => {
  const pass = threeNodes();
  for (const wellSeconds of [30, 50, 100]) {
    pass(1, DISK);
    pass(wellSeconds);
  }
  pass(60, DISK);
  expect(pass(30, {}, DISK)).toEqual([0, 29, 0]);
});

it('moves leaders no more often than every 20 seconds between nodes that are slow in turns', () => {
  const pass = threeNodes();
  pass(5, DISK);
  expect(pass(30, {}, DISK)).toEqual([15, 14, 0]);
});

it.each([0, 18, 30])('finds a sick node %i seconds after hiccups of that node and another one', seconds => {
  const pass = threeNodes();
  pass(10, DISK);
  pass(seconds);
  pass(10, {}, DISK);
  pass(21, DISK);
  expect(pass(1_000, DISK)).toEqual([1_000, 0, 0]);
});

it('does not excuse a node that is still slow because another one was slower', () => {
  const pass = threeNodes();
  pass(8, DISK);
  pass(8, DISK, { syncMs: 600 });
  expect(pass(5, DISK)).toEqual([5, 0, 0]);
  expect(pass(100, DISK, { syncMs: 30 })).toEqual([100, 0, 0]);
});
