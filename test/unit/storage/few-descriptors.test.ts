import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { groupId } from '../../../src/lib/ids.ts';
import type { Entry } from '../../../src/raft/messages.ts';
import { LevelStore } from '../../../src/storage/checkpoints/level-store.ts';
import { openDiskJournal } from '../../../src/storage/journal/disk-journal.ts';
import type { JournalDriver } from '../../../src/storage/journal/journal-driver.ts';
import { JOURNAL_DEFAULTS } from '../../../src/storage/journal/journal-work.ts';
import { DescriptorLimit } from '../../harness/process/descriptor-limit.ts';

const GROUP = groupId(1);
const KEYS = 3_000;
const key = (number: number): Uint8Array => Uint8Array.of(number >> 8, number & 0xff);

describe('a disk that is whole while the system is short of file descriptors', () => {
  let directory = '';
  let limit: DescriptorLimit;

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'warren-descriptors-'));
    limit = new DescriptorLimit();
  });
  afterEach(async () => {
    await limit.close();
    await rm(directory, { recursive: true, force: true });
  });

  it('gives back an entry of the journal as soon as there are some again', async () => {
    const open = async (refused: () => void): Promise<JournalDriver> => {
      const after = (delayMs: number, callback: () => void): (() => void) => {
        refused();
        const timer = setTimeout(callback, delayMs);
        return () => clearTimeout(timer);
      };
      const options = { directory, journal: { ...JOURNAL_DEFAULTS, sparesMin: 0 }, retryMs: 5, mustExist: false };
      const opened = await openDiskJournal(options, { after, failed: expect.fail });
      if (!opened.ok) throw new Error(opened.error);
      return opened.value.journal;
    };
    const payload = new Uint8Array(new SharedArrayBuffer(100)).fill(7);
    const entry: Entry = { kind: 1, index: 1, term: 1, payload };
    const first = await open(expect.fail);
    await new Promise<void>(resolve => {
      first.append({ group: GROUP, hardState: undefined, entries: [entry], base: undefined }, resolve);
      first.flush();
    });
    await first.close();

    let refusals = 0;
    const journal = await open(() => refusals++);
    const location = journal.locate(GROUP, 1)!;
    // The thread that reads has started when it has told that another file is not there.
    await new Promise(resolve => journal.read([{ ...location, segment: 99 }], resolve));
    await limit.exhaust();
    const answer = new Promise<(Entry | undefined)[]>(resolve => journal.read([location], resolve));
    await expect.poll(() => refusals).toBeGreaterThan(2);
    await limit.restore();
    expect(await answer).toEqual([{ ...entry, payload: Uint8Array.from(payload) }]);
    await journal.close();
  });

  it('lists the whole key-value store, which had to be opened again meanwhile', async () => {
    let waits = 0;
    const room = async (isRetry: boolean): Promise<void> => {
      if (!isRetry) return;
      waits++;
      await new Promise(resolve => setTimeout(resolve, 5));
    };
    const store = await LevelStore.open(
      { directory, writeBufferBytes: 64 * 1024, cacheBytes: 64 * 1024 },
      { room, failed: expect.fail, unreadable: expect.fail },
    );
    const put = (number: number, bytes: number) =>
      ({ type: 'put', key: key(number), value: new Uint8Array(bytes) }) as const;
    await store.batch(
      Array.from({ length: KEYS }, (_, i) => put(i, 10)),
      { sync: true },
    );

    const found: number[] = [];
    let written: Promise<unknown> | undefined;
    for await (const [[high, low]] of store.iterate({ from: key(0), to: key(KEYS) })) {
      if (found.length === 0) {
        await limit.exhaust();
        // Each fills the memory for writes, so that a new file has to be opened.
        written = Promise.all([1, 2, 3, 4].map(i => store.batch([put(KEYS + i, 100_000)], { sync: true })));
        await expect.poll(() => waits).toBeGreaterThan(2);
        await limit.restore();
      }
      found.push(high! * 256 + low!);
    }
    await written;
    expect(found).toEqual(Array.from({ length: KEYS }, (_, i) => i));
    expect((await store.getMany([key(KEYS + 4)]))[0]).toHaveLength(100_000);
    await store.close();
  });
});
