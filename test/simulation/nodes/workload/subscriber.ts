import type { Received, ShellClient } from '../shell-cluster.ts';
import type { Slot } from './slots.ts';
import { Worker, type WorkerContext } from './worker.ts';

/** Queues whose consumer grants credit in messages, as in AMQP 1.0. */
const CREDITED: readonly string[] = ['d2', 'c1'];

/** Consumes one queue, whatever queue has its name at the moment. */
export class Subscriber extends Worker {
  readonly #slot: Slot;
  #unsettled: Received[] = [];
  #handle = 0;
  #state: 'idle' | 'asking' | 'consuming' | 'cancelling' = 'idle';
  /** From each publisher, what the present consumer got last. */
  #order = new Map<string, number>();
  /** The serial of the first message that an older consumer cannot have taken and returned. Infinite while there is such a consumer. */
  #orderedFrom = 0;
  /** Closed connections whose consumers the queue may still have, because their nodes have not confirmed the end. */
  readonly #closing = new Set<ShellClient>();
  /** The present consumer waits for the end of its credit. */
  #isDraining = false;
  /** Whether the subscriber sometimes returns messages, keeps them for a while, does not read, cancels and disconnects. */
  isMoody = true;

  constructor(slot: Slot, context: WorkerContext) {
    super(context);
    this.#slot = slot;
  }

  get slot(): Slot {
    return this.#slot;
  }

  get isConsuming(): boolean {
    return this.#state === 'consuming';
  }

  override get unanswered(): string[] {
    return [...super.unanswered, ...(this.#isDraining ? [`a drain of ${this.#slot.name}`] : [])];
  }

  protected override connected(client: ShellClient): void {
    this.#state = 'idle';
    client.onDelivery = received => this.#delivered(client, received);
  }

  protected work(client: ShellClient): void {
    if (!this.#isSecond) this.#orderedFrom = Math.min(this.#orderedFrom, this.auditor.nextSerial);
    if (this.#state === 'consuming' && client.cancelledHandles.includes(this.#handle)) {
      if (this.#slot.kind === 'durable') this.auditor.violation(`a consumer of ${this.#slot.name} was cancelled`);
      this.#state = 'idle';
      this.#isDraining = false;
      this.#unsettled = [];
      return;
    }
    this.#settle(client);
    if (this.#state === 'idle') this.#consume(client);
    if (this.#state === 'consuming' && this.#isCredited && !this.#isDraining) this.#grant(client);
    if (!this.isMoody) {
      if (!client.isReading) client.isReading = true;
      client.flush();
      return;
    }
    if (this.random.next() < 0.02) {
      client.isReading = !client.isReading;
      client.flush();
    }
    if (this.random.next() < 0.004) this.close(client);
    else if (this.#state === 'consuming' && !this.#isDraining && this.random.next() < 0.01) this.#cancel(client);
  }

  protected override close(client: ShellClient): void {
    super.close(client);
    this.#closing.add(client);
    void client.connection.close().then(() => this.#closing.delete(client));
  }

  protected override lost(): void {
    this.#unsettled = [];
    this.#isDraining = false;
    this.#state = 'idle';
  }

  #delivered(client: ShellClient, received: Received): void {
    if (client.closedReason !== undefined) return;
    this.auditor.delivered(this.#slot, received, this.#order, this.#orderedFrom);
    if (received.handle !== this.#handle || this.#state === 'idle') {
      this.auditor.violation(`${received.body} came to a cancelled consumer of ${this.#slot.name}`);
    }
    this.#unsettled.push(received);
  }

  #settle(client: ShellClient): void {
    const keep = this.isMoody ? this.random.integer(0, 5) : 0;
    while (this.#unsettled.length > keep) {
      const received = this.#unsettled.shift()!;
      const mood = this.isMoody ? this.random.next() : 1;
      if (mood < 0.1) {
        client.settle(received, 'return');
        continue;
      }
      this.auditor.settled(this.#slot, received.body, client);
      client.settle(received, mood < 0.2 ? 'discard' : 'settle');
    }
  }

  #consume(client: ShellClient): void {
    this.#state = 'asking';
    this.#order = new Map();
    this.#orderedFrom = this.#isSecond ? Number.POSITIVE_INFINITY : 0;
    this.#isDraining = false;
    const window = this.isMoody ? this.random.integer(0, 3) * 10 : 0;
    const request = {
      consumer: ++this.#handle,
      tag: '',
      autoAck: false,
      exclusive: false,
      window,
      isCredited: this.#isCredited,
    };
    const asked = client.session.consume({ queue: this.#slot.name, arguments: new Map(), ...request });
    void this.ask(client, `consume from ${this.#slot.name}`, asked).then(result => {
      if (this.client !== client || this.#state !== 'asking') return;
      this.#state = result.ok ? 'consuming' : 'idle';
      // While a queue is deleted, a later partition can deliver although the first one refuses the consumer. The messages return.
      if (!result.ok && this.#slot.kind === 'churning') this.#unsettled = [];
    });
  }

  get #isSecond(): boolean {
    return [...this.#closing].some(({ node, gateway }) => !node.life.isOver && !gateway.isEnded);
  }

  get #isCredited(): boolean {
    return CREDITED.includes(this.#slot.name);
  }

  #grant(client: ShellClient): void {
    const handle = this.#handle;
    this.#isDraining = this.random.next() < 0.1;
    const drained = () => {
      if (this.client === client && this.#handle === handle) this.#isDraining = false;
    };
    client.session.setCredit(handle, 10, this.#isDraining ? drained : undefined);
  }

  #cancel(client: ShellClient): void {
    this.#state = 'cancelling';
    if (this.#slot.kind === 'auto-delete') this.#slot.unsettle({ endsQueue: true });
    void this.ask(client, 'cancel', client.session.cancel(this.#handle)).then(() => {
      if (this.client === client) this.#state = 'idle';
    });
  }
}
