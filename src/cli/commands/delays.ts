import type { DelayedMessage } from '../../http-api/messages.ts';
import { at } from '../../http-api/paths.ts';
import { CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { type Command, complain, EXIT_OK, print } from '../lib/command.ts';
import { printDryRun } from '../lib/deletion.ts';
import { JSON_FLAG, listCommand } from '../lib/list-command.ts';
import { numbered } from '../lib/task-end.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

const pathOf = (flags: ReadonlyMap<string, string>, exchange: string) =>
  at('warren/delays/:vhost/:exchange', vhostIn(flags), exchange);

export const DELAY_COMMANDS: readonly Command[] = [
  listCommand<DelayedMessage>({
    name: 'delays list',
    positionals: [{ name: 'EXCHANGE', count: 'one' }],
    help: 'List the delayed messages of an x-delayed-message exchange',
    flags: [IN_VHOST],
    columns: [
      { name: 'id', value: ({ id }) => id },
      { name: 'due', value: message => new Date(message.due_at).toISOString() },
      { name: 'routingKey', value: message => message.routing_key },
      { name: 'messageId', value: message => message.message_id },
      { name: 'bytes', value: message => message.payload_bytes },
      { name: 'job', value: message => message.job_name, isDetail: 'some' },
    ],
    order: ['due', 'id'],
    pages: async function* (client, { positionals, flags }) {
      const path = pathOf(flags, positionals[0]!);
      let next: string | undefined = '';
      while (next !== undefined) {
        const query: string = next === '' ? '' : `after=${encodeURIComponent(next)}`;
        const page = await client.api('GET', `${path}?${query}`);
        yield { rows: page.messages, silentNodes: page.silent_nodes };
        next = page.next;
      }
    },
  }),
  {
    name: 'delays cancel',
    positionals: [
      { name: 'EXCHANGE', count: 'one' },
      { name: 'ID', count: 'many' },
    ],
    flags: [
      IN_VHOST,
      { name: 'all', help: 'cancel all delayed messages of the exchange' },
      { name: 'dry-run', help: 'with --all: only count the messages' },
      JSON_FLAG,
      ...CONNECTION_FLAGS,
    ],
    help: 'Cancel delayed messages; warren delays list shows their ids',
    run: ({ positionals: [exchange, ...ids], flags }) => {
      if (flags.has('all') === ids.length > 0)
        return Promise.resolve(complain('name messages by their ids, or use --all'));
      if (flags.has('dry-run') && !flags.has('all')) return Promise.resolve(complain('--dry-run needs --all'));
      return withAdmin(flags, async client => {
        if (flags.has('dry-run')) {
          const removal = at('warren/exchanges/:vhost/:exchange/removal', vhostIn(flags), exchange!);
          return printDryRun(flags, (await client.api('GET', removal)).messages);
        }
        const path = pathOf(flags, exchange!);
        const { cancelled } = await (flags.has('all')
          ? client.api('DELETE', `${path}?all=true`)
          : client.api('DELETE', path, { ids }));
        const left = ids.length - cancelled;
        const note = left > 0 ? `; ${left} no longer delayed` : '';
        print(flags.has('json') ? `{"messages":${cancelled}}\n` : `cancelled ${numbered(cancelled)}${note}\n`);
        return EXIT_OK;
      });
    },
  },
];
