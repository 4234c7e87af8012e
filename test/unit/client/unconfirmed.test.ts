import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Unconfirmed } from '../../../src/client/publishing/unconfirmed.ts';

const WINDOW = { numbersMax: 4, bytesMax: 100 };
const add = (unconfirmed: Unconfirmed<string>, ...items: string[]): void => {
  for (const item of items) unconfirmed.add({ item, bytes: 10 });
};

describe('publishes without an outcome', () => {
  it('go out in order, and no further ahead of the first than the window', () => {
    const unconfirmed = new Unconfirmed<string>(WINDOW);
    add(unconfirmed, 'a', 'b', 'c', 'd', 'e');
    expect(unconfirmed.next(3, 1_000)).toEqual({ first: 1, items: ['a', 'b', 'c'] });
    expect(unconfirmed.next(3, 1_000)).toEqual({ first: 4, items: ['d'] });
    expect(unconfirmed.next(3, 1_000)).toBeUndefined();
    expect(unconfirmed.decided(2)).toBe('b');
    expect(unconfirmed.next(3, 1_000)).toBeUndefined();
    expect(unconfirmed.decided(1)).toBe('a');
    expect(unconfirmed.settledTo).toBe(2);
    expect(unconfirmed.next(3, 1_000)).toEqual({ first: 5, items: ['e'] });
  });

  it('wait while too many bytes are under way', () => {
    const unconfirmed = new Unconfirmed<string>({ numbersMax: 100, bytesMax: 15 });
    add(unconfirmed, 'a', 'b', 'c');
    expect(unconfirmed.next(9, 1_000)?.items).toEqual(['a', 'b']);
    unconfirmed.decided(1);
    unconfirmed.decided(2);
    expect(unconfirmed.next(9, 1_000)?.items).toEqual(['c']);
  });

  it('keep their numbers over a new stream, which counts from 1 again', () => {
    const unconfirmed = new Unconfirmed<string>(WINDOW);
    add(unconfirmed, 'a', 'b', 'c', 'd');
    unconfirmed.next(9, 1_000);
    unconfirmed.decided(1);
    unconfirmed.decided(3);
    unconfirmed.restart();
    expect(unconfirmed.next(9, 1_000)).toEqual({ first: 2, items: ['b'] });
    expect(unconfirmed.next(9, 1_000)).toEqual({ first: 4, items: ['d'] });
    expect(unconfirmed.decided(2)).toBe('d');
    expect(unconfirmed.decided(1)).toBe('b');
    expect([unconfirmed.size, unconfirmed.settledTo]).toEqual([0, 4]);
  });

  it('that are not awaited any more hold nothing up', () => {
    const unconfirmed = new Unconfirmed<string>(WINDOW);
    add(unconfirmed, 'a', 'b');
    expect(unconfirmed.wasSent(1)).toBe(false);
    unconfirmed.next(1, 1_000);
    unconfirmed.restart();
    expect([unconfirmed.wasSent(1), unconfirmed.wasSent(2)]).toEqual([true, false]);
    unconfirmed.remove(1);
    expect(unconfirmed.next(9, 1_000)).toEqual({ first: 2, items: ['b'] });
  });

  it('that are not awaited any more fill the window until the stream has their outcome', () => {
    const unconfirmed = new Unconfirmed<string>({ numbersMax: 100, bytesMax: 10 });
    add(unconfirmed, 'a', 'b');
    expect(unconfirmed.next(9, 1_000)?.items).toEqual(['a']);
    unconfirmed.remove(1);
    expect(unconfirmed.next(9, 1_000)).toBeUndefined();
    expect(unconfirmed.decided(1)).toBeUndefined();
    expect(unconfirmed.next(9, 1_000)?.items).toEqual(['b']);
  });

  it('lose their largest one, unless a publish that may have been larger was given up', () => {
    const unconfirmed = new Unconfirmed<string>(WINDOW);
    const lengthOf = (item: string): number => item.length;
    add(unconfirmed, 'a', 'bbb', 'cc');
    unconfirmed.next(9, 1_000);
    unconfirmed.remove(2);
    expect(unconfirmed.removeLargest(lengthOf)).toBeUndefined();
    unconfirmed.restart();
    while (unconfirmed.next(9, 1_000) !== undefined);
    expect([unconfirmed.removeLargest(lengthOf), unconfirmed.size]).toEqual(['cc', 1]);
  });

  it('all get one outcome, whatever breaks in between', async () => {
    const step = fc.oneof(
      fc.constant('publish' as const),
      fc.constant('send' as const),
      fc.constant('restart' as const),
      fc.nat({ max: 3 }),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200 }), steps => {
        const unconfirmed = new Unconfirmed<number>(WINDOW);
        const decided: number[] = [];
        let carried: { count: number; item: number }[] = [];
        let [published, count] = [0, 0];
        const send = (): void => {
          const run = unconfirmed.next(2, 1_000);
          run?.items.forEach((item, i) => {
            expect(item).toBe(run.first + i);
            carried.push({ count: ++count, item });
          });
        };
        const decide = (at: number): void => {
          const [one] = carried.splice(at, 1);
          if (one === undefined) return;
          expect(unconfirmed.decided(one.count)).toBe(one.item);
          decided.push(one.item);
        };
        for (const what of steps) {
          if (what === 'publish') expect(unconfirmed.add({ item: ++published, bytes: 1 })).toBe(published);
          else if (what === 'send') send();
          else if (what === 'restart') {
            unconfirmed.restart();
            [carried, count] = [[], 0];
          } else decide(what);
        }
        while (unconfirmed.size > 0) {
          send();
          decide(0);
        }
        expect(decided.sort((a, b) => a - b)).toEqual(Array.from({ length: published }, (_, i) => i + 1));
        expect(unconfirmed.settledTo).toBe(published);
      }),
    );
  });
});
