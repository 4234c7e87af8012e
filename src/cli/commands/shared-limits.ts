import { at } from '../../http-api/paths.ts';
import type { SharedLimit } from '../../http-api/settings.ts';
import { CONNECTION_FLAGS, sendRequest } from '../lib/admin-client.ts';
import { type Command, complain } from '../lib/command.ts';
import { listCommand, onePage } from '../lib/list-command.ts';
import { IN_VHOST, listPath, VHOST_FLAG, vhostIn } from '../lib/vhost-option.ts';

const NAME = { name: 'NAME', count: 'one' } as const;

export const SHARED_LIMIT_COMMANDS: readonly Command[] = [
  listCommand<SharedLimit>({
    name: 'shared-limits list',
    help: 'List limits that queues share, with their use and the queues that wait',
    flags: [VHOST_FLAG],
    columns: [
      { name: 'vhost', value: ({ vhost }) => vhost },
      { name: 'name', value: ({ name }) => name },
      { name: 'perSecond', value: ({ per_second }) => per_second ?? undefined },
      { name: 'atOnce', value: ({ at_once }) => at_once ?? undefined },
      { name: 'running', value: ({ running }) => running },
      { name: 'workers', value: ({ workers }) => workers },
      {
        name: 'waiting',
        value: ({ queues }) => queues.flatMap(({ queue, waiting }) => (waiting ? [queue] : [])).join(' '),
      },
    ],
    order: ['vhost', 'name'],
    pages: (client, { flags }) => onePage(client.api('GET', listPath('warren/shared-limits', flags))),
  }),
  {
    name: 'shared-limits set',
    positionals: [NAME],
    help: 'Limit the messages of several queues together',
    details:
      'Queues use the limit with the argument x-shared-limit, or with a policy:\n' +
      `warren policies set calls-the-bank '^(payments|refunds)$' '{"shared-limit":"bank"}' --apply-to queues --additive`,
    flags: [
      { name: 'per-second', value: 'NUMBER', help: 'messages that the queues deliver per second (default: no limit)' },
      { name: 'at-once', value: 'NUMBER', help: 'messages in flight at a time (default: no limit)' },
      IN_VHOST,
      ...CONNECTION_FLAGS,
    ],
    run: async ({ positionals: [name], flags }) => {
      const given = { per_second: flags.get('per-second'), at_once: flags.get('at-once') };
      if (given.per_second === undefined && given.at_once === undefined)
        return complain('name --per-second, --at-once or both');
      return sendRequest(flags, 'PUT', at('warren/shared-limits/:vhost/:name', vhostIn(flags), name!), given);
    },
  },
  {
    name: 'shared-limits delete',
    positionals: [NAME],
    help: 'Delete a shared limit that no policy and no queue names',
    flags: [IN_VHOST, ...CONNECTION_FLAGS],
    run: ({ positionals: [name], flags }) =>
      sendRequest(flags, 'DELETE', at('warren/shared-limits/:vhost/:name', vhostIn(flags), name!)),
  },
];
