import type { ListedRows } from '../../http-api/command-line.ts';
import { at } from '../../http-api/paths.ts';
import { CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { changeCommand } from '../lib/change-command.ts';
import type { Command } from '../lib/command.ts';
import { complain, EXIT_OK, print } from '../lib/command.ts';
import { listCommand } from '../lib/list-command.ts';
import { fieldColumns, pagesOf } from '../lib/node-lists.ts';
import { LOSS_FLAGS } from '../lib/policy-warnings.ts';
import { IN_VHOST, VHOST_FLAG, vhostIn } from '../lib/vhost-option.ts';

const NAME = { name: 'NAME', count: 'one' } as const;

const DEFINITION =
  'DEFINITION is a JSON object: \'{"src-uri":"amqp://USER:PASSWORD@HOST","src-queue":"a","dest-uri":"amqp://","dest-queue":"b"}\'.\n' +
  'amqp:// is this cluster. docs/operate/shovels.md has all fields.';

/** Returns a command that changes one shovel. */
const shovelCommand = (word: string, help: string, change: 'pause' | 'resume' | 'delete'): Command =>
  changeCommand({
    name: `shovels ${word}`,
    positionals: [NAME],
    flags: change === 'delete' ? [IN_VHOST, ...LOSS_FLAGS] : [IN_VHOST],
    help,
    change: ({ positionals: [name], flags }) => ({ kind: 'shovel', vhost: vhostIn(flags), name: name!, change }),
  });

export const SHOVEL_COMMANDS: readonly Command[] = [
  listCommand<ListedRows['shovels']>({
    name: 'shovels list',
    help: 'List shovels and their states',
    flags: [VHOST_FLAG],
    columns: [
      ...fieldColumns('vhost', 'name', 'state', 'node'),
      { name: 'source', value: ({ sourceUri }) => sourceUri },
      { name: 'destination', value: ({ destinationUri }) => destinationUri },
      ...fieldColumns('forwarded', 'pending', 'reason'),
      {
        name: 'callsPerSecond',
        value: ({ callsPerSecond: calls }) => calls && Math.round(calls * 10) / 10,
        isDetail: 'some',
      },
      { name: 'endpointsResting', value: ({ endpointsResting }) => endpointsResting, isDetail: 'some' },
      { name: 'dropped', value: ({ dropped }) => dropped, isDetail: 'some' },
    ],
    order: ['vhost', 'name'],
    pages: pagesOf('shovels'),
  }),
  changeCommand({
    name: 'shovels add',
    positionals: [NAME, { name: 'DEFINITION', count: 'one' }],
    flags: [IN_VHOST],
    help: 'Add a shovel, which moves messages between queues or brokers',
    details: DEFINITION,
    change: ({ positionals: [name, value], flags }) => ({
      kind: 'parameter',
      vhost: vhostIn(flags),
      component: 'shovel',
      name: name!,
      value: value!,
    }),
  }),
  {
    name: 'shovels secret',
    positionals: [NAME],
    flags: [
      IN_VHOST,
      { name: 'key', value: 'KEY', help: "the customer's key, if messages name it in the header of dest-key-header" },
      { name: 'endpoint', value: 'URL', help: 'the endpoint, for a webhook without dest-key-header' },
      { name: 'renew', help: 'renew the secrets of all endpoints; the last ones stay valid until the next renewal' },
      ...CONNECTION_FLAGS,
    ],
    help: 'Print the secret with which an HTTP endpoint checks the calls of a shovel',
    run: ({ positionals: [name], flags }) =>
      withAdmin(flags, async client => {
        const request = { endpoint: flags.get('endpoint'), key: flags.get('key'), renew: flags.has('renew') };
        const path = at('warren/shovels/:vhost/:name/secret', vhostIn(flags), name!);
        const { secret, warning } = await client.api('POST', path, request);
        if (warning !== undefined) complain(warning);
        if (secret !== undefined) print(`${secret}\n`);
        return EXIT_OK;
      }),
  },
  shovelCommand('pause', 'Pause a shovel until it is resumed', 'pause'),
  shovelCommand('resume', 'Resume a shovel that was paused, stored by an earlier release, or imported', 'resume'),
  shovelCommand('restart', 'Restart a shovel', 'resume'),
  shovelCommand(
    'delete',
    'Delete a shovel; its queues stay, except the one that it created for src-exchange',
    'delete',
  ),
];
