import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { groupId, nodeId } from '../../../../src/lib/ids.ts';
import { DiskStore, type OpenedStore } from '../../../../src/node/store/disk-store.ts';
import type { LogBase } from '../../../../src/raft/log-store.ts';
import { encodeMembership } from '../../../../src/raft/membership.ts';
import { type Entry, EntryKind } from '../../../../src/raft/messages.ts';
import { assessReplica } from '../../../../src/replication/replica/replica-start.ts';

const GROUP = groupId(3);
const AT = { term: 2, index: 20 };
const HARD_STATE = { term: 7, vote: nodeId(2), commit: 20 };
const PAGES = 300;
const THREE = [nodeId(1), nodeId(2), nodeId(3)];

describe('the store of a node', () => {
  let directory = '';
  let stores: DiskStore[] = [];
  let errors: string[] = [];
  let failures: string[] = [];

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'warren-store-'));
    stores = [];
    errors = [];
    failures = [];
  });
  afterEach(async () => {
    await Promise.all(stores.map(store => store.close()));
    await rm(directory, { recursive: true, force: true });
  });

  const tryOpen = async (): Promise<OpenedStore> => {
    const logger = { info: () => {}, warn: () => {}, error: (_: object, text: string) => void errors.push(text) };
    const failed = (reason: string): void => void failures.push(reason);
    const options = { directory, self: nodeId(1), freeBytesMin: 0 };
    const opened = await DiskStore.open(options, { clock: new SystemClock(), logger, failed });
    if (opened.ok) stores.push(opened.value);
    return opened;
  };

  const open = async (): Promise<DiskStore> => {
    const opened = await tryOpen();
    if (!opened.ok) throw new Error(opened.error);
    return opened.value;
  };

  const close = async (store: DiskStore): Promise<void> => {
    stores = stores.filter(one => one !== store);
    await store.close();
  };

  const append = (store: DiskStore, write: Partial<Parameters<DiskStore['append']>[0]>): Promise<void> =>
    new Promise(resolve => {
      store.append({ group: GROUP, hardState: undefined, entries: [], base: undefined, ...write }, resolve);
      store.flush();
    });

  const entries = (store: DiskStore, count: number) =>
    Array.from({ length: count }, (_, i) => {
      const payload = store.allocate(GROUP, 400);
      payload.fill(i);
      return { kind: 1 as const, index: i + 1, term: 2, payload };
    });

  it('gives the entries of different groups memory that they do not share', async () => {
    const store = await open();
    const [own, next, other] = [
      store.allocate(GROUP, 100),
      store.allocate(GROUP, 100),
      store.allocate(groupId(99), 100),
    ];
    expect(next.buffer).toBe(own.buffer);
    expect(other.buffer).not.toBe(own.buffer);
  });

  const baseAt = (last: LogBase['last'], voters = THREE): LogBase => ({
    last,
    membership: { voters, outgoing: [], learners: [] },
    generation: 0,
  });

  /** A replica with a term, a vote, a log that begins behind its checkpoint, and a message that was moved. */
  const fill = async (voters = THREE): Promise<void> => {
    const store = await open();
    await append(store, { hardState: HARD_STATE, base: baseAt({ term: 0, index: 0 }, voters) });
    await append(store, { entries: entries(store, 24) });
    const writer = store.beginCheckpoint(GROUP, 0, AT);
    for (let at = 0; at < PAGES; at += 100) {
      const pages = Array.from({ length: 100 }, (_, i) => ({
        key: { space: 1, kind: 17, number: at + i },
        bytes: new Uint8Array(700).fill(i),
      }));
      await writer.add(pages);
    }
    await writer.finish();
    await store.putStragglers([{ group: GROUP, entry: 4, position: 8, length: 3, bytes: Uint8Array.of(1, 2, 3) }]);
    await append(store, { base: baseAt(AT, voters) });
    await store.saveFormation(Uint8Array.of(1));
    await close(store);
    // Opened once more, so that what was in the log of the key-value store is in a table file.
    await close(await open());
  };

  const level = (): string => join(directory, 'level');
  const filesLike = (pattern: RegExp): string[] => readdirSync(level()).filter(name => pattern.test(name));
  const change = (pattern: RegExp, edit: (bytes: Buffer) => Buffer): void => {
    const names = filesLike(pattern);
    expect(names.length).toBeGreaterThan(0);
    for (const name of names) writeFileSync(join(level(), name), edit(readFileSync(join(level(), name))));
  };
  const flip = (bytes: Buffer, from: number, to: number): Buffer => {
    for (let at = Math.max(0, from); at < Math.min(to, bytes.length); at++) bytes[at]! ^= 0x5a;
    return bytes;
  };

  /** Returns the state with which a replica would begin. */
  const start = async (store: DiskStore) => {
    const found = store.recovered.get(GROUP);
    return { found, start: assessReplica(found, await store.loadCheckpoint(GROUP, 0, () => {})) };
  };

  it.each([
    ['a table whose end is damaged', () => change(/ldb$/, bytes => flip(bytes, bytes.length - 60, bytes.length))],
    [
      'a table whose index is damaged',
      () => change(/ldb$/, bytes => flip(bytes, bytes.length - 400, bytes.length - 60)),
    ],
    ['a table that was cut', () => change(/ldb$/, bytes => bytes.subarray(0, 3_000))],
    ['a table that is gone', () => rmSync(join(level(), filesLike(/ldb$/)[0]!))],
    ['a damaged MANIFEST', () => change(/^MANIFEST/, bytes => flip(bytes, 10, 40))],
    ['no MANIFEST', () => rmSync(join(level(), filesLike(/^MANIFEST/)[0]!))],
    ['no CURRENT', () => rmSync(join(level(), 'CURRENT'))],
    ['a CURRENT that names nothing', () => writeFileSync(join(level(), 'CURRENT'), 'nothing')],
  ])(
    'starts with %s: it is set aside, and the replica waits for a leader with its term and vote',
    async (_, damage) => {
      await fill();
      damage();
      const store = await open();
      expect(errors).toHaveLength(1);
      expect(errors[0]).toContain(`set aside as ${level()}.damaged`);
      expect(existsSync(`${level()}.damaged`)).toBe(true);
      const { found, start: begun } = await start(store);
      expect(found?.hardState).toEqual(HARD_STATE);
      expect(begun.from).toBe('a-leader');
      expect(failures).toEqual([]);
    },
  );

  it.each([
    ['values', () => change(/ldb$/, bytes => flip(bytes, 1_000, 1_200))],
    ['all tables and logs, in places,', () => change(/(ldb|log)$/, bytes => flip(bytes, 1_000, 1_200))],
  ])('finds damage in %s that LevelDB does not see', async (_, damage) => {
    await fill();
    damage();
    const { found, start: begun } = await start(await open());
    expect(found?.hardState).toEqual(HARD_STATE);
    expect(begun.from).toBe('a-leader');
  });

  it.each([
    ['a start', () => change(/ldb$/, bytes => flip(bytes, bytes.length - 60, bytes.length))],
    ['a running node', () => writeFileSync(join(level(), 'unreadable'), 'Corruption')],
  ])('keeps the store of an only voter in which %s has found damage', async (_, damage) => {
    await fill([nodeId(1)]);
    damage();
    for (let attempt = 0; attempt < 2; attempt++)
      expect(await tryOpen()).toMatchObject({ error: expect.stringMatching(/Corruption.*warren cluster recover/) });
    expect([existsSync(`${level()}.damaged`), filesLike(/ldb$/).length]).toEqual([false, 1]);
  });

  it('sets its store aside if another node is the only voter', async () => {
    await fill([nodeId(2)]);
    rmSync(join(level(), 'CURRENT'));
    expect((await start(await open())).start.from).toBe('a-leader');
  });

  it('keeps one store that was set aside, and does without it from then on', async () => {
    await fill();
    rmSync(join(level(), 'CURRENT'));
    await close(await open());
    await close(await open());
    expect(errors).toHaveLength(1);
    rmSync(join(level(), 'CURRENT'));
    await close(await open());
    expect(errors).toHaveLength(2);
    expect(readdirSync(directory).filter(name => name.startsWith('level'))).toEqual(['level', 'level.damaged']);
  });

  it('stops when it finds in the middle of its life that it cannot read, and sets the store aside at the next start', async () => {
    await fill();
    const store = await open();
    for (const name of filesLike(/ldb$/)) {
      // In place: LevelDB has the file mapped into memory.
      const file = openSync(join(level(), name), 'r+');
      writeSync(file, new Uint8Array(readFileSync(join(level(), name)).length - 1_000).fill(0xff));
      closeSync(file);
    }
    void store.readStragglers(GROUP, [{ entry: 4, position: 8 }]).then(() => expect.fail('damage was read'));
    await expect.poll(() => failures).toHaveLength(1);
    expect(failures[0]).toContain('could not be read');
    await close(store);
    expect((await start(await open())).start.from).toBe('a-leader');
    expect(errors).toHaveLength(1);
  });

  it('keeps its key-value store after a read error that has ended', async () => {
    await fill();
    writeFileSync(join(level(), 'unreadable'), 'IO error: 000005.ldb: Input/output error');
    expect((await start(await open())).start.from).toBe('checkpoint');
    expect([errors, filesLike(/unreadable/)]).toEqual([[], []]);
  });

  it.each([
    ['deleted', (folder: string) => rmSync(folder, { recursive: true })],
    [
      'made unreadable',
      (folder: string) => {
        for (const name of readdirSync(folder)) writeFileSync(join(folder, name), new Uint8Array(4_096));
      },
    ],
  ])('does not start as new when its journal was %s: it had votes', async (_, damage) => {
    await fill();
    damage(join(directory, 'journal'));
    for (let attempt = 0; attempt < 2; attempt++) {
      const opened = await tryOpen();
      expect(opened.ok).toBe(false);
      expect(!opened.ok && opened.error).toMatch(
        /journal .* cannot be used: .*Restore it exactly as the node left it.* an empty data directory/,
      );
    }
  });

  it('leaves the place of a journal free that will be put back', async () => {
    await fill();
    const journal = join(directory, 'journal');
    renameSync(journal, join(directory, 'kept'));
    expect((await tryOpen()).ok).toBe(false);
    // Moving a folder onto an existing one puts it inside.
    expect(existsSync(journal)).toBe(false);
    renameSync(join(directory, 'kept'), journal);
    expect((await tryOpen()).ok).toBe(true);
  });

  it('says in one line that much of its journal is damaged', async () => {
    await fill();
    const journal = join(directory, 'journal');
    const payload = (index: number): Buffer => Buffer.alloc(400, index);
    const file = readdirSync(journal)
      .map(name => join(journal, name))
      .find(name => readFileSync(name).includes(payload(10)))!;
    const bytes = readFileSync(file);
    for (let index = 1; index < 20; index++)
      flip(bytes, bytes.indexOf(payload(index)), bytes.indexOf(payload(index)) + 9);
    writeFileSync(file, bytes);
    await open();
    expect(errors).toEqual([expect.stringMatching(/the journal is damaged: (.*; ){5}and 14 more$/)]);
  });

  it('closes while it deletes an outdated checkpoint and writes the next one', async () => {
    const store = await open();
    const pages = Array.from({ length: 3_000 }, (_, number) => ({
      key: { space: 1, kind: 17, number },
      bytes: Uint8Array.of(1),
    }));
    await store.beginCheckpoint(GROUP, 0, AT).add(pages);
    const rejected: unknown[] = [];
    for (const work of [store.keepGeneration(GROUP, 1), store.beginCheckpoint(GROUP, 1, AT).add(pages)])
      work.catch(error => rejected.push(error));
    await close(store);
    expect(await (await open()).loadCheckpoint(GROUP, 1, () => {})).toBe('none');
    expect(rejected).toEqual([]);
    expect(failures).toEqual([]);
  });

  it('takes damage to what was written last for damage, and not for a torn end, if it was closed', async () => {
    const first = await open();
    await append(first, { hardState: HARD_STATE, entries: entries(first, 3) });
    await close(first);
    const journal = join(directory, 'journal');
    const payload = Buffer.alloc(400, 2);
    const file = readdirSync(journal)
      .map(name => join(journal, name))
      .find(name => readFileSync(name).includes(payload))!;
    const bytes = readFileSync(file);
    writeFileSync(file, flip(bytes, bytes.indexOf(payload), bytes.indexOf(payload) + 9));
    await open();
    expect(errors).toEqual([expect.stringMatching(/the journal is damaged: .*entry 3 is damaged/)]);
  });

  it('keeps its directory locked without the lock of the key-value store, and replaces damaged files of the lock', async () => {
    const store = await open();
    // With this file, an opening moves the key-value store before LevelDB asks for its lock.
    writeFileSync(join(level(), 'unreadable'), 'Corruption');
    expect(await tryOpen()).toMatchObject({ error: expect.stringContaining('in use by another process') });
    expect(existsSync(`${level()}.damaged`)).toBe(false);
    await close(store);
    writeFileSync(join(directory, 'lock', 'CURRENT'), 'nothing');
    await open();
  });

  it('receives a snapshot, and serves the reads of a backup, while its key-value store is opened again', async () => {
    await fill();
    const store = await open();
    const manifests = new Set<string>();
    const moved = [{ entry: 4, position: 8 }];
    const countPages = async (from: DiskStore, generation: number): Promise<number> => {
      let count = 0;
      expect(await from.loadCheckpoint(GROUP, generation, () => count++)).toEqual(AT);
      return count;
    };
    const read = async (): Promise<void> => {
      while (manifests.size < 4) {
        expect(await store.readStragglers(GROUP, moved)).toEqual([Uint8Array.of(1, 2, 3)]);
        expect(await store.listStragglers(GROUP, { entry: 0, position: 0 }, 9)).toEqual(moved);
      }
    };
    const writer = store.beginCheckpoint(GROUP, 1, AT);
    let written = 0;
    const page = () => ({ key: { space: 1, kind: 17, number: written++ }, bytes: Uint8Array.of(1) });
    const receive = async (): Promise<void> => {
      while (manifests.size < 4) {
        // No opening begins during an iteration, so the file stays while it is enlarged.
        await store.loadCheckpoint(GROUP, 0, ({ key }) => {
          if (key.number > 0) return;
          const manifest = filesLike(/^MANIFEST/)[0]!;
          manifests.add(manifest);
          truncateSync(join(level(), manifest), 5 * 1024 * 1024);
        });
        await writer.add([page()]);
        await writer.add(Array.from({ length: 1_100 }, page));
        expect(await countPages(store, 0)).toBe(PAGES);
      }
      await writer.finish();
    };
    await Promise.all([read(), read(), receive()]);
    await close(store);
    expect(await countPages(await open(), 1)).toBe(written);
    expect({ errors, failures }).toEqual({ errors: [], failures: [] });
  });

  it('names what keeps LevelDB from its lock', async () => {
    await fill();
    rmSync(join(level(), 'LOCK'));
    mkdirSync(join(level(), 'LOCK'));
    const opened = await tryOpen();
    expect(!opened.ok && opened.error).toMatch(/cannot be opened: .*LOCK: Is a directory/);
  });

  it('reads a damaged entry when another replica has given it back, and has the file as it was', async () => {
    await fill();
    const journal = join(directory, 'journal');
    const store = await open();
    const payload = Buffer.alloc(400, 22);
    const file = readdirSync(journal)
      .map(name => join(journal, name))
      .find(name => readFileSync(name).includes(payload))!;
    const before = readFileSync(file);
    writeFileSync(file, flip(readFileSync(file), before.indexOf(payload) + 10, before.indexOf(payload) + 12));
    const read = new Promise<readonly Entry[]>(resolve => store.readEntries(GROUP, 21, 24, 1_000_000, resolve));
    await expect.poll(() => store.missingEntries()).toMatchObject([{ group: GROUP, index: 23, term: 2 }]);
    let isDurable = false;
    void append(store, { hardState: { ...HARD_STATE, term: 8 } }).then(() => {
      isDurable = true;
    });
    store.entryOffered(GROUP, { kind: 1, index: 23, term: 2, payload: new Uint8Array(400) });
    store.entryOffered(GROUP, { kind: 1, index: 23, term: 3, payload });
    await append(store, { group: groupId(99), hardState: HARD_STATE });
    await expect.poll(() => store.missingEntries()).toHaveLength(1);
    expect(isDurable).toBe(false);

    store.entryOffered(GROUP, { kind: 1, index: 23, term: 2, payload });
    expect((await read).map(({ index }) => index)).toEqual([21, 22, 23, 24]);
    await expect.poll(() => isDurable).toBe(true);
    // Later records follow in the unused end of the file.
    const end = before.findLastIndex(byte => byte !== 0) + 1;
    expect(readFileSync(file).subarray(0, end).equals(before.subarray(0, end))).toBe(true);
    expect({ errors, failures }).toEqual({ errors: [], failures: [] });
  });

  it('marks a replica that has lost its only copy of data, stops, and has it filled at the next start', async () => {
    await fill();
    const store = await open();
    store.lost(GROUP, 'entry 23 cannot be read back');
    await expect.poll(() => failures).toHaveLength(1);
    expect(failures[0]).toMatch(/entry 23 cannot be read back.*start this node again/);
    await close(store);
    const { found, start: begun } = await start(await open());
    expect(found).toMatchObject({ damaged: true, hardState: HARD_STATE });
    expect(begun.from).toBe('a-leader');
  });

  it('does not ask for help from others where there are none', async () => {
    await fill([nodeId(1)]);
    const store = await open();
    store.lost(GROUP, 'entry 22 cannot be read back');
    await expect.poll(() => failures).toHaveLength(1);
    expect(failures[0]).toContain('no other node has it; start this node again to use the other shards');
    await close(store);
    expect((await start(await open())).found?.damaged).toBe(true);
  });

  it('asks for help where it has joined and does not know whom yet', async () => {
    await fill([]);
    const store = await open();
    store.lost(GROUP, 'entry 22 cannot be read back');
    await expect.poll(() => failures).toHaveLength(1);
    expect(failures[0]).toContain('start this node again');
  });

  it('asks for help where its log has brought others since', async () => {
    await fill([nodeId(1)]);
    const store = await open();
    const change = encodeMembership({ voters: THREE, outgoing: [nodeId(1)], learners: [] });
    const payload = store.allocate(GROUP, change.length);
    payload.set(change);
    await append(store, { entries: [{ kind: EntryKind.configuration, index: 25, term: 2, payload }] });
    store.lost(GROUP, 'entry 22 cannot be read back');
    await expect.poll(() => failures).toHaveLength(1);
    expect(failures[0]).toContain('start this node again');
  });
});
