import { expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../../src/lib/bytes.ts';
import { digestOf } from '../../../../src/lib/digest.ts';
import { ID_WINDOW_IDS_MAX, IDS_PER_PAGE } from '../../../../src/queue/commands/limits.ts';
import { PageTracker } from '../../../../src/queue/pages/checkpoint-pages.ts';
import { IdPage } from '../../../../src/queue/pages/id-page.ts';
import { SMALL_POSITIONS } from '../../../../src/queue/pages/id-table.ts';
import { IdWindow } from '../../../../src/queue/state/id-window.ts';
import { QUEUE } from '../../../harness/queue/shard-driver.ts';

const newPage = (number: number): IdPage => new IdPage(QUEUE, number);
const RING_PAGES = Math.floor(SMALL_POSITIONS / IDS_PER_PAGE);

function restored(window: IdWindow): IdWindow {
  const pages = Array.from(window.pages(), page => {
    const out = new ByteWriter();
    page.encode(out);
    return IdPage.decode(new ByteReader(out.finish()));
  });
  return new IdWindow(newPage, pages);
}

it('has places for as many ids as a queue may have', () => {
  expect(RING_PAGES * IDS_PER_PAGE).toBeGreaterThan(ID_WINDOW_IDS_MAX + 2 * IDS_PER_PAGE);
});

it.each([0, RING_PAGES - 8])('knows exactly the ids of its time, also after a restart, from page %i on', first => {
  const [tracker, limits] = [new PageTracker(), { ms: 40_000, idsMax: ID_WINDOW_IDS_MAX }];
  const window = new IdWindow(newPage, [newPage(first)]);
  const ids = Array.from({ length: 60_000 }, (_, i) => digestOf(`id ${i}`));
  for (const [ms, id] of ids.entries()) window.add(tracker, id, ms, limits);
  for (const one of [window, restored(window)]) {
    expect(ids.filter(id => one.knows(id, 60_000, limits))).toHaveLength(39_999);
    expect(ids.findIndex(id => one.knows(id, 60_000, limits))).toBe(20_001);
    expect(one.memoryBytes / (one.end - one.start)).toBeLessThan(32);
  }
});

it('keeps a freed id free after a restart and in a backup, until it comes again', () => {
  const [tracker, limits] = [new PageTracker(), { ms: 1_000, idsMax: 10 }];
  const window = new IdWindow(newPage);
  const [a, b] = [digestOf('a'), digestOf('b')];
  for (const id of [a, b]) window.add(tracker, id, 0, limits);
  window.free(tracker, a, 1, limits);
  const again = restored(window);
  expect([again.knows(a, 1, limits), again.page(0, 1, limits).ids]).toEqual([false, [{ digest: b, cameMs: 0 }]]);
  again.add(tracker, a, 2, limits);
  expect(restored(again).knows(a, 3, limits)).toBe(true);
});
