import { closeSync, constants, fdatasyncSync, ftruncateSync, openSync, renameSync, rmSync, writevSync } from 'node:fs';
import { join } from 'node:path';
import { type MessagePort, parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { assert } from '../../lib/assert.ts';
import { syncDirectory } from '../files/durable-file.ts';
import { isReadError, readBytes } from '../files/read-bytes.ts';
import {
  type DiskPiece,
  type DiskReply,
  type DiskRequest,
  type FileOperation,
  isTransient,
  type ReadPiece,
  type WorkOutcome,
} from './journal-work.ts';
import { ThreadMailbox } from './thread-mailbox.ts';

const FILES_OPEN_MAX = 64;
const ZEROS = new Uint8Array(1024 * 1024);
type Work = Extract<DiskRequest, { do: 'work' }>;

/** writev takes at most IOV_MAX buffers. */
const BUFFERS_MAX = 1024;

class DiskThread {
  readonly #directory: string;
  readonly #port: MessagePort;
  readonly #open = new Map<string, number>();

  constructor(directory: string, port: MessagePort) {
    this.#directory = directory;
    this.#port = port;
  }

  /** Serves a thread that receives all of its works through the mailbox. */
  serveMailbox(mailbox: ThreadMailbox): never {
    for (;;) {
      const operations = mailbox.take() ?? this.#receiveWork();
      const begunMs = performance.now();
      mailbox.finish(this.#perform(operations), performance.now() - begunMs);
    }
  }

  #receiveWork(): readonly FileOperation[] {
    const received = receiveMessageOnPort(this.#port) as { readonly message: readonly FileOperation[] } | undefined;
    assert(received !== undefined, 'a work was announced and is not there');
    return received.message;
  }

  serve(): void {
    this.#port.on('message', (request: DiskRequest) => {
      if (request.do === 'work') this.#work(request);
      else if (request.do === 'read') this.#read(request);
      else for (const file of request.files) this.#close(file);
    });
  }

  #work({ number, operations }: Work): void {
    this.#port.postMessage({ did: 'work', number, ...this.#perform(operations) } satisfies DiskReply);
  }

  #perform(operations: readonly FileOperation[]): WorkOutcome {
    let at = 0;
    try {
      for (; at < operations.length; at++) this.#runOperation(operations[at]!);
      return { outcome: 'done' };
    } catch (error) {
      const code = (error as NodeJS.ErrnoException).code;
      const isFull = code === 'ENOSPC' || code === 'EDQUOT';
      return isFull ? { outcome: 'full', at } : { outcome: 'failed', reason: String(error) };
    }
  }

  #runOperation(operation: FileOperation): void {
    switch (operation.do) {
      case 'write':
        this.#write(this.#fd(operation.file), operation.buffers, operation.position);
        return;
      case 'fill':
        for (let at = 0; at < operation.bytes; at += ZEROS.length) {
          const zeros = ZEROS.subarray(0, Math.min(ZEROS.length, operation.bytes - at));
          this.#write(this.#fd(operation.file), [zeros], operation.position + at);
        }
        return;
      case 'sync':
        fdatasyncSync(this.#fd(operation.file));
        return;
      case 'create':
        ftruncateSync(this.#fd(operation.file), 0);
        return;
      case 'rename':
        this.#rename(operation.from, operation.to);
        return;
      case 'delete':
        this.#close(operation.file);
        rmSync(join(this.#directory, operation.file), { force: true });
        return;
      case 'sync-directory':
        syncDirectory(this.#directory);
        return;
    }
  }

  #write(fd: number, buffers: readonly Uint8Array[], position: number): void {
    let at = position;
    for (let first = 0; first < buffers.length; first += BUFFERS_MAX) {
      let left = buffers.slice(first, first + BUFFERS_MAX);
      while (left.length > 0) {
        let written = writevSync(fd, left, at);
        at += written;
        let whole = 0;
        while (whole < left.length && written >= left[whole]!.length) written -= left[whole++]!.length;
        left = left.slice(whole);
        if (left.length > 0 && written > 0) left[0] = left[0]!.subarray(written);
      }
    }
  }

  #rename(from: string, to: string): void {
    this.#close(from);
    this.#close(to);
    try {
      renameSync(join(this.#directory, from), join(this.#directory, to));
    } catch (error) {
      // The rename was done before, in a work that is repeated because a later operation found no room.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || !this.#exists(to)) throw error;
    }
  }

  #exists(file: string): boolean {
    try {
      closeSync(openSync(join(this.#directory, file), constants.O_RDONLY));
      return true;
    } catch {
      return false;
    }
  }

  #read({ number, pieces }: Extract<DiskRequest, { do: 'read' }>): void {
    const found: ReadPiece[] = [];
    try {
      for (const piece of pieces) found.push(this.#readPiece(piece));
    } catch (error) {
      const reason = (error as Error).message;
      this.#port.postMessage({ did: 'not-read', number, reason, mayPass: isTransient(error) } satisfies DiskReply);
      return;
    }
    const transfer = found.flatMap(bytes => (bytes instanceof Uint8Array ? [bytes.buffer as ArrayBuffer] : []));
    this.#port.postMessage({ did: 'read', number, pieces: found } satisfies DiskReply, transfer);
  }

  #readPiece({ file, position, length, into }: DiskPiece): ReadPiece {
    const bytes = into === undefined ? new Uint8Array(length) : undefined;
    const target = bytes ?? into!.subarray(0, length);
    try {
      return readBytes(this.#fd(file), target, position) < length ? undefined : (bytes ?? 'filled');
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT') return undefined;
      if (isReadError(error)) return { error: `${message} '${join(this.#directory, file)}'` };
      throw error;
    }
  }

  #fd(file: string): number {
    const known = this.#open.get(file);
    if (known !== undefined) return known;
    for (const oldest of this.#open.keys()) {
      if (this.#open.size < FILES_OPEN_MAX) break;
      this.#close(oldest);
    }
    const flags = workerData.role === 'read' ? constants.O_RDONLY : constants.O_RDWR | constants.O_CREAT;
    const fd = openSync(join(this.#directory, file), flags, 0o600);
    this.#open.set(file, fd);
    return fd;
  }

  #close(file: string): void {
    const fd = this.#open.get(file);
    if (fd === undefined) return;
    this.#open.delete(file);
    closeSync(fd);
  }
}

assert(parentPort !== null, 'the disk thread is a worker');
const thread = new DiskThread(workerData.directory, parentPort);
if (workerData.mailbox === undefined) thread.serve();
else thread.serveMailbox(new ThreadMailbox(workerData.mailbox));
