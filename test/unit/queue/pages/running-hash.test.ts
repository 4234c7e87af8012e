import { describe, expect, it } from 'vitest';
import { writeCommand, writeContinue } from '../../../../src/queue/commands/command-table.ts';
import { HASH_SAMPLE_ENTRIES } from '../../../../src/queue/commands/limits.ts';
import { ALICE, declare, enqueue, ShardDriver } from '../../../harness/queue/shard-driver.ts';

function driverPastMark(body: string): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(), enqueue(body));
  while (!driver.machine.latestHashSample) driver.lead(writeContinue);
  return driver;
}

describe('the running hash', () => {
  it('is marked at regular distances', () => {
    expect(driverPastMark('a').machine.latestHashSample?.index).toBe(HASH_SAMPLE_ENTRIES);
  });

  it('of the leader agrees with that of a replica that did the same', () => {
    const mark = driverPastMark('a').machine.latestHashSample!;
    expect(
      driverPastMark('a').lead(out => writeCommand(out, { kind: 'check', index: mark.index, hash: mark.hash }))
        .divergence,
    ).toBeUndefined();
  });

  it('that differs is reported as divergence', () => {
    const driver = driverPastMark('a');
    const { index, hash } = driver.machine.latestHashSample!;
    const { divergence } = driver.lead(out => writeCommand(out, { kind: 'check', index, hash: hash ^ 1 }));
    expect(divergence).toEqual({ index, leaderHash: (hash ^ 1) >>> 0, ownHash: hash });
  });

  it('for an index that is no longer remembered says nothing', () => {
    const driver = driverPastMark('a');
    expect(driver.lead(out => writeCommand(out, { kind: 'check', index: 3, hash: 4 })).divergence).toBeUndefined();
  });
});
