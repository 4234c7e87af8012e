import { existsSync, mkdirSync, readdirSync, statSync, truncateSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/random.ts';
import { LevelStore } from '../../src/storage/checkpoints/level-store.ts';
import { SimulatedStore } from '../harness/storage/simulated-store.ts';
import { keyValueStoreContract } from './key-value-store.contract.ts';

const LEVEL = { writeBufferBytes: 1024 * 1024, cacheBytes: 1024 * 1024 };
const room = async (): Promise<void> => {};

keyValueStoreContract('the simulated store', async () => {
  const store = new SimulatedStore(new SeededRandom(1));
  return {
    store,
    reopen: async () => {
      store.crash('power');
      return store;
    },
    failNextWrite: () => {
      store.failNextWrite = true;
    },
    dispose: async () => {},
  };
});

keyValueStoreContract('level', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'warren-level-'));
  let store = await LevelStore.open({ directory, ...LEVEL }, { room, failed: expect.fail, unreadable: expect.fail });
  return {
    store,
    reopen: async () => {
      await store.close();
      store = await LevelStore.open({ directory, ...LEVEL }, { room, failed: expect.fail, unreadable: expect.fail });
      return store;
    },
    failNextWrite: undefined,
    dispose: async () => {
      await store.close();
      await rm(directory, { recursive: true });
    },
  };
});

it('level frees the disk space of deleted values when their range is compacted', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'warren-level-'));
  const store = await LevelStore.open({ directory, ...LEVEL }, { room, failed: expect.fail, unreadable: expect.fail });
  const keys = Array.from({ length: 100 }, (_, i) => Uint8Array.of(i));
  const value = new Uint8Array(100_000);
  for (const key of keys) await store.batch([{ type: 'put', key, value }], { sync: false });
  await store.batch(
    keys.slice(0, 50).map(key => ({ type: 'del', key })),
    { sync: false },
  );
  await store.compact({ from: keys[0]!, to: keys[50]! }, 0);
  expect(await store.keys({ from: keys[0]!, to: Uint8Array.of(100) }, 100)).toEqual(keys.slice(50));
  await store.close();
  const bytes = readdirSync(directory).reduce((sum, name) => sum + statSync(join(directory, name)).size, 0);
  await rm(directory, { recursive: true });
  expect(bytes).toBeLessThan(55 * value.length);
});

it('level replaces a MANIFEST that has grown, and keeps the batches of that time', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'warren-level-'));
  const store = await LevelStore.open({ directory, ...LEVEL }, { room, failed: expect.fail, unreadable: expect.fail });
  const manifest = join(directory, readdirSync(directory).find(name => name.startsWith('MANIFEST'))!);
  truncateSync(manifest, 5 * 1024 * 1024);
  const keys: Uint8Array[] = [];
  const write = async (): Promise<void> => {
    while (existsSync(manifest)) {
      const key = Uint8Array.of(keys.length >> 8, keys.length);
      keys.push(key);
      await store.batch([{ type: 'put', key, value: key }], { sync: false });
    }
  };
  await Promise.all([write(), write(), write()]);
  expect(await store.getMany(keys)).toEqual(keys);
  await store.close();
  await rm(directory, { recursive: true });
});

it('level is full while it finds no room to replace its MANIFEST', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'warren-level-'));
  // The store knows a lack of room by the text of an error, and the error of reading this folder contains its name.
  const obstacle = join(directory, 'disk quota exceeded.log');
  const whileWaiting: boolean[] = [];
  const room = async (isRetry: boolean): Promise<void> => {
    if (!isRetry) return;
    whileWaiting.push(store.isFull);
    await rm(obstacle, { recursive: true });
  };
  const store = await LevelStore.open({ directory, ...LEVEL }, { room, failed: expect.fail, unreadable: expect.fail });
  mkdirSync(obstacle);
  truncateSync(join(directory, readdirSync(directory).find(name => name.startsWith('MANIFEST'))!), 5 * 1024 * 1024);
  const key = Uint8Array.of(1);
  await store.batch([{ type: 'put', key, value: key }], { sync: true });
  await expect.poll(() => whileWaiting).toEqual([true]);
  expect([await store.getMany([key]), store.isFull]).toEqual([[key], false]);
  await store.close();
  await rm(directory, { recursive: true });
});

it('level stops no node for a damaged table if the read is optional, or skips damage', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'warren-level-'));
  const open = () => LevelStore.open({ directory, ...LEVEL }, { room, failed: expect.fail, unreadable: expect.fail });
  const key = Uint8Array.of(1);
  const first = await open();
  await first.batch([{ type: 'put', key, value: key }], { sync: true });
  await first.close();
  await (await open()).close();
  const table = join(directory, readdirSync(directory).find(name => name.endsWith('.ldb'))!);
  truncateSync(table, statSync(table).size - 8);
  const store = await open();
  expect(await store.getMany([key], { isOptional: true })).toEqual([undefined]);
  const intact = Uint8Array.of(2);
  await store.batch([{ type: 'put', key: intact, value: intact }], { sync: true });
  expect(await store.getMany([key, intact], { skipsDamage: true })).toEqual([undefined, intact]);
  await store.close();
  await rm(directory, { recursive: true });
});
