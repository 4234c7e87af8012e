/** Consecutive deliveries from one partition of a queue. Their numbers there and those that the client knows differ by a constant. */
export interface DeliveryRun<Partition> {
  readonly part: Partition;
  /** The first and the last delivery, as the client counts them. */
  readonly first: number;
  last: number;
  /** The difference between the client's numbers and those of the partition. */
  readonly ahead: number;
  /** The number of unsettled deliveries. */
  held: number;
}

/**
 * The numbers by which a client knows its deliveries. They ascend over all partitions of its queue. While there is one partition, there is one
 * run, so a number costs one addition.
 */
export class DeliveryNumbers<Partition> {
  /** Ascending. */
  #runs: DeliveryRun<Partition>[] = [];
  #newest: DeliveryRun<Partition> | undefined;
  /** The number of earlier runs without unsettled deliveries. */
  #settledRuns = 0;
  readonly #isAutoAck: boolean;

  /** With automatic acknowledgement, a client can only refer to its last delivery. */
  constructor(isAutoAck: boolean) {
    this.#isAutoAck = isAutoAck;
  }

  /** The last delivery; 0 without any. */
  get last(): number {
    return this.#newest?.last ?? 0;
  }

  get runs(): number {
    return this.#runs.length;
  }

  /** Returns the client's number of the next delivery, which has this number in its partition. */
  next(partition: Partition, number: number): number {
    let run = this.#newest;
    if (run?.part !== partition) run = this.#begin(partition, number);
    run.held++;
    run.last = number + run.ahead;
    return run.last;
  }

  #begin(part: Partition, number: number): DeliveryRun<Partition> {
    if (this.#isAutoAck) this.#runs = [];
    else if (this.#newest?.held === 0) this.#settledRuns++;
    if (this.#settledRuns * 2 > this.#runs.length) {
      this.#runs = this.#runs.filter(({ held }) => held > 0);
      this.#settledRuns = 0;
    }
    const first = this.last + 1;
    const run = { part, first, last: first, ahead: first - number, held: 0 };
    this.#runs.push(run);
    this.#newest = run;
    return run;
  }

  /** The run of an unsettled delivery. */
  find(number: number): DeliveryRun<Partition> | undefined {
    if (this.#newest === undefined || number >= this.#newest.first) return this.#newest;
    let low = 0;
    let high = this.#runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.#runs[middle]!.first <= number) low = middle;
      else high = middle - 1;
    }
    return this.#runs[low];
  }

  settled(run: DeliveryRun<Partition>, count: number): void {
    run.held -= count;
    if (run.held === 0 && run !== this.#newest) this.#settledRuns++;
  }
}
