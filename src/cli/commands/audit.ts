import { AUDIT_EVENTS } from '../../broker/audit/events.ts';
import type { AuditEvent, AuditPage } from '../../http-api/access.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import type { Given } from '../lib/arguments.ts';
import type { Command } from '../lib/command.ts';
import { type ListedPage, listCommand } from '../lib/list-command.ts';
import { COUNT_MAX, numberOf } from '../lib/shown-messages.ts';
import type { Cell } from '../lib/table.ts';
import { TIME_HELP, timeMs } from '../lib/time-flag.ts';

const COUNT = 100;
const PAGE = 1_000;
const FILTERS = ['user', 'object', 'vhost', 'event'] as const;
/** Stands for `--user`, which would otherwise be taken for the login. */
const WANTED_USER = 'wanted-user';

async function* eventsOf(client: AdminClient, { flags }: Given): AsyncGenerator<ListedPage<AuditEvent>> {
  const query = new URLSearchParams();
  for (const name of FILTERS) {
    const value = flags.get(name === 'user' ? WANTED_USER : name);
    if (value !== undefined) query.set(name, value);
  }
  for (const name of ['since', 'until']) {
    if (flags.has(name)) query.set(name, String(Math.floor(timeMs(name, flags.get(name)!))));
  }
  const count = numberOf(flags, 'count', COUNT, COUNT_MAX);
  const events: AuditEvent[] = [];
  let answer: AuditPage;
  do {
    query.set('count', String(Math.min(PAGE, count - events.length)));
    answer = await client.api('GET', `warren/audit?${query}`);
    events.push(...answer.events);
    query.set('before', String(answer.next));
  } while (answer.next !== undefined && events.length < count);
  const isOff = !answer.enabled && events.length === 0;
  const event = flags.get('event');
  // The name of an event from a later release is not reported as unknown if there are such events.
  const isUnknown = events.length === 0 && event !== undefined && !/[*#]/.test(event) && !(event in AUDIT_EVENTS);
  yield {
    rows: events,
    ...(isUnknown && { remark: `no event has the name ${event}; warren audit --help lists the names` }),
    ...(isOff && { remark: 'this node stores no events: the setting audit.keep is empty' }),
    ...(answer.next !== undefined && { remark: 'there may be earlier events: --count shows them' }),
  };
}

/** Returns the fields that only some events have. */
function detailsCell(event: AuditEvent): Cell {
  const { time: _, node: __, event: ___, user: ____, address: _____, protocol, vhost, object, ...details } = event;
  return { json: JSON.stringify(details) };
}

const LIST = listCommand<AuditEvent>({
  name: 'audit',
  help: 'List events of the audit trail, the latest ones last',
  details: `${TIME_HELP}\nTo log in as another user, set WARREN_USER.\nEvents: ${Object.keys(AUDIT_EVENTS).join(', ')}.`,
  flags: [
    { name: 'since', value: 'TIME', help: 'events at this time or later' },
    { name: 'until', value: 'TIME', help: 'events before this time' },
    { name: 'user', value: 'NAME', help: 'events that this user caused' },
    { name: 'object', value: 'NAME', help: 'events about this queue, exchange, user or other object' },
    { name: 'vhost', value: 'VHOST', help: 'events in this virtual host' },
    { name: 'event', value: 'NAME', help: "events with this name, such as queue.deleted, or 'queue.*'" },
    { name: 'count', value: 'N', help: `maximum number of events (default ${COUNT})` },
  ],
  columns: [
    { name: 'time', value: ({ time }) => time },
    { name: 'event', value: ({ event }) => event },
    { name: 'user', value: ({ user }) => user },
    { name: 'address', value: ({ address }) => address },
    { name: 'protocol', value: ({ protocol }) => protocol },
    { name: 'vhost', value: ({ vhost }) => vhost },
    { name: 'object', value: ({ object }) => object },
    { name: 'details', value: detailsCell },
    { name: 'node', value: ({ node }) => node, isDetail: true },
  ],
  order: ['time'],
  pages: eventsOf,
});

export const AUDIT_COMMAND: Command = {
  ...LIST,
  flags: LIST.flags.filter(({ name }, i) => LIST.flags.findIndex(flag => flag.name === name) === i),
  run: ({ positionals, flags }) => {
    const given = new Map(flags);
    if (given.has('user')) given.set(WANTED_USER, given.get('user')!);
    given.delete('user');
    return LIST.run({ positionals, flags: given });
  },
};
