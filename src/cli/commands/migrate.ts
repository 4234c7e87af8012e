import { SystemClock } from '../../lib/clock.ts';
import { printable } from '../../lib/printable.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import type { FlagSpec, Given } from '../lib/arguments.ts';
import { type Command, EXIT_OK, inform, print } from '../lib/command.ts';
import { JSON_FLAG, OBJECT_FLAG } from '../lib/list-command.ts';
import { readPassword } from '../lib/passwords.ts';
import { YES_FLAG } from '../lib/policy-warnings.ts';
import { type Column, jsonTable, sortRows, textTable } from '../lib/table.ts';
import { beginMove } from '../migration/begin.ts';
import { type Move, readMove, type WantedMove } from '../migration/bridges.ts';
import { isAnyUncopied } from '../migration/definitions.ts';
import { finishMove } from '../migration/finish.ts';
import { OtherBroker } from '../migration/other-broker.ts';
import { planText, readPlan } from '../migration/plan-text.ts';
import { type MovingQueue, movingQueues, nextForAll, nextStep, sidesOf, UNCOPIED } from '../migration/progress.ts';
import { reasonLines } from '../migration/reason-lines.ts';
import { recognise, recognised } from '../migration/recognition.ts';
import { waitsAmong } from '../migration/waits.ts';

const OTHER_FLAGS: readonly FlagSpec[] = [
  {
    name: 'from',
    value: 'URI',
    help: 'the other broker, amqp://USER@HOST, or with /VHOST one virtual host of it; USER is an administrator there, whose password is asked for',
  },
  { name: 'to', value: 'URI', help: 'the same in the other direction: from this cluster to that broker' },
  {
    name: 'management',
    value: 'URL',
    help: 'HTTP API of the other broker (default http://HOST:15672, with amqps https://HOST:15671)',
  },
];

/** Returns the broker in `--from` or `--to`. The password is in the URI, or the user is asked for it. */
async function wantedMove({ flags }: Given): Promise<WantedMove> {
  const uri = flags.get('from') ?? flags.get('to');
  if (uri === undefined || (flags.has('from') && flags.has('to'))) {
    throw new AdminError('--from amqp://USER@HOST names the broker to move from, or --to the one to move to');
  }
  const [, scheme, user, rest] = /^(amqps?:\/\/)([^:@/?]+)(@.*)$/i.exec(uri) ?? [];
  const password = user === undefined ? undefined : await readPassword(`Password of ${user} there: `);
  const whole = password === undefined ? uri : `${scheme}${user}:${encodeURIComponent(password)}${rest}`;
  const other = OtherBroker.at(whole, flags.get('management'));
  if (!other.ok) throw new AdminError(other.error);
  return { other: other.value, to: flags.has('from') ? 'here' : 'there', vhost: other.value.vhost };
}

async function plan(given: Given): Promise<number> {
  const wanted = await wantedMove(given);
  return withAdmin(given.flags, async client => {
    const found = await readPlan(client, await recognised(client, wanted, undefined), new SystemClock().wallMs());
    if (given.flags.has('json')) {
      const queues = found.queues.map(({ vhost, name, messages }) => ({ vhost, name, messages }));
      print(`${JSON.stringify({ queues, messages: found.messages, bytes: found.bytes, remarks: found.rows })}\n`);
    } else {
      print(planText(found));
    }
    return EXIT_OK;
  });
}

/** Returns the current move, as stored in the cluster. Throws if its address now leads to another broker. */
async function begunMove(client: AdminClient): Promise<Move> {
  const move = await readMove(client);
  if (!move.ok) throw new AdminError(move.error);
  if (move.value === undefined)
    throw new AdminError('no migration is in progress; to begin one: warren migrate begin --from URI');
  await recognise(client, move.value);
  return move.value;
}

async function begin(given: Given): Promise<number> {
  const isNew = given.flags.has('from') || given.flags.has('to');
  const wanted = isNew ? await wantedMove(given) : undefined;
  return withAdmin(given.flags, async client => {
    const begun = wanted === undefined ? succeeded(await begunMove(client)) : await readMove(client);
    const before = begun.ok ? begun.value : undefined;
    return beginMove(client, await recognised(client, wanted ?? before!, before), new SystemClock(), given.flags);
  });
}

const COLUMNS: readonly Column<MovingQueue>[] = [
  { name: 'vhost', value: ({ vhost }) => vhost },
  { name: 'queue', value: ({ name }) => name },
  { name: 'messages_there', value: ({ there }) => there?.messages },
  { name: 'consumers_there', value: ({ there }) => there?.consumers },
  { name: 'messages_here', value: ({ here }) => here?.messages },
  { name: 'consumers_here', value: ({ here }) => here?.consumers },
  { name: 'next', value: nextStep },
];

async function status({ flags }: Given): Promise<number> {
  return withAdmin(flags, async client => {
    const move = await begunMove(client);
    const rows = sortRows([...(await movingQueues(client, move))], COLUMNS.slice(0, 2));
    if (flags.has('json')) {
      print(`${jsonTable(COLUMNS, rows)}\n`);
      return EXIT_OK;
    }
    const { old } = sidesOf(client, move);
    const clients = await old.clients(move.vhost);
    const waits = waitsAmong(rows, await old.delaying(move.vhost), new SystemClock().wallMs());
    print(`${textTable(COLUMNS, rows)}\n\n${nextForAll(rows, printable(old.name), clients.length, waits)}\n`);
    if (waits.length > 0) print(`\nBefore you finish:\n${reasonLines(waits).join('\n')}\n`);
    // An export needs more permissions and more time than the table.
    const uncopied = await isAnyUncopied(client, move).then(succeeded, failed);
    if (!uncopied.ok) inform(`warning: the definitions were not compared: ${(uncopied.error as Error).message}`);
    else if (uncopied.value) print(`But ${UNCOPIED}.\n`);
    return EXIT_OK;
  });
}

export const MIGRATE_COMMANDS: readonly Command[] = [
  {
    name: 'migrate plan',
    flags: [...OTHER_FLAGS, OBJECT_FLAG, ...CONNECTION_FLAGS],
    help: 'Show what a migration from another broker would move, and what not, without changing anything',
    details: 'docs/operate/migration.md describes all steps.',
    run: plan,
  },
  {
    name: 'migrate begin',
    flags: [...OTHER_FLAGS, YES_FLAG, ...CONNECTION_FLAGS],
    help: 'Import the definitions of another broker, and connect its queues with those of this cluster',
    details:
      'Then clients can move one by one, and back: messages go to the side where consumers wait for them. To add new queues, run ' +
      'the command again, also without --from. Exit code 2: something was not imported, or a bridge does not run.',
    run: begin,
  },
  {
    name: 'migrate status',
    flags: [JSON_FLAG, ...CONNECTION_FLAGS],
    help: 'Show the messages and consumers of each queue on both sides, and the next step',
    run: status,
  },
  {
    name: 'migrate finish',
    flags: CONNECTION_FLAGS,
    help: 'Move the remaining messages, check that the other broker has none left, and remove the bridges',
    details:
      'The command fails while clients are connected to the other broker, or delayed messages are not due; you can run it again. The TTL of each moved message starts again: warren migrate status says when it is safe to finish.',
    run: ({ flags }) =>
      withAdmin(flags, async client => finishMove(client, await begunMove(client), new SystemClock())),
  },
];
