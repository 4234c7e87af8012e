import { randomBytes } from 'node:crypto';
import { createReadStream, fstatSync, lstatSync, statSync } from 'node:fs';
import { type FileHandle, open, readdir, readlink, realpath, rename, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { SystemClock } from '../../lib/clock.ts';
import { crc32 } from '../../lib/crc32.ts';
import { WrongInput } from '../../node/config/text-input.ts';

/**
 * The format of a backup: a readable first line, then records. Each has a head of 9 bytes with its kind (a letter), its length and a
 * checksum. The last record contains their number, so a truncated file is detected.
 */
export const BACKUP_FORMAT = 2;
/** Format 1 has no dead letters. */
const FORMATS = [1, BACKUP_FORMAT];
const TITLE = Buffer.from('Warren backup ');
const firstLineOf = (format: number): Buffer => Buffer.from(`${TITLE}${format}\n`);
const FIRST_LINE = firstLineOf(BACKUP_FORMAT);
const HEAD_BYTES = 9;
/** The pieces of a large message are in separate records. */
const RECORD_BYTES_MAX = 64 * 1024 * 1024;
/** The file is synced after this many bytes, because a node on the same disk would wait for the sync of a whole backup. */
const SYNCED_BYTES = 1024 * 1024;
/** An unfinished file that has not grown for this time belongs to a backup that was killed. */
const ABANDONED_MS = 3_600_000;

/** `definitions`: a piece of the JSON document. `messages`: a `StoreMessagesRequest`. */
export type RecordKind = 'definitions' | 'messages';
const LETTERS = { definitions: 'D', messages: 'M', end: 'E' } as const;
const KINDS = new Map(Object.entries(LETTERS).map(([kind, letter]) => [letter.charCodeAt(0), kind]));

export type AddRecord = (kind: RecordKind, bytes: Uint8Array) => Promise<void>;

export interface BackupRecord {
  readonly kind: RecordKind;
  readonly bytes: Buffer;
}

function headOf(kind: keyof typeof LETTERS, bytes: Uint8Array): Buffer {
  const head = Buffer.alloc(HEAD_BYTES);
  head.write(LETTERS[kind], 0, 'latin1');
  head.writeUInt32BE(bytes.length, 1);
  head.writeUInt32BE(crc32(bytes, crc32(head.subarray(0, 5))), 5);
  return head;
}

/** Deletes what killed backups to this file have left. A backup does not need that, nor the permission to list its directory. */
async function removeAbandoned(path: string): Promise<void> {
  const [directory, start] = [dirname(path), basename(path)];
  for (const name of await readdir(directory)) {
    if (!name.startsWith(start) || !/^(\.[0-9a-f]{8})?\.part$/.test(name.slice(start.length))) continue;
    const file = join(directory, name);
    if (new SystemClock().wallMs() - (await stat(file)).mtimeMs > ABANDONED_MS) await rm(file);
  }
}

/** The name of standard output for a backup, and of standard input for a restore. */
const STANDARD = '-';
const [STDIN, STDOUT] = [0, 1];

/** Whether the path stands for this open file of the process, as `/dev/stdout` does. A socket cannot be opened by such a name. */
function isStandard(path: string, descriptor: number): boolean {
  if (path === STANDARD) return true;
  const [named, own] = [statSync(path, { throwIfNoEntry: false }), fstatSync(descriptor)];
  return named?.dev === own.dev && named.ino === own.ino;
}

/** Whether a backup to this path is written as a stream, and not as a file of its own. */
export function isStream(path: string): boolean {
  const found = path === STANDARD ? undefined : statSync(path, { throwIfNoEntry: false });
  return isStandard(path, STDOUT) || found?.isFIFO() === true || found?.isCharacterDevice() === true;
}

type Append = (bytes: Uint8Array) => Promise<void>;

/** Writes a backup. If it fails, a stream lacks the last record, and a file stays as it was. */
export async function writeBackup<Result>(path: string, fill: (add: AddRecord) => Promise<Result>): Promise<Result> {
  let result!: Result;
  await (isStream(path) ? writeStream : writeFile)(path, async append => {
    let count = 0;
    const write = async (kind: keyof typeof LETTERS, bytes: Uint8Array): Promise<void> => {
      await append(headOf(kind, bytes));
      await append(bytes);
    };
    await append(FIRST_LINE);
    result = await fill((kind, bytes) => {
      count++;
      return write(kind, bytes);
    });
    await write('end', Buffer.from(String(count)));
  });
  return result;
}

async function writeStream(path: string, write: (append: Append) => Promise<void>): Promise<void> {
  if (!isStandard(path, STDOUT)) {
    const pipe = await open(path, 'a');
    return write(bytes => pipe.appendFile(bytes)).finally(() => pipe.close());
  }
  const { stdout } = process;
  if (stdout.isTTY) throw new WrongInput('a backup is not written to a terminal: name a file, or use a pipe');
  // Other commands succeed when the reader of their output ends. A backup must fail.
  stdout.removeAllListeners('error').on('error', () => {});
  await write(bytes => new Promise((done, fail) => stdout.write(bytes, error => (error ? fail(error) : done()))));
}

/** Follows links, also to a file that does not exist yet. */
async function withoutLinks(path: string): Promise<string> {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return path;
  return realpath(path).catch(async () => withoutLinks(resolve(await realpath(dirname(path)), await readlink(path))));
}

/**
 * The file gets its name only when it is complete; until then, each backup has a name of its own. Only its owner can read it, because it
 * contains passwords. A link stays, and the file that it names is replaced.
 */
async function writeFile(given: string, write: (append: Append) => Promise<void>): Promise<void> {
  if (statSync(given, { throwIfNoEntry: false })?.isFile() === false)
    throw new WrongInput(`${given} is neither a regular file nor a pipe, and is not replaced`);
  const path = await withoutLinks(given);
  await removeAbandoned(path).catch(() => {});
  const unfinished = `${path}.${randomBytes(4).toString('hex')}.part`;
  const file = await open(unfinished, 'wx', 0o600);
  let unsyncedBytes = 0;
  try {
    await write(async bytes => {
      await file.appendFile(bytes);
      unsyncedBytes += bytes.length;
      if (unsyncedBytes < SYNCED_BYTES) return;
      await file.datasync();
      unsyncedBytes = 0;
    });
    await file.sync();
    await file.close();
    await rename(unfinished, path);
  } catch (error) {
    await file.close().catch(() => {});
    await rm(unfinished, { force: true });
    throw error;
  }
}

/** A backup that can be read several times. */
export interface OpenBackup {
  /** As the operator has given it, and as other operators can find it. */
  readonly name: string;
  readonly path: string;
  readonly size: number;
  /** Whether the file begins like a backup, in any format. */
  isBackup(): Promise<boolean>;
  /** Throws `WrongInput` if the backup is damaged or truncated. */
  records(): AsyncGenerator<BackupRecord>;
}

/** Opens a backup for `work`. A pipe is first copied into a temporary file. */
export async function withBackup<Result>(path: string, work: (backup: OpenBackup) => Promise<Result>): Promise<Result> {
  const name = path === STANDARD ? 'standard input' : path;
  const isFile = path !== STANDARD && (await stat(path)).isFile();
  await using file = isFile ? await open(path, 'r') : await copyOfPipe(path);
  return await work({
    name,
    path: isFile ? resolve(path) : name,
    size: (await file.stat()).size,
    isBackup: async () => TITLE.equals(await read(file, 0, TITLE.length)),
    records: () => recordsIn(file, name),
  });
}

/** The copy has no name, so no other user can open it, and it ends with the process. */
async function copyOfPipe(path: string): Promise<FileHandle> {
  const isInput = isStandard(path, STDIN);
  if (isInput && process.stdin.isTTY)
    throw new WrongInput('a backup is not read from a terminal: name a file, or use a pipe');
  const temporary = join(tmpdir(), `warren-restore-${randomBytes(8).toString('hex')}`);
  const copy = await open(temporary, 'wx+', 0o600);
  try {
    await rm(temporary);
    for await (const bytes of isInput ? process.stdin : createReadStream(path)) await copy.appendFile(bytes);
    return copy;
  } catch (error) {
    await copy.close();
    throw error;
  }
}

async function* recordsIn(file: FileHandle, name: string): AsyncGenerator<BackupRecord> {
  const first = await read(file, 0, FIRST_LINE.length);
  if (!FORMATS.some(format => first.equals(firstLineOf(format))))
    throw new WrongInput(`${name} is not a backup that this release can read`);
  let at = FIRST_LINE.length;
  for (let count = 0; ; count++) {
    const head = await read(file, at, HEAD_BYTES);
    const length = head.length === HEAD_BYTES ? head.readUInt32BE(1) : 0;
    const kind = KINDS.get(head[0] ?? 0) as keyof typeof LETTERS | undefined;
    const isHead = head.length === HEAD_BYTES && kind !== undefined && length <= RECORD_BYTES_MAX;
    if (head.length === HEAD_BYTES && !isHead) throw new WrongInput(`${name} is damaged at byte ${at}`);
    const bytes = await read(file, at + head.length, length);
    const end = at + head.length + bytes.length;
    if (!isHead || bytes.length < length) throw new WrongInput(`${name} is cut off at byte ${end}`);
    if (!headOf(kind, bytes).equals(head)) throw new WrongInput(`${name} is damaged after byte ${at}`);
    if (kind !== 'end') yield { kind, bytes };
    else if (String(bytes) === String(count) && (await read(file, end, 1)).length === 0) return;
    else throw new WrongInput(`${name} is damaged: records are missing, or there are too many`);
    at = end;
  }
}

/** Reads `length` bytes, or fewer at the end of the file. */
async function read(file: FileHandle, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.alloc(length);
  let filled = 0;
  while (filled < length) {
    const { bytesRead } = await file.read(bytes, filled, length - filled, position + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return bytes.subarray(0, filled);
}
