import type { ConsumerReceiver, Decision, HomeDelivery } from '../../../../src/broker/gateway/gateway.ts';
import type { ShardClient } from '../../../../src/cluster/shard/shard-client.ts';
import { utf8Encode } from '../../../../src/lib/bytes.ts';
import type { ConsumerId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { MessageFields, NoteKind } from '../../../../src/message/message-block.ts';
import { type Credit, writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { writeSettle } from '../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import { isHistory } from '../../../../src/queue/commands/histories.ts';
import type { StreamOffset } from '../../../../src/queue/commands/stream-offset.ts';
import { deliveryKey } from '../auditor.ts';
import type { ModelConsumer } from '../model/model-state.ts';
import { unread } from '../model/model-streams.ts';
import type { End } from './part.ts';
import { Progress } from './progress.ts';
import type { QueueRecord } from './topology.ts';
import type { Connection, Workload } from './workload.ts';

const BYTES_UNLIMITED = 2 ** 40;
/** The delay that clients request for a message. */
const POSTPONED_MS = 40;
/** Readers withdraw each delivery, and drain each credit, whose number is a multiple of these. */
const WITHDRAWN_EVERY = 11;
const DRAINED_EVERY = 5;
const ENDS: readonly End[] = [
  'settled',
  'returned',
  'discarded',
  'returned',
  'settled',
  'returned',
  'returned',
  'returned',
  'returned',
  'returned',
  'returned',
];

export interface SubscriptionListener {
  delivered(subscription: Subscription, number: number): void;
  cancelled(subscription: Subscription): void;
}

export interface SubscriptionOptions {
  readonly prefetch: number;
  /** Message bytes ahead of the client; undefined: as many as there are. */
  readonly bytesAhead: number | undefined;
  readonly isExclusive: boolean;
  readonly priority: number;
  /** The start in a stream. */
  readonly offset: StreamOffset | undefined;
}

/**
 * One consumer at one shard, until it is closed or its node goes. It knows what it asked for and what it got, and says so when the two
 * do not agree: nothing comes that there was no credit for, no number is left out, nothing is held above the prefetch.
 */
export class Subscription implements ConsumerReceiver {
  readonly id: ConsumerId;
  readonly record: QueueRecord;
  readonly connection: Connection;
  readonly #options: SubscriptionOptions;
  readonly #workload: Workload;
  readonly #client: ShardClient;
  readonly #listener: SubscriptionListener;
  /** Deliveries that were not answered, with the message's id. */
  readonly held = new Map<number, number>();
  /** Whether it fetches from the upgrade on. Every third reader never does, as in a log of an earlier release. */
  readonly #isReader: boolean;
  #hasFetched = false;
  /** The next offset in a stream. */
  #offset = 0;
  /** The number of drains without an answer. */
  #drains = 0;
  #withdrawnOffset = -1;
  #isReading = true;
  #last = 0;
  #bytes = 0;
  /** The latest that was asked for, and the highest ever: a withdrawal may be overtaken. */
  #credit: Credit;
  #deliverThroughMax: number;

  constructor(
    workload: Workload,
    connection: Connection,
    record: QueueRecord,
    options: SubscriptionOptions,
    listener: SubscriptionListener,
  ) {
    this.#workload = workload;
    this.connection = connection;
    this.record = record;
    this.#options = options;
    this.#listener = listener;
    this.id = workload.nextConsumer();
    this.#credit = this.#wanted();
    this.#deliverThroughMax = this.#credit.deliverThrough;
    this.#client = workload.stream(connection, record);
    const { isExclusive: exclusive, priority, offset } = options;
    const isReader =
      record.config.stream !== undefined && (this.id % 3 !== 0 || workload.cluster.swarm.limits.bundles !== undefined);
    this.#isReader = isReader;
    const command = { queue: record.id, tag: 'simulated', exclusive, priority, offset, isReader, ...this.#credit };
    const done = workload.answerOf(connection, record, 'subscription', outcome => {
      if (outcome?.kind === 'reading') this.#offset = Math.max(this.#offset, this.#known?.start ?? outcome.offset);
      else if (outcome !== undefined) listener.cancelled(this);
    });
    this.#client.consume(this.id, command, this, done);
  }

  get isExclusive(): boolean {
    return this.#options.isExclusive;
  }

  /** A reader that gets its messages through the log would not get withdrawn ones again. */
  get mayWithdraw(): boolean {
    return this.record.config.stream === undefined || this.#hasFetched;
  }

  get #known(): ModelConsumer | undefined {
    const { node, gateway } = this.connection;
    const model = this.#workload.auditor.model(this.#workload.homeOf(this.record.id));
    return model?.members.find(node.id, gateway.incarnation)?.consumers.get(this.id);
  }

  get isAlive(): boolean {
    return this.#workload.isAlive(this.connection);
  }

  /** The key of one of its deliveries. */
  keyOf(number: number): string {
    return deliveryKey(this.connection.node.id, this.connection.gateway.incarnation, this.id, number);
  }

  /** Where client and shard do not agree about this consumer, as a sentence. */
  pending(): string | undefined {
    const name = `(${this.id} of node ${this.connection.node.id} on queue ${this.record.id})`;
    const known = this.#known;
    if (known?.state !== 'active' && known?.state !== 'waiting')
      return `${name} believes that it consumes; to its shard it is ${known?.state ?? 'unknown'}`;
    if (this.#drains > 0) return `${name} has no answer to its drain`;
    if (this.#isReader && known.credit.prefetch === 0) {
      const next = known.state === 'active' ? unread(known.queue!, { ...known, cursor: this.#offset }) : undefined;
      return next && `${name} has not fetched offset ${next.place}`;
    }
    const { deliverThrough } = this.#credit;
    if (known.credit.deliverThrough === deliverThrough) return undefined;
    return `${name} has room for deliveries through ${deliverThrough}; the shard knows of ${known.credit.deliverThrough}`;
  }

  deliver(arrived: HomeDelivery): void {
    const { number, deliveryCount, offset, streamEnd, content, more } = arrived;
    const { auditor } = this.#workload;
    const name = this.keyOf(number);
    if (more.length > 0) auditor.fail(`${name} came in ${more.length + 1} pieces`);
    if (number > this.#deliverThroughMax) {
      auditor.fail(`${name} arrived; never was there credit above ${this.#deliverThroughMax}`);
    }
    for (let missing = this.#last + 1; missing < number; missing++) {
      const delivery = auditor.delivery(this.keyOf(missing));
      if (delivery === undefined || delivery.end === undefined) auditor.fail(`${name} arrived before ${missing}`);
    }
    this.#hasFetched ||= streamEnd !== undefined;
    if (this.#hasFetched && this.#known?.state === 'waiting')
      auditor.fail(`${name} arrived at a reader that is not active`);
    if (this.#hasFetched && this.#bytes >= this.#credit.bytesThrough)
      auditor.fail(`${name} exceeds the credit in bytes`);
    const id = this.#hasFetched
      ? auditor.fetched(name, this.record.id, this.#offset, arrived)
      : auditor.arrived(name, this.record.id, deliveryCount, offset, content);
    if (this.#hasFetched && this.#isReading && number % WITHDRAWN_EVERY === 0 && this.#withdrawnOffset !== offset) {
      // As if the client had lowered its credit while the delivery was in flight.
      this.#withdrawnOffset = offset;
      this.#last = this.#deliverThroughMax;
      this.#client.withdraw(this.id, number, this.#last);
      this.#grant(this.#wanted());
      return;
    }
    this.#offset = offset + 1;
    this.#last = number;
    this.#bytes += content.length;
    this.held.set(number, id);
    const { prefetch } = this.#options;
    if (this.held.size > prefetch) auditor.fail(`${name} is one above the prefetch of ${prefetch}`);
    this.#renew();
    this.#listener.delivered(this, number);
  }

  cancelled(): void {
    const { auditor } = this.#workload;
    // A policy may have ended the history of a queue that is there.
    if (this.isAlive && !isHistory(this.record.id) && !auditor.isDeleted(this.record.id)) {
      auditor.fail(`consumer ${this.id} is told that queue ${this.record.id} is deleted, and it is not`);
    }
    this.#listener.cancelled(this);
  }

  /** Answers deliveries that are held, with one command. `asked` remembers them. */
  answer(how: Settlement, numbers: readonly number[], asked: (key: string, end: End) => void): void {
    const end = ENDS[how]!;
    const { statistics } = this.#workload.cluster;
    const home = this.#workload.homeOf(this.record.id);
    for (const number of numbers) {
      this.held.delete(number);
      asked(this.keyOf(number), end);
    }
    if (this.#isReader) {
      this.#client.settle(this.id, how, rangesOf(numbers), false, { pauseMs: POSTPONED_MS, attempt: undefined });
      return;
    }
    // Shards of earlier versions do not know it.
    const isTold = end !== 'settled' && this.#workload.cluster.version >= VERSIONS.failureReasons;
    const attempt = isTold
      ? { worker: `${this.id}`, reason: `timeout in step ${'abcdefg'[numbers[0]! % 7]}` }
      : undefined;
    const { swarm, version } = this.#workload.cluster;
    // Some failures have a stack trace, in the runs in which consumers attach notes.
    if (isTold && swarm.workload.progress !== undefined && version >= VERSIONS.v1_1_0 && numbers[0]! % 3 !== 0) {
      const none = new Uint8Array(0);
      const trace = { exchange: none, routingKey: none, properties: none, body: [utf8Encode(`at ${numbers[0]}`)] };
      this.#publishAbout(numbers[0]!, trace, 'stack-trace', () => {});
    }
    this.#client.request(
      out => writeSettle(out, how, this.id, rangesOf(numbers), { pauseMs: POSTPONED_MS, attempt }),
      outcome => {
        if (outcome !== undefined) return;
        for (const number of numbers) this.#workload.auditor.settlementAnswered(home, this.keyOf(number), end);
        statistics[how === Settlement.discard ? 'discarded' : end === 'settled' ? 'settled' : 'returned'] +=
          numbers.length;
      },
    );
  }

  /** Saves how far the client has come with a message that it has. */
  saveProgress(number: number): void {
    const { note, confirmed } = this.#workload.part(Progress).next(this.record.id, this.held.get(number)!);
    this.#publishAbout(number, note, 'progress', () => {
      confirmed();
      this.#workload.cluster.statistics.progressSaved++;
    });
  }

  /** Gives the result of a message that the client settles next. */
  giveResult(number: number): void {
    const { note } = this.#workload.part(Progress).next(this.record.id, this.held.get(number)!);
    this.#publishAbout(number, note, undefined, () => this.#workload.cluster.statistics.resultsGiven++);
  }

  #publishAbout(number: number, fields: MessageFields, note: NoteKind | undefined, confirmed: () => void): void {
    const published = (_first: number, _last: number, outcome: Decision | undefined): void => {
      if (outcome === undefined) confirmed();
    };
    const resultOf = { consumer: this.id, number, note };
    this.#client.publish([this.record.id], { ...fields, resultOf }, { published }, 1);
  }

  /** Takes nothing more than was granted; `withdrawn`: not even that, as far as it is not on its way. */
  stopReading(options: { readonly withdrawn: boolean }): void {
    this.#isReading = false;
    if (options.withdrawn) this.#grant({ ...this.#credit, deliverThrough: this.#last });
  }

  /** Withdraws all credit and the messages on their way: `asked` gets those that return. */
  withdraw(asked: (key: string, end: End) => void): void {
    this.#isReading = false;
    const first = this.#last + 1;
    const last = this.#deliverThroughMax;
    if (last < first) return;
    for (let number = first; number <= last; number++) asked(this.keyOf(number), 'returned');
    this.#client.withdraw(this.id, first, last);
    this.#last = last;
  }

  readOn(): void {
    // New credit would repeat a fetch that was lost with a leader.
    if (this.#isReader && this.#isReading) return;
    this.#isReading = true;
    this.#grant(this.#wanted());
  }

  /** Stops or resumes suspects, as a node does while another consumer of the connection holds one. */
  setBarred(isBarred: boolean): void {
    this.#client.request(out => writeCommand(out, { kind: 'bar-suspects', consumer: this.id, isBarred }), undefined);
  }

  /** Gets nothing more and keeps what it holds. */
  cancel(done: () => void): void {
    this.#client.cancel(this.id, done);
  }

  /** The client ends in an orderly manner, perhaps with messages. */
  end(): void {
    this.#client.settle(this.id, Settlement.ended, [1, this.#deliverThroughMax]);
  }

  /** The client is gone: its node gives everything back for it. */
  close(): void {
    this.#client.closeConsumer(this.id);
  }

  /** Room for as many more as are held at most; asked for when half of it is used up. */
  #renew(): void {
    if (!this.#isReading) return;
    const { prefetch, bytesAhead } = this.#options;
    const isLow = this.#credit.deliverThrough - this.#last <= prefetch / 2;
    const isBytesLow = bytesAhead !== undefined && this.#credit.bytesThrough - this.#bytes <= bytesAhead / 2;
    if (isLow || isBytesLow) this.#grant(this.#wanted());
  }

  #wanted(): Credit {
    const { prefetch, bytesAhead } = this.#options;
    const bytesThrough = bytesAhead === undefined ? BYTES_UNLIMITED : this.#bytes + bytesAhead;
    return { prefetch, deliverThrough: this.#last + prefetch, bytesThrough };
  }

  #grant(credit: Credit): void {
    this.#credit = credit;
    this.#deliverThroughMax = Math.max(this.#deliverThroughMax, credit.deliverThrough);
    if (this.#isReader && credit.deliverThrough % DRAINED_EVERY === 0) {
      this.#drains++;
      this.#client.grant(this.id, credit, () => this.#drains--, true);
    } else this.#client.credit(this.id, credit);
  }
}

/** First and last of each run of neighbours; `numbers` ascend. */
function rangesOf(numbers: readonly number[]): number[] {
  const ranges: number[] = [];
  for (const number of numbers) {
    if (ranges.length > 0 && ranges.at(-1) === number - 1) ranges[ranges.length - 1] = number;
    else ranges.push(number, number);
  }
  return ranges;
}
