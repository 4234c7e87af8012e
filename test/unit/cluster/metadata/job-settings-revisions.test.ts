import { expect, it } from 'vitest';
import { changeParameter, declareQueue } from '../../../../src/cluster/metadata/metadata-commands.ts';
import { settingsSource } from '../../../../src/cluster/metadata/settings-source.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { ID_WINDOW_IDS_MAX } from '../../../../src/queue/commands/limits.ts';
import { formedCluster, int, queueNamed, restoredFrom, table, text } from '../../../harness/broker/metadata.ts';

const NAMES = ['a', 'a.failed', 'b', 'plain'];

function clusterOf(version: number) {
  const log = formedCluster(3, version);
  const plain = table({
    'x-track': text('1h'),
    'x-message-deduplication': { type: 'boolean', value: true },
    'x-cache-ttl': int(1_000),
  });
  for (const name of NAMES) {
    const queue = queueNamed(name, { durable: true, ...(name === 'plain' && { arguments: plain }) });
    log.run(declareQueue({ ...queue, preferredShard: undefined }));
  }
  const key = (name: string) => ({ vhost: '/', component: 'job-settings', name });
  const set = (name: string, value = '{}') => log.run(changeParameter({ kind: 'set-parameter', ...key(name), value }));
  const clear = (name: string) => log.run(changeParameter({ kind: 'clear-parameter', ...key(name) }));
  const record = (name: string) => log.machine.topology.queue('/', name)!;
  const configOf = (name: string, machine = log.machine) => machine.settings.of(record(name));
  /** The queues whose shards store their settings again after a change. */
  const storedAfter = (change: () => void): string[] => {
    const before = NAMES.map(name => configOf(name).revision ?? 0);
    change();
    const restored = restoredFrom(log.machine);
    expect(NAMES.map(name => configOf(name, restored))).toEqual(NAMES.map(name => configOf(name)));
    return NAMES.filter((name, i) => settingsSource(() => log.machine).newerThan(before[i]!, record(name).id));
  };
  set('b');
  return { log, set, clear, configOf, storedAfter };
}

it('stores the settings of a job queue without those of the others', () => {
  const { set, clear, storedAfter } = clusterOf(VERSIONS.v2_0_0);
  expect(storedAfter(() => set('a'))).toEqual(['a', 'a.failed']);
  expect(storedAfter(() => set('a', '{"track":"7D"}'))).toEqual(['a', 'a.failed']);
  expect(storedAfter(() => clear('a'))).toEqual(NAMES);
  expect(storedAfter(() => set('a'))).toEqual(['a', 'a.failed']);
});

it('counts and limits as release 1.1.0 does, until the upgrade is finished', () => {
  const { log, set, configOf, storedAfter } = clusterOf(VERSIONS.v1_1_0);
  const counts = () =>
    ['b', 'plain'].map(name => configOf(name)).flatMap(one => [one.track!.idsMax, one.deduplication!.window!.idsMax]);
  expect(storedAfter(() => set('a'))).toEqual(NAMES);
  expect(counts()).toEqual([100_000, 100_000, 1_000_000, 100_000]);
  expect(storedAfter(() => log.run({ kind: 'raise-version', version: VERSIONS.v2_0_0 }))).toEqual(NAMES);
  expect(counts()).toEqual(Array(4).fill(ID_WINDOW_IDS_MAX));
});
