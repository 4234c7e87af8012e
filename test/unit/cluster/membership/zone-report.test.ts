import { expect, it } from 'vitest';
import { ZoneReport } from '../../../../src/cluster/membership/zone-report.ts';
import { decodePayload, METADATA_FORMAT } from '../../../../src/cluster/metadata/metadata-command-codec.ts';
import { nodeId } from '../../../../src/lib/ids.ts';
import { NEWEST_VERSION } from '../../../../src/lib/versions.ts';
import { formedCluster } from '../../../harness/broker/metadata.ts';

/** Returns the number of requests of a node that was started in this zone, whether or not group 0 received them. */
function sentBy(log: ReturnType<typeof formedCluster>, zone: string, isHeard = true): number {
  let sent = 0;
  const send = (request: Uint8Array): boolean => {
    sent++;
    if (isHeard) log.apply(...decodePayload(Uint8Array.of(METADATA_FORMAT, ...request)));
    return true;
  };
  const report = new ZoneReport({ self: nodeId(2), zone }, { machine: () => log.machine, send });
  for (let nowMs = 0; nowMs < 10_000; nowMs += 500) report.tick(nowMs);
  return sent;
}

it('tells the zone of each start until group 0 knows it', () => {
  const log = formedCluster(3, NEWEST_VERSION);
  const known = () => log.machine.members.get(nodeId(2))?.zone;
  expect(sentBy(log, 'a', false)).toBe(10);
  expect([sentBy(log, 'a'), known()]).toEqual([1, 'a']);
  expect(sentBy(log, 'a')).toBe(0);
  expect([sentBy(log, 'b/1'), known()]).toEqual([1, 'b/1']);
  expect([sentBy(log, ''), known()]).toEqual([1, '']);
});
