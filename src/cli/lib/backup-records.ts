import { statSync } from 'node:fs';
import { create, fromBinary, type MessageInitShape, toBinary } from '@bufbuild/protobuf';
import { timeText } from '../../broker/operators/problem.ts';
import { CLUSTER_NAME } from '../../broker/policies/cluster-name.ts';
import {
  type BackupOrigin,
  type StoreMessagesRequest,
  StoreMessagesRequestSchema,
} from '../../gen/warren/v1/admin_pb.ts';
import { SystemClock } from '../../lib/clock.ts';
import { parseLongJson } from '../../lib/exact-json.ts';
import { printable } from '../../lib/printable.ts';
import { WrongInput } from '../../node/config/text-input.ts';
import { type AddRecord, isStream, type OpenBackup, withBackup } from './backup-file.ts';
import { BackupPasses, type ListedLocation, type MessageLocation, type PassStep } from './backup-passes.ts';
import { complain, inform, printLines } from './command.ts';
import { type ShowProgress, withProgress } from './progress-line.ts';

export interface LocationRequest extends MessageLocation {
  readonly withoutMessages?: true;
  readonly onlyMessages?: true;
  readonly cursor?: Uint8Array;
}

type Page = Exclude<MessageInitShape<typeof StoreMessagesRequestSchema>, { $typeName: string }>;
type PageOfLocation = Pick<Page, 'messages' | 'knownIds' | 'setByOperator'> & {
  readonly cursor?: Uint8Array | undefined;
};

/** A running cluster, or a data directory. */
export interface Source {
  readonly origin: Pick<BackupOrigin, 'clusterId' | 'isOfDirectory' | 'stateAtMs'>;
  /** Without exclusive queues, which end with their connections. */
  locations(): Promise<readonly ListedLocation[]>;
  definitions(): AsyncIterable<{ readonly json: Uint8Array }> | Iterable<{ readonly json: Uint8Array }>;
  read(request: LocationRequest): AsyncIterable<PageOfLocation>;
  deadLetters(request: {
    readonly withJobStates: boolean;
    readonly withoutDeadLetters?: boolean;
  }): AsyncIterable<MessageInitShape<typeof StoreMessagesRequestSchema>>;
}

/** Throws if the file is a backup of another cluster. After a disaster, the empty cluster must not replace the file that restores it. */
export async function checkReplaceable(path: string, clusterId: string): Promise<void> {
  if (isStream(path) || statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return;
  const found = await withBackup(path, clusterOf);
  if (found === undefined || found === clusterId) return;
  const cluster = found === '' ? 'an unknown cluster' : `another cluster (${found})`;
  throw new WrongInput(
    printable(`${path} is a backup of ${cluster}, and is not replaced: move or delete it, or name another file`),
  );
}

/** The id of the cluster, which is empty if the backup does not record it. Undefined: the file is no backup. */
async function clusterOf(backup: OpenBackup): Promise<string | undefined> {
  if (!(await backup.isBackup())) return undefined;
  try {
    for await (const { kind, bytes } of backup.records())
      if (kind === 'messages') return fromBinary(StoreMessagesRequestSchema, bytes).origin?.clusterId ?? '';
  } catch (error) {
    if (!(error instanceof WrongInput)) throw error;
  }
  return '';
}

export const countText = (messages: number): string => `${messages} ${messages === 1 ? 'message' : 'messages'}`;

/** Adds all records of a backup, in the order that a cluster in use needs. Returns the number of messages. */
export async function saveAll(source: Source, add: AddRecord, show: ShowProgress): Promise<number> {
  let count = 0;
  const save = async (step: string, page: MessageInitShape<typeof StoreMessagesRequestSchema>): Promise<void> => {
    const request = create(StoreMessagesRequestSchema, page);
    // A large message counts once, although it has several pieces.
    count += request.messages.filter(({ continues, gone }) => !continues && !gone).length;
    await add('messages', toBinary(StoreMessagesRequestSchema, request));
    show(`${step}: ${countText(count)} so far`);
  };
  const origin = { ...source.origin, beganAtMs: BigInt(Math.floor(new SystemClock().wallMs())) };
  show('saving the definitions');
  // The list comes first, so that the definitions have every place whose messages are saved.
  const locations = await source.locations();
  for await (const { json } of source.definitions()) await add('definitions', json);
  await save('saving the definitions', { origin });
  // A job that runs again after a restore publishes its next job again. An id that is newer than the first job would drop the next one.
  for (const { arrivals: _, ...location } of locations.filter(({ queue }) => queue !== undefined)) {
    for await (const { messages = [], knownIds, setByOperator } of source.read({
      ...location,
      withoutMessages: true,
    })) {
      if (messages.length > 0) break;
      await save('saving ids', { ...location, ...(knownIds && { knownIds }), ...(setByOperator && { setByOperator }) });
    }
  }
  const passes = new BackupPasses(locations, () => source.locations());
  const saveMessages = async (pass: Iterable<PassStep> | AsyncIterable<PassStep>): Promise<void> => {
    for await (const { location, cursor, text, advance } of pass) {
      show(`${text}: ${countText(count)} so far`);
      for await (const page of source.read({ ...location, onlyMessages: true, cursor })) {
        if (page.messages?.length) await save(text, { ...location, messages: page.messages });
        if (page.cursor !== undefined) advance(page.cursor);
      }
    }
  };
  await saveMessages(passes.first());
  await saveMessages(passes.further());
  // Dead letters come late, because messages may be dead-lettered during the backup. They may also reach their targets meanwhile.
  for await (const page of source.deadLetters({ withJobStates: false })) await save('saving dead letters', page);
  await saveMessages(passes.further());
  // Job states come last, because a saved job may need the results of those before it, as the final job of a batch does.
  for await (const page of source.deadLetters({ withJobStates: true, withoutDeadLetters: true }))
    if (page.jobStates?.length) await save('saving job states', page);
  return count;
}

/** Tells the operator that the backup is complete. The text must not become a part of a stream. */
export function printSaved(path: string, messages: number, more: readonly string[] = []): void {
  const lines = [
    `${countText(messages)} and the definitions are in ${path === '-' ? 'standard output' : path}`,
    ...more,
  ];
  if (isStream(path)) inform(...lines);
  else printLines(lines);
}

/** Repeats for a restore what the backup of a directory could not read. */
export function reportGaps(backup: OpenBackup, gaps: readonly string[]): void {
  for (const gap of gaps) complain(`${backup.name} is an incomplete backup of a directory: ${gap}`);
}

/** The definitions of a backup. */
export type Document = Readonly<Record<string, unknown>>;

export const percentText = (done: number, total: number): string => `${Math.floor((100 * done) / total)} %`;

/** Reads a whole backup, and returns its definitions and a sentence about its origin. `take` gets each other record with its size. */
export async function checkBackup(
  backup: OpenBackup,
  take: (request: StoreMessagesRequest, bytes: number) => void,
): Promise<{ readonly document: Document; readonly origin: string }> {
  const pieces: Buffer[] = [];
  let origin: BackupOrigin | undefined;
  let checkedBytes = 0;
  await withProgress(async show => {
    for await (const { kind, bytes } of backup.records()) {
      if (kind === 'definitions') pieces.push(bytes);
      else {
        const request = fromBinary(StoreMessagesRequestSchema, bytes);
        origin ??= request.origin;
        take(request, bytes.length);
      }
      checkedBytes += bytes.length;
      show(`checking the file: ${percentText(checkedBytes, backup.size)}`);
    }
  });
  const document = parseLongJson(Buffer.concat(pieces).toString()) as Document;
  return { document, origin: printable(`${backup.name} is ${originText(document, origin)}`) };
}

function originText(document: Document, origin: BackupOrigin | undefined): string {
  const parameters = (document.global_parameters ?? []) as readonly Document[];
  const name = parameters.find(one => one.name === CLUSTER_NAME.name)?.value || document.original_cluster_name;
  const id = origin?.clusterId;
  const names = [...(name ? [`'${name}'`] : []), ...(id ? [`with the id ${id}`] : [])];
  const cluster = `a backup of ${names.length === 0 ? 'an unknown cluster' : `the cluster ${names.join(' ')}`}`;
  if (origin === undefined) return `${cluster}; the release that made it has not recorded its time`;
  const made = `${cluster}, made at ${timeText(Number(origin.beganAtMs))}`;
  if (origin.stateAtMs !== undefined)
    return `${made} from a standby, as it was at ${timeText(Number(origin.stateAtMs))}`;
  return origin.isOfDirectory ? `${made} from the data directory of a stopped node` : made;
}
