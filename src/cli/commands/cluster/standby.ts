import { durationText } from '../../../broker/operators/problem.ts';
import type { Standby } from '../../../http-api/cluster.ts';
import type { AdminClient } from '../../lib/admin-client.ts';
import { AdminError } from '../../lib/admin-error.ts';
import { listCommand } from '../../lib/list-command.ts';
import type { Column } from '../../lib/table.ts';

export const STANDBY_COLUMNS: readonly Column<Standby>[] = [
  { name: 'name', value: ({ name }) => name },
  { name: 'state', value: ({ state }) => state },
  { name: 'hasEverythingUntil', value: ({ has_everything_until: until }) => until ?? undefined },
  { name: 'behindMs', value: ({ behind_ms: behind }) => ({ json: String(behind), shown: secondsText(behind) }) },
  { name: 'delayMs', value: ({ delay_ms: delay }) => delay, isDetail: true },
  { name: 'address', value: ({ address }) => address },
  { name: 'canReturnTo', value: ({ can_return_to: since }) => since ?? undefined },
];

const secondsText = (ms: number): string => (ms < 60_000 ? `${(ms / 1_000).toFixed(1)} s` : durationText(ms));

export const listedStandbys = (client: AdminClient): Promise<readonly Standby[]> =>
  client.api('GET', 'warren/standbys');

/** Returns an empty list if the user may not see them, or if the node is outside a cluster. */
export async function knownStandbys(client: AdminClient): Promise<readonly Standby[]> {
  try {
    return await listedStandbys(client);
  } catch (error) {
    if (!(error instanceof AdminError)) throw error;
    return [];
  }
}

export const STANDBY_COMMAND = listCommand({
  name: 'cluster standby',
  help: 'List the standbys in other sites, and how far they are behind',
  details: 'Ask a node of the cluster, not the standby.',
  columns: STANDBY_COLUMNS,
  order: ['name'],
  async *pages(client) {
    yield { rows: await listedStandbys(client) };
  },
});
