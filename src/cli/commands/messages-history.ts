import { queueNameOfHistory } from '../../broker/topology/history-queues.ts';
import { type Counts, untrackedText } from '../../http-api/dry-runs.ts';
import type { Message } from '../../http-api/messages.ts';
import { at } from '../../http-api/paths.ts';
import { type AdminClient, withAdmin } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import { type Given, REPEATED } from '../lib/arguments.ts';
import type { Command } from '../lib/command.ts';
import { listCommand } from '../lib/list-command.ts';
import { LOOK_FLAGS, runBulk } from '../lib/look-first.ts';
import { asText, type Flags } from '../lib/request-fields.ts';
import { CONTENT_FLAGS, filterFields } from '../lib/search-flags.ts';
import { CONTENT_COLUMNS, SHOWN_FLAGS, shownPages, timeCell } from '../lib/shown-messages.ts';
import type { Cell } from '../lib/table.ts';
import { TASK_FLAGS } from '../lib/task-end.ts';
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
  {
    name: 'all-states',
    help: 'also jobs that still wait or run, or were cancelled',
    field: 'all_states',
    read: () => true,
  },
  { name: 'to', value: 'QUEUE', help: 'target queue (default: the queue itself)', read: asText },
  {
    name: 'repeat-steps',
    help: 'let the next steps of Celery tasks pass deduplication, also those that have run',
    field: 'repeat_steps',
    read: () => true,
  },
  ...LOOK_FLAGS,
  ...TASK_FLAGS,
];

/** JSON has the result as it is stored. */
function resultCell({ job }: Message): Cell {
  const { payload, summary } = job?.result ?? {};
  return summary === undefined ? payload : { json: JSON.stringify(payload), shown: summary };
}

/** Without `x-track`, the dry run has no states, and a replay into the queue itself cannot skip the messages that are still there. */
async function checkTracked(client: AdminClient, { positionals, flags }: Given, counts: Counts): Promise<void> {
  const name = queueNameOfHistory(positionals[0]!) ?? positionals[0]!;
  const isIntoItself = (flags.get('to') ?? name) === name;
  if (!isIntoItself || flags.has('all-states') || counts.messages === 0 || counts.states !== undefined) return;
  const { type, messages } = await client.api('GET', at('queues/:vhost/:queue', vhostIn(flags), name));
  if (messages === undefined) throw new AdminError(`no answer from the leader of '${name}'`);
  if (type !== 'stream' && messages > 0) throw new AdminError(untrackedText(name, messages));
}

const replay = (given: Given): Promise<number> =>
  withAdmin(given.flags, async client => {
    const path = at('warren/queues/:vhost/:queue/replay', vhostIn(given.flags), given.positionals[0]!);
    return runBulk(client, given, {
      operation: 'replay',
      path,
      request: filterFields(given, REPLAY_FLAGS),
      check: counts => checkTracked(client, given, counts),
    });
  });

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
    async *pages(client, given) {
      const {
        positionals: [queue],
        flags,
      } = given;
      const path = at('warren/queues/:vhost/:queue/history', vhostIn(flags), queue!);
      const choice = filterFields(given, HISTORY_FLAGS);
      yield* shownPages<Message>(flags, page => client.api('POST', path, { ...choice, ...page }));
    },
  }),
  {
    name: 'messages replay',
    positionals: [{ name: 'QUEUE', count: 'one' }],
    flags: [IN_VHOST, ...REPLAY_FLAGS],
    help: 'Publish past jobs to a queue again, once each and in their order',
    details: `${TIME_HELP}\nEach message has the header x-replayed-from. This is a bulk operation, which continues if you interrupt the command.`,
    run: replay,
  },
];
