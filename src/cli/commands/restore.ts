import { create, fromBinary } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import { definitionParts } from '../../admin/definitions/parts.ts';
import { VHOST_LIMITS } from '../../broker/policies/parameter-records.ts';
import { RESTORE, type Restore, unfinishedIn } from '../../broker/policies/restore-note.ts';
import {
  type ImportDefinitionsResponse,
  ImportResult_Outcome,
  type StoreMessagesRequest,
  StoreMessagesRequestSchema,
} from '../../gen/warren/v1/admin_pb.ts';
import { at } from '../../http-api/paths.ts';
import { SystemClock } from '../../lib/clock.ts';
import { WrongInput } from '../../node/config/text-input.ts';
import { UPSTREAM } from '../../service-definitions/federation/upstream.ts';
import { SCHEDULE } from '../../service-definitions/schedule/definition.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import type { Given } from '../lib/arguments.ts';
import { type OpenBackup, withBackup } from '../lib/backup-file.ts';
import { checkBackup, countText, type Document, percentText, reportGaps } from '../lib/backup-records.ts';
import { type Command, complain, EXIT_OK, EXIT_PARTLY, print, printLines } from '../lib/command.ts';
import { agreeToLosses } from '../lib/policy-warnings.ts';
import { withProgress } from '../lib/progress-line.ts';
import { exchangesOf } from './backup.ts';
import { restoreQueue } from './restore-queue.ts';

const RESERVED_PREFIX = 'amq.';
const UNFIT: readonly ImportResult_Outcome[] = [
  ImportResult_Outcome.UNSPECIFIED,
  ImportResult_Outcome.DIFFERS,
  ImportResult_Outcome.FAILED,
];

const AGAIN = 'again';
const QUEUE = 'queue';

function restore({ positionals: [path], flags }: Given): Promise<number> {
  const queue = flags.get(QUEUE);
  const needless =
    queue === undefined ? ['to', 'vhost', 'repeat-steps', 'all-states'].find(name => flags.has(name)) : undefined;
  if (needless !== undefined) throw new WrongInput(`--${needless} needs --${QUEUE}`);
  return withBackup(path!, backup =>
    queue === undefined ? restoreAll(backup, flags) : restoreQueue(backup, queue, flags),
  );
}

async function restoreAll(backup: OpenBackup, flags: Given['flags']): Promise<number> {
  // The whole file is checked before anything is changed.
  let [messageBytes, messageCount, hasStates] = [0, 0, false];
  const gaps: string[] = [];
  const { document, origin } = await checkBackup(backup, (request, bytes) => {
    if (request.gap?.isVolatile === false) gaps.push(request.gap.text);
    messageBytes += bytes;
    messageCount += request.messages.filter(({ continues, gone }) => !continues && !gone).length;
    hasStates ||= hasJobStates(request);
  });
  return withAdmin(flags, async client => {
    const content = await contentOf(client);
    const unfinished = content === undefined ? undefined : await unfinishedRestore(client);
    if (unfinished !== undefined && !flags.has(AGAIN)) throw new WrongInput(brokenOff(unfinished));
    if (unfinished === undefined && content !== undefined)
      throw new WrongInput(
        `a backup is restored into an empty cluster, and this one has ${content}; nothing was changed. Running clients declare their queues again: stop or block all clients, empty the cluster, and restore before they return`,
      );
    if (unfinished !== undefined) await agreeToRemoval(client, document, flags);
    if (flags.has('dry-run')) {
      print(`${countText(messageCount)} and the definitions of ${backup.name} would be restored\n`);
      return EXIT_OK;
    }
    if (unfinished !== undefined) await removeAll(client, document);
    let [messages, refused] = [0, 0];
    const definitions = new OpenImport(client);
    await withProgress(async show => {
      const progress: RestoreProgress = {
        definitions: (parts, total) => show(`restoring the definitions: ${percentText(parts, total)}`),
        messages: bytes =>
          show(`restoring messages: ${percentText(bytes, messageBytes)}, ${countText(messages)} so far`),
      };
      const requests = requestsOf(definitions, { backup, document, hasJobStates: hasStates }, progress);
      for await (const response of client.converse('storeMessages', requests)) {
        messages += Number(response.messageCount);
        refused += Number(response.refused);
      }
    });
    print(`${countText(messages)} and the definitions of ${backup.name} were restored\n`);
    printLines([...pausedIn(document), origin]);
    for (const text of definitions.unsupported) complain(text);
    if (refused > 0)
      complain(`${countText(refused)} could not be restored, because their queues are full or have expired`);
    reportGaps(backup, gaps);
    return refused + gaps.length + definitions.unsupported.length === 0 ? EXIT_OK : EXIT_PARTLY;
  });
}

/** The components of work that a restore leaves paused, with the name of the work and its command. */
const PAUSED = [
  [SCHEDULE, 'Schedules', 'schedules'],
  [SHOVEL, 'Shovels, outboxes and webhooks', 'shovels'],
  [UPSTREAM, 'Federation upstreams', 'federation'],
] as const;

function pausedIn(document: Document): string[] {
  const parameters = (document.parameters ?? []) as readonly Document[];
  return PAUSED.filter(([kind]) => parameters.some(({ component }) => component === kind)).map(
    ([, work, command]) => `${work} are paused until you run warren ${command} resume.`,
  );
}

interface RestoreProgress {
  definitions(parts: number, total: number): void;
  messages(bytes: number): void;
}

interface CheckedBackup {
  readonly backup: OpenBackup;
  readonly document: Document;
  readonly hasJobStates: boolean;
}

const hasJobStates = ({ jobStates }: StoreMessagesRequest): boolean => jobStates !== undefined;

/** The calls must begin before the definitions are imported, because they may change the password of its user. */
async function* requestsOf(definitions: OpenImport, checked: CheckedBackup, progress: RestoreProgress) {
  const { backup, document } = checked;
  yield create(StoreMessagesRequestSchema);
  const restore = { file: backup.path, beganAt: new Date(new SystemClock().wallMs()).toISOString() };
  await definitions.import(restoreNote({ ...restore, isFinished: false }));
  const { limits, others } = splitLimits(withQueuesKept(withoutNote(document)));
  const parts = [...definitionParts(others)];
  for (const [index, json] of parts.entries()) {
    progress.definitions(index, parts.length);
    await definitions.import(json);
  }
  let restoredBytes = 0;
  // Job states are at the end of the file, but come first: a restored job may run or expire at once, and its end must be the later one.
  for (const areJobStates of checked.hasJobStates ? [true, false] : [false]) {
    for await (const { kind, bytes } of backup.records()) {
      const request = kind === 'messages' ? fromBinary(StoreMessagesRequestSchema, bytes) : undefined;
      if (request === undefined || hasJobStates(request) !== areJobStates) continue;
      yield request;
      restoredBytes += bytes.length;
      progress.messages(restoredBytes);
    }
  }
  for (const json of definitionParts(limits)) await definitions.import(json);
  await definitions.import(restoreNote({ ...restore, isFinished: true }));
  await definitions.end();
}

/**
 * Marks what the exports of earlier releases leave open. A queue without a type must not get the default type of its virtual host, because
 * other policies would apply to it. Before 0.3.0, no quorum queue had priorities.
 */
function withQueuesKept(document: Document): Document {
  const isEarly = /^0\.[0-2]\./.test(String(document.product_version));
  const queues = ((document.queues ?? []) as readonly { readonly arguments?: Document }[]).map(queue => ({
    ...queue,
    ...(queue.arguments?.['x-queue-type'] === undefined && { type: 'classic' }),
    ...(isEarly && { quorum_priorities: false }),
  }));
  return { ...document, queues };
}

/** Limits are restored last, because a virtual host may have more queues than its limit. Exports have them in two places. */
function splitLimits(document: Document): { readonly limits: Document; readonly others: Document } {
  const { vhosts = [], parameters = [] } = document as Readonly<Record<string, readonly Document[]>>;
  const isLimit = ({ component }: Document): boolean => component === VHOST_LIMITS;
  return {
    limits: { parameters: parameters.filter(isLimit) },
    others: {
      ...document,
      vhosts: vhosts.map(({ limits: _, ...vhost }) => vhost),
      parameters: parameters.filter(parameter => !isLimit(parameter)),
    },
  };
}

/** One call that imports definitions, one document after the other. */
class OpenImport {
  /** A sentence for each entry that the cluster does not support, for example before its upgrade is finished. */
  readonly unsupported: string[] = [];
  readonly #answers: AsyncGenerator<ImportDefinitionsResponse>;
  #json: string | undefined;

  constructor(client: AdminClient) {
    this.#answers = client.converse('importDefinitions', this.#requests());
  }

  async import(json: string): Promise<void> {
    this.#json = json;
    const { value } = await this.#answers.next();
    for (const { item, outcome, detail } of (value as ImportDefinitionsResponse | undefined)?.results ?? []) {
      if (UNFIT.includes(outcome)) throw new AdminError(`${item} cannot be restored: ${detail}`);
      if (outcome === ImportResult_Outcome.UNSUPPORTED) this.unsupported.push(`${item} was not restored: ${detail}`);
    }
  }

  async end(): Promise<void> {
    this.#json = undefined;
    await this.#answers.next();
  }

  *#requests(): Generator<{ json: string }> {
    while (this.#json !== undefined) yield { json: this.#json };
  }
}

// ---- A restore that broke off ----

const restoreNote = (restore: Restore): string =>
  JSON.stringify({ global_parameters: [{ name: RESTORE.name, value: restore }] });

/** A backup of a restored cluster contains the note about that restore. */
function withoutNote(document: Document): Document {
  const parameters = document.global_parameters as readonly { readonly name: string }[] | undefined;
  return { ...document, global_parameters: parameters?.filter(({ name }) => name !== RESTORE.name) ?? [] };
}

async function unfinishedRestore(client: AdminClient): Promise<Restore | undefined> {
  const parameters = await client.api('GET', 'global-parameters');
  const note = parameters.find(({ name }) => name === RESTORE.name);
  return note && unfinishedIn(JSON.stringify(note.value));
}

const brokenOff = ({ file, beganAt }: Restore): string =>
  `the restore of ${file} that began at ${beganAt} has not finished, so this cluster has only some of its messages; ` +
  `if it no longer runs, repeat the command with --${AGAIN}, which first deletes the queues and exchanges of the backup with all their messages`;

type Named = { readonly vhost: string; readonly name: string };

/** Undefined if the object of the request does not exist. */
const ifFound = <Response>(request: Promise<Response>): Promise<Response | undefined> =>
  request.catch(error => {
    if (error instanceof AdminError && error.code === status.NOT_FOUND) return undefined;
    throw error;
  });

/** Counts the messages in the virtual hosts of the backup. */
async function messagesIn(client: AdminClient, document: Document): Promise<number> {
  let sum = 0;
  for (const { name } of (document.vhosts ?? []) as readonly Named[])
    sum += (await ifFound(client.api('GET', at('warren/vhosts/:vhost/removal', name))))?.messages ?? 0;
  return sum;
}

/** Clients may have published since the restore broke off, and the backup does not have these messages. */
async function agreeToRemoval(client: AdminClient, document: Document, flags: Given['flags']): Promise<void> {
  const messages = await messagesIn(client, document);
  if (messages === 0) return;
  const warning = `the queues and exchanges of the backup are deleted first, with up to ${countText(messages)}; those that clients have published since the restore began do not come back`;
  const [shown] = await agreeToLosses(
    [{ messages, shown: `${messages}`, warnings: [warning], deletes_data: true }],
    flags,
  );
  const now = shown === undefined ? messages : await messagesIn(client, document);
  if (now > messages)
    throw new AdminError(`there are now ${now} to delete instead of ${messages}; nothing was changed`);
}

/** Deletes what the backup contains, as far as it is there. The dead letters come last, because they have no targets then. */
async function removeAll(client: AdminClient, document: Document): Promise<void> {
  for (const kind of ['queues', 'exchanges'] as const)
    for (const { vhost, name } of (document[kind] ?? []) as readonly Named[])
      await ifFound(client.api('DELETE', `${kind}/${at(':vhost/:name', vhost, name)}`));
  for (const { name } of (document.vhosts ?? []) as readonly Named[])
    await ifFound(client.api('DELETE', `${at('warren/dead-letters/:vhost', name)}?all=true`, {}));
}

/** Names a queue or exchange of the cluster; undefined if it is empty. */
async function contentOf(client: AdminClient): Promise<string | undefined> {
  for await (const { queues } of client.stream('listQueues', {})) {
    for (const { name, vhost } of queues) return `queue '${name}' in vhost '${vhost}'`;
  }
  const own = (await exchangesOf(client)).find(({ name }) => name !== '' && !name.startsWith(RESERVED_PREFIX));
  return own && `exchange '${own.name}' in vhost '${own.vhost}'`;
}

export const RESTORE_COMMAND: Command = {
  name: 'restore',
  positionals: [{ name: 'FILE', count: 'one' }],
  flags: [
    { name: QUEUE, value: 'NAME', help: 'add only the messages of this queue to a cluster that is in use' },
    {
      name: 'to',
      value: 'NAME',
      help: 'with --queue: the queue that gets the messages (default: that of the same name)',
    },
    { name: 'vhost', value: 'VHOST', help: 'with --queue: the virtual host of both queues (default /)' },
    {
      name: 'repeat-steps',
      help: 'with --queue: let the next steps of Celery tasks pass deduplication, also those that have run',
    },
    {
      name: AGAIN,
      help: 'after an interrupted restore: delete its queues and exchanges, and restore all of them; with --queue: also store what an earlier restore has stored',
    },
    {
      name: 'all-states',
      help: 'with --queue: also restore jobs that still wait or run, were cancelled, or have ended since the backup; needed if the queue has messages and no x-track',
    },
    { name: 'dry-run', help: 'only check the file and the cluster, and count the messages' },
    {
      name: 'yes',
      help: 'with --again, after an interrupted restore: delete the messages in the cluster without asking',
    },
    ...CONNECTION_FLAGS,
  ],
  help: 'Restore a backup into an empty cluster, or the messages of one queue into a running one',
  details:
    'The whole file is checked first. FILE can be a pipe, or - for standard input; it is then copied into a temporary file. With --queue, the messages are stored as by a move: they are not deduplicated, and their TTL starts again. A repetition stores only the missing ones. Exit code 2: some messages or definitions were not restored.',
  run: restore,
};
