import type { SettingsSource } from '../shard/settings-updates.ts';
import type { MetadataMachine } from './metadata-machine.ts';

/** Returns the settings of queues from group 0, for the leaders of their homes. */
export const settingsSource = (machine: () => Pick<MetadataMachine, 'topology' | 'settings'>): SettingsSource => ({
  get version() {
    return machine().settings.version;
  },
  newerThan: (revision, id) => {
    const { topology, settings } = machine();
    const queue = topology.queueById(id);
    return queue && settings.revisionOf(queue) > revision ? settings.of(queue) : undefined;
  },
  ofDeleted: config => machine().settings.ofDeleted(config),
});
