import type { LeftLetters } from '../../http-api/messages.ts';
import { at } from '../../http-api/paths.ts';
import { CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { type Command, complain, EXIT_OK, print } from '../lib/command.ts';
import { COUNT_ONLY, printDryRun } from '../lib/deletion.ts';
import { JSON_FLAG, listCommand } from '../lib/list-command.ts';
import { IN_VHOST, listPath, VHOST_FLAG, vhostIn } from '../lib/vhost-option.ts';

export const DEAD_LETTER_COMMANDS: readonly Command[] = [
  listCommand<LeftLetters>({
    name: 'dead-letters list',
    help: 'List deleted queues whose dead letters cannot be sent',
    details: '"since" is the time at which the first of them left its queue. To delete them: warren dead-letters drop.',
    flags: [VHOST_FLAG],
    columns: [
      { name: 'vhost', value: ({ vhost }) => vhost },
      { name: 'queue', value: ({ name }) => name },
      { name: 'messages', value: ({ messages }) => messages },
      { name: 'exchange', value: ({ exchange }) => exchange },
      { name: 'since', value: ({ since }) => new Date(since).toISOString() },
      { name: 'reason', value: ({ reason }) => reason },
    ],
    order: ['vhost', 'queue', 'since'],
    pages: async function* (client, { flags }) {
      const path = listPath('warren/dead-letters', flags);
      const { queues, complete } = await client.api('GET', path);
      yield { rows: queues, ...(!complete && { remark: `only ${queues.length} queues are listed: there are more` }) };
    },
  }),
  {
    name: 'dead-letters drop',
    positionals: [{ name: 'QUEUE', count: 'many' }],
    flags: [
      IN_VHOST,
      { name: 'all', help: 'delete the dead letters of all deleted queues in the virtual host' },
      COUNT_ONLY,
      JSON_FLAG,
      ...CONNECTION_FLAGS,
    ],
    help: 'Delete the dead letters of deleted queues that cannot be sent',
    run: ({ positionals: queues, flags }) => {
      const isAll = flags.has('all');
      if (isAll === queues.length > 0) return Promise.resolve(complain('name deleted queues, or use --all'));
      return withAdmin(flags, async client => {
        if (flags.has('dry-run')) {
          const left = await client.api('GET', at('warren/dead-letters/:vhost', vhostIn(flags)));
          if (!left.complete) return complain('the virtual host has too many deleted queues for a dry run');
          const named = left.queues.filter(({ name }) => isAll || queues.includes(name));
          return printDryRun(
            flags,
            named.reduce((sum, { messages }) => sum + messages, 0),
          );
        }
        const path = `${at('warren/dead-letters/:vhost', vhostIn(flags))}${isAll ? '?all=true' : ''}` as const;
        const { dropped } = await client.api('DELETE', path, isAll ? {} : { queues });
        const text = `dropped ${dropped} ${dropped === 1 ? 'dead letter' : 'dead letters'}`;
        print(flags.has('json') ? `{"messages":${dropped}}\n` : `${text}\n`);
        return EXIT_OK;
      });
    },
  },
];
