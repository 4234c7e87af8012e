import { closeSync, openSync, rmSync, statfsSync, statSync, truncateSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, pause } from '../../lib/clock.ts';

/**
 * A node needs disk space to free disk space: acknowledgements, votes, checkpoints and cleaning all write. So a full
 * disk is foreseen in steps (R18):
 *
 * 1. Tight: the free space is near `freeBytesMin`. The largest histories of queues drop their oldest messages.
 * 2. Short: it is below `freeBytesMin`. The publishers of the whole cluster wait, because the replicas of this node
 *    could not follow. Consumers continue, and dead data is deleted at once. The state ends 16 MiB above the limit.
 * 3. Nearly full: the node frees most of its reserve file, so that checkpoints and cleaning can go on. Another program
 *    can take that room, too, so the rest is freed only by the next start. The file is written again when there is room.
 *
 * No step drops a message that a queue still has to deliver.
 */

interface DiskSpaceOptions {
  readonly directory: string;
  /** The minimum of free bytes. Below it, the disk is short: publishes stop, and dead data is deleted at once. */
  readonly freeBytesMin: number;
  readonly checkMs: number;
}

const RESERVE_FILE = 'reserve';
const RESERVE_BYTES = 40 * 1024 * 1024;
/** The part of the reserve that is kept for the next start: LevelDB cannot open without writing its logs into tables. */
const START_BYTES = 8 * 1024 * 1024;
/** Each slice is synced by itself, with a pause after it, so that no sync of the journal waits long for the reserve. */
const SLICE = new Uint8Array(256 * 1024);
const SLICE_PAUSE_MS = 100;
/** The minimum of free bytes for writes of LevelDB: a checkpoint, a log file and a compaction must fit. */
const WRITE_ROOM_BYTES = 24 * 1024 * 1024;
/**
 * The disk is tight if it has less than this room above the limit: a share of the disk, but at most this size. A node at full speed fills
 * it in some ten seconds.
 */
const TIGHT_SHARE = 1 / 20;
const TIGHT_BYTES_MAX = 4 * 1024 * 1024 * 1024;
/** The disk stays short until it has this much room above the limit, so that the end of an alarm does not cause the next one. */
const RELIEF_BYTES = 16 * 1024 * 1024;
const WAIT_MS = 200;

/** The room on the file system of the data directory. */
export class DiskSpace {
  readonly #options: DiskSpaceOptions;
  readonly #clock: Clock;
  readonly #file: string;
  readonly #cancel: () => void;
  #isShort = false;
  #isTight = false;
  #hasSpaceForCopies = true;
  #hasReserve: boolean;
  #isFilling = false;
  #isClosed = false;

  constructor(options: DiskSpaceOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    this.#file = join(options.directory, RESERVE_FILE);
    this.#hasReserve = statSync(this.#file, { throwIfNoEntry: false })?.size === RESERVE_BYTES;
    // The last process has used the reserve, or has ended before it was complete.
    if (!this.#hasReserve) rmSync(this.#file, { force: true });
    this.check();
    this.#cancel = clock.every(options.checkMs, () => this.check());
  }

  get isShort(): boolean {
    return this.#isShort;
  }

  /** Whether the disk will soon be short, so that unneeded data must be deleted. */
  get isTight(): boolean {
    return this.#isTight;
  }

  /** False well before the disk is tight, so that no history is cut for the copies in bundles (R40). */
  get hasSpaceForCopies(): boolean {
    return this.#hasSpaceForCopies;
  }

  check(): void {
    const { freeBytesMin } = this.#options;
    const { bavail, bsize, blocks } = statfsSync(this.#options.directory);
    const free = bavail * bsize;
    const tightBytes = Math.min(blocks * bsize * TIGHT_SHARE, TIGHT_BYTES_MAX);
    this.#isTight = free < freeBytesMin + tightBytes;
    this.#hasSpaceForCopies = free >= freeBytesMin + 2 * tightBytes;
    this.#isShort = free < freeBytesMin + (this.#isShort ? RELIEF_BYTES : 0);
    if (free < WRITE_ROOM_BYTES) this.giveUpReserve();
    else if (!this.#hasReserve && free >= freeBytesMin + RESERVE_BYTES + 2 * RELIEF_BYTES) void this.#fillReserve();
  }

  /** Resolves when there is room for the key-value store to write. */
  async available(isRetry = false): Promise<void> {
    if (isRetry && !this.giveUpReserve()) await this.#wait();
    while (!this.#isClosed && this.#freeBytes() < WRITE_ROOM_BYTES) {
      if (!this.giveUpReserve()) await this.#wait();
    }
  }

  giveUpReserve(): boolean {
    if (!this.#hasReserve) return false;
    this.#hasReserve = false;
    try {
      truncateSync(this.#file, START_BYTES);
    } catch {
      // The file is missing, or the file system needs room to shorten it.
      rmSync(this.#file, { force: true });
    }
    return true;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancel();
  }

  #wait(): Promise<void> {
    return pause(this.#clock, WAIT_MS);
  }

  #freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.#options.directory);
    return bavail * bsize;
  }

  async #fillReserve(): Promise<void> {
    if (this.#isFilling) return;
    this.#isFilling = true;
    this.#hasReserve = true;
    try {
      closeSync(openSync(this.#file, 'w', 0o600));
      await using file = await open(this.#file, 'r+');
      for (let at = 0; at < RESERVE_BYTES && this.#hasReserve && !this.#isClosed; at += SLICE.length) {
        await file.write(SLICE, 0, SLICE.length, at);
        await file.datasync();
        await pause(this.#clock, SLICE_PAUSE_MS);
      }
    } catch {
      // Another program has taken the room in the meantime. An incomplete reserve is given up like a complete one.
    } finally {
      this.#isFilling = false;
    }
  }
}
