import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { BACKUP_FORMAT } from '../../src/cli/lib/backup-file.ts';
import { FORMATION_FORMAT_MAX } from '../../src/cluster/metadata/formation.ts';
import { METADATA_FORMAT } from '../../src/cluster/metadata/metadata-command-codec.ts';
import { PAYLOAD_FORMAT } from '../../src/queue/commands/entry-codec.ts';
import { QUEUE_CONFIG_VERSION } from '../../src/queue/commands/queue-config-codec.ts';
import { MEMBERSHIP_FORMAT } from '../../src/raft/membership.ts';
import { PROTOCOL_MAX, PROTOCOL_MIN } from '../../src/replication/transport/handshake.ts';
import { Prefix } from '../../src/storage/checkpoints/keyspace.ts';
import { RECORD_MAGIC } from '../../src/storage/journal/record-codec.ts';
import { WITHOUT_STANDBY } from '../harness/nodes/stored-data.ts';

const root = join(import.meta.dirname, '../..');

/** The formats that this build writes. */
const FORMATS: Readonly<Record<string, number>> = {
  '`formation`': FORMATION_FORMAT_MAX,
  'records of the journal': RECORD_MAGIC,
  'keys and values': Math.max(...Object.values(Prefix)),
  'members of a group': MEMBERSHIP_FORMAT,
  'entries of a shard': PAYLOAD_FORMAT,
  'configuration of queues': QUEUE_CONFIG_VERSION,
  'entries of group 0': METADATA_FORMAT,
  'between nodes': PROTOCOL_MAX,
  backups: BACKUP_FORMAT,
};

/** A version that is not released yet has the release `next`. */
describe('the table of formats in docs/develop/data-layout.md', () => {
  const text = readFileSync(join(root, 'docs/develop/data-layout.md'), 'utf8');
  const release = '(\\d+\\.\\d+\\.\\d+|next)';
  const directories = '([0-9a-f]{7,8}|next|none)';
  const row = new RegExp(
    `^\\| ([^|]+?) +\\| [^|]+ \\| (\\w+) +\\| ${release} +\\| ${directories} +\\| [^|]+ \\|$`,
    'gm',
  );
  const rows = [...text.matchAll(row)].map(([, format, version, since, kept]) => ({
    format: format!,
    version: Number(version),
    since: since!,
    kept: kept!,
  }));
  const directoriesOf = (kept: string): string => join(root, `test/fixtures/data-directories/${kept}.tar.gz`);

  it('ends for each format with the version that this build writes', () => {
    const newest = Object.fromEntries(rows.map(({ format, version }) => [format, version]));
    expect(newest).toEqual(FORMATS);
  });

  it('names for each version the data directories that hold it', () => {
    // No directories are kept of a cluster that was recovered.
    const released = rows.filter(({ since, kept }) => since !== 'next' && kept !== 'none');
    expect(released.filter(({ kept }) => !existsSync(directoriesOf(kept)))).toEqual([]);
    // The founders of a cluster, a node that has joined, and a standby.
    const found = new Set(
      [...new Set(released.map(({ kept }) => kept))].flatMap(kept =>
        ['warren-0', 'warren-1', ...(WITHOUT_STANDBY.includes(kept) ? [] : ['warren-3'])].map(
          node => execFileSync('tar', ['-xzOf', directoriesOf(kept), `${node}/formation`])[0],
        ),
      ),
    );
    expect([...found].sort()).toEqual(
      released.filter(({ format }) => format === '`formation`').map(({ version }) => version),
    );
  });

  it('begins with the protocol that the first release speaks', () => {
    expect(PROTOCOL_MIN).toBe(1);
  });
});
