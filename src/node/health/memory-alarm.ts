import type { MemoryRoom } from '../../cluster/node-session/record-room.ts';
import type { Clock } from '../../lib/clock.ts';

/**
 * Every buffer has a bound, but memory that grows with the number of messages, queues and connections has none. So a
 * node stops the publishers of its own clients above `memoryHighWatermarkPercent` of `memoryBytesMax`, or of the heap
 * limit of Node.js. Unless it is set, `memoryBytesMax` is the memory of the machine or of the cgroup. Other nodes stop
 * publishing to queues that have most of their replicas on such nodes.
 *
 * A single measurement says little, because the heap grows until its garbage is collected:
 *
 * - Far below the watermark, the heap may double before it is collected, because the default of V8 costs a busy node
 *   much CPU time.
 * - At the watermark, the node asks the garbage collector to run. The alarm starts when five measurements in a row are
 *   above it. V8 may take minutes on a busy machine, so the node collects the garbage itself after the third one.
 * - Above the middle between the watermark and the limit, the alarm starts at once.
 * - The alarm ends a tenth below the watermark.
 *
 * The records of finished jobs give way instead (`cluster/node-session/record-room.ts`):
 *
 * - They do not count towards the watermark, only towards the middle.
 * - They are cut when the alarm would have started with them, and the lasting memory is above the watermark, too. That
 *   is the present memory of the records, and the least other memory of the last minute. So a peak costs no records.
 * - The cut ends a tenth below the watermark. Nothing is cut if that cannot bring the node below the watermark.
 * - The process needs up to 270 MiB that V8 does not count, so a small node can reach its limit before its watermark.
 *   If the resident memory comes near the limit, records are cut at a lower level. The median of the last minute decides:
 *   a node under full load grows by more than the rest within a minute, and the allocator does not give that back.
 */

/** Measures the memory of the process, and triggers garbage collections. */
export interface MemoryGauge {
  readonly bytesMax: number;
  /** Garbage counts until it is collected. */
  bytesInUse(): number;
  /** The memory that counts towards the limit of a container. It hardly falls when garbage is collected. 0: unknown. */
  ownResidentBytes(): number;
  /** Returns the used share of the available memory or of the heap, from 0 to 1. `spareBytes` of the buffers do not count. */
  shareInUse(spareBytes?: number): number;
  /** Sets whether the heap may double before all of its garbage is collected, which saves processor time. */
  letDouble(mayDouble: boolean): void;
  /** Frees the buffers of processed input if there are many. It must be called several times per second. */
  collectInput(): void;
  /** Makes the garbage collector run soon, without blocking the event loop. */
  press(): void;
  /** Collects all garbage now, unless that would block the event loop for long. */
  collect(): void;
}

export interface MemoryAlarmOptions {
  /** The used share from which on there is a memory alarm. */
  readonly highWatermark: number;
  readonly checkMs: number;
}

export interface MemoryAlarmDependencies {
  readonly clock: Clock;
  readonly gauge: MemoryGauge;
  /** The memory of all queues on this node, and of the records among it. Undefined: the node has no cluster yet. */
  readonly queues: () => { readonly queueBytes: number; readonly recordBytes: number } | undefined;
}

/** The number of measurements whose minimum counts as memory in use, because it contains the least garbage. */
const CHECKS = 5;
/** The garbage is collected at this measurement above the watermark, and then at this interval. */
const COLLECTED_AT = 3;
const COLLECTED_EVERY = 20;
/** An alarm ends below this share of the watermark. The gap prevents the end of an alarm from causing the next one. */
const RELIEF = 0.9;
/** Below this share of the watermark, the heap may double, because its garbage cannot reach the watermark then. */
const ROOMY = 0.4;
/** Other memory than that of records is a peak until it has stayed for this number of measurements. */
const PEAK_CHECKS = 60;
/** Below the watermark, the queues are measured only at this interval, because there may be tens of thousands. */
const QUEUE_CHECKS = 10;
/** Records may always take this share of the watermark, so that running workflows keep their results. */
const RECORDS_KEPT = 0.02;
/** With less resident memory left, records are cut `EARLIER_BYTES` below the watermark, but at most by `EARLIER_SHARE` of it. */
const TIGHT_BYTES = 128 * 1024 * 1024;
const EARLIER_BYTES = 96 * 1024 * 1024;
const EARLIER_SHARE = 0.3;

/** One measurement of the memory besides that of queues, and besides that of records: in use, and resident. */
interface OtherMemory {
  readonly check: number;
  readonly bytes: number;
  readonly neededBytes: number;
  /** Only at even intervals and below the watermark, so that a peak does not move the median. */
  readonly residentBytes: number | undefined;
}

/** Raises the memory alarm of this node (R30). */
export class MemoryAlarm {
  readonly #options: MemoryAlarmOptions;
  readonly #gauge: MemoryGauge;
  readonly #queues: MemoryAlarmDependencies['queues'];
  readonly #cancel: () => void;
  /** The last `CHECKS` measurements since the state changed. */
  #shares: number[] = [];
  #checksSincePressed = CHECKS;
  #isShort = false;
  #checks = 0;
  /** The number of measurements in a row that were above the watermark, with the records. */
  #checksAbove = 0;
  /** The number of measurements in a row that were above the watermark even without the records. */
  #checksShort = 0;
  /** The measurements within the last `PEAK_CHECKS`. */
  #others: OtherMemory[] = [];
  #isTight = false;
  #recordBytes = 0;
  #recordBytesMax: number | undefined;

  constructor(options: MemoryAlarmOptions, deps: MemoryAlarmDependencies) {
    this.#options = options;
    this.#gauge = deps.gauge;
    this.#queues = deps.queues;
    this.#cancel = deps.clock.every(options.checkMs, () => this.#check());
  }

  get isShort(): boolean {
    return this.#isShort;
  }

  /** Whether the memory is at the watermark, although its garbage was collected. */
  get isTight(): boolean {
    return this.#isShort || this.#checksAbove > COLLECTED_AT;
  }

  /** The memory in use, without the records. */
  get neededBytes(): number {
    return this.#gauge.bytesInUse() - this.#recordBytes;
  }

  /** The size to which the records must be cut. Undefined: there is room for them. */
  get recordBytesMax(): number | undefined {
    return this.#recordBytesMax;
  }

  /** Undefined before the first measurement. */
  get room(): MemoryRoom | undefined {
    if (this.#others.length === 0) return undefined;
    const otherBytes = Math.min(...this.#others.map(({ bytes }) => bytes));
    return { bytes: this.#watermarkBytes - otherBytes, afterCutBytes: this.#watermarkBytes * RELIEF - otherBytes };
  }

  get #watermarkBytes(): number {
    return this.#gauge.bytesMax * this.#cutShare;
  }

  /** The watermark, but at most the share at which an alarm ends for a node with records. */
  get #cutShare(): number {
    const { highWatermark } = this.#options;
    return Math.min(highWatermark, highWatermark * RELIEF + this.#marginShare) - this.#earlierShare;
  }

  get #earlierShare(): number {
    if (!this.#isTight) return 0;
    return Math.min(EARLIER_BYTES / this.#gauge.bytesMax, this.#options.highWatermark * EARLIER_SHARE);
  }

  /** The distance from the watermark to the middle. */
  get #marginShare(): number {
    return (1 - this.#options.highWatermark) / 2;
  }

  /** Called when much memory has become garbage at once. A large heap is left to V8. */
  collect(): void {
    this.#gauge.collect();
  }

  close(): void {
    this.#cancel();
  }

  #check(): void {
    const { highWatermark } = this.#options;
    const share = this.#gauge.shareInUse();
    const limit = this.#isShort ? highWatermark * RELIEF : highWatermark;
    const middle = (1 + highWatermark) / 2;
    this.#checksAbove = share >= Math.min(limit, this.#cutShare) ? this.#checksAbove + 1 : 0;
    const isDue = this.#checks++ % QUEUE_CHECKS === 0 || this.#checksAbove > 0 || this.#recordBytesMax !== undefined;
    const spareBytes = Math.min(isDue ? this.#checkRecords() : 0, this.#marginShare * this.#gauge.bytesMax);
    this.#checksShort = this.#gauge.shareInUse(spareBytes) >= limit ? this.#checksShort + 1 : 0;
    if ([this.#checksAbove, this.#checksShort].some(count => count % COLLECTED_EVERY === COLLECTED_AT))
      this.#gauge.collect();
    this.#shares.push(this.#gauge.shareInUse(spareBytes));
    if (this.#shares.at(-1)! < limit) this.#checksShort = 0;
    this.#gauge.letDouble(share < highWatermark * ROOMY);
    this.#checksSincePressed++;
    if (share >= limit && this.#checksSincePressed > CHECKS) {
      this.#checksSincePressed = 0;
      this.#gauge.press();
    }
    if (this.#shares.length > CHECKS) this.#shares.shift();
    const isKnown = this.#shares.length === CHECKS;
    const leastIsShort = Math.min(...this.#shares) >= limit;
    if (this.#isShort ? isKnown && !leastIsShort : (isKnown && leastIsShort) || share >= middle) {
      this.#isShort = !this.#isShort;
      this.#shares = [];
    }
  }

  /** Begins or ends a cut. Returns the size of the records that could go. */
  #checkRecords(): number {
    const { queueBytes = 0, recordBytes = 0 } = this.#queues() ?? {};
    this.#others = this.#others.filter(({ check }) => check > this.#checks - PEAK_CHECKS);
    this.#recordBytes = recordBytes;
    const isUsual = this.#checks % QUEUE_CHECKS === 1 && this.#gauge.shareInUse() < this.#options.highWatermark;
    this.#others.push({
      check: this.#checks,
      bytes: this.#gauge.bytesInUse() - queueBytes,
      neededBytes: this.neededBytes,
      residentBytes: isUsual ? this.#gauge.ownResidentBytes() - recordBytes : undefined,
    });
    const residents = this.#others.flatMap(({ residentBytes }) => residentBytes ?? []).sort((a, b) => a - b);
    const resident = residents[(residents.length - 1) >> 1];
    if (this.#recordBytesMax === undefined && resident !== undefined)
      this.#isTight = this.#gauge.bytesMax - recordBytes - resident < TIGHT_BYTES;
    const room = this.room!;
    const spareBytes = Math.max(0, recordBytes - this.#watermarkBytes * RECORDS_KEPT);
    const lastingBytes = recordBytes + Math.min(...this.#others.map(({ neededBytes }) => neededBytes));
    // A backlog that comes near the middle would block publishers before its minute is over.
    const urgentBytes = queueBytes - room.bytes - (this.#marginShare / 2) * this.#gauge.bytesMax;
    const aboveBytes = Math.max(lastingBytes - this.#watermarkBytes, urgentBytes);
    const surplusBytes = Math.min(spareBytes, aboveBytes + room.bytes - room.afterCutBytes);
    // New records arrive all the time, so a cut ends when it is nearly done.
    const isWanted =
      this.#recordBytesMax === undefined
        ? this.#checksAbove >= CHECKS && aboveBytes >= 0
        : surplusBytes > this.#watermarkBytes * RECORDS_KEPT;
    const helps = queueBytes - spareBytes < room.bytes + this.#earlierShare * this.#gauge.bytesMax;
    this.#recordBytesMax = isWanted && helps ? Math.floor(recordBytes - surplusBytes) : undefined;
    return spareBytes;
  }
}
