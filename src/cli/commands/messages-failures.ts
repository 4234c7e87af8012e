import type { NameInVhost } from '../../http-api/common.ts';
import type { FailureGroup } from '../../http-api/messages.ts';
import { at } from '../../http-api/paths.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import type { Given } from '../lib/arguments.ts';
import type { Command } from '../lib/command.ts';
import { type ListedPage, listCommand } from '../lib/list-command.ts';
import { timeCell } from '../lib/shown-messages.ts';
import { VHOST_FLAG } from '../lib/vhost-option.ts';

interface Row extends FailureGroup {
  readonly vhost: string;
  readonly queue: string;
}

async function* groupsIn(client: AdminClient, { positionals, flags }: Given): AsyncGenerator<ListedPage<Row>> {
  const vhost = flags.get('vhost');
  const queues =
    positionals.length > 0
      ? positionals.map(name => ({ vhost: vhost ?? '/', name }))
      : (await client.api('GET', 'warren/failed-queues')).filter(queue => vhost === undefined || queue.vhost === vhost);
  for (const queue of queues) yield { rows: await groupsOf(client, queue) };
}

/** Adds up the groups in the node's answers, each of which covers some thousands of messages. */
async function groupsOf(client: AdminClient, { vhost, name: queue }: NameInVhost): Promise<Row[]> {
  const path = at('warren/queues/:vhost/:queue/failures', vhost, queue);
  const found = new Map<string, Row>();
  let after: string | undefined;
  do {
    const from: string = after === undefined ? '' : `after=${encodeURIComponent(after)}`;
    const { groups, next } = await client.api('GET', `${path}?${from}`);
    for (const group of groups) {
      const key = JSON.stringify([group.failed_in, group.failure, group.retried]);
      const known = found.get(key);
      found.set(key, known === undefined ? { vhost, queue, ...group } : { ...known, ...sumOf(known, group) });
    }
    after = next;
  } while (after !== undefined);
  return [...found.values()].sort((a, b) => b.messages - a.messages);
}

function sumOf(a: FailureGroup, b: FailureGroup): Pick<FailureGroup, 'messages' | 'first' | 'last'> {
  const firsts = [a.first, b.first].filter(time => time !== undefined);
  const lasts = [a.last, b.last].filter(time => time !== undefined);
  return {
    messages: a.messages + b.messages,
    ...(firsts.length > 0 && { first: Math.min(...firsts) }),
    ...(lasts.length > 0 && { last: Math.max(...lasts) }),
  };
}

export const FAILURE_COMMANDS: readonly Command[] = [
  listCommand<Row>({
    name: 'messages failures',
    positionals: [{ name: 'QUEUE', count: 'many' }],
    help: 'List why messages failed: groups by queue and reason, with their numbers',
    details:
      'Reasons that differ only in numbers and ids count as one. Without a queue, all dead-letter queues with messages are listed, in all virtual hosts unless --vhost is given. "retried" messages are still in the queue where they failed.',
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
    ],
    order: [],
    pages: groupsIn,
  }),
];
