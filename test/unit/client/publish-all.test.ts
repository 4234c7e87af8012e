import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { publishAll } from '../../../src/client/queues/publish-all.ts';

function begin(count: number) {
  const open: { resolve(): void; reject(error: Error): void }[] = [];
  let hasEnded = false;
  const done = publishAll(new Array(count).fill('a'), (_body, _index, onSend) => {
    const confirm = new Promise<void>((resolve, reject) => open.push({ resolve, reject }));
    onSend(confirm);
    return confirm;
  });
  void Promise.allSettled([done]).then(() => (hasEnded = true));
  return { open, done, hasEnded: () => hasEnded };
}

it('keeps 2,000 publishes in flight, whichever of them are confirmed, and ends with the last confirm', async () => {
  const { open, done, hasEnded } = begin(2_005);
  await nextTurn();
  expect(open).toHaveLength(2_000);
  for (const { resolve } of open.splice(7, 3)) resolve();
  await nextTurn();
  expect(open).toHaveLength(2_000);
  while (open.length > 1) {
    for (const { resolve } of open.splice(1)) resolve();
    await nextTurn();
  }
  expect(hasEnded()).toBe(false);
  open[0]!.resolve();
  expect(await done).toBe(2_005);
});

it('publishes nothing more after an error, and throws the first one when all publishes have ended', async () => {
  const { open, done, hasEnded } = begin(3_000);
  await nextTurn();
  open.pop()!.reject(new Error('first'));
  await nextTurn();
  expect([open.length, hasEnded()]).toEqual([1_999, false]);
  for (const { reject } of open) reject(new Error('later'));
  await expect(done).rejects.toThrow('first');
});

it.each([
  ['at once', undefined],
  ['after some time', nextTurn],
])('reads no item after one that is refused %s', async (_, check) => {
  const read: number[] = [];
  const done = publishAll([1, 2, 3, 4, 5], async (item, _index, onSend) => {
    read.push(item);
    if (check) await check();
    const confirm = item === 2 ? Promise.reject(new Error('invalid')) : nextTurn();
    onSend(confirm);
    await confirm;
  });
  await expect(done).rejects.toThrow('invalid');
  expect(read).toEqual([1, 2]);
});
