import type { NameInVhost } from '../../http-api/common.ts';
import { FailureSums } from '../../http-api/failure-sums.ts';
import type { FailureGroup } from '../../http-api/messages.ts';
import { at } from '../../http-api/paths.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import type { Given } from '../lib/arguments.ts';
import type { Command } from '../lib/command.ts';
import { type ListedPage, listCommand } from '../lib/list-command.ts';
import { timeCell } from '../lib/shown-messages.ts';
import type { Cell } from '../lib/table.ts';
import { VHOST_FLAG } from '../lib/vhost-option.ts';

interface Row extends FailureGroup {
  readonly vhost: string;
  readonly queue: string;
}

/** The dead-letter queues with messages, and the queues with jobs on hold. */
async function queuesWithFailures(client: AdminClient): Promise<NameInVhost[]> {
  const [dead, work] = await Promise.all([
    client.api('GET', 'warren/failed-queues'),
    client.api('GET', 'warren/work-queues'),
  ]);
  return [...dead, ...work.filter(queue => queue.on_hold)];
}

async function* groupsIn(client: AdminClient, { positionals, flags }: Given): AsyncGenerator<ListedPage<Row>> {
  const vhost = flags.get('vhost');
  const queues =
    positionals.length > 0
      ? positionals.map(name => ({ vhost: vhost ?? '/', name }))
      : (await queuesWithFailures(client)).filter(queue => vhost === undefined || queue.vhost === vhost);
  for (const queue of queues) yield { rows: await groupsOf(client, queue) };
}

/** Adds up the groups in the node's answers, each of which covers some thousands of messages. */
async function groupsOf(client: AdminClient, { vhost, name: queue }: NameInVhost): Promise<Row[]> {
  const path = at('warren/queues/:vhost/:queue/failures', vhost, queue);
  const sums = new FailureSums();
  let after: string | undefined;
  do {
    const from: string = after === undefined ? '' : `after=${encodeURIComponent(after)}`;
    const { groups, next } = await client.api('GET', `${path}?${from}`);
    for (const group of groups) sums.add(group);
    after = next;
  } while (after !== undefined);
  return sums.groups.map(group => ({ vhost, queue, ...group }));
}

function exactCell({ reasons = [] }: Row): Cell {
  const shown = reasons.map(({ failure, messages }) => `${messages} x ${failure}`).join('; ');
  return reasons.length === 0 ? undefined : { json: JSON.stringify(reasons), shown };
}

export const FAILURE_COMMANDS: readonly Command[] = [
  listCommand<Row>({
    name: 'messages failures',
    positionals: [{ name: 'QUEUE', count: 'many' }],
    help: 'List why messages failed: groups by queue and reason, with their numbers',
    details:
      'Reasons that differ only in numbers and ids count as one; "exactReasons" are the commonest of them. Without a queue, all dead-letter queues with messages, and all queues with jobs on hold, are listed, in all virtual hosts unless --vhost is given. "retried" messages are still in the queue where they failed.',
    flags: [VHOST_FLAG],
    columns: [
      { name: 'queue', value: ({ queue }) => queue },
      { name: 'messages', value: ({ messages }) => messages },
      { name: 'reason', value: ({ failure }) => failure },
      { name: 'failedIn', value: ({ failed_in: queue }) => queue },
      { name: 'first', value: ({ first }) => timeCell(first) },
      { name: 'last', value: ({ last }) => timeCell(last) },
      { name: 'retried', value: ({ retried }) => retried, isDetail: true },
      { name: 'vhost', value: ({ vhost }) => vhost },
      { name: 'exactReasons', value: exactCell, isDetail: 'some' },
    ],
    order: [],
    pages: groupsIn,
  }),
];
