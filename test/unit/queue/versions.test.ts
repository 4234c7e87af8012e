import { describe, expect, it } from 'vitest';
import { ByteWriter } from '../../../src/lib/bytes.ts';
import { incarnation, nodeId } from '../../../src/lib/ids.ts';
import { NEWEST_VERSION, VERSIONS } from '../../../src/lib/versions.ts';
import { writeCommand } from '../../../src/queue/commands/command-table.ts';
import { checkBatch, writeBatch } from '../../../src/queue/commands/entry-codec.ts';
import { ShardMachine } from '../../../src/queue/shard-machine.ts';
import { ALICE, encodeCommands, outcomes, ShardDriver } from '../../harness/queue/shard-driver.ts';

/** A shard whose log begins now. */
function newShard(): ShardDriver {
  const driver = new ShardDriver();
  driver.machine = new ShardMachine();
  return driver;
}

describe('the version of a shard', () => {
  it('is the first one when its log begins, whatever the build could do', () => {
    expect(newShard().machine.version).toBe(VERSIONS.first);
  });

  it('is raised by its leader, and never lowered', () => {
    const driver = newShard();
    driver.lead(out => writeCommand(out, { kind: 'set-version', version: NEWEST_VERSION }));
    expect(driver.machine.version).toBe(NEWEST_VERSION);
    driver.lead(out => writeCommand(out, { kind: 'set-version', version: VERSIONS.first }));
    expect(driver.machine.version).toBe(NEWEST_VERSION);
  });

  it('is raised by a node that counts on it, before the commands behind are executed', () => {
    const driver = newShard();
    const effects = driver.run(ALICE, out => writeCommand(out, { kind: 'require-version', version: NEWEST_VERSION }));
    expect(outcomes(effects)).toEqual([]);
    expect(driver.machine.version).toBe(NEWEST_VERSION);
  });

  it('is part of the state', () => {
    const driver = newShard();
    driver.lead(out => writeCommand(out, { kind: 'set-version', version: NEWEST_VERSION }));
    driver.restore();
    expect(driver.machine.version).toBe(NEWEST_VERSION);
  });

  it('is never one that this build does not know: the entry is not applied, and the sentence says what to run', () => {
    const driver = newShard();
    expect(() => driver.lead(out => writeCommand(out, { kind: 'set-version', version: NEWEST_VERSION + 1 }))).toThrow(
      `the cluster uses version ${NEWEST_VERSION + 1}, this release knows ${NEWEST_VERSION}: run a later one`,
    );
    expect(driver.machine.version).toBe(VERSIONS.first);
  });

  it('is no later than the leader knows when a node asks for it: nothing of that becomes part of the log', () => {
    const out = new ByteWriter();
    const header = { node: nodeId(1), incarnation: incarnation(1), firstSequence: 1, seenThrough: 0, topologyIndex: 1 };
    const commands = encodeCommands([
      one => writeCommand(one, { kind: 'require-version', version: NEWEST_VERSION + 1 }),
    ]);
    writeBatch(out, { ...header, commandCount: 1 }, commands);
    expect(checkBatch(out.finish())).toEqual({ ok: false, error: 'bad-command' });
  });
});
