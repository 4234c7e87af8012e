import type { PumpSource, PumpTarget, TakenMessage } from './ends.ts';
import { Line, PAUSE_MAX_MS, PAUSE_MIN_MS } from './line.ts';
import type { PumpDependencies, PumpOptions, PumpState } from './pump-options.ts';
import { type InFlightMessage, RefusingDestinations } from './refusing-destinations.ts';
import { fingerprintOf, returnsOf, SettledMessages } from './settled-messages.ts';

/** The maximum size of messages in flight. Above it, the source is paused until half of them are safe. */
const BYTES_MAX = 64 * 1024 * 1024;

/**
 * The source is closed when the target has accepted no messages for this time, so that other consumers get them. The time is
 * longer if the delay between attempts to connect is longer.
 */
const STALL_TIMEOUT_MS = 5_000;

/** A refused message with this number of returns stays with the pump. RabbitMQ's quorum queues drop it after 20, or fewer. */
const RETURNS_MAX = 3;

/** A message that is not safe yet, or not acknowledged to its source yet. */
interface Entry<Message> extends InFlightMessage {
  message: Message;
  /** Undefined: the message is acknowledged, or its source was lost and will deliver it again. */
  tag: number | undefined;
  /** The message is acknowledged, or one of the copies, so the pump must transfer it. */
  isOurs: boolean;
  isSent: boolean;
  /** Why the target last refused the message. */
  refusal: string | undefined;
  /** Whether some queues may have stored the message, although others have refused it. */
  isDoubtful: boolean;
}

/**
 * Transfers messages from one end to the other, each of which may be lost at any time. By default, a message leaves its source when the
 * target has stored it.
 */
export class Pump<Message extends TakenMessage = TakenMessage> {
  readonly #options: PumpOptions;
  readonly #deps: PumpDependencies<Message>;
  readonly #source: Line<PumpSource>;
  readonly #target: Line<PumpTarget<Message>>;
  /** In the order of their arrival. */
  readonly #entries = new Set<Entry<Message>>();
  /** Messages that were sent before their source was lost, and are not decided yet. */
  readonly #orphans = new Map<string, Entry<Message>>();
  /** Messages that a source has taken back. It stays closed until they are safe, because each delivery counts towards its limit. */
  readonly #copies = new Set<Entry<Message>>();
  readonly #settled: SettledMessages;
  readonly #caution: Caution;
  readonly #destinations: RefusingDestinations<Entry<Message>>;
  #lastOrder = 0;
  #bytes = 0;
  #isPaused = false;
  #refused = 0;
  #doubtful = 0;
  #refusedPauseMs = PAUSE_MIN_MS;
  #cancelRetry: (() => void) | undefined;
  #hold: string | undefined;
  /** A refused message for which the source is closed soon. Then the source is opened for one message at a time. */
  #stuck: Entry<Message> | undefined;
  /** Why the target refused messages, while the source is open for one message at a time. */
  #probeReason: string | undefined;
  #cancelTimeout: (() => void) | undefined;
  #countMax: number;
  #forwarded = 0;
  /** The source has no more messages. */
  #isDry = false;
  #lastReported: PumpState = { state: 'starting', reason: undefined };
  #isStopping = false;
  #isClosed = false;
  #drained: (() => void) | undefined;

  constructor(options: PumpOptions, deps: PumpDependencies<Message>) {
    this.#options = options;
    this.#deps = deps;
    this.#settled = new SettledMessages(options.prefetch);
    this.#caution = new Caution(options.prefetch);
    const hasOneWay = options.closesSource === 'after any refusal';
    this.#destinations = new RefusingDestinations(({ message }) =>
      hasOneWay ? '' : `${message.exchange}\n${message.routingKey}`,
    );
    this.#countMax = typeof options.countMax === 'number' ? options.countMax : Number.POSITIVE_INFINITY;
    const shared = { clock: deps.clock, pauseMs: options.reconnectPauseMs, changed: () => this.#reconcile() };
    this.#source = new Line<PumpSource>({
      ...shared,
      open: lost =>
        deps.openSource(
          { taken: message => this.#taken(message), ended: () => this.#sourceEnded(), lost },
          this.#probeReason !== undefined,
        ),
      opened: source => this.#sourceOpened(source),
      lost: () => this.#sourceLost(),
    });
    this.#target = new Line<PumpTarget<Message>>({
      ...shared,
      open: lost => deps.openTarget({ held: reason => this.#held(reason), lost }),
      opened: () => this.#targetOpened(),
      lost: reason => this.#targetLost(reason),
    });
  }

  /** Connects the target first, because no messages are taken without it. */
  start(): void {
    void this.#target.connect();
  }

  get state(): PumpState {
    return this.#lastReported;
  }

  /** The number of messages that are safe at the target. */
  get forwarded(): number {
    return this.#forwarded;
  }

  /** The number of messages in flight. */
  get pending(): number {
    return this.#entries.size;
  }

  /** The messages that the pump holds because the target has refused them for this reason. */
  refusedBecause(reason: string): readonly Message[] {
    const entries = this.#refused === 0 ? [] : [...this.#entries];
    return entries.filter(({ refusal }) => refusal === reason).map(({ message }) => message);
  }

  get awaitedQueue(): string | undefined {
    return this.#source.end?.awaitedQueue;
  }

  rebind(): void {
    this.#source.end?.rebind?.();
  }

  /** Stops taking messages, waits at most `waitMs` for those in flight, and ends. */
  async stop(waitMs: number): Promise<void> {
    if (this.#isClosed) return;
    this.#isStopping = true;
    this.#cancelTimeout?.();
    this.#source.end?.pause();
    this.#countMax = 0;
    if (this.#isInFlight()) {
      await new Promise<void>(resolve => {
        const cancel = this.#deps.clock.after(waitMs, resolve);
        this.#drained = () => {
          cancel();
          resolve();
        };
      });
    }
    this.close();
  }

  close(): void {
    this.#isClosed = true;
    this.#drained?.();
    this.#cancelRetry?.();
    this.#cancelTimeout?.();
    this.#source.close();
    this.#target.close();
  }

  // ---- The source ----

  /**
   * The source is open only while the target accepts messages. Otherwise, the same messages would be returned again and again, and brokers
   * drop messages that return often.
   */
  #checkSource(): void {
    if (this.#isClosed || this.#isStopping) return;
    const mayTake = this.#stuck === undefined || (this.#probeReason !== undefined && !this.#stuck.isOurs);
    if (this.#target.end !== undefined && this.#hold === undefined && mayTake && this.#copies.size === 0) {
      this.#cancelTimeout?.();
      this.#cancelTimeout = undefined;
      if (!this.#source.isWanted) void this.#source.connect();
      return;
    }
    if (!this.#source.isWanted || this.#mustKeep) return;
    const timeoutMs = Math.max(STALL_TIMEOUT_MS, Math.min(1_000 + (this.#options.reconnectPauseMs ?? 0), PAUSE_MAX_MS));
    this.#cancelTimeout ??= this.#deps.clock.after(timeoutMs, () => {
      this.#cancelTimeout = undefined;
      if (!this.#mustKeep) this.#closeSource();
    });
  }

  /** Whether the messages stay with the pump although the target does not accept them. */
  get #mustKeep(): boolean {
    if (this.#options.closesSource === 'never') return true;
    if (this.#doubtful > 0) return true;
    // One message shows whether the target accepts messages again.
    return (
      this.#stuck !== undefined && (this.#probeReason !== undefined || returnsOf(this.#stuck.message) >= RETURNS_MAX)
    );
  }

  #closeSource(): void {
    this.#cancelTimeout?.();
    this.#cancelTimeout = undefined;
    if (this.#stuck !== undefined) this.#probeReason = reasonOf(this.#stuck);
    this.#source.close();
    this.#sourceGone();
    this.#checkSource();
    this.#reconcile();
  }

  #sourceOpened(source: PumpSource): void {
    if (this.#options.countMax === 'all' && this.#countMax === Number.POSITIVE_INFINITY) {
      this.#countMax = source.messageCount;
    }
    this.#isPaused = false;
    this.#isDry = false;
    this.#checkEnd();
    if (this.#isClosed) return;
    source.start();
    this.#checkRoom();
  }

  #sourceEnded(): void {
    this.#isDry = true;
    this.#checkEnd();
  }

  #taken(message: Message): void {
    if (this.#isClosed || this.#adopt(message)) return;
    if (this.#settled.has(message)) this.#source.end?.settle(message.tag);
    else this.#add(message);
  }

  #add(message: Message): void {
    // Surplus messages are returned when the source is closed.
    if (this.#forwarded + this.#entries.size >= this.#countMax) return;
    const { numbers } = this.#options;
    const entry: Entry<Message> = {
      message:
        numbers === undefined || message.producerSequence !== undefined
          ? message
          : { ...message, producerSequence: numbers.next() },
      order: ++this.#lastOrder,
      tag: message.tag,
      isOurs: false,
      isSent: false,
      isWaiting: false,
      isOdd: false,
      refusal: undefined,
      isDoubtful: false,
    };
    this.#entries.add(entry);
    this.#bytes += message.bodyBytes;
    if (this.#options.settleWhen === 'taken') this.#settle(entry);
    this.#send(entry);
    this.#checkRoom();
  }

  /** Whether the target still decides on an earlier delivery of this message. It is not sent again. */
  #adopt(message: Message): boolean {
    if (!message.isRedelivered || this.#orphans.size === 0) return false;
    const fingerprint = fingerprintOf(message);
    const orphan = fingerprint === undefined ? undefined : this.#orphans.get(fingerprint);
    if (orphan === undefined) return false;
    this.#orphans.delete(fingerprint!);
    orphan.tag = message.tag;
    orphan.message = { ...orphan.message, isRedelivered: true, properties: message.properties };
    return true;
  }

  #settle(entry: Entry<Message>): void {
    if (entry.tag === undefined) return;
    this.#source.end?.settle(entry.tag);
    this.#settled.settled(entry.message);
    entry.tag = undefined;
    entry.isOurs = true;
  }

  #sourceLost(): void {
    const taken = [...this.#entries].filter(({ tag }) => tag !== undefined);
    for (const entry of taken.some(({ message }) => returnsOf(message) > 0) ? taken : []) {
      entry.tag = undefined;
      entry.isOurs = true;
      this.#copies.add(entry);
    }
    if (this.#cancelTimeout === undefined && this.#copies.size === 0) this.#sourceGone();
    else this.#closeSource();
  }

  /** The source delivers all messages again that were not acknowledged. */
  #sourceGone(): void {
    this.#settled.lineLost();
    const fingerprints = new Map<string, Entry<Message> | undefined>();
    for (const entry of this.#entries) {
      if (entry.isOurs) continue;
      entry.tag = undefined;
      if (!entry.isSent) {
        this.#forget(entry);
        continue;
      }
      const fingerprint = fingerprintOf(entry.message);
      if (fingerprint !== undefined)
        fingerprints.set(
          fingerprint,
          fingerprints.has(fingerprint) || this.#orphans.has(fingerprint) ? undefined : entry,
        );
    }
    for (const [fingerprint, entry] of fingerprints) {
      if (entry === undefined) this.#orphans.delete(fingerprint);
      else this.#orphans.set(fingerprint, entry);
    }
  }

  #checkRoom(): void {
    const source = this.#source.end;
    if (source === undefined) return;
    if (!this.#isPaused && this.#bytes > BYTES_MAX) {
      this.#isPaused = true;
      source.pause();
    } else if (this.#isPaused && this.#bytes <= BYTES_MAX / 2) {
      this.#isPaused = false;
      source.resume();
    }
  }

  // ---- The target ----

  #targetOpened(): void {
    this.#sendWaiting();
    this.#checkSource();
  }

  get #maySend(): boolean {
    return this.#target.end !== undefined && this.#hold === undefined && this.#caution.allowsAnother;
  }

  #send(entry: Entry<Message>): void {
    if (this.#maySend && !this.#destinations.holds(entry)) this.#sendNow(entry);
  }

  #sendNow(entry: Entry<Message>): void {
    const target = this.#target.end!;
    entry.isSent = true;
    this.#caution.sent();
    target.publish(entry.message, (refusal, isOdd) => {
      // A target that was lost no longer decides: the message is sent to the next one.
      if (this.#target.end !== target) return;
      const othersWait = this.#caution.decided(refusal === undefined);
      this.#decided(entry, refusal, isOdd);
      this.#sendNext();
      if (othersWait) this.#sendWaiting();
    });
    if (this.#options.settleWhen === 'sent') this.#settle(entry);
  }

  /** Sends the messages that may follow a refused one. */
  #sendNext(): void {
    while (this.#maySend) {
      const next = this.#destinations.next();
      if (next === undefined) return;
      this.#sendNow(next);
    }
  }

  #sendWaiting(): void {
    this.#sendNext();
    for (const entry of this.#entries) {
      if (!this.#maySend) return;
      if (!entry.isSent) this.#send(entry);
    }
  }

  #decided(entry: Entry<Message>, refusal: string | undefined, isOdd = false): void {
    if (!this.#entries.has(entry)) return;
    if (refusal !== undefined) {
      if (!entry.isDoubtful && this.#options.closesSource === 'without the target') {
        entry.isDoubtful = true;
        this.#doubtful++;
      }
      this.#refuse(entry, refusal, isOdd);
      return;
    }
    this.#forwarded++;
    this.#refusedPauseMs = PAUSE_MIN_MS;
    this.#destinations.accepted(entry);
    this.#target.proved();
    this.#source.proved();
    if (entry.tag !== undefined) this.#settle(entry);
    else if (!entry.isOurs || this.#copies.has(entry)) {
      const fingerprint = fingerprintOf(entry.message);
      if (fingerprint !== undefined && this.#orphans.get(fingerprint) === entry) this.#orphans.delete(fingerprint);
      this.#settled.untold(entry.message);
    }
    // A source that is opened from now on is not a probe.
    const wasProbe = this.#probeReason !== undefined;
    this.#probeReason = undefined;
    this.#forget(entry);
    if (wasProbe) {
      this.#source.end?.widen?.();
      this.#reconcile();
    }
    if (this.#stuck !== undefined) this.#unstick();
    this.#checkRoom();
    this.#checkEnd();
  }

  /** Called when the target accepts messages again, or the message is back in its source. */
  #unstick(): void {
    this.#stuck = undefined;
    this.#checkSource();
  }

  /** Keeps a refused message, and sends it again later. */
  #refuse(entry: Entry<Message>, refusal: string, isOdd = false): void {
    entry.isSent = false;
    // The source was lost in the meantime, and delivers the message again.
    if (entry.tag === undefined && !entry.isOurs) {
      this.#forget(entry);
      return;
    }
    if (entry.tag !== undefined && this.#source.end?.refused?.(entry.tag, refusal, isOdd) === true) {
      this.#forget(entry);
      this.#checkEnd();
      return;
    }
    if (entry.refusal === undefined) this.#refused++;
    entry.refusal = refusal;
    this.#destinations.refused(entry, isOdd);
    if (!isOdd && this.#options.closesSource === 'after any refusal') this.#stuck ??= entry;
    this.#checkSource();
    this.#checkDrained();
    this.#cancelRetry ??= this.#deps.clock.after(this.#refusedPauseMs, () => this.#sendRefused());
    this.#reconcile();
  }

  #sendRefused(): void {
    this.#cancelRetry = undefined;
    this.#refusedPauseMs = Math.min(this.#refusedPauseMs * 2, PAUSE_MAX_MS);
    this.#destinations.retry();
    this.#sendNext();
  }

  #forget(entry: Entry<Message>): void {
    if (!this.#entries.delete(entry)) return;
    this.#destinations.forget(entry);
    if (entry.message.producerSequence !== undefined) this.#options.numbers?.over(entry.message.producerSequence);
    this.#bytes -= entry.message.bodyBytes;
    if (entry.isDoubtful) this.#doubtful--;
    if (entry.refusal !== undefined && --this.#refused === 0) this.#reconcile();
    if (entry === this.#stuck) this.#unstick();
    if (this.#copies.delete(entry)) this.#checkSource();
    this.#checkDrained();
  }

  #held(reason: string | undefined): void {
    this.#hold = reason;
    if (reason === undefined) this.#sendWaiting();
    this.#checkSource();
    this.#reconcile();
  }

  /** Undecided messages go to the next target, except for those that their source delivers again. */
  #targetLost(reason: string): void {
    this.#hold = undefined;
    this.#orphans.clear();
    this.#destinations.clear();
    let isSuspicious = this.#caution.lineLost();
    for (const entry of this.#entries) {
      const wasSent = entry.isSent;
      entry.isSent = false;
      if (wasSent && isSuspicious) {
        isSuspicious = false;
        this.#stuck ??= entry;
        this.#refuse(entry, reason);
      } else if (entry.tag === undefined && !entry.isOurs) this.#forget(entry);
    }
    this.#checkSource();
  }

  // ---- State ----

  #checkDrained(): void {
    if (this.#drained !== undefined && !this.#isInFlight()) this.#drained();
  }

  #isInFlight(): boolean {
    for (const entry of this.#entries) if (entry.isSent || entry.isOurs) return true;
    return false;
  }

  #checkEnd(): void {
    const isDone = this.#forwarded >= this.#countMax || (this.#isDry && this.#entries.size === 0);
    if (this.#isClosed || this.#drained !== undefined || !isDone) return;
    this.close();
    this.#deps.finished();
  }

  #reconcile(): void {
    if (this.#isClosed) return;
    const now = this.#now();
    const isSame = now.state === this.#lastReported.state && now.reason === this.#lastReported.reason;
    this.#lastReported = now;
    if (!isSame) this.#deps.changed();
  }

  #now(): PumpState {
    const { trouble } = this.#target;
    const refused = this.#refused === 0 ? undefined : this.#firstRefused();
    // If a message broke the connection, the state names the message.
    if (trouble !== undefined && trouble !== refused?.refusal) return { state: 'starting', reason: trouble };
    if (this.#hold !== undefined) return { state: 'blocked', reason: this.#hold };
    const more = this.#copies.size === 0 ? '' : '; no more messages are taken, because the source counts deliveries';
    if (refused !== undefined) return { state: 'blocked', reason: reasonOf(refused) + more };
    if (this.#probeReason !== undefined) return { state: 'blocked', reason: this.#probeReason };
    if (this.#target.end !== undefined && this.#source.end !== undefined)
      return { state: 'running', reason: undefined };
    return { state: 'starting', reason: this.#source.trouble };
  }

  #firstRefused(): Entry<Message> | undefined {
    for (const entry of this.#entries) if (entry.refusal !== undefined) return entry;
    return undefined;
  }
}

const reasonOf = ({ refusal, message }: Entry<TakenMessage>): string =>
  `${refusal}: a message with routing key '${message.routingKey}' from exchange '${message.exchange}' is held, and is sent again`;

/**
 * Limits the messages that wait for a decision of the target. If the connection breaks before the target has accepted any message, one of
 * them may be the cause. So only one is sent at first, and more with each that is accepted.
 */
class Caution {
  /** When more messages than this are allowed, the limit ends. */
  readonly #countMax: number;
  #allowed = Number.POSITIVE_INFINITY;
  #undecided = 0;
  #hasTaken = false;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  get allowsAnother(): boolean {
    return this.#undecided < this.#allowed;
  }

  sent(): void {
    this.#undecided++;
  }

  /** Returns whether messages may have waited for this decision. */
  decided(isTaken: boolean): boolean {
    const hadWaiting = this.#undecided >= this.#allowed;
    this.#undecided--;
    if (isTaken) {
      this.#hasTaken = true;
      this.#allowed *= 2;
      if (this.#allowed > this.#countMax) this.#allowed = Number.POSITIVE_INFINITY;
    }
    return hadWaiting;
  }

  /** Returns whether the first message that was sent may have caused the loss. */
  lineLost(): boolean {
    const isSuspicious = this.#undecided > 0 && !this.#hasTaken;
    if (isSuspicious) this.#allowed = 1;
    this.#undecided = 0;
    this.#hasTaken = false;
    return isSuspicious;
  }
}
