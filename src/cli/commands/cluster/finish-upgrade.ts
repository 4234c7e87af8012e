import { printable } from '../../../lib/printable.ts';
import { CONNECTION_FLAGS, withAdmin } from '../../lib/admin-client.ts';
import { type Command, EXIT_OK, print } from '../../lib/command.ts';

export const FINISH_UPGRADE_COMMAND: Command = {
  name: 'cluster finish-upgrade',
  help: 'Enable the new features when all nodes run the new release',
  details:
    'Until then, each node can go back to the earlier release. The cluster does this by itself one day after the last node was upgraded; warren status shows what it is waiting for. The command prints how much memory each queue needs for its deduplication ids, and whether they fit.',
  flags: CONNECTION_FLAGS,
  run: ({ flags }) =>
    withAdmin(flags, async client => {
      const { id_forecasts: forecasts = [] } = await client.api('POST', 'warren/finish-upgrade');
      for (const text of forecasts) print(`${printable(text)}\n`);
      return EXIT_OK;
    }),
};
