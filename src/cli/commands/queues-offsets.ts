import { at } from '../../http-api/paths.ts';
import type { StoredOffset } from '../../http-api/queues.ts';
import { AdminError } from '../lib/admin-error.ts';
import type { Command } from '../lib/command.ts';
import { listCommand } from '../lib/list-command.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

export const QUEUE_OFFSETS_COMMAND: Command = listCommand<StoredOffset>({
  name: 'queues offsets',
  positionals: [
    { name: 'STREAM', count: 'one' },
    { name: 'NAME', count: 'maybe' },
  ],
  help: 'List the offsets that readers have stored in a stream',
  flags: [IN_VHOST, { name: 'delete', help: 'delete the offset with this NAME, and print it' }],
  columns: [
    { name: 'name', value: ({ name }) => name },
    { name: 'offset', value: ({ offset }) => offset },
  ],
  order: [],
  pages: async function* (client, { positionals: [stream, name], flags }) {
    if (name === undefined && flags.has('delete')) throw new AdminError('--delete needs a NAME');
    const path = at('warren/queues/:vhost/:queue/offsets', vhostIn(flags), stream!);
    const rows = (await client.api('GET', path)).filter(row => row.name === (name ?? row.name));
    if (name !== undefined && rows.length === 0) throw new AdminError(`'${stream}' has no stored offset '${name}'`);
    if (flags.has('delete')) await client.api('DELETE', `${path}/${at(':name', name!)}`);
    yield { rows };
  },
});
