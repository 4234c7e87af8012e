import { existsSync, mkdtempSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { DiskSpace } from '../../../../src/storage/files/disk-space.ts';

const MEBIBYTE = 1024 * 1024;

function leftBehind(mebibytes: number) {
  const directory = mkdtempSync(join(tmpdir(), 'warren-room-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const reserve = join(directory, 'reserve');
  writeFileSync(reserve, '');
  truncateSync(reserve, mebibytes * MEBIBYTE);
  const start = () => {
    // So much is never free, so no reserve is written.
    const room = new DiskSpace({ directory, freeBytesMin: Number.MAX_SAFE_INTEGER, checkMs: 1_000 }, new SystemClock());
    room.close();
    return room;
  };
  return { reserve, start };
}

it('keeps a part of the reserve until the next start', () => {
  const { reserve, start } = leftBehind(40);
  const room = start();
  expect([room.giveUpReserve(), room.giveUpReserve()]).toEqual([true, false]);
  expect(statSync(reserve).size).toBe(8 * MEBIBYTE);
  start();
  expect(existsSync(reserve)).toBe(false);
});

it('has no reserve if the last process ended while it wrote one', () => {
  const { reserve, start } = leftBehind(39);
  expect(start().giveUpReserve()).toBe(false);
  expect(existsSync(reserve)).toBe(false);
});

it('goes on if the reserve was deleted by hand', () => {
  const { reserve, start } = leftBehind(40);
  const room = start();
  rmSync(reserve);
  expect(() => room.giveUpReserve()).not.toThrow();
});
