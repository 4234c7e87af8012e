import { at, type PathTo } from '../../http-api/paths.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import type { Given } from '../lib/arguments.ts';
import { type Command, complain, EXIT_OK, EXIT_PARTLY, print } from '../lib/command.ts';
import { COUNT_ONLY, DELETION_FLAGS, deleteWithMessages, printDryRun } from '../lib/deletion.ts';
import { dryRunResponse } from '../lib/dry-run-response.ts';
import { JSON_FLAG } from '../lib/list-command.ts';
import { numbered, reportTask } from '../lib/task-end.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

type Verb = 'purge' | 'delete';

/** Deletes the messages of one queue, and prints their number. */
async function clearOne(
  client: AdminClient,
  path: `${PathTo<'DELETE', { messages: number }>}?${string}`,
  did: string,
  flags: Given['flags'],
): Promise<number> {
  const { messages } = (await client.api('DELETE', path))!;
  print(flags.has('json') ? `{"messages":${messages}}\n` : `${did} ${numbered(messages)}\n`);
  return EXIT_OK;
}

async function clearMany(client: AdminClient, { positionals: queues, flags }: Given, verb: Verb, shown?: string) {
  const task = await client.api('POST', at(`warren/${verb}-queues/:vhost`, vhostIn(flags)), { queues, shown });
  const { total, missing = [] } = task;
  for (const name of missing) complain(`there is no queue '${name}'`);
  const code = await reportTask(client, task, flags, `${verb}d`, { what: 'queue' });
  return code === EXIT_OK && total < new Set(queues).size ? EXIT_PARTLY : code;
}

async function dryRun(client: AdminClient, { positionals: queues, flags }: Given, verb: Verb) {
  const counted = await client.api('POST', at(`warren/${verb}-queues/:vhost/dry-run`, vhostIn(flags)), { queues });
  if (flags.has('dry-run')) for (const name of counted.missing) complain(`there is no queue '${name}'`);
  return counted;
}

const pathOf = ({ positionals: [name], flags }: Given) => at('queues/:vhost/:queue', vhostIn(flags), name!);

async function purge(client: AdminClient, given: Given): Promise<number> {
  const { positionals, flags } = given;
  if (flags.has('dry-run')) return printDryRun(flags, (await dryRun(client, given, 'purge')).messages);
  if (positionals.length > 1) return clearMany(client, given, 'purge');
  return clearOne(client, `${pathOf(given)}/contents?counted=true`, 'purged', flags);
}

async function remove(client: AdminClient, given: Given): Promise<number> {
  const { positionals, flags } = given;
  const conditions = ['if-empty', 'if-unused'].filter(name => flags.has(name));
  const isOne = positionals.length === 1;
  if (!isOne && conditions.length > 0) return complain('--if-empty and --if-unused are for one queue at a time');
  const what = isOne ? `queue '${positionals[0]}'` : numbered(new Set(positionals).size, 'queue');
  const removeAsShown = (shown?: string): Promise<number> => {
    if (!isOne) return clearMany(client, given, 'delete', shown);
    const query = [...['counted', ...conditions].map(name => `${name}=true`), ...(shown ? [`shown=${shown}`] : [])];
    return clearOne(client, `${pathOf(given)}?${query.join('&')}`, 'deleted the queue and', flags);
  };
  if (!flags.has('if-empty'))
    return deleteWithMessages(flags, { what, dryRun: () => dryRun(client, given, 'delete'), remove: removeAsShown });
  // RabbitMQ's condition ignores unacknowledged messages. The bound of a dry run counts them.
  const { messages = 0, shown } = (await dryRunResponse(dryRun(client, given, 'delete'), flags)) ?? {};
  if (messages > 0) throw new AdminError(`${what} in virtual host '${vhostIn(flags)}' is not empty`);
  return flags.has('dry-run') ? printDryRun(flags, 0, what) : removeAsShown(shown);
}

const ONE_OR_MORE = [
  { name: 'QUEUE', count: 'one' },
  { name: 'QUEUE', count: 'many' },
] as const;
const OF_MANY = 'For several queues, this is a bulk operation, which continues if you interrupt the command.';

export const QUEUE_CLEARING_COMMANDS: readonly Command[] = [
  {
    name: 'queues purge',
    positionals: ONE_OR_MORE,
    flags: [IN_VHOST, COUNT_ONLY, JSON_FLAG, ...CONNECTION_FLAGS],
    help: 'Delete all messages of a queue, except unacknowledged ones',
    details: OF_MANY,
    run: given => withAdmin(given.flags, client => purge(client, given)),
  },
  {
    name: 'queues delete',
    positionals: ONE_OR_MORE,
    flags: [
      IN_VHOST,
      { name: 'if-empty', help: 'only if the queue has no messages, not even unacknowledged ones' },
      { name: 'if-unused', help: 'only if the queue has no consumers' },
      ...DELETION_FLAGS,
      JSON_FLAG,
      ...CONNECTION_FLAGS,
    ],
    help: 'Delete a queue and its messages; its consumers are cancelled',
    details: OF_MANY,
    run: given => withAdmin(given.flags, client => remove(client, given)),
  },
];
