import { LIMIT_FIELDS } from '../../admin/access-changes.ts';
import { WrongInput } from '../../node/config/text-input.ts';
import type { Change } from '../../protocols/http/endpoints/command-line.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import type { Positional } from '../lib/arguments.ts';
import { splitOnce } from '../lib/arguments.ts';
import { changeCommand } from '../lib/change-command.ts';
import type { Command } from '../lib/command.ts';
import { type ListedPage, listCommand } from '../lib/list-command.ts';
import { fieldColumns, rowsOf } from '../lib/node-lists.ts';

type Kind = keyof typeof LIMIT_FIELDS;

const namesOf = (kind: Kind): string[] => Object.keys(LIMIT_FIELDS[kind]);

const WHOSE: readonly Positional[] = [
  { name: 'vhost|user', count: 'one' },
  { name: 'NAME', count: 'one' },
];
const DETAILS =
  `Limits of a virtual host: ${namesOf('vhost').join(', ')}; of a user: ${namesOf('user').join(', ')}. They count the whole cluster.\n` +
  'The limits that are not named stay as they are.';

const LIMITS = ['maxConnections', 'maxChannels', 'maxQueues'] as const;
type LimitRow = { readonly of: Kind; readonly name: string } & {
  readonly [Limit in (typeof LIMITS)[number]]?: number | undefined;
};

async function* limitRows(client: AdminClient): AsyncGenerator<ListedPage<LimitRow>> {
  const rows: LimitRow[] = (await rowsOf(client, 'vhosts')).map(row => ({ of: 'vhost', ...row }));
  for (const { name, limits } of await client.api('GET', 'users?columns=name,limits')) {
    rows.push({ of: 'user', name, maxConnections: limits['max-connections'], maxChannels: limits['max-channels'] });
  }
  yield { rows: rows.filter(row => LIMITS.some(limit => row[limit] !== undefined)) };
}

/** Returns the change. Without words, it removes all limits. */
function change([of, name, ...words]: readonly string[], isSet: boolean): Change {
  if (of !== 'vhost' && of !== 'user') throw new WrongInput(`limits are those of a vhost or a user, not of a "${of}"`);
  const known = namesOf(of);
  const limits: { name: string; value: number }[] = [];
  for (const word of words.length === 0 ? known : words) {
    const [limit, value] = splitOnce(word, '=');
    if (!known.includes(limit)) throw new WrongInput(`a ${of} has no limit "${limit}"; it has ${known.join(', ')}`);
    const isRight = isSet ? /^\d{1,10}$/.test(value ?? '') && Number(value) < 2 ** 32 : value === undefined;
    if (!isRight) throw new WrongInput(`"${word}" must have the form ${limit}${isSet ? '=NUMBER' : ''}`);
    limits.push({ name: limit, value: Number(value ?? -1) });
  }
  return { kind: 'limits', of, name: name!, limits };
}

export const LIMIT_COMMANDS: readonly Command[] = [
  listCommand<LimitRow>({
    name: 'limits list',
    help: 'List the limits of virtual hosts and users',
    columns: fieldColumns('of', 'name', ...LIMITS),
    order: ['of', 'name'],
    pages: limitRows,
  }),
  changeCommand({
    name: 'limits set',
    positionals: [...WHOSE, { name: 'LIMIT=NUMBER', count: 'one' }, { name: 'LIMIT=NUMBER', count: 'many' }],
    help: 'Set limits of a virtual host or a user',
    details: DETAILS,
    change: ({ positionals }) => change(positionals, true),
  }),
  changeCommand({
    name: 'limits clear',
    positionals: [...WHOSE, { name: 'LIMIT', count: 'many' }],
    help: 'Remove the named limits of a virtual host or a user, or all of them',
    details: DETAILS,
    change: ({ positionals }) => change(positionals, false),
  }),
];
