import { addedDoubts, doubtTexts, NO_DOUBTS } from '../../http-api/doubts.ts';
import type { Message } from '../../http-api/messages.ts';
import { at } from '../../http-api/paths.ts';
import { WrongInput } from '../../node/config/text-input.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { type Given, REPEATED } from '../lib/arguments.ts';
import { type Command, complain, EXIT_OK, EXIT_PARTLY, print } from '../lib/command.ts';
import { type ListedPage, listCommand } from '../lib/list-command.ts';
import { LOOK_FLAGS, runBulk } from '../lib/look-first.ts';
import { asText, type Flags, wholeUpTo } from '../lib/request-fields.ts';
import { filterFields, SEARCH_FLAGS } from '../lib/search-flags.ts';
import { CONTENT_COLUMNS, COUNT_MAX, SHOWN_FLAGS, shownPages } from '../lib/shown-messages.ts';
import type { Column } from '../lib/table.ts';
import { numbered, TASK_FLAGS } from '../lib/task-end.ts';
import { TIME_HELP } from '../lib/time-flag.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';
import { FAILURE_COMMANDS } from './messages-failures.ts';
import { HISTORY_COMMANDS } from './messages-history.ts';
import { SEARCH_COMMANDS } from './messages-search.ts';
import { STATUS_COMMANDS } from './messages-status.ts';
import { TRAFFIC_COMMANDS } from './messages-traffic.ts';

const pagesOf = (client: AdminClient, { positionals: [queue], flags }: Given) =>
  shownPages<Message>(flags, ({ count, truncate, after = '' }) => {
    const query = `count=${count}&truncate=${truncate}${after === '' ? '' : `&after=${after}`}`;
    return client.api('GET', `${at('warren/queues/:vhost/:queue/messages', vhostIn(flags), queue!)}?${query}`);
  });

async function* foundIn(client: AdminClient, given: Given): AsyncGenerator<ListedPage<Message>> {
  const { positionals, flags } = given;
  const path = at('warren/queues/:vhost/:queue/find', vhostIn(flags), positionals[0]!);
  const search = filterFields(given, SEARCH_FLAGS);
  let [found, doubts] = [0, NO_DOUBTS];
  const pages = shownPages<Message>(flags, async asked => {
    const answer = await client.api('POST', path, { ...search, ...asked });
    doubts = addedDoubts(doubts, answer.doubts);
    return answer;
  });
  for await (const page of pages) {
    found += page.rows.length;
    yield page;
  }
  for (const text of doubtTexts(doubts, 'included')) yield { rows: [], remark: text };
  const hint = unknownReason(given);
  if (hint !== undefined && found === 0) yield { rows: [], remark: hint };
}

const LIMIT_FLAGS: Flags = [
  {
    name: 'position',
    value: 'POSITION',
    help: 'at this position, as shown by peek and find; can be repeated',
    mayRepeat: true,
    field: 'positions',
    read: (_, text) => text.split(REPEATED),
  },
  {
    name: 'count',
    value: 'N',
    help: 'maximum number of messages, from the head of the queue (default: all that no consumer has)',
    read: wholeUpTo(COUNT_MAX),
  },
];

/** The options of a bulk operation: which messages to select, whether to do only a dry run, the rate, and whether to wait for the end. */
const CHOICE_FLAGS: Flags = [...SEARCH_FLAGS, ...LIMIT_FLAGS, ...LOOK_FLAGS, ...TASK_FLAGS];
const RETRY_FLAGS = CHOICE_FLAGS.filter(({ name }) => name !== 'rate');
const DELETE_FLAGS = RETRY_FLAGS.map(flag => (SEARCH_FLAGS.includes(flag) ? { ...flag, needsAll: true } : flag));

const REDRIVE_FLAGS: Flags = [
  { name: 'to', value: 'QUEUE', help: 'target queue (default: the original queue of each message)', read: asText },
  {
    name: 'without-expiration',
    help: 'remove the expiration of expired messages; by default, it starts again',
    field: 'without_expiration',
    read: () => true,
  },
  ...CHOICE_FLAGS,
];

/** Returns a hint for a user who has entered only a part of a reason. */
function unknownReason({ positionals: [queue], flags }: Given): string | undefined {
  const failure = flags.get('failure');
  if (failure === undefined) return undefined;
  return `no dead letter in ${queue} matches the reason '${failure}': warren messages failures lists the reasons`;
}

const ROUTES = {
  redrive: 'queues/:vhost/:queue/redrive',
  move: 'warren/queues/:vhost/:queue/move',
  delete: 'warren/queues/:vhost/:queue/delete-messages',
  retry: 'warren/queues/:vhost/:queue/retry',
} as const;

const run = (operation: keyof typeof ROUTES, specs: Flags, given: Given, more: object = {}): Promise<number> =>
  withAdmin(given.flags, async client => {
    const path = at(ROUTES[operation], vhostIn(given.flags), given.positionals[0]!);
    const fields = filterFields(given, specs, operation === 'delete' ? 'deletes' : 'says');
    return runBulk(client, given, { operation, path, request: { ...fields, ...more }, ifNone: unknownReason(given) });
  });

const POSITION_FLAGS = LIMIT_FLAGS.filter(({ name }) => name === 'position');

function reject({ positionals: [queue], flags }: Given): Promise<number> {
  const positions = [...new Set(flags.get('position')?.split(REPEATED))];
  if (positions.length === 0) throw new WrongInput('name the messages with --position');
  return withAdmin(flags, async client => {
    const path = at('warren/queues/:vhost/:queue/reject', vhostIn(flags), queue!);
    const { messages } = await client.api('POST', path, { positions });
    print(`dead-lettered ${numbered(messages)}\n`);
    if (messages === positions.length) return EXIT_OK;
    complain(`${numbered(positions.length - messages)} left out: not in the queue, or with a consumer`);
    return EXIT_PARTLY;
  });
}

const COLUMNS: readonly Column<Message>[] = [
  { name: 'position', value: ({ position }) => position },
  { name: 'ready', value: ({ state }) => state === 'ready' },
  { name: 'deliveries', value: message => message.delivery_count },
  ...CONTENT_COLUMNS,
];

export const MESSAGE_COMMANDS: readonly Command[] = [
  ...TRAFFIC_COMMANDS,
  listCommand<Message>({
    name: 'messages peek',
    positionals: [{ name: 'QUEUE', count: 'one' }],
    help: 'List the messages of a queue without removing them',
    details:
      'A message that is not ready is held by a consumer. "deliveries" is the number of times that it was requeued.',
    flags: SHOWN_FLAGS,
    columns: COLUMNS,
    order: [],
    pages: pagesOf,
  }),
  listCommand<Message>({
    name: 'messages find',
    positionals: [{ name: 'QUEUE', count: 'one' }],
    help: 'List the messages of a queue that match, without removing them',
    details: `${TIME_HELP}\nwarren messages redrive, move, retry and delete accept the same options; delete leaves the messages that match only perhaps.`,
    flags: [...SEARCH_FLAGS, ...SHOWN_FLAGS],
    columns: COLUMNS,
    order: 'asTheyCome',
    pages: foundIn,
  }),
  {
    name: 'messages redrive',
    positionals: [{ name: 'QUEUE', count: 'one' }],
    flags: [IN_VHOST, ...REDRIVE_FLAGS],
    help: 'Send dead-lettered messages back to their original queues',
    details:
      'Messages are restored as published; their retry count starts again. A message whose queue no longer exists stays. In a queue with jobs on hold, these run again at their places. This is a bulk operation, which continues if you interrupt the command.',
    run: given => run('redrive', REDRIVE_FLAGS, given),
  },
  {
    name: 'messages move',
    positionals: [
      { name: 'FROM', count: 'one' },
      { name: 'TO', count: 'one' },
    ],
    flags: [IN_VHOST, ...CHOICE_FLAGS],
    help: 'Move messages to another queue unchanged',
    details:
      'A message leaves its queue when it is stored in the other one. This is a bulk operation, which continues if you interrupt the command.',
    run: given => run('move', CHOICE_FLAGS, given, { to: given.positionals[1], wait: false }),
  },
  {
    name: 'messages delete',
    positionals: [{ name: 'QUEUE', count: 'one' }],
    flags: [IN_VHOST, ...DELETE_FLAGS],
    help: 'Delete the messages of a queue that match',
    details:
      'It takes only messages that the options certainly name, and counts the doubtful ones. Under a filter by time, delayed jobs stay unless --state names them. All values of a repeated option must match. To delete all messages, use warren queues purge. This is a bulk operation, which continues if you interrupt the command.',
    run: given => run('delete', DELETE_FLAGS, given),
  },
  {
    name: 'messages retry',
    positionals: [{ name: 'QUEUE', count: 'one' }],
    flags: [IN_VHOST, ...RETRY_FLAGS],
    help: 'Run the jobs that wait for a retry now',
    details:
      'Jobs that were published for later stay, and so do the retries that Celery publishes. Groups, pauses, rates and open circuits still hold. This is a bulk operation, which continues if you interrupt the command.',
    run: given => run('retry', RETRY_FLAGS, given),
  },
  {
    name: 'messages reject',
    positionals: [{ name: 'QUEUE', count: 'one' }],
    flags: [IN_VHOST, ...POSITION_FLAGS, ...CONNECTION_FLAGS],
    help: 'Dead-letter the messages at some positions of a queue',
    details: 'They keep the reasons of their last failures. The queue needs a dead-letter exchange.',
    run: reject,
  },
  ...SEARCH_COMMANDS,
  ...STATUS_COMMANDS,
  ...FAILURE_COMMANDS,
  ...HISTORY_COMMANDS,
];
