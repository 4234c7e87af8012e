import type {
  BrokerConnection,
  BrokerSession,
  ClientEnd,
  ConsumerHandle,
  Delivery,
  SessionListener,
} from '../../../broker/port/broker.ts';
import { errorValue, type Fault, fault } from '../codec/errors.ts';
import type { FrameWriter } from '../codec/frame-writer.ts';
import {
  type Attach,
  type Begin,
  Code,
  type Detach,
  type Disposition,
  type Flow,
  type Performative,
} from '../codec/performatives.ts';
import { boolean, composite, NULL, string, ubyte, uint, ulong, ushort, type Value } from '../codec/value.ts';
import type { ManagementContext } from '../management/resources.ts';
import { type AttachedLink, type AttachingSession, attachLink } from './attach.ts';
import { fromBrokerError, queueDeleted } from './broker-faults.ts';
import type { LinkState, SessionLimits } from './link.ts';
import { ManagementResponses } from './management-links.ts';
import { ACCEPTED, RELEASED, rejected, toSettling } from './outcomes.ts';
import type { OutgoingLink } from './outgoing-link.ts';
import { OutgoingTransfers } from './outgoing-transfers.ts';
import { PublishOutcomes } from './publish-outcomes.ts';
import { distance, next } from './serial.ts';
import { UnsettledDeliveries } from './unsettled-deliveries.ts';

export interface SessionDependencies {
  readonly connection: BrokerConnection;
  readonly writer: FrameWriter;
  readonly limits: SessionLimits;
  readonly nowMs: () => number;
  readonly unfinished: (bytes: number) => void;
  /** Called when there is something to `flush`. */
  readonly touched: () => void;
  /** For the links to `/management`; undefined while the node has no place in the cluster. */
  readonly management: () => Omit<ManagementContext, 'session'> | undefined;
  /** Called when this side ends a link or the session. */
  readonly warn: (text: string) => void;
}

const OUTGOING_WINDOW = 0xffff_ffff;

/** One session of a client: its links and its windows. */
export class AmqpSession implements SessionListener, AttachingSession {
  readonly broker: BrokerSession;
  readonly transfers: OutgoingTransfers;
  readonly outcomes: PublishOutcomes;
  readonly unsettled = new UnsettledDeliveries();
  readonly #channel: number;
  readonly #deps: SessionDependencies;
  readonly #dispositions: ConsumerDispositions;
  /** Links by handle. Undefined while a link is being attached, and after this side has ended it until the client answers. */
  readonly #links = new Map<number, AttachedLink | undefined>();
  readonly #consumers = new Map<ConsumerHandle, { readonly handle: number; readonly link: OutgoingLink }>();
  /** The consumers of links that are being attached. One that is cancelled in the meantime is removed. */
  readonly #attaching = new Set<ConsumerHandle>();
  #lastConsumer = 0;
  #nextIncomingId: number;
  #incomingWindow: number;
  #hasEnded = false;

  constructor(channel: number, begin: Begin, deps: SessionDependencies) {
    const { connection, writer, limits, nowMs } = deps;
    this.#channel = channel;
    this.#deps = deps;
    // Operators see numbers from 1 on, as for channels.
    this.broker = connection.openSession(this, channel + 1);
    this.transfers = new OutgoingTransfers(channel, writer, this.unsettled, begin.incomingWindow);
    this.outcomes = new PublishOutcomes(channel, writer);
    this.#dispositions = new ConsumerDispositions(channel, {
      writer,
      nowMs,
      broker: this.broker,
      unsettled: this.unsettled,
    });
    this.#nextIncomingId = begin.nextOutgoingId;
    this.#incomingWindow = limits.incomingWindow;
    const window = uint(limits.incomingWindow);
    this.#send(Code.begin, [ushort(channel), uint(0), window, uint(OUTGOING_WINDOW), uint(limits.handleMax)]);
  }

  get connection(): BrokerConnection {
    return this.#deps.connection;
  }
  get limits(): SessionLimits {
    return this.#deps.limits;
  }

  get nowMs(): () => number {
    return this.#deps.nowMs;
  }

  readonly managementContext = (): ManagementContext | undefined => {
    const context = this.#deps.management();
    return context && { ...context, session: this.broker };
  };

  responsesOn(name: string): ManagementResponses | undefined {
    for (const attached of this.#links.values()) {
      if (attached?.link instanceof ManagementResponses && attached.link.name === name) return attached.link;
    }
    return undefined;
  }

  /** Whether the client publishes on this link. */
  isPublishing(handle: number): boolean {
    return this.#links.get(handle)?.isPublisher === true;
  }

  isInMessage(handle: number): boolean {
    return this.#links.get(handle)?.link.isInMessage === true;
  }

  /** Whether messages wait for the client's window. */
  get isWaiting(): boolean {
    return this.transfers.isWaiting;
  }

  unfinished(bytes: number): void {
    this.#deps.unfinished(bytes);
  }

  skipped(): void {
    this.#deps.touched();
  }

  // ---- Frames of the client ----

  /** Handles a frame. If a promise is returned, the next frame must wait for it. */
  take(performative: Performative, payload: Uint8Array): Promise<void> | undefined {
    if (this.#hasEnded) return undefined;
    switch (performative.code) {
      case Code.transfer: {
        const attached = this.#linkOf(performative.handle);
        if (!this.#countTransfer() || attached === undefined) return undefined;
        const done = attached.link.transfer?.(performative, payload);
        if (attached.outgoing) this.fail(fault('amqp:not-allowed', 'a transfer came on a link for consuming'));
        this.#deps.touched();
        return done;
      }
      case Code.disposition: {
        const wrong = performative.isReceiver ? this.#dispositions.take(performative) : undefined;
        if (wrong !== undefined) this.fail(wrong);
        this.#deps.touched();
        return undefined;
      }
      case Code.flow:
        this.#flow(performative);
        return undefined;
      case Code.attach:
        return this.#attach(performative);
      case Code.detach:
        return this.#detached(performative);
      default:
        this.fail(fault('amqp:not-allowed', 'this frame does not belong to a session'));
        return undefined;
    }
  }

  /** Called when the client ends the session. */
  async end(end: ClientEnd): Promise<void> {
    const wasOpen = !this.#hasEnded;
    await this.#closeAlone(end);
    if (wasOpen) this.#send(Code.end, []);
  }

  /** Ends the session but not its connection, so the queues of dynamic addresses must be deleted here. */
  async #closeAlone(end: ClientEnd): Promise<void> {
    const links = this.#hasEnded ? [] : [...this.#links.values()];
    const deleted = links.map(attached => this.#deleteDynamicQueue(attached));
    await Promise.all([...deleted, this.close(end)]);
  }

  /** Resolves when all unsettled messages are back in their queues. */
  async close(end: ClientEnd): Promise<void> {
    this.flush();
    if (!this.#hasEnded)
      for (const attached of this.#links.values())
        if (attached?.outgoing === undefined) void attached?.link.close('failed');
    this.#hasEnded = true;
    this.transfers.close();
    await this.broker.close(end);
  }

  /** Writes the collected outcomes, and passes the settlements to the broker. */
  flush(): void {
    if (this.#hasEnded) return;
    this.#dispositions.flush();
    this.outcomes.flush();
  }

  /** Ends the session from this side. */
  fail(error: Fault): void {
    if (this.#hasEnded) return;
    this.#deps.warn(`session ended: ${error.description}`);
    void this.#closeAlone('failed');
    this.#send(Code.end, [errorValue(error)]);
  }

  /** Returns undefined if the link has ended. An unknown handle ends the session. */
  #linkOf(handle: number): AttachedLink | undefined {
    if (!this.#links.has(handle))
      this.fail(fault('amqp:session:unattached-handle', `no link has the handle ${handle}`));
    return this.#links.get(handle);
  }

  /** Returns false if the session has ended. */
  #countTransfer(): boolean {
    if (this.#hasEnded) return false;
    this.#nextIncomingId = next(this.#nextIncomingId);
    this.#incomingWindow--;
    if (this.#incomingWindow < 0) {
      this.fail(fault('amqp:session:window-violation', 'a transfer exceeds the window of the session'));
      return false;
    }
    if (this.#incomingWindow * 2 > this.limits.incomingWindow) return true;
    this.#incomingWindow = this.limits.incomingWindow;
    this.flow();
    return true;
  }

  #flow(flow: Flow): void {
    if (!this.transfers.update(flow)) {
      this.fail(fault('amqp:session:window-violation', 'next-incoming-id is ahead of all transfers'));
    } else if (flow.handle !== undefined) this.#linkOf(flow.handle)?.link.flow(flow);
    else if (flow.echo) this.flow();
    if (this.transfers.isOverfull) {
      this.fail(fault('amqp:resource-limit-exceeded', 'too many answers wait for the window of the session'));
    }
  }

  async #attach(attach: Attach): Promise<void> {
    const { handle } = attach;
    const { handleMax } = this.limits;
    if (this.#links.has(handle)) {
      this.fail(fault('amqp:session:handle-in-use', `another link has the handle ${handle}`));
      return;
    }
    if (handle > handleMax) {
      this.fail(fault('amqp:not-allowed', `the handle of a link is ${handle}; the maximum is ${handleMax}`));
      return;
    }
    this.#links.set(handle, undefined);
    const consumer = ++this.#lastConsumer;
    this.#attaching.add(consumer);
    const attached = await attachLink(attach, consumer, this);
    const isCancelled = !this.#attaching.delete(consumer);
    if (this.#hasEnded) return;
    if (!attached.ok) {
      this.#answer(attach, NULL, NULL);
      this.#sendDetach(handle, attached.error);
      return;
    }
    const { source, target, properties, open, ...kept } = attached.value;
    this.#links.set(handle, kept);
    if (kept.outgoing !== undefined) this.#consumers.set(consumer, { handle, link: kept.outgoing });
    this.#answer(attach, source, target, properties);
    open?.();
    if (isCancelled) this.consumerCancelled(consumer);
  }

  #answer(
    { name, handle, isReceiver, senderSettles, receiverSettles, messageBytesMax }: Attach,
    source: Value,
    target: Value,
    properties: Value = NULL,
  ): void {
    const size = isReceiver ? messageBytesMax : this.limits.messageBytesMax;
    this.#send(Code.attach, [
      string(name),
      uint(handle),
      boolean(!isReceiver),
      ubyte(senderSettles),
      ubyte(receiverSettles),
      source,
      target,
      NULL,
      NULL,
      isReceiver ? uint(0) : NULL,
      size === 0 ? NULL : ulong(size),
      NULL,
      NULL,
      properties,
    ]);
  }

  /** Called when the client ends a link, or answers the end of one. */
  async #detached({ handle, closed, hasError }: Detach): Promise<void> {
    const attached = this.#linkOf(handle);
    this.#links.delete(handle);
    if (attached === undefined) return;
    this.flush();
    await this.#close(attached, hasError ? 'failed' : 'orderly');
    if (!this.#hasEnded) this.#send(Code.detach, [uint(handle), boolean(closed)]);
  }

  async #close(attached: AttachedLink, end: ClientEnd): Promise<void> {
    const { link } = attached;
    for (const [consumer, one] of this.#consumers) if (one.link === link) this.#consumers.delete(consumer);
    await link.close(end);
    await this.#deleteDynamicQueue(attached);
  }

  async #deleteDynamicQueue(attached: AttachedLink | undefined): Promise<void> {
    const name = attached?.dynamicQueue;
    if (name !== undefined) await this.broker.deleteQueue({ name, ifUnused: false, ifEmpty: false });
  }

  // ---- Links ----

  flow(link?: LinkState): void {
    const state = [
      uint(this.#nextIncomingId),
      uint(this.#incomingWindow),
      uint(this.transfers.nextId),
      uint(OUTGOING_WINDOW),
    ];
    if (link !== undefined) {
      const { handle, deliveryCount, credit, drain } = link;
      state.push(uint(handle), uint(deliveryCount), uint(credit), NULL, drain ? boolean(true) : NULL);
    }
    this.#send(Code.flow, state);
  }

  /** Ends a link from this side. */
  detach(handle: number, error: Fault): void {
    const attached = this.#links.get(handle);
    if (attached === undefined || this.#hasEnded) return;
    this.#links.set(handle, undefined);
    this.flush();
    this.#sendDetach(handle, error);
    void this.#close(attached, 'failed');
  }

  #sendDetach(handle: number, error: Fault): void {
    this.#deps.warn(`link ended: ${error.description}`);
    this.#send(Code.detach, [uint(handle), boolean(true), errorValue(error)]);
  }

  #send(code: number, fields: readonly Value[]): void {
    this.#deps.writer.send(this.#channel, composite(code, fields));
  }

  // ---- The broker ----

  confirmed(first: number, last: number): void {
    this.outcomes.decided(first, last, ACCEPTED);
    this.#deps.touched();
  }

  rejected(first: number, last: number): void {
    this.outcomes.decided(first, last, rejected(fault('amqp:precondition-failed', 'a queue has refused the message')));
  }

  queuesGone(first: number, last: number): void {
    this.outcomes.decided(first, last, RELEASED);
  }

  deliver(delivery: Delivery): void {
    const consumer = this.#consumers.get(delivery.consumer);
    if (consumer === undefined) this.broker.refuse(delivery.consumer, delivery.number);
    else consumer.link.deliver(delivery);
  }

  consumerCancelled(consumer: ConsumerHandle): void {
    this.#attaching.delete(consumer);
    const cancelled = this.#consumers.get(consumer);
    if (cancelled === undefined) return;
    const { queue } = cancelled.link;
    cancelled.link.cancelled();
    // A consumer is also cancelled if it may no longer read its queue.
    const bindings = this.broker.bindings(queue);
    const isRefused = !bindings.ok && bindings.error.code === 'access-refused';
    this.detach(cancelled.handle, isRefused ? fromBrokerError(bindings.error) : queueDeleted(queue));
  }

  timedOut(timeoutMs: number): void {
    this.fail(fault('amqp:precondition-failed', `a message was not settled for ${timeoutMs} ms`));
  }

  settlementsWanted(): void {
    this.#dispositions.flush();
  }
}

/** The maximum number of messages that get annotations from one frame, because each message stores a copy. */
const NOTED_AT_ONCE_MAX = 1_000;

interface Dependencies {
  readonly writer: FrameWriter;
  readonly broker: BrokerSession;
  readonly unsettled: UnsettledDeliveries;
  /** Milliseconds since 1970. */
  readonly nowMs: () => number;
}

/** Handles the outcomes of the deliveries in a session. */
class ConsumerDispositions {
  readonly #channel: number;
  readonly #deps: Dependencies;
  /** Links with settlements that `flush` passes to the broker. */
  readonly #links = new Set<OutgoingLink>();
  /** Dispositions that the client has not settled, so the broker must answer them. */
  #unanswered: Disposition[] = [];
  #isAnswering = false;

  constructor(channel: number, deps: Dependencies) {
    this.#channel = channel;
    this.#deps = deps;
  }

  take(disposition: Disposition): Fault | undefined {
    const { first, last, settled, state } = disposition;
    const settling = toSettling(state, this.#deps.nowMs);
    if ('condition' in settling) return settling;
    const count = Math.min(distance(last, first) + 1, this.#deps.unsettled.size);
    if (settling.annotations !== undefined && count > NOTED_AT_ONCE_MAX) {
      const text = `${count} messages get annotations at once; at most ${NOTED_AT_ONCE_MAX}`;
      return fault('amqp:resource-limit-exceeded', text);
    }
    let isEffective = false;
    for (const delivery of this.#deps.unsettled.settled(first, last)) {
      const { link } = delivery;
      link.settle(delivery, settling);
      this.#links.add(link);
      isEffective = true;
    }
    // Each disposition in this list is for at least one delivery, which limits its length.
    if (isEffective && !settled) this.#unanswered.push(disposition);
    return undefined;
  }

  /** Passes the settlements to the broker. */
  flush(): void {
    for (const link of this.#links) link.flushSettlements();
    this.#links.clear();
    if (this.#unanswered.length > 0 && !this.#isAnswering) void this.#answerAll();
  }

  async #answerAll(): Promise<void> {
    this.#isAnswering = true;
    while (this.#unanswered.length > 0) {
      const unanswered = this.#unanswered;
      this.#unanswered = [];
      await this.#deps.broker.settled();
      for (const { first, last, state } of unanswered) {
        const fields = [boolean(false), uint(first), uint(last), boolean(true), state ?? NULL];
        this.#deps.writer.send(this.#channel, composite(Code.disposition, fields));
      }
    }
    this.#isAnswering = false;
  }
}
