import { at } from '../../http-api/paths.ts';
import { CONNECTION_FLAGS, sendRequest, withAdmin } from '../lib/admin-client.ts';
import { type Command, EXIT_OK } from '../lib/command.ts';
import { DELETION_FLAGS, deleteWithMessages } from '../lib/deletion.ts';
import { objectIn } from '../lib/json-argument.ts';
import { exchangeInPath } from '../lib/topology-names.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

export const EXCHANGE_CHANGE_COMMANDS: readonly Command[] = [
  {
    name: 'exchanges declare',
    positionals: [{ name: 'EXCHANGE', count: 'one' }],
    flags: [
      {
        name: 'type',
        value: 'TYPE',
        help: 'direct, fanout, topic, headers, or a type such as x-delayed-message (default direct)',
      },
      { name: 'arguments', value: 'JSON', help: 'arguments of the exchange: {"alternate-exchange":"unroutable"}' },
      { name: 'auto-delete', help: 'delete the exchange when its last binding is deleted' },
      { name: 'internal', help: 'accept messages only from other exchanges, not from publishers' },
      IN_VHOST,
      ...CONNECTION_FLAGS,
    ],
    help: 'Create a durable exchange, unless it exists',
    details: 'The command fails if the exchange exists with another type or other properties.',
    run: ({ positionals: [name], flags }) => {
      const exchange = {
        type: flags.get('type') ?? 'direct',
        durable: true,
        auto_delete: flags.has('auto-delete'),
        internal: flags.has('internal'),
        arguments: objectIn(flags, 'arguments'),
      };
      return sendRequest(
        flags,
        'PUT',
        at('exchanges/:vhost/:exchange', vhostIn(flags), exchangeInPath(name!)),
        exchange,
      );
    },
  },
  {
    name: 'exchanges delete',
    positionals: [{ name: 'EXCHANGE', count: 'one' }],
    flags: [
      { name: 'if-unused', help: 'only if the exchange is the source of no binding' },
      ...DELETION_FLAGS,
      IN_VHOST,
      ...CONNECTION_FLAGS,
    ],
    help: 'Delete an exchange, its bindings, and the messages that it delays',
    run: ({ positionals: [name], flags }) => {
      const path = at('exchanges/:vhost/:exchange', vhostIn(flags), exchangeInPath(name!));
      return withAdmin(flags, client =>
        deleteWithMessages(flags, {
          what: `exchange '${name}'`,
          dryRun: () =>
            client.api('GET', at('warren/exchanges/:vhost/:exchange/removal', vhostIn(flags), exchangeInPath(name!))),
          remove: async shown => {
            await client.api('DELETE', `${path}?if-unused=${flags.has('if-unused')}${shown ? `&shown=${shown}` : ''}`);
            return EXIT_OK;
          },
        }),
      );
    },
  },
];
