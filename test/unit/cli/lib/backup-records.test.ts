import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { writeBackup } from '../../../../src/cli/lib/backup-file.ts';
import { checkReplaceable, type Source, saveAll } from '../../../../src/cli/lib/backup-records.ts';

const EMPTY: Source = {
  origin: { clusterId: 'lost', isOfDirectory: false },
  locations: async () => [],
  definitions: () => [{ json: Buffer.from('{}') }],
  async *read() {},
  async *deadLetters() {},
};

it('lets a backup replace only one of its own cluster, or a file that is no backup', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'warren-backup-'));
  const path = join(directory.path, 'nightly.backup');
  await expect(checkReplaceable(path, 'new')).resolves.toBeUndefined();
  writeFileSync(path, '');
  await expect(checkReplaceable(path, 'new')).resolves.toBeUndefined();

  await writeBackup(path, add => saveAll(EMPTY, add, () => {}));
  await expect(checkReplaceable(path, 'lost')).resolves.toBeUndefined();
  await expect(checkReplaceable(path, 'new')).rejects.toThrow('is a backup of another cluster (lost)');

  writeFileSync(path, 'Warren backup 99\n');
  await expect(checkReplaceable(path, 'lost')).rejects.toThrow('is a backup of an unknown cluster');
});
