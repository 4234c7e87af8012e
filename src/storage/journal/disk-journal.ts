import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { Arena } from '../../lib/arena.ts';
import { assert } from '../../lib/assert.ts';
import { INSTALLATION } from '../../lib/installation.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { readBytes, withFile } from '../files/read-bytes.ts';
import {
  JournalDriver,
  type JournalDriverDependencies,
  type JournalDriverOptions,
  type JournalThread,
} from './journal-driver.ts';
import { type JournalRecovery, recoverJournal } from './journal-recovery.ts';
import type { DiskReply, DiskRequest, DiskThreadData, FileOperation, JournalOptions } from './journal-work.ts';
import type { JournalFiles } from './segment-scan.ts';
import { ThreadMailbox } from './thread-mailbox.ts';

/**
 * The asynchronous file calls of Node.js share four threads with DNS and LevelDB, and a confirm must
 * not wait for those (R19). So the journal has two threads of its own, which make synchronous calls (`disk-thread.ts`).
 * Each takes some ten megabytes of memory.
 *
 * - The writing thread does one work at a time: usually a write and an `fdatasync`. Its reply makes the appends
 *   durable.
 * - The reading thread fetches bodies and old entries, so that no read waits behind a sync.
 *
 * A work of up to 64 KiB is copied into memory that both threads share, and the sleeping thread is woken
 * (`thread-mailbox.ts`); that costs less than a message. Larger entries are in shared memory from the start
 * (`lib/arena.ts`), so the thread writes them without a copy.
 *
 * A work that finds no room is repeated until there is some. Any other failed write or sync stops the node (R18).
 */

interface DiskJournalOptions extends JournalDriverOptions {
  readonly directory: string;
  readonly journal: JournalOptions;
  /** The directory was used before. It must not be used again without its journal (R9). */
  readonly mustExist: boolean;
  /** The journal is an older copy: see `recoverJournal`. */
  readonly isOutdated?: boolean;
  /** Nothing is written: for a look at the journal of a node that does not run. */
  readonly isUnchanged?: boolean;
}

export type OpenedJournal = Omit<JournalRecovery, 'journal'> & { readonly journal: JournalDriver };

/** Recovers the journal in the directory. Resolves when the recovered data is durable. */
export async function openDiskJournal(
  options: DiskJournalOptions,
  deps: Pick<JournalDriverDependencies, 'after' | 'failed'>,
): Promise<Result<OpenedJournal, string>> {
  const isThere = statSync(options.directory, { throwIfNoEntry: false }) !== undefined;
  if (options.mustExist && !isThere) return failed('there is none');
  const arena = new Arena();
  const { isOutdated = false } = options;
  const files = directoryFiles(options.directory);
  const recovery = recoverJournal(files, { ...options.journal, isOutdated }, bytes => arena.allocate(bytes));
  if (!recovery.ok) return recovery;
  if (options.mustExist && recovery.value.report.segments === 0) return failed('there is none');
  const journal = new JournalDriver(options, recovery.value.journal, {
    ...deps,
    defer: callback => setImmediate(callback),
    thread: (role, replied) => {
      const report = (error: Error): void => deps.failed(`the journal's ${role} thread failed: ${error.message}`);
      const { directory } = options;
      if (role === 'read') return new ReadThread(directory, { replied, failed: report });
      if (options.isUnchanged) return new NoThread(replied);
      return new WriteThread(directory, arena, { replied, failed: report });
    },
  });
  await new Promise<void>(resolve => journal.whenSettled(resolve));
  return succeeded({ ...recovery.value, journal });
}

/** Takes the place of the writing thread and writes nothing. */
class NoThread implements JournalThread {
  readonly #replied: ThreadListener['replied'];

  constructor(replied: ThreadListener['replied']) {
    this.#replied = replied;
  }

  post(request: DiskRequest): void {
    assert(request.do === 'work', 'another thread reads');
    setImmediate(() => this.#replied({ did: 'work', number: request.number, outcome: 'done' }));
  }

  async close(): Promise<void> {}
}

interface ThreadListener {
  readonly replied: (reply: DiskReply) => void;
  readonly failed: (error: Error) => void;
}

/** The thread that reads for the journal. */
class ReadThread implements JournalThread {
  readonly #worker: Worker;

  constructor(directory: string, { replied, failed }: ThreadListener) {
    this.#worker = startThread({ directory, role: 'read' }, failed);
    this.#worker.on('message', replied);
  }

  post(request: DiskRequest): void {
    this.#worker.postMessage(request);
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }
}

/** The thread that writes for the journal, one work at a time. */
class WriteThread implements JournalThread {
  readonly #worker: Worker;
  readonly #arena: Arena;
  readonly #mailbox = new ThreadMailbox();
  readonly #replied: ThreadListener['replied'];

  constructor(directory: string, arena: Arena, { replied, failed }: ThreadListener) {
    this.#worker = startThread({ directory, role: 'write', mailbox: this.#mailbox.memory }, failed);
    this.#arena = arena;
    this.#replied = replied;
  }

  post(request: DiskRequest): void {
    assert(request.do === 'work', 'another thread reads');
    const { number, operations } = request;
    if (!this.#mailbox.lay(operations)) {
      this.#worker.postMessage(operations.map(operation => this.#toSharedMemory(operation)));
      this.#mailbox.announce();
    }
    this.#mailbox.post((outcome, tookMs) => {
      if (outcome.outcome === 'done') operations.forEach(releaseBuffers);
      // The deletion of a segment can take long on a good disk.
      const isTimed = operations.some(one => one.do === 'sync') && operations.every(one => one.do !== 'delete');
      this.#replied({ did: 'work', number, tookMs: isTimed ? tookMs : undefined, ...outcome });
    });
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }

  /** Replaces buffers that are not in shared memory: posting such a view would copy the whole buffer behind it. */
  #toSharedMemory(operation: FileOperation): FileOperation {
    if (operation.do !== 'write') return operation;
    return { ...operation, buffers: operation.buffers.map(buffer => this.#arena.adopt(buffer)) };
  }
}

/** Releases the buffers of a write, which `BatchWriter` holds until they are written. */
export function releaseBuffers(operation: FileOperation): void {
  if (operation.do === 'write') operation.buffers.forEach(Arena.release);
}

function startThread(workerData: DiskThreadData, failed: (error: Error) => void): Worker {
  // Workers run compiled code, also in tests.
  const program = new URL('dist/storage/disk-thread.js', INSTALLATION);
  const worker = new Worker(program, { workerData, name: `journal-${workerData.role}` });
  return worker.on('error', failed);
}

/** The journal's directory, read synchronously, because recovery runs before everything else. */
export function directoryFiles(directory: string): JournalFiles {
  return {
    list: () =>
      readdirSync(directory, { withFileTypes: true })
        .filter(entry => entry.isFile())
        .map(entry => ({ name: entry.name, bytes: statSync(join(directory, entry.name)).size })),
    read: (name, position, length) => {
      const bytes = new Uint8Array(length);
      return withFile(join(directory, name), file => bytes.subarray(0, readBytes(file, bytes, position)));
    },
  };
}
