import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MetadataMachine } from '../../../src/cluster/metadata/metadata-machine.ts';
import { METADATA_GROUP } from '../../../src/lib/ids.ts';
import { PageKind } from '../../../src/queue/pages/checkpoint-pages.ts';
import type { Page } from '../../../src/raft/checkpoint.ts';
import { CheckpointStore } from '../../../src/storage/checkpoints/checkpoint-store.ts';
import { LevelStore } from '../../../src/storage/checkpoints/level-store.ts';
import { directoryFiles } from '../../../src/storage/journal/disk-journal.ts';
import { readGroups } from '../../../src/storage/journal/journal-recovery.ts';
import { pagesOf } from '../../harness/broker/metadata.ts';
import { WITHOUT_JOB_QUEUES } from '../../harness/nodes/stored-job-queues.ts';
import { dump, restoreMachine } from '../../harness/queue/shard-driver.ts';
import { loadWhole } from '../../harness/storage/whole-checkpoint.ts';

const DIRECTORIES = join(import.meta.dirname, '../../fixtures/data-directories');
const RELEASES = readdirSync(DIRECTORIES).flatMap(name => /^(.+)\.tar\.gz$/.exec(name)?.[1] ?? []);
const NODES = ['warren-0', 'warren-1', 'warren-2'];

const byKey = (pages: readonly Page[]): Record<string, string> =>
  Object.fromEntries(
    pages.map(({ key, bytes }) => [`${key.space}/${key.kind}/${key.number}`, Buffer.from(bytes!).toString('hex')]),
  );

/** The newest format of a queue's configuration in the directories of each release. */
const QUEUE_FORMATS: Readonly<Record<string, number>> = {
  '1fc5467': 1,
  b3a855b: 3,
  '1a5788c': 7,
  '02b694d9': 7,
  '59e303f2': 9,
  '40a97abc': 13,
  '9d97a566': 14,
  c9ecb694: 14,
  a874415b: 15,
  '160a5841': 15,
  '0d7a8f7f': 15,
  cd36649d: 15,
  '50b938d4': 15,
  '91e651fe': 15,
  '2de87e2a': 15,
  '24e46e94': 15,
  '77a40392': 15,
  '28557f02': 15,
  '3b74e6e0': 15,
  '76a15320': 15,
  '0a90fe05': 15,
  '8865f1ee': 17,
  '8fb7baea': 17,
  '69e87853': 18,
};
/** The format follows the queue's id. */
const formatOf = ({ key, bytes }: Page): number => (key.kind === PageKind.queue ? bytes![6]! : 0);

/** A node that goes back to the earlier release reads what this build has written meanwhile. */
describe.each(RELEASES)('the checkpoints of %s', release => {
  let directory: string;
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'warren-pages-'));
    execFileSync('tar', ['-C', directory, '-xzf', join(DIRECTORIES, `${release}.tar.gz`)]);
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  it.each(NODES)('of %s are restored, and would be written again byte by byte', async node => {
    const unexpected = (reason: string): never => {
      throw new Error(reason);
    };
    const store = await LevelStore.open(
      { directory: join(directory, node, 'level'), writeBufferBytes: 1 << 20, cacheBytes: 1 << 20 },
      { failed: unexpected, unreadable: unexpected, room: async () => {} },
    );
    const checkpoints = new CheckpointStore(store);
    const groups = readGroups(directoryFiles(join(directory, node, 'journal')))!;
    expect(groups.length).toBeGreaterThan(1);
    let queueFormat = 0;
    const bundled = new Set<number>();
    for (const { group, base, damaged } of groups) {
      expect(damaged).toBe(false);
      const found = await loadWhole(checkpoints, group, base.generation);
      if (typeof found === 'string') throw new Error(`the checkpoint of group ${group}: ${found}`);
      const { at, pages } = found;
      const again =
        group === METADATA_GROUP
          ? pagesOf(new MetadataMachine({ pages, at: at.index }), 'all')
          : dump(restoreMachine(pages, at), at.index);
      expect(byKey(again)).toEqual(byKey(pages));
      if (group !== METADATA_GROUP) queueFormat = Math.max(queueFormat, ...pages.map(formatOf));
      for (const { key } of pages)
        if (group !== METADATA_GROUP && key.kind === PageKind.bundles) bundled.add(key.space);
    }
    expect(queueFormat).toBe(QUEUE_FORMATS[release]);
    expect(bundled.size).toBe(WITHOUT_JOB_QUEUES.includes(release) ? 0 : 2);
    await store.close();
  });
});
