import type { FoundMessage } from '../../http-api/messages.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import type { Given } from '../lib/arguments.ts';
import type { Command } from '../lib/command.ts';
import { type ListedPage, listCommand } from '../lib/list-command.ts';
import { CONTENT_COLUMNS, SHOWN_FLAGS, shownPages } from '../lib/shown-messages.ts';
import { listPath, VHOST_FLAG } from '../lib/vhost-option.ts';

async function* foundIn(client: AdminClient, { positionals, flags }: Given): AsyncGenerator<ListedPage<FoundMessage>> {
  const path = listPath('warren/find', flags);
  let silent = 0;
  yield* shownPages(flags, async page => {
    const answer = await client.api('POST', path, {
      where: { '': positionals[0]! },
      match: 'part',
      ...page,
    });
    silent += answer.silent_queues;
    return answer;
  });
  if (silent > 0) yield { rows: [], remark: `${silent} queues could not be searched: no answer from their leaders` };
}

/** Columns that are too wide here. */
const LEFT_OUT = ['exchange', 'headers', 'expires'];

const [, ...OTHER_FLAGS] = SHOWN_FLAGS;

export const SEARCH_COMMANDS: readonly Command[] = [
  listCommand<FoundMessage>({
    name: 'messages search',
    positionals: [{ name: 'TEXT', count: 'one' }],
    help: 'Search all messages for a string: in dead-letter queues, other queues, delays, histories and streams',
    details:
      'TEXT can be a substring of the name of a job, an id, a header, the routing key, the reason in a dead letter or the first 512 KiB of the body, in upper or lower case. Dead-letter queues are searched first, and histories last, beginning with the last hour.',
    flags: [VHOST_FLAG, ...OTHER_FLAGS],
    columns: [
      { name: 'in', value: ({ in: place }) => place },
      { name: 'vhost', value: ({ vhost }) => vhost, isDetail: true },
      { name: 'queue', value: ({ queue, delayed_by: exchange }) => queue ?? exchange },
      { name: 'position', value: ({ position }) => position },
      { name: 'state', value: ({ in: place, state, job }) => (place === 'past' ? job?.state : state) },
      ...CONTENT_COLUMNS.filter(({ name }) => !LEFT_OUT.includes(name)),
    ],
    order: 'asTheyCome',
    pages: foundIn,
  }),
];
