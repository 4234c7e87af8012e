import { execFileSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { openFiles, planConnections } from '../../../../src/node/health/open-files.ts';

it('knows how many files this process has open, and how many it may', () => {
  const { count, max } = openFiles();
  const limit = execFileSync('sh', ['-c', 'ulimit -n'], { encoding: 'utf8' }).trim();
  expect(String(max)).toBe(limit === 'unlimited' ? 'Infinity' : limit);
  const opened = Array.from({ length: 5 }, () => openSync('/dev/null', 'r'));
  expect(openFiles().count).toBe(count + 5);
  for (const file of opened) closeSync(file);
});

it('keeps files for the node itself, and says what to set for the connections that were wanted', () => {
  const wanted = planConnections(10_000, 3, { max: 20_000, count: 30 });
  expect(wanted).toEqual({ connectionsMax: 10_000, advice: '"connectionsMax" is 10000', isReduced: false });
  const few = planConnections(10_000, 3, { max: 256, count: 30 });
  expect(few.isReduced).toBe(true);
  expect(few.connectionsMax).toBeGreaterThan(20);
  expect(few.advice).toContain('may have 256 files and sockets open');
  const enough = Number(/ to (\d+),/.exec(few.advice)![1]);
  expect(planConnections(10_000, 3, { max: enough, count: 30 }).isReduced).toBe(false);
  expect(planConnections(10_000, 3, { max: enough - 1, count: 30 }).connectionsMax).toBe(9_999);
});

it('lets some client in however few files there are, and never more than wanted', async () => {
  const files = fc.record({ max: fc.integer({ min: 0, max: 100_000 }), count: fc.nat(200) });
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 100_000 }), fc.nat(9), files, (wanted, peers, given) => {
      const { connectionsMax } = planConnections(wanted, peers, given);
      expect(connectionsMax).toBeGreaterThanOrEqual(1);
      expect(connectionsMax).toBeLessThanOrEqual(wanted);
    }),
  );
});
