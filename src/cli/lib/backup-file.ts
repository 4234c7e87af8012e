import { randomBytes } from 'node:crypto';
import { type FileHandle, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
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
const firstLineOf = (format: number): Buffer => Buffer.from(`Warren backup ${format}\n`);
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

/**
 * Writes a backup. The file gets its name only when it is complete; until then, each backup has a name of its own. Only its owner can read
 * it, because it contains password hashes.
 */
export async function writeBackup(path: string, fill: (add: AddRecord) => Promise<void>): Promise<void> {
  await removeAbandoned(path).catch(() => {});
  const unfinished = `${path}.${randomBytes(4).toString('hex')}.part`;
  const file = await open(unfinished, 'wx', 0o600);
  let count = 0;
  let unsyncedBytes = 0;
  const write = async (kind: keyof typeof LETTERS, bytes: Uint8Array): Promise<void> => {
    await file.appendFile(headOf(kind, bytes));
    await file.appendFile(bytes);
    unsyncedBytes += bytes.length;
    if (unsyncedBytes < SYNCED_BYTES) return;
    await file.datasync();
    unsyncedBytes = 0;
  };
  try {
    await file.appendFile(FIRST_LINE);
    await fill((kind, bytes) => {
      count++;
      return write(kind, bytes);
    });
    await write('end', Buffer.from(String(count)));
    await file.sync();
    await file.close();
    await rename(unfinished, path);
  } catch (error) {
    await file.close().catch(() => {});
    await rm(unfinished, { force: true });
    throw error;
  }
}

/** Reads a backup. Throws `WrongInput` if the file is damaged or truncated. */
export async function* readBackup(path: string): AsyncGenerator<BackupRecord> {
  const file = await open(path, 'r');
  try {
    const first = await read(file, FIRST_LINE.length);
    if (!FORMATS.some(format => first.equals(firstLineOf(format))))
      throw new WrongInput(`${path} is not a backup that this release can read`);
    let at = FIRST_LINE.length;
    for (let count = 0; ; count++) {
      const head = await read(file, HEAD_BYTES);
      const length = head.length === HEAD_BYTES ? head.readUInt32BE(1) : 0;
      const kind = KINDS.get(head[0] ?? 0) as keyof typeof LETTERS | undefined;
      const isHead = head.length === HEAD_BYTES && kind !== undefined && length <= RECORD_BYTES_MAX;
      if (head.length === HEAD_BYTES && !isHead) throw new WrongInput(`${path} is damaged at byte ${at}`);
      const bytes = await read(file, length);
      if (!isHead || bytes.length < length)
        throw new WrongInput(`${path} is cut off at byte ${at + head.length + bytes.length}`);
      if (!headOf(kind, bytes).equals(head)) throw new WrongInput(`${path} is damaged after byte ${at}`);
      if (kind !== 'end') yield { kind, bytes };
      else if (String(bytes) === String(count) && (await read(file, 1)).length === 0) return;
      else throw new WrongInput(`${path} is damaged: records are missing, or there are too many`);
      at += HEAD_BYTES + length;
    }
  } finally {
    await file.close();
  }
}

/** Reads the next `length` bytes, or fewer at the end of the file. */
async function read(file: FileHandle, length: number): Promise<Buffer> {
  const bytes = Buffer.alloc(length);
  let filled = 0;
  while (filled < length) {
    const { bytesRead } = await file.read(bytes, filled, length - filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return bytes.subarray(0, filled);
}
