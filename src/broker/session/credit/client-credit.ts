import type { SocketCredit } from './socket-credit.ts';

/** Credit that a client has granted and not used, and its callback if it waits until the queue is empty. */
export interface CreditLeft {
  readonly messages: number;
  readonly onEmpty: (() => void) | undefined;
}

/** Sends the consumer's credit to its shard: see `PartitionCredit`. */
interface CreditSender {
  renew(): void;
  askForRest(onLast: (last: number | undefined) => void, mayWait: boolean): void;
}

/**
 * Credit that a client grants as a number of messages, as in AMQP 1.0. A settlement gives none back. The shard gets an update when less than
 * half of the credit is left there, because some clients grant one message at a time. A client that drains its credit gets `onEmpty` when
 * the credit is used up, or the queue has no message for the rest.
 */
export class ClientCredit {
  readonly #socket: SocketCredit;
  readonly #sender: CreditSender;
  /** The last delivery that arrived or was withdrawn. */
  #received: number;
  /** The last delivery that the client permits. */
  #through: number;
  /** The last delivery that the shard may send. */
  #grantedThrough = 0;
  #onEmpty: (() => void) | undefined;
  /** The number of the current request to the shard. Answers to earlier ones are ignored. */
  #question = 0;
  #answer: { readonly last: number; readonly isEmpty: boolean } | undefined;
  #isClosed = false;

  constructor(socket: SocketCredit, sender: CreditSender, received: number) {
    this.#socket = socket;
    this.#sender = sender;
    this.#received = received;
    this.#through = received;
  }

  /** The last delivery that the client permits, up to `deliverThrough`. The caller sends it to the shard. */
  limit(deliverThrough: number): number {
    this.#grantedThrough = Math.min(deliverThrough, this.#through);
    return this.#grantedThrough;
  }

  get left(): CreditLeft {
    return { messages: Math.max(0, this.#through - this.#received), onEmpty: this.#onEmpty };
  }

  allows(number: number): boolean {
    return number <= this.#through;
  }

  /** See `BrokerSession.setCredit`. */
  set(messages: number, onEmpty: (() => void) | undefined): void {
    this.#through = this.#received + messages;
    this.#onEmpty = onEmpty;
    this.#question++;
    if (onEmpty === undefined) this.#renewIfDue();
    else this.#ask(true);
  }

  /** Called when the client cannot receive the last delivery, so that another one may replace it. */
  setAside(): void {
    this.#through++;
  }

  received(number: number): void {
    this.#received = number;
    if (this.#onEmpty === undefined) this.#renewIfDue();
    else this.#reconcile();
  }

  /** Called when the shard has accepted the consumer. Before, it could not tell whether the queue is empty. */
  begun(): void {
    if (this.#onEmpty !== undefined) this.#ask(true);
  }

  /** Called when the socket has room for more. */
  renewed(): void {
    if (this.#onEmpty !== undefined) this.#reconcile();
  }

  /** Ends all updates to the shard. */
  close(): void {
    this.#isClosed = true;
    this.#onEmpty = undefined;
  }

  #renewIfDue(): void {
    const through = Math.min(this.#through, this.#socket.deliverThrough);
    const isLower = through < this.#grantedThrough;
    const isShort =
      through > this.#grantedThrough && (this.#grantedThrough - this.#received) * 2 <= through - this.#received;
    if (isLower || isShort) this.#renew();
  }

  #renew(): void {
    if (!this.#isClosed) this.#sender.renew();
  }

  /** Only the first request of a drain waits for a permit, so that the client gets its answer soon. */
  #ask(mayWait = false): void {
    const question = ++this.#question;
    const before = this.#received;
    this.#answer = undefined;
    let askedThrough: number | undefined;
    this.#sender.askForRest(last => {
      if (question !== this.#question) return;
      // The answer is about the credit of the request. The queue may have no messages for credit that was granted since.
      this.#answer = {
        last: last ?? askedThrough ?? this.#grantedThrough,
        isEmpty: last !== undefined && last <= before,
      };
      this.#reconcile();
    }, mayWait);
    askedThrough = this.#grantedThrough;
  }

  /** Called for answers and deliveries, because deliveries can arrive after the answer that counts them. */
  #reconcile(): void {
    const onEmpty = this.#onEmpty;
    if (onEmpty === undefined) return;
    const isUsed = this.#received >= this.#through;
    if (!isUsed) {
      if (this.#answer === undefined || this.#received < this.#answer.last) return;
      if (!this.#socket.allows(this.#received + 1)) return;
      if (!this.#answer.isEmpty) {
        this.#ask();
        return;
      }
    }
    this.#onEmpty = undefined;
    this.#through = this.#received;
    if (!isUsed) this.#renew();
    onEmpty();
  }
}
