/**
 * How a prefetch becomes credit in a shard (R26).
 *
 * The shard of a queue decides which consumer gets each message, but it knows nothing of channels and sockets, and its
 * leader may be on another node than the client. So the client's node turns all limits of a consumer into three
 * numbers, the `Credit`, and sends them to the shard as a command. The shard delivers while all three permit it
 * (`wait` in `queue/state/consumers.ts`):
 *
 *   prefetch         the consumer has fewer unsettled messages than this; 0 is unlimited
 *   deliverThrough   the next delivery has at most this number; those of each consumer are numbered from 1
 *   bytesThrough     all its deliveries so far have fewer bytes than this
 *
 * A client that sends `basic.qos` with 10 and consumes gets `prefetch: 10`, and the shard sends ten messages. The
 * client acknowledges one, the node sends the settlement to the shard, and the shard applies it and sends the eleventh.
 * That needs no new credit, because the shard does the counting. For a stream, the node's own `Home` does it (R39).
 *
 * `PartitionCredit.current` computes the three numbers, and `renew` sends them. Four things change them:
 *
 * 1. The socket (`SocketCredit`). A client that does not read must not fill the memory of its node. So `deliverThrough`
 *    and `bytesThrough` stay one window ahead of what the socket has taken. This limit always applies.
 * 2. A fast client (`ReadAhead`). It would wait for the shard after each acknowledgement. So the node adds a surplus to
 *    `prefetch`, parks the additional messages, and sends one to the client for each acknowledgement.
 * 3. A prefetch that consumers share, such as that of a channel (`SharedPrefetch`). No shard sees all of them. So the
 *    node counts, and grants each consumer a few deliveries at a time by setting its `deliverThrough`.
 * 4. Credit that the client grants, as in AMQP 1.0 (`ClientCredit`). It lowers `deliverThrough`, too.
 *
 * A delivery can be in flight when its credit is lowered. The node then withdraws it: the message returns to its
 * position in the queue, and is not `redelivered`.
 *
 * Nearly all queues have one partition, in one shard. With `x-parts`, or after a move, the consumer has a `PartitionCredit` for
 * each partition, and `PartitionShares` divides the prefetch among them.
 */

import type { ConsumerId } from '../../../lib/ids.ts';
import type { Credit } from '../../../queue/commands/command-table.ts';
import { isStream } from '../../arguments/queue-type.ts';
import type { ClusterGateway, Decision, Home, HomeDelivery } from '../../gateway/gateway.ts';
import type { QueueRecord } from '../../records/topology-records.ts';
import { ClientCredit, type CreditLeft } from './client-credit.ts';
import { type ParkedDeliveries, ReadAhead, releaseCopy } from './read-ahead.ts';
import type { PrefetchMember, SharedPrefetch } from './shared-prefetch.ts';
import type { SocketCredit } from './socket-credit.ts';
import { barsInFlight, type WithholdReason } from './withhold-reason.ts';

/** How often a `get` or a drain asks a queue with a shared limit, some 50 ms apart. Then the queue counts as empty. */
export const PERMIT_TRIES = 4;

/**
 * Why a node has no room for another message of a consumer. `resting`: an operator has suspended the client. `stopping`: the node stops. `refused`: the client could not receive
 * a message, which others get now. `other-part`: earlier messages are in another shard. `prefetch`: the client has as many messages as it may.
 * `shared-prefetch`: it has them together with other consumers, or partitions of the queue. `no-credit`: it asks for no message. `slow-client`: its
 * connection has not taken the last ones.
 */
export type ClientWait =
  'resting' | 'stopping' | 'refused' | 'other-part' | 'prefetch' | 'shared-prefetch' | 'no-credit' | 'slow-client';

/** The consumer to which the credit belongs. `PartitionConsumer` explains the fields. */
export interface CreditedConsumer {
  readonly id: ConsumerId;
  readonly queue: QueueRecord;
  readonly home: Home;
  readonly gateway: Pick<ClusterGateway, 'changed' | 'settings'>;
  readonly autoAck: boolean;
  readonly workerRelease: string;
  readonly needsPermits: boolean;
  readonly refusedCount: number;
  readonly isNew: boolean;
  readonly isConsuming: boolean;
  readonly isEnding: boolean;
  readonly withheldFor: ReadonlySet<WithholdReason>;
  sendToClient(delivery: HomeDelivery): void;
}

/** How much the shard of one partition may send to a consumer, and which of its deliveries the client gets now. */
export class PartitionCredit implements PrefetchMember {
  readonly consumer: CreditedConsumer;
  readonly socket: SocketCredit;
  readonly #parked: ParkedDeliveries | undefined;
  readonly #readAhead: ReadAhead | undefined;
  /** Credit that the client grants for this partition alone. */
  client: ClientCredit | undefined;
  /** The prefetch that applies to the consumer together with others. */
  shared: SharedPrefetch | undefined;
  /** The credit in the other partition of a queue that has moved. The prefetch applies to both together. */
  twin: PartitionCredit | undefined;
  /** Whether the consumer goes on in its twin when this partition has no message for it. */
  hasSuccessor = false;
  /** Whether the queue has `x-parts`, so that this partition has only a share of the client's prefetch. */
  hasShare = false;
  /** The consumer's own prefetch; 0 is unlimited. */
  #prefetch = 0;
  /** The shared prefetch while no other consumer shares it, so that the shard can apply it. Otherwise 0. */
  #delegatedPrefetch = 0;
  /** The last delivery that the shared prefetch permits. Undefined while the shard applies all prefetches itself. */
  grantedThrough: number | undefined;
  /** The highest delivery for which the shard ever had credit. */
  askedThrough = 0;
  /** The last delivery that arrived or was withdrawn. */
  received = 0;
  /** The number of deliveries that the client has, and has not settled. */
  unsettled = 0;
  /** The number of acknowledgements since the last one that was sent to the shard at once. */
  #delayedAcks = 0;
  /** Bytes of deliveries that were taken back singly, which the shard does not count any more. */
  takenBackBytes = 0;
  /** Whether other consumers come first, whatever their priority. */
  isYielding = false;
  /** Whether the consumer takes nothing from this partition: it has not begun, has ended, or takes from the twin. */
  isPaused = true;

  /** The consumer gets nothing before `resume`. Without `parked`, nothing is read ahead. */
  constructor(consumer: CreditedConsumer, socket: SocketCredit, parked: ParkedDeliveries | undefined) {
    this.consumer = consumer;
    this.socket = socket;
    this.#parked = parked;
    this.#readAhead = parked && new ReadAhead(parked, consumer.queue.id, () => this.endReadAhead());
  }

  // ---- The credit for the shard ----

  current(): Credit {
    const limit = this.#limit;
    const deliverThrough =
      this.#standstill !== undefined ? 0 : Math.min(this.socket.deliverThrough, this.grantedThrough ?? Infinity);
    const allowed = this.client?.limit(deliverThrough) ?? deliverThrough;
    this.askedThrough = Math.max(this.askedThrough, allowed);
    // Without any room, the consumer does not hold up others as the single active one.
    const bytesThrough = this.#isWithheld ? 0 : Math.max(0, this.socket.bytesThrough - this.takenBackBytes);
    const prefetch = limit === 0 ? 0 : Math.max(1, limit - this.#unackedInTwin);
    return { prefetch, deliverThrough: allowed, bytesThrough };
  }

  /** Sends the credit to the shard. */
  renew(): void {
    if (!this.consumer.isNew) this.consumer.home.credit(this.consumer.id, this.current());
  }

  /**
   * Like `renew`. `onLast` gets the last delivery if the partition has no message for the rest of the credit. While the consumer gets nothing, the
   * answer would tell nothing about the partition; `accepted` then asks again. `mayWait`: the client drains the queue, so the request is repeated
   * while the queue waits for a permit of its shared limit, or lines up its groups.
   */
  askForRest(onLast: (last: number | undefined) => void, mayWait = false, tries = 0): void {
    if (this.consumer.isNew || this.isPaused || this.isYielding || this.#isWithheld) return;
    const credit = this.current();
    const { gateway, home, id: consumer, queue } = this.consumer;
    const answered = (outcome: Decision | undefined): void => {
      if (outcome?.kind === 'late') {
        const isLast = tries + 1 >= PERMIT_TRIES && gateway.settings.of(queue).sharedLimit !== undefined;
        void gateway.changed().then(() => this.askForRest(onLast, !isLast, tries + 1));
      }
      // The partition has messages for which the consumer must wait.
      else if (outcome?.kind === 'credit-held') onLast(outcome.last < credit.deliverThrough ? outcome.last : undefined);
      else if (outcome?.kind !== 'credit-left') onLast(undefined);
      // The successor may have messages, and answers instead.
      else if (!this.hasSuccessor) onLast(outcome.last);
    };
    home.grant(consumer, credit, answered, mayWait);
  }

  /** The maximum number of messages that the shard may count as unsettled, including refused and parked ones; 0 is unlimited. */
  get #limit(): number {
    // The lower of the two prefetches, of which 0 is unlimited.
    const least = Math.min(this.#prefetch, this.#delegatedPrefetch) || this.#prefetch || this.#delegatedPrefetch;
    if (least === 0 || this.autoAck) return 0;
    return least + this.consumer.refusedCount + (this.#readAhead?.surplus ?? 0);
  }

  get #isWithheld(): boolean {
    return this.consumer.withheldFor.size > 0;
  }

  /** Why the shard gets no credit, whatever the client has received. */
  get #standstill(): ClientWait | undefined {
    if (this.#isWithheld) {
      const { withheldFor } = this.consumer;
      if (withheldFor.has('stopping')) return 'stopping';
      return withheldFor.has('asked') ? 'no-credit' : 'resting';
    }
    if (this.isYielding) return 'refused';
    if (this.isPaused) return 'other-part';
    return this.#limit > 0 && this.#unackedInTwin >= this.#limit ? 'prefetch' : undefined;
  }

  /** For operators. Undefined: the shard may send the next message. */
  get wait(): ClientWait | undefined {
    const next = this.received + 1;
    if (this.#standstill !== undefined) return this.#standstill;
    if (isStream(this.consumer.queue.arguments) && this.#limit > 0 && this.unsettled >= this.#limit) return 'prefetch';
    if (this.client?.allows(next) === false) return 'no-credit';
    if (this.grantedThrough !== undefined && this.grantedThrough < next) return 'shared-prefetch';
    if (!this.socket.allows(next)) return 'slow-client';
    return this.consumer.refusedCount > 0 ? 'refused' : undefined;
  }

  /** The number of deliveries that can arrive without new credit. */
  get spare(): number {
    return this.askedThrough - this.received;
  }
  get autoAck(): boolean {
    return this.consumer.autoAck;
  }
  /** The number of deliveries that the client must acknowledge. */
  get unacked(): number {
    return this.autoAck ? 0 : this.unsettled;
  }
  get #unackedInTwin(): number {
    return this.twin?.unacked ?? 0;
  }
  /** Whether the client has fewer messages than its own prefetch. False without one. */
  get isBelowPrefetch(): boolean {
    return this.unsettled + this.#unackedInTwin < this.#prefetch;
  }

  // ---- Deliveries and settlements ----

  /** Called for each delivery of the shard. It is withdrawn, parked, or sent to the client. */
  arrived(delivery: HomeDelivery): void {
    const { number } = delivery;
    this.received = number;
    if (barsInFlight(this.consumer.withheldFor) || this.client?.allows(number) === false) this.#takeBack(number);
    else if (this.#readAhead?.isActive && !this.isBelowPrefetch) this.#readAhead.park(delivery);
    else this.#send(delivery);
    this.client?.received(this.received);
  }

  #send(delivery: HomeDelivery): void {
    const { number, content, more } = delivery;
    const { shared } = this;
    const isShared = shared !== undefined && shared.limit > 0;
    if (isShared && !shared.admits(this, number)) return;
    this.unsettled++;
    let bytes = content.length;
    for (const piece of more) bytes += piece.length;
    this.socket.sent(number, bytes);
    this.#readAhead?.sent();
    this.consumer.sendToClient(delivery);
    if (isShared) this.shared?.sent(this, number);
  }

  /** Sends parked messages while the client has room. Returns false if the node may not serve clients at the moment. */
  #sendParked(): boolean {
    const readAhead = this.#readAhead;
    if (readAhead?.firstParked === undefined) return true;
    if (!this.consumer.home.mayServe) return false;
    while (readAhead.firstParked !== undefined && this.isBelowPrefetch) {
      const delivery = readAhead.takeFirst();
      this.#send(delivery);
      releaseCopy(delivery);
    }
    return true;
  }

  /**
   * Whether these acknowledgements may wait for the next command to the shard (R6). They may not when the delayed ones cover a quarter of the
   * prefetch (half of a share), or the shard can deliver nothing without them: with Nagle's algorithm (RFC 896), the client's kernel may
   * hold back further ones until data arrives.
   */
  mayDelayAcks(count: number): boolean {
    this.#delayedAcks += count;
    const limit = this.#limit;
    const most = limit / (this.hasShare ? 2 : 4);
    if (limit === 0 || (this.#delayedAcks < most && this.#delayedAcks + this.unsettled < limit)) return true;
    this.#delayedAcks = 0;
    return false;
  }

  /**
   * Called after a settlement of `count` messages has gone to the shard, to use the room that it has made. `wasFull`: the client had its
   * whole prefetch before. `areDone`: the messages do not return to the queue, where they would come before the parked ones.
   */
  settled(count: number, wasFull: boolean, areDone: boolean): void {
    const { twin } = this;
    if (twin !== undefined && !twin.isPaused && twin.#limit > 0) {
      twin.#sendParked();
      twin.renew();
    }
    if (this.#readAhead !== undefined && this.#prefetch > 0 && !this.consumer.isEnding) {
      if (!areDone || this.consumer.needsPermits) this.endReadAhead();
      else if (this.#sendParked() && this.#delegatedPrefetch === 0 && this.grantedThrough === undefined) {
        const isIdle = this.unsettled + this.#unackedInTwin === 0;
        if (this.#readAhead.acknowledged(count, this.#prefetch, isIdle, wasFull && this.isBelowPrefetch)) this.renew();
      }
    }
    if (!this.autoAck) this.shared?.settled(count);
  }

  /** Called when the client cannot receive the last delivery, so that another one may replace it. */
  setAside(): void {
    this.unsettled--;
    this.socket.setAside();
    this.client?.setAside();
    this.renew();
    if (!this.autoAck) this.shared?.settled(1);
  }

  /** Returns the deliveries that the client has not seen to the queue, from `first` on, and ends their credit. */
  withdraw(first?: number): void {
    if (this.#takeBack(first)) this.grantedThrough = this.received;
  }

  /** Like `withdraw`, but the next `renew` lets the shard go on. Returns false if no delivery can be parked or in flight. */
  #takeBack(first = this.#readAhead?.firstParked ?? this.received + 1): boolean {
    const last = this.askedThrough;
    this.#readAhead?.end();
    if (last < first) return false;
    const { home, id, queue } = this.consumer;
    home.withdraw(id, first, last, this.#parked?.returning(queue.id));
    this.socket.withdrawn(first, last);
    this.received = last;
    return true;
  }

  // ---- The socket and the consumer's own prefetch ----

  /** Called when the socket has room for more. */
  flushed(): void {
    if (this.isPaused) return;
    if (this.grantedThrough === undefined || this.spare > 0) this.renew();
    this.client?.renewed();
    this.shared?.reconcile();
  }

  /** Shrinks the window of a slow socket, because others may need the memory. Not while a grant depends on the window. */
  shrinkWindow(): void {
    if (this.consumer.isEnding || this.isPaused || this.grantedThrough !== undefined) return;
    if (this.socket.shrink(this.received)) this.renew();
  }

  setPrefetch(prefetch: number): void {
    this.endReadAhead();
    const before = this.#limit;
    this.#prefetch = prefetch;
    if (this.#limit !== before && !this.consumer.isEnding) this.renew();
  }

  get isReadingAhead(): boolean {
    return this.#readAhead?.isActive === true;
  }

  /** Withdraws the parked messages, and ends the surplus until the client has been fast for a while. */
  endReadAhead(): void {
    if (!this.isReadingAhead) return;
    this.#takeBack();
    if (!this.consumer.isEnding) this.renew();
  }

  // ---- The shared prefetch: see `PrefetchMember` ----

  get mayTakeMore(): boolean {
    return this.consumer.isConsuming && !this.#isWithheld && this.socket.deliverThrough > this.received;
  }

  delegate(prefetch: number): void {
    if (prefetch !== 0) this.endReadAhead();
    const before = this.grantedThrough === undefined ? this.#limit : undefined;
    this.#delegatedPrefetch = prefetch;
    this.grantedThrough = undefined;
    if (this.#limit !== before && !this.consumer.isEnding) this.renew();
  }

  waitForGrant(): void {
    this.grantedThrough = this.received;
  }

  grant(count: number, onLeft: ((last: number) => void) | undefined, mayWait = false): number {
    // Takes back earlier credit, which would otherwise count as messages that can still arrive.
    if (this.isReadingAhead) this.#takeBack();
    const through = Math.min(this.received + count, this.socket.deliverThrough);
    this.#delegatedPrefetch = 0;
    this.grantedThrough = through;
    if (onLeft === undefined) this.renew();
    else this.askForRest(last => last !== undefined && onLeft(last), mayWait);
    return through;
  }

  // ---- Beginning, pauses and end ----

  /** Sets the limits of a paused consumer. Its unsettled messages count for a new shared prefetch. */
  limitTo(prefetch: number, shared: SharedPrefetch | undefined): void {
    this.#prefetch = prefetch;
    if (shared === this.shared) return;
    this.shared?.forget(this, this.unsettled);
    this.shared = shared;
    this.#delegatedPrefetch = 0;
    // The grant of the former prefetch no longer applies. A new one decides when the consumer joins it.
    this.grantedThrough = shared && this.received;
    shared?.settled(-this.unacked);
  }

  /** The consumer takes messages from this partition. `credit`: the client grants it for this partition alone. */
  resume(credit?: CreditLeft): void {
    this.isPaused = false;
    this.socket.resume();
    if (credit !== undefined) {
      this.client = new ClientCredit(this.socket, this, this.received);
      this.client.set(credit.messages, credit.onEmpty);
    }
    this.renew();
    this.shared?.join(this);
  }

  /** Called when the shard has accepted the consumer. */
  accepted(): void {
    this.client?.begun();
    this.shared?.reconcile();
  }

  /** Called when the consumer's suspension begins or ends. */
  suspensionChanged(): void {
    if (this.isPaused) return;
    this.renew();
    this.accepted();
  }

  /** Whether the client could receive another message now, and none is parked for it. */
  get isWaiting(): boolean {
    const { refusedCount, isConsuming } = this.consumer;
    const hasRoom = this.#limit === 0 || refusedCount + this.unacked + this.#unackedInTwin < this.#limit;
    return hasRoom && !this.#isWithheld && isConsuming && this.#readAhead?.firstParked === undefined;
  }

  /** Whether the client has all deliveries up to this one. */
  hasAll(last: number): boolean {
    return this.received >= last && this.#readAhead?.firstParked === undefined;
  }

  /** Withdraws unseen deliveries. The consumer gets nothing more until `resume`. Returns what is left of the client's credit. */
  pause(): CreditLeft | undefined {
    this.isPaused = true;
    this.shared?.leave(this);
    this.#takeBack();
    const left = this.client?.left;
    this.client?.close();
    this.client = undefined;
    return left;
  }

  /** Like `pause`, but the deliveries in flight still reach the client. Resolves with the last of them. */
  stop(): Promise<number> {
    this.isPaused = true;
    this.shared?.leave(this);
    const through = this.askedThrough;
    return new Promise(resolve =>
      this.consumer.home.grant(this.consumer.id, { prefetch: 1, deliverThrough: through, bytesThrough: 0 }, outcome =>
        resolve(outcome === undefined ? through : outcome.kind === 'credit-left' ? outcome.last : this.received),
      ),
    );
  }

  /** The consumer has ended, and has no messages any more. */
  close(): void {
    this.isPaused = true;
    this.client?.close();
    this.#readAhead?.end();
    const { unsettled } = this;
    this.unsettled = 0;
    this.shared?.forget(this, unsettled);
  }
}
