import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LEVEL } from '../../src/node/store/disk-store.ts';
import { LevelStore } from '../../src/storage/checkpoints/level-store.ts';
import { none, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { nowMs } from '../harness/waiting.ts';

/**
 * A full disk tears a batch of the key-value store. The disk grows, and LevelDB appends another batch before the event loop has
 * heard of the first. Both must be stored. Needs root, for the file system.
 *
 *   npm run long -- torn-batch
 */
await runAcceptance('a synced batch behind a torn one', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-torn-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'none', directory]);
  const usedBytes = (): number => {
    const { blocks, bfree, bsize } = statfsSync(directory);
    return (blocks - bfree) * bsize;
  };
  /** Gives the event loop no turn. */
  const untilUsed = async (bytes: number): Promise<void> => {
    for (const endMs = nowMs() + 10_000; usedBytes() < bytes; await Promise.resolve())
      if (nowMs() > endMs) throw new Error('the store has not written the batch');
  };
  const deps = { failed: progress, unreadable: progress, room: async () => {} };
  const store = await LevelStore.open({ directory, ...LEVEL }, deps);
  try {
    const keys = [Uint8Array.of(1), Uint8Array.of(2)] as const;
    const put = (key: Uint8Array) =>
      store.batch([{ type: 'put', key, value: new Uint8Array(100_000) }], { sync: true });
    const torn = put(keys[0]);
    await untilUsed(64 * 1024);
    execFileSync('mount', ['-o', 'remount,size=4m', directory]);
    const next = put(keys[1]);
    await untilUsed(160_000);
    await Promise.all([torn, next]);
    return [none('lost batches', (await store.getMany(keys)).filter(value => value === undefined).length)];
  } finally {
    await store.close();
    execFileSync('umount', [directory]);
    rmSync(directory, { recursive: true });
  }
});
