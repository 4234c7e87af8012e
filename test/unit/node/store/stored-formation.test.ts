import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { encodeFormation, FORMATION_FORMAT_MAX, formCluster } from '../../../../src/cluster/metadata/formation.ts';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { NEWEST_VERSION } from '../../../../src/lib/versions.ts';
import { type Config, parseConfig } from '../../../../src/node/config/config.ts';
import { ProcessMemory } from '../../../../src/node/health/process-memory.ts';
import { createLogger } from '../../../../src/node/log/logging.ts';
import { RunningNode } from '../../../../src/node/node.ts';
import { readStoredFormation } from '../../../../src/node/store/stored-formation.ts';
import { writeOwner } from '../../../../src/storage/files/journal-owner.ts';

const founder = { name: 'warren-0', directoryId: 'ab'.repeat(16), address: '127.0.0.1:1', newestVersion: 1 };
const formation = formCluster('warren', [founder]);

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'warren-formation-'));
  mkdirSync(join(directory, 'journal'));
  // A later build's journal, which would look empty to this one.
  writeFileSync(join(directory, 'journal/000000000001.segment'), 'records of another kind');
  writeFileSync(join(directory, 'directory-id'), founder.directoryId);
});
afterEach(() => rmSync(directory, { recursive: true }));

/** Every file with its content and its time. */
const everything = (): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .sort()
    .map(name => {
      const file = join(directory, name);
      const { mtimeMs } = statSync(file);
      const isFile = statSync(file).isFile();
      return `${name} ${mtimeMs} ${isFile ? createHash('sha256').update(readFileSync(file)).digest('hex') : ''}`;
    });

/** The sentence with which a node on this directory ends. Nothing there may have changed. */
async function refusal(bytes: Uint8Array, options: Partial<Config> = {}): Promise<string> {
  writeFileSync(join(directory, 'formation'), bytes);
  const before = everything();
  const parsed = parseConfig({ dataDir: directory, log: { level: 'error' } }, {});
  if (!parsed.ok) throw new Error(parsed.error);
  const config = { ...parsed.value, ...options };
  const started = await RunningNode.start(config, {
    clock: new SystemClock(),
    logger: createLogger(config),
    memoryGauge: new ProcessMemory(0),
    fatal: () => {},
  });
  if (started.ok) throw new Error('the node has started');
  expect(everything()).toEqual(before);
  return started.error.replace(directory, 'DIR');
}

describe('a node leaves a data directory as it is and names the reason', () => {
  it('when a later release has written it', async () => {
    const later = encodeFormation(formation);
    later[0] = FORMATION_FORMAT_MAX + 1;
    expect(await refusal(later)).toBe(
      `the data directory DIR needs a later release: its "formation" has format ${FORMATION_FORMAT_MAX + 1}, ` +
        `this release knows ${FORMATION_FORMAT_MAX}; run that release`,
    );
    expect(await refusal(encodeFormation({ ...formation, version: NEWEST_VERSION + 3 }))).toBe(
      `the data directory DIR needs a later release: the cluster uses version ${NEWEST_VERSION + 3}, ` +
        `this release knows ${NEWEST_VERSION}; run that release`,
    );
  });

  it('when it belongs to another node, or is not whole', async () => {
    const bytes = encodeFormation(formation);
    expect(await refusal(bytes, { nodeName: 'warren-1' })).toBe(
      "the data directory DIR belongs to node warren-0, not to warren-1; set dataDir to this node's own directory",
    );
    const damaged =
      'the data directory DIR has a damaged file "formation"; nodes that formed the cluster together have the same: copy it from one of them';
    expect(await refusal(new Uint8Array(0))).toBe(damaged);
    expect(await refusal(bytes.subarray(0, 20))).toBe(damaged);
    writeFileSync(join(directory, 'directory-id'), 'cd'.repeat(16));
    expect(await refusal(bytes)).toBe(
      'the data directory DIR is not complete: its id is not among the members of its cluster',
    );
  });
});

it('no turned bit makes a node another member, or changes how many there are', () => {
  const founders = ['warren-0', 'warren-1', 'warren-2'].map((name, i) => ({
    ...founder,
    name,
    directoryId: `${i}`.repeat(32),
  }));
  const three = formCluster('warren', founders);
  writeFileSync(join(directory, 'directory-id'), founders[1]!.directoryId);
  const parsed = parseConfig({ dataDir: directory, nodeName: 'warren-1' }, {});
  if (!parsed.ok) throw new Error(parsed.error);
  const config = { ...parsed.value, peers: founders };
  const whole = encodeFormation(three);
  for (let bit = 0; bit < whole.length * 8; bit++) {
    const bytes = whole.slice();
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    writeFileSync(join(directory, 'formation'), bytes);
    const stored = readStoredFormation(config);
    if (stored.ok)
      expect(
        stored.value.formation?.members.map(({ id }) => id),
        `bit ${bit}`,
      ).toEqual([1, 2, 3]);
  }
});

describe('a data directory with the files of several nodes', () => {
  const read = () => {
    const parsed = parseConfig({ dataDir: directory, nodeName: 'warren-0' }, {});
    if (!parsed.ok) throw new Error(parsed.error);
    return readStoredFormation(parsed.value);
  };
  const own = (id: string): void => writeOwner(join(directory, 'journal'), { id, state: 'stopped', isNew: true });

  it('gets its id from the formation if only that file is missing', () => {
    writeFileSync(join(directory, 'formation'), encodeFormation(formation));
    rmSync(join(directory, 'directory-id'));
    const { directoryId } = founder;
    expect(read()).toMatchObject({ ok: true, value: { directoryId } });
    own(directoryId);
    for (const damaged of ['', 'cd'.repeat(16)]) {
      writeFileSync(join(directory, 'directory-id'), damaged);
      expect(read()).toMatchObject({ ok: true, value: { directoryId } });
    }
  });

  it('is refused with the journal of another one', () => {
    writeFileSync(join(directory, 'formation'), encodeFormation(formation));
    own('cd'.repeat(16));
    expect(read()).toMatchObject({ ok: false, error: expect.stringContaining('contains the journal of another node') });
  });
});
