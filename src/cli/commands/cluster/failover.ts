import { durationText, messagesText } from '../../../broker/operators/problem.ts';
import { at } from '../../../http-api/paths.ts';
import { pause, SystemClock } from '../../../lib/clock.ts';
import { printable } from '../../../lib/printable.ts';
import { type FailoverReport, type Promotion, promoteDataDirectory } from '../../../node/store/failover.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from '../../lib/admin-client.ts';
import type { Given } from '../../lib/arguments.ts';
import { type Command, complain, EXIT_OK, inform, print, printLines } from '../../lib/command.ts';
import { CONFIG_FLAGS } from '../../lib/configuration.ts';
import { durationMs } from '../../lib/duration.ts';
import { OBJECT_FLAG } from '../../lib/list-command.ts';
import { isReachable } from '../../lib/reachable.ts';
import { TIME_HELP, timeMs } from '../../lib/time-flag.ts';
import { beginOffline, COPY_IS_PAUSED, checkCopy, checkSecret } from './offline.ts';
import { knownStandbys } from './standby.ts';

const ACCEPT_LOSS = 'accept-loss';
const CUT_OFF = 'old-site-is-cut-off';
const AS_COPY = 'as-copy';
const PLANNED = 'planned';
const CANCEL = 'cancel';
const FORCE = 'force';

type Flags = Given['flags'];

export const FAILOVER_COMMAND: Command = {
  name: 'cluster failover',
  help: 'Promote the standby after the loss of the primary',
  details:
    'Run the command on the machine of the standby while the standby is stopped. It shows what is lost and which nodes of the primary still answer, and changes nothing without --accept-loss. Then start the standby: it serves clients. While the primary runs, use warren cluster switchover, which loses no confirmed message.\n' +
    TIME_HELP,
  flags: [
    ...CONFIG_FLAGS,
    { name: ACCEPT_LOSS, help: 'fail over; without this option, nothing is changed' },
    { name: 'at', value: 'TIME', help: 'continue with the state of this time (default: the newest)' },
    { name: CUT_OFF, help: 'fail over although nodes of the primary answer, because no client can reach them' },
    { name: AS_COPY, help: 'promote a copy of the data directory to a separate node, while the primary continues' },
    OBJECT_FLAG,
  ],
  run: ({ flags }) => failOver(flags),
};

export const SWITCHOVER_COMMAND: Command = {
  name: 'cluster switchover',
  positionals: [{ name: 'STANDBY', count: 'maybe' }],
  help: 'Promote a standby without the loss of confirmed messages, while the primary runs',
  details:
    'Ask a node of the primary. Consumers finish their messages and get no more, and bulk operations stop. Queues with a TTL or drop-head can drop messages in this time; the command names them first. Then all clients are disconnected, the standby catches up and is promoted, and the nodes of the primary exit. The steps are printed on standard error. Ctrl+C cancels the switchover until clients are disconnected; after that, repeat the command or use --cancel.',
  flags: [
    { name: 'wait', value: 'DURATION', help: 'maximum time for consumers to finish their messages (default 60s)' },
    { name: FORCE, help: 'switch over although messages are still in flight after --wait; they are delivered again' },
    {
      name: CANCEL,
      help: 'end a switchover that waits for consumers, or one without an answer; in that case, stop the standby first',
    },
    ...CONNECTION_FLAGS,
  ],
  run: async ({ positionals: [standby], flags }) => {
    if (flags.has(CANCEL)) {
      // The route cancels the switchover to any standby, so a name would have no effect.
      return standby === undefined ? cancelSwitchover(flags) : complain(`--${CANCEL} takes no STANDBY`);
    }
    if (standby) return switchOver(standby, flags);
    return complain('warren cluster switchover needs STANDBY; warren cluster standby lists the standbys');
  },
};

export const TAKE_OVER_COMMAND: Command = {
  name: 'cluster take-over',
  isSuperseded: true,
  help: 'The earlier name of cluster failover, and with --planned of cluster switchover',
  flags: [
    ...FAILOVER_COMMAND.flags,
    { name: PLANNED, value: 'STANDBY', help: 'switch over to this standby' },
    ...SWITCHOVER_COMMAND.flags,
  ],
  run: async ({ flags }) => {
    if (flags.has(CANCEL)) return cancelSwitchover(flags);
    const standby = flags.get(PLANNED);
    if (standby === undefined) return flags.has(FORCE) ? complain(`--${FORCE} needs --${PLANNED}`) : failOver(flags);
    if (flags.has(AS_COPY)) return complain(`--${PLANNED} and --${AS_COPY} exclude each other`);
    if (!flags.has('at')) return switchOver(standby, flags);
    return complain(
      `--${PLANNED} continues with the newest state: to use --at, stop the standby, and run warren cluster failover on its machine`,
    );
  },
};

const switchOver = (standby: string, flags: Flags): Promise<number> =>
  withAdmin(flags, async client => {
    const wait_ms = durationMs('wait', flags.get('wait') ?? '60s');
    const path = at('warren/standbys/:standby/take-over', standby);
    const body = { wait_ms, ...(flags.has(FORCE) && { force: true }) };
    await printDroppingQueues(client);
    const answer = client.api('POST', path, body);
    const [{ unacked }] = await Promise.all([answer, printSteps(client, standby, answer)]);
    const left = unacked === 0 ? [] : [`Clients still had ${messagesText(unacked)}, which will be delivered again.`];
    printLines([...left, `${standby} has everything, and is promoted: point clients to it.`]);
    return EXIT_OK;
  });

async function printDroppingQueues(client: AdminClient): Promise<void> {
  const { dropping_queues: queues } = await client.api('GET', 'warren/standbys/take-over');
  if (queues.length === 0) return;
  const names = queues.map(({ vhost, name, reasons }) => printable(`${name} in ${vhost} (${reasons.join(', ')})`));
  const warning = 'While the switchover waits for consumers, these queues can drop or dead-letter messages:';
  inform(warning, ...names.map(name => `  ${name}`));
}

const STEPS_CHECK_MS = 200;

/** Prints each step of the switchover once, until its answer arrives. */
async function printSteps(client: AdminClient, standby: string, answer: Promise<unknown>): Promise<void> {
  const ended = Promise.allSettled([answer]);
  let printed: string | undefined;
  while (!(await Promise.race([ended, pause(new SystemClock(), STEPS_CHECK_MS)]))) {
    const { switchover: step, awaited_messages: count } =
      (await knownStandbys(client)).find(({ name }) => name === standby) ?? {};
    if (step === undefined || step === printed) continue;
    printed = step;
    inform(
      step === 'waiting'
        ? `Deliveries have stopped. Waiting for consumers to finish ${count ? messagesText(count) : 'their messages'}; Ctrl+C cancels.`
        : `The switchover has begun: the primary disconnects its clients. Waiting for ${standby} to catch up.`,
    );
  }
}

async function cancelSwitchover(flags: Flags): Promise<number> {
  const other = ['at', ACCEPT_LOSS, AS_COPY, FORCE].find(name => flags.has(name));
  if (other !== undefined) return complain(`--${CANCEL} and --${other} exclude each other`);
  return withAdmin(flags, async client => {
    const { standby, may_have_taken_over } = await client.api('DELETE', 'warren/standbys/take-over');
    if (standby === null) print('No switchover is in progress: nothing was changed.\n');
    else print(`The switchover to ${standby} is cancelled: the primary serves clients again.\n`);
    if (may_have_taken_over)
      print(
        `${standby} has not answered, and may have been promoted: messages that clients publish there are lost. Stop it, and start it only with an empty data directory.\n`,
      );
    return EXIT_OK;
  });
}

/** Works on the data directory of the standby. */
async function failOver(flags: Flags): Promise<number> {
  const [at, asCopy, isForReal] = [flags.get('at'), flags.has(AS_COPY), flags.has(ACCEPT_LOSS)];
  if (asCopy) checkCopy(flags);
  else if (at !== undefined && flags.has(CUT_OFF)) checkSecret(flags);
  const { config, logger } = beginOffline(flags);
  const untilMs = at === undefined ? undefined : timeMs('at', at);
  const looked = await promoteDataDirectory(config, { isForReal: false, untilMs, asCopy }, logger);
  if (!looked.ok) return complain(looked.error);
  if ('promotedAtMs' in looked.value) return repeated(config.nodeName, looked.value, flags);
  const { others, lastMs } = looked.value;
  // Recovery points have the time of the primary, and the clock of this machine may be behind.
  if (untilMs !== undefined && untilMs > Math.max(lastMs, new SystemClock().wallMs()))
    return complain(`--at is ${new Date(untilMs).toISOString()}, which is in the future; name the date, too`);
  const areThere = await Promise.all(others.map(({ address }) => !asCopy && isReachable(address)));
  const alive = others.filter((_, i) => areThere[i]).map(({ name }) => name);
  if (isForReal && alive.length * 2 > others.length && !flags.has(CUT_OFF))
    return complain(`${alive.join(', ')} of the primary still answer: stop them first, or add --${CUT_OFF}`);
  const done = isForReal ? await promoteDataDirectory(config, { isForReal, untilMs, asCopy }, logger) : looked;
  if (!done.ok) return complain(done.error);
  const report = done.value;
  if ('promotedAtMs' in report) return repeated(config.nodeName, report, flags);
  const lines = isForReal
    ? (asCopy ? copiedText : doneText)(report)
    : [...warning(report), ...(asCopy ? copyWarning(config.dataDir) : primaryWarning(alive))];
  if (flags.has('json')) print(`${JSON.stringify({ ...report, alive, isDone: isForReal })}\n`);
  else printLines(lines);
  return EXIT_OK;
}

/** A repeated command succeeds, unless it asks for something that the first one may not have done. */
function repeated(node: string, { promotedAtMs, asCopy }: Promotion, flags: Flags): number {
  const state = `${node} is already promoted${asCopy ? ' as a copy' : ''}, since ${new Date(promotedAtMs).toISOString()}`;
  if (asCopy !== flags.has(AS_COPY))
    return complain(`${state}, and cannot become ${asCopy ? 'the primary' : 'a copy'}: use the data of a standby`);
  if (flags.has('at'))
    return complain(
      `${state}, and has no recovery points any more: start it, or use --at on a copy of its data directory from before the failover`,
    );
  const text = `${state}: start it. Nothing was changed.`;
  print(`${flags.has('json') ? JSON.stringify({ node, promotedAtMs, isDone: true }) : text}\n`);
  return EXIT_OK;
}

function warning({ node, atMs, firstMs, lastMs, lostQueues }: FailoverReport): string[] {
  const canReturn = lastMs - firstMs > 60_000;
  const ageMs = new SystemClock().wallMs() - atMs;
  const age = ageMs < 0 ? 'which the clock of this machine has not reached' : `${durationText(ageMs)} ago`;
  return [
    `${node} can continue the cluster as it was at ${new Date(atMs).toISOString()}, ${age}.`,
    ...(canReturn ? [`With --at, it can return to a recovery point since ${new Date(firstMs).toISOString()}.`] : []),
    'Later changes are lost: messages, acknowledgements, queues, users, settings.',
    'Jobs that were acknowledged later are delivered again; each job that was being processed counts one failure.',
    'Exclusive and non-durable queues are lost.',
    ...lostQueues.map(queue => `The auto-delete queue ${queue} is lost with its messages, if it had consumers.`),
  ];
}

const copyWarning = (dataDir: string): string[] => [
  `The primary is not affected. ${dataDir} can no longer be used by a standby.`,
  `Nothing was changed. To promote the copy, add --${ACCEPT_LOSS}.`,
];

const primaryWarning = (alive: readonly string[]): string[] => [
  alive.length === 0
    ? 'No node of the primary answers. They may still serve clients: stop them or block their connections first, because a new DNS entry moves no connected client.'
    : `${alive.join(', ')} of the primary still answer: what clients publish there is lost, until these nodes learn of the failover and exit.`,
  `Nothing was changed. To fail over, add --${ACCEPT_LOSS}.`,
];

const copiedText = ({ node, atMs }: FailoverReport): string[] => [
  `${node} is a copy of the cluster as it was at ${new Date(atMs).toISOString()}: start it.`,
  COPY_IS_PAUSED,
];

const doneText = ({ node, atMs }: FailoverReport): string[] => [
  `${node} continues the cluster as it was at ${new Date(atMs).toISOString()}: start it, and point clients to it.`,
  'Until two more nodes have joined, it has the only copy of the data.',
];
