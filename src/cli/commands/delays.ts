import { at, CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { type Command, complain, EXIT_OK, print } from '../lib/command.ts';
import { JSON_FLAG, listCommand } from '../lib/list-command.ts';
import { numbered } from '../lib/task-end.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

/** A delayed message in answers of the HTTP API. */
interface Delayed {
  readonly id: string;
  readonly due_at: number;
  readonly routing_key: string;
  readonly message_id?: string;
  readonly job_name?: string;
  readonly payload_bytes: number;
}

interface Page {
  readonly messages: readonly Delayed[];
  readonly silent_nodes: readonly string[];
  readonly next?: string;
}

interface Cancelled {
  readonly cancelled: number;
}

const pathOf = (flags: ReadonlyMap<string, string>, exchange: string): string =>
  at`warren/delays/${vhostIn(flags)}/${exchange}`;

export const DELAY_COMMANDS: readonly Command[] = [
  listCommand<Delayed>({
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
        const query = next === '' ? '' : `?after=${encodeURIComponent(next)}`;
        const page: Page = await client.api('GET', `${path}${query}`);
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
      JSON_FLAG,
      ...CONNECTION_FLAGS,
    ],
    help: 'Cancel delayed messages; warren delays list shows their ids',
    run: ({ positionals: [exchange, ...ids], flags }) => {
      if (flags.has('all') === ids.length > 0)
        return Promise.resolve(complain('name messages by their ids, or use --all'));
      return withAdmin(flags, async client => {
        const path = pathOf(flags, exchange!);
        const { cancelled } = await (flags.has('all')
          ? client.api<Cancelled>('DELETE', `${path}?all=true`)
          : client.api<Cancelled>('DELETE', path, { ids }));
        const left = ids.length - cancelled;
        const note = left > 0 ? `; ${left} no longer delayed` : '';
        print(flags.has('json') ? `{"messages":${cancelled}}\n` : `cancelled ${numbered(cancelled)}${note}\n`);
        return EXIT_OK;
      });
    },
  },
];
