import { CONNECTION_FLAGS, sendRequest } from '../../lib/admin-client.ts';
import type { Command } from '../../lib/command.ts';

export const FINISH_UPGRADE_COMMAND: Command = {
  name: 'cluster finish-upgrade',
  help: 'Enable the new features when all nodes run the new release',
  details:
    'Until then, each node can go back to the earlier release. The cluster does this by itself one day after the last node was upgraded; warren status shows what it is waiting for.',
  flags: CONNECTION_FLAGS,
  run: ({ flags }) => sendRequest(flags, 'POST', 'warren/finish-upgrade'),
};
