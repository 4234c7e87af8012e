import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { decodeFormation } from '../../../../src/cluster/metadata/formation.ts';
import { succeeded } from '../../../../src/lib/result.ts';
import { type Config, parseConfig } from '../../../../src/node/config/config.ts';
import { createLogger } from '../../../../src/node/log/logging.ts';
import { promoteDataDirectory } from '../../../../src/node/store/failover.ts';
import { type DiskRecovery, recoverCluster, workOnDisk } from '../../../../src/node/store/recover.ts';
import { readStoppedCluster } from '../../../../src/node/store/stopped-cluster.ts';
import { DIRECTORIES } from '../../../harness/nodes/stored-data.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'warren-recover-'));
  execFileSync('tar', ['-xzf', join(DIRECTORIES, '59e303f2.tar.gz'), '-C', directory]);
});
afterEach(() => rmSync(directory, { recursive: true }));

const configOf = (node: string): Config => {
  const parsed = parseConfig({ nodeName: node, dataDir: join(directory, node), log: { level: 'error' } }, {});
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
};

async function recover(node: string, isForReal = false): Promise<DiskRecovery> {
  const config = configOf(node);
  const recovered = await recoverCluster(config, { isForReal }, createLogger(config));
  if (!recovered.ok) throw new Error(recovered.error);
  return recovered.value;
}

/** Every file with its content and its time. */
const everything = (): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .sort()
    .map(name => {
      const file = join(directory, name);
      const found = statSync(file);
      const hash = found.isFile() ? createHash('sha256').update(readFileSync(file)).digest('hex') : '';
      return `${name} ${found.mtimeMs} ${hash}`;
    });

describe('a damaged key-value store', () => {
  const level = (): string => join(directory, 'warren-2/level');
  const damage = (): void => {
    const table = join(level(), '000005.ldb');
    writeFileSync(table, readFileSync(table).subarray(0, -8));
    writeFileSync(join(level(), 'unreadable'), 'Corruption');
  };

  it('gives a backup all that can be read, and stays as it is', async () => {
    const read = () =>
      readStoppedCluster({ ...configOf('warren-2'), untilMs: undefined }, async cluster => ({
        rows: cluster.topology.queues().map(await cluster.queueRows()),
        ...cluster.damage,
      }));
    const intact = await read();
    expect(intact).toMatchObject({ value: { absentShards: 0 } });
    damage();
    const before = everything();
    expect(await read()).toEqual(intact);
    expect(everything()).toEqual(before);
  });

  it('makes a failover name the recovery', async () => {
    damage();
    const config = configOf('warren-2');
    const found = await promoteDataDirectory(config, { isForReal: false, asCopy: false }, createLogger(config));
    expect(found).toMatchObject({ error: expect.stringMatching(/Corruption.*warren cluster recover/) });
  });

  it('does not replace an older one in a recovery', async () => {
    mkdirSync(`${level()}.damaged`);
    writeFileSync(`${level()}.damaged/older`, 'the only copy');
    rmSync(join(level(), 'CURRENT'));
    const logger = { info() {}, warn() {}, error() {} };
    await workOnDisk(configOf('warren-2'), { isForReal: true, mendsTables: true }, logger, async () => succeeded({}));
    expect(readdirSync(`${level()}.damaged`)).toEqual(['older']);
    expect(readdirSync(`${level()}.damaged.2`)).toContain('000005.ldb');
  });

  it('is named if a start has set it aside', async () => {
    renameSync(level(), `${level()}.damaged`);
    mkdirSync(level());
    const errors: string[] = [];
    const logger = { info() {}, warn() {}, error: (_: object, text: string) => void errors.push(text) };
    await workOnDisk(configOf('warren-2'), { isForReal: false }, logger, async () => succeeded({}));
    expect(errors).toEqual([expect.stringContaining(`${level()}.damaged is not read`)]);
  });
});

describe('warren cluster recover', () => {
  it('tells the last entry of each shard, and changes no byte', async () => {
    const before = everything();
    const found = await recover('warren-1');
    expect(everything()).toEqual(before);
    expect(found.lastEntries.map(({ group }) => group)).toEqual([0, 1, 2, 3, 4, 5, 6]);
    expect(found.othersRunning).toEqual(['warren-0', 'warren-2']);
    for (const { group, term, index, timeMs } of found.lastEntries) {
      expect(term).toBeGreaterThan(0);
      expect(index).toBeGreaterThan(0);
      if (group > 0) expect(timeMs).toBeLessThanOrEqual(found.lastWriteMs + 1);
    }
    expect(new Date(found.lastWriteMs).getUTCFullYear()).toBeGreaterThan(2020);
    expect(await recover('warren-1')).toEqual(found);
  });

  it('writes down which cluster it continues, however often it is repeated', async () => {
    const { clusterId } = await recover('warren-1', true);
    const again = await recover('warren-1', true);
    const formation = decodeFormation(readFileSync(join(directory, 'warren-1/formation')))!;
    expect(formation.recoveries!.map(({ of }) => of)).toEqual([clusterId, again.clusterId]);
  });
});
