import type { Message } from '../../http-api/messages.ts';
import { at, type Path } from '../../http-api/paths.ts';
import { addedCounts, inexactTexts, riskTexts, riskyCount, statesText } from '../../http-api/replay-counts.ts';
import type { ReplayCount, Task } from '../../http-api/services.ts';
import { assert } from '../../lib/assert.ts';
import { type AdminClient, withAdmin } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import { type Given, REPEATED } from '../lib/arguments.ts';
import { type Command, complain, EXIT_OK, inform, print } from '../lib/command.ts';
import { listCommand } from '../lib/list-command.ts';
import { isAgreed } from '../lib/question.ts';
import { asText, type Flags, fieldsIn } from '../lib/request-fields.ts';
import { CONTENT_FLAGS } from '../lib/search-flags.ts';
import { CONTENT_COLUMNS, SHOWN_FLAGS, shownPages, timeCell } from '../lib/shown-messages.ts';
import type { Cell } from '../lib/table.ts';
import { numbered, reportTask, startTask, TASK_FLAGS } from '../lib/task-end.ts';
import { TIME_HELP, timeMs } from '../lib/time-flag.ts';
import { IN_VHOST, vhostIn } from '../lib/vhost-option.ts';

/** Conditions for messages. `since` is the name of the option with the beginning. */
const messageFilterFlags = (since: string): Flags => [
  { name: since, value: 'TIME', help: 'messages that arrived at this time or later', field: 'since', read: timeMs },
  { name: 'until', value: 'TIME', help: 'messages that arrived before this time', read: timeMs },
  {
    name: 'offset',
    value: 'N',
    help: 'with this offset, or in a range: 17-20, 17-; can be repeated',
    mayRepeat: true,
    field: 'offsets',
    read: (_, text) => text.split(REPEATED),
  },
  {
    name: 'state',
    value: 'STATE',
    help: 'that are in this state now, such as done, failed or running; can be repeated; the queue needs x-track',
    mayRepeat: true,
    field: 'states',
    read: (_, text) => text.split(REPEATED),
  },
  ...CONTENT_FLAGS,
];

const HISTORY_FLAGS = messageFilterFlags('since');
const REPLAY_FLAGS: Flags = [
  ...messageFilterFlags('from'),
  {
    name: 'not-done',
    help: 'only messages that were purged, dropped or expired; the queue needs x-track',
    field: 'not_done',
    read: () => true,
  },
  {
    name: 'done-by',
    value: 'WORKER',
    help: 'only messages that this worker has done, such as *@1.43; the queue needs x-track',
    field: 'done_by',
    read: asText,
  },
  { name: 'to', value: 'QUEUE', help: 'target queue (default: the queue itself)', read: asText },
  {
    name: 'repeat-steps',
    help: 'let the next steps of Celery tasks pass deduplication, also those that have run',
    field: 'repeat_steps',
    read: () => true,
  },
  { name: 'dry-run', help: 'only count the messages, by the state of their jobs' },
  { name: 'yes', help: 'do not ask in a terminal before jobs are replayed that still wait or were cancelled' },
  ...TASK_FLAGS,
];

/** JSON has the result as it is stored. */
function resultCell({ job }: Message): Cell {
  const { payload, summary } = job?.result ?? {};
  return summary === undefined ? payload : { json: JSON.stringify(payload), shown: summary };
}

async function countReplay(client: AdminClient, path: Path<'warren/queues/:vhost/:queue/replay'>, request: object) {
  let [counts, after]: [ReplayCount, number?] = [{ messages: 0 }];
  do {
    const answer: Task | ReplayCount = await client.api('POST', path, { ...request, dry_run: true, after });
    assert('messages' in answer, 'a dry run has started a replay');
    counts = addedCounts(counts, answer);
    after = answer.next;
  } while (after !== undefined);
  return counts;
}

function replay({ positionals: [queue], flags }: Given): Promise<number> {
  const path = at('warren/queues/:vhost/:queue/replay', vhostIn(flags), queue!);
  const request = fieldsIn(REPLAY_FLAGS, flags);
  return withAdmin(flags, async client => {
    const counts = await countReplay(client, path, request);
    const { messages, states, undecided = 0 } = counts;
    const which = numbered(messages);
    if (statesText(counts) !== '') inform(`by state: ${statesText(counts)}`);
    for (const warning of [...riskTexts(counts), ...inexactTexts(counts)]) complain(warning);
    if (flags.has('dry-run')) {
      if (undecided > 0) complain(`${numbered(undecided)} left out: the queue does not know their outcome`);
      print(flags.has('json') ? `${JSON.stringify({ messages, states })}\n` : `would replay ${which}\n`);
      return EXIT_OK;
    }
    if (riskyCount(counts) > 0 && !(await isAgreed(`Replay ${which}? [y/N] `, flags)))
      throw new AdminError('nothing was replayed; --state selects jobs by their state');
    return reportTask(client, await startTask(client, path, request), flags, 'replayed');
  });
}

export const HISTORY_COMMANDS: readonly Command[] = [
  listCommand<Message>({
    name: 'messages history',
    positionals: [{ name: 'QUEUE', count: 'one' }],
    help: 'List past messages of a queue with a history, or of a stream, the oldest first',
    details: `${TIME_HELP}\nwarren messages replay accepts the same options, with --from instead of --since.`,
    flags: [...HISTORY_FLAGS, ...SHOWN_FLAGS],
    columns: [
      { name: 'offset', value: ({ position }) => Number(position) },
      { name: 'time', value: message => timeCell(message.stored_at) },
      { name: 'state', value: ({ job }) => job?.state, isDetail: 'some' },
      { name: 'seconds', value: ({ job }) => job?.took_ms && job.took_ms / 1_000, isDetail: 'some' },
      { name: 'worker', value: ({ job }) => job?.worker, isDetail: 'some' },
      { name: 'result', value: resultCell, isDetail: 'some' },
      ...CONTENT_COLUMNS,
    ],
    order: [],
    pages: (client, { positionals: [queue], flags }) => {
      const path = at('warren/queues/:vhost/:queue/history', vhostIn(flags), queue!);
      const choice = fieldsIn(HISTORY_FLAGS, flags);
      return shownPages<Message>(flags, page => client.api('POST', path, { ...choice, ...page }));
    },
  }),
  {
    name: 'messages replay',
    positionals: [{ name: 'QUEUE', count: 'one' }],
    flags: [IN_VHOST, ...REPLAY_FLAGS],
    help: 'Publish past messages to a queue again, in their order',
    details: `${TIME_HELP}\nEach message has the header x-replayed-from. This is a bulk operation, which continues if you interrupt the command.`,
    run: replay,
  },
];
