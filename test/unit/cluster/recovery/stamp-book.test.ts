import { expect, it } from 'vitest';
import { StampBook } from '../../../../src/cluster/recovery/stamp-book.ts';

/** The book of the next start, whose journal ends with the batch. */
const restarted = (book: StampBook, start: number, batch: number) => new StampBook(book.encode(), { start, batch });
const first = () => new StampBook(undefined, { start: 1, batch: 10 });

it('a whole disk has reached every stamp that it has sent, also those of starts that it no longer lists', () => {
  let book = first();
  const sent = [];
  for (let start = 2; start < 100; start++) {
    sent.push(book.own(start * 10));
    book = restarted(book, start, start * 10);
    expect(sent.filter(stamp => book.lacks(stamp, start * 10))).toEqual([]);
  }
  expect(book.encode().length).toBeLessThan(400);
});

it('a disk that has lost only its book has reached the stamps that its journal has', () => {
  const book = new StampBook(undefined, { start: 2, batch: 50 });
  expect([50, 51].map(batch => book.lacks(first().own(batch), 60))).toEqual([false, true]);
});

it('an older copy lacks a later stamp, even when its journal has passed that batch', () => {
  const original = first();
  const copy = restarted(restarted(original, 3, 20), 4, 900);
  expect(copy.lacks(original.own(20), 1_000)).toBe(false);
  expect(copy.lacks(original.own(21), 1_000)).toBe(true);
  expect(copy.lacks(restarted(original, 2, 30).own(31), 1_000)).toBe(true);
});

it('a machine that was reverted with its memory lacks a stamp of its present start', () => {
  const book = first();
  expect(book.lacks(book.own(21), 20)).toBe(true);
});

it('a journal that is older than the book lacks the stamps that the book lists', () => {
  const original = first();
  expect(restarted(restarted(original, 2, 50), 3, 20).lacks(original.own(50), 20)).toBe(true);
});

it('a disk is repaired once for each time that it is reverted, however many nodes tell it', () => {
  const original = first();
  const copy = restarted(original, 2, 20);
  copy.setBack(original.own(50));
  expect(restarted(copy, 3, 30).lacks(original.own(60), 30)).toBe(false);
  expect(restarted(copy, 3, 30).lacks(copy.own(40), 30)).toBe(true);
});

it('keeps the stamps of other nodes over a restart', () => {
  const book = first();
  const stamp = { setbacks: 0, start: 7, batch: 70 };
  expect([book.see('other', stamp), book.see('other', stamp)]).toEqual([true, false]);
  expect(restarted(book, 2, 20).seenOf('other')).toEqual(stamp);
});
