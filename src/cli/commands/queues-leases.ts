import { at } from '../../http-api/paths.ts';
import type { LeaseRow } from '../../http-api/queues.ts';
import { AdminError } from '../lib/admin-error.ts';
import type { Command } from '../lib/command.ts';
import { listCommand } from '../lib/list-command.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

export const QUEUE_LEASES_COMMAND: Command = listCommand<LeaseRow>({
  name: 'queues leases',
  positionals: [
    { name: 'QUEUE', count: 'one' },
    { name: 'LEASE', count: 'maybe' },
  ],
  help: 'List the running jobs that workers have kept after the loss of a connection',
  details:
    'The jobs return to the queue after "leftSeconds", unless their worker renews its lease. "jobs" has the ids of the first jobs; name a LEASE to see up to 200.',
  flags: [IN_VHOST, { name: 'release', help: 'first release LEASE: its jobs return within 5 s, without a failure' }],
  columns: [
    { name: 'lease', value: ({ lease }) => `${lease}` },
    { name: 'worker', value: ({ worker }) => worker },
    { name: 'state', value: ({ released }) => (released ? 'released' : 'held') },
    { name: 'leftSeconds', value: ({ left_ms: ms }) => Math.ceil(ms / 1_000) },
    { name: 'messages', value: ({ messages }) => messages },
    { name: 'jobs', value: ({ job_ids: ids }) => ids.join(', ') },
  ],
  order: ['worker'],
  pages: async function* (client, { positionals: [name, lease], flags }) {
    const path = at('warren/queues/:vhost/:queue/leases', vhostIn(flags), name!);
    const list = () => client.api('GET', `${path}?${new URLSearchParams(lease === undefined ? {} : { lease })}`);
    if (flags.has('release')) {
      if (lease === undefined) throw new AdminError('--release needs a LEASE from the list');
      if ((await list()).length === 0) throw new AdminError(`queue '${name}' has no lease ${lease}`);
      await client.api('DELETE', `${path}/${at(':lease', lease)}`);
    }
    const rows = await list();
    const total = rows[0]?.total ?? 0;
    yield total > rows.length ? { rows, remark: `only ${rows.length} of ${total} leases are listed` } : { rows };
  },
});
