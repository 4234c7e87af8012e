import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { groupId } from '../../../src/lib/ids.ts';
import { stragglerKey } from '../../../src/storage/checkpoints/keyspace.ts';
import { acceptMended, openLevel } from '../../../src/storage/checkpoints/level-directory.ts';
import type { LevelStore } from '../../../src/storage/checkpoints/level-store.ts';
import { mendedTable } from '../../../src/storage/checkpoints/level-table.ts';
import { viewLevel } from '../../../src/storage/checkpoints/level-view.ts';

const KEYS = Array.from({ length: 600 }, (_, i) => stragglerKey(groupId(1), i, 8));
const ALL = { from: Uint8Array.of(0), to: Uint8Array.of(255) };
/** Four of them fill a block. */
const VALUE = new Uint8Array(1_100).fill(7);
const folder = mkdtempSync(join(tmpdir(), 'warren-table-'));
const intact = join(folder, 'intact');

async function open(directory: string, mendsTables = false): Promise<LevelStore> {
  const options = { directory, mendsTables, writeBufferBytes: 1 << 21, cacheBytes: 1 << 20 };
  const { store, setAside } = await openLevel(options, { failed: expect.fail, room: async () => {} });
  expect(setAside).toBeUndefined();
  return store;
}

const put = (store: LevelStore, keys: readonly Uint8Array[]): Promise<void> =>
  store.batch(
    keys.map(key => ({ type: 'put', key, value: VALUE })),
    { sync: false },
  );

async function lostIn(store: LevelStore): Promise<number[]> {
  const values = await store.getMany(KEYS);
  await store.close();
  return values.flatMap((value, i) => (value === undefined ? i : []));
}

beforeAll(async () => {
  const store = await open(intact);
  await put(store, KEYS);
  await store.close();
  await (await open(intact)).close();
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Overwrites bytes from a position on, which counts from the first key of a block. */
const inBlock = (from: number, length: number, byte: number) => (table: Buffer) => {
  const at = table.indexOf(KEYS[100]!) + from;
  return table.fill(byte, at, at + length);
};

it.each<[string, number, (table: Buffer) => Buffer]>([
  ['no damage', 0, table => table],
  ['a damaged value', 0, inBlock(100, 9, 0xff)],
  ['a sector of ones', 8, inBlock(-256, 512, 0xff)],
  ['a sector of zeros', 8, inBlock(-256, 512, 0)],
  ['a key out of order', 4, inBlock(2, 1, 0x40)],
  ['a key of no type', 4, inBlock(15, 1, 9)],
  ['a wrong restart point', 4, inBlock(-17, 1, 9)],
  ['a damaged index', 0, table => table.fill(0xff, table.length - 2_000, table.length - 1_900)],
  ['a damaged footer', 0, table => table.fill(0, table.length - 1)],
  ['no start', 600, table => table.fill(0)],
  ['no end', 596, table => table.subarray(0, 6_000)],
])('a mended table with %s lacks %d keys, as its view has shown, and can be compacted', async (name, count, damage) => {
  const directory = join(folder, name);
  cpSync(intact, directory, { recursive: true });
  const file = join(directory, readdirSync(directory).find(one => one.endsWith('.ldb'))!);
  const size = readFileSync(file).length;
  const isKept = ['no damage', 'a damaged value'].includes(name);
  const damaged = damage(readFileSync(file));
  writeFileSync(file, damaged);
  if (isKept) writeFileSync(join(directory, 'unreadable'), 'Corruption: bad block type');

  const view = viewLevel(directory);
  onTestFinished(view.remove);
  const shown = await lostIn(await open(view.directory, true));
  expect(readdirSync(view.directory).filter(one => one.endsWith('.damaged'))).toEqual([]);
  expect(shown).toHaveLength(count);
  expect(readFileSync(file).equals(damaged)).toBe(true);
  expect(await lostIn(await open(directory, true))).toEqual(shown);
  expect(readFileSync(isKept ? file : `${file}.damaged`).equals(damaged)).toBe(true);
  expect(mendedTable(readFileSync(file), size)).toBeUndefined();
  expect(existsSync(join(directory, 'unreadable'))).toBe(true);
  acceptMended(directory);

  const store = await open(directory);
  expect(await store.keys(ALL, 1_000)).toHaveLength(KEYS.length - count);
  await store.compact(ALL, 0);
  expect(() => readFileSync(file)).toThrow('ENOENT');
  await put(store, [ALL.from]);
  expect(await lostIn(store)).toEqual(shown);
});
