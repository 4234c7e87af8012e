import { int, table } from '../../../harness/broker/metadata.ts';
import type { ShellClient } from '../shell-cluster.ts';
import { Slot } from './slots.ts';
import { pick, Worker, type WorkerContext } from './worker.ts';

/** A node whose incarnation was ended closes the connections of its clients within this time. */
const NOTICED_MS = 8_000;

/** A time in which the resident has its consumer. */
interface Stay {
  readonly client: ShellClient;
}

/** An event that must not have happened if the stay's connection survives. */
interface Doubt {
  readonly text: string;
  readonly stay: Stay;
  readonly atMs: number;
}

/** Has the exclusive consumer of a queue that keeps messages for no time, and never leaves by itself. */
export class Resident extends Worker {
  readonly slot = new Slot('r0', 'durable');
  readonly received = new Set<string>();
  readonly #doubts: Doubt[] = [];
  readonly #endsMs = new Map<ShellClient, number>();
  #isAsking = false;
  #handle = 0;
  stay: Stay | undefined;

  doubt(text: string, stay: Stay | undefined, atMs = this.cluster.world.nowMs): void {
    if (stay !== undefined) this.#doubts.push({ text, stay, atMs });
  }

  /** To be called some time after the last doubt. */
  finish(): void {
    for (const { text, stay, atMs } of this.#doubts) {
      const endMs = this.#endsMs.get(stay.client) ?? Number.POSITIVE_INFINITY;
      if (endMs - atMs > NOTICED_MS)
        this.auditor.violation(`${text} at ${Math.round(atMs)} ms, though it has a consumer`);
    }
  }

  protected override connected(client: ShellClient): void {
    client.onDelivery = ({ body }) => this.received.add(body);
  }

  protected override lost(client: ShellClient): void {
    this.#endsMs.set(client, this.cluster.world.nowMs);
    this.#isAsking = false;
    this.stay = undefined;
  }

  protected work(client: ShellClient): void {
    if (this.stay !== undefined && client.cancelledHandles.includes(this.#handle)) {
      this.doubt('the consumer of r0 was cancelled', this.stay);
      this.stay = undefined;
    }
    if (this.stay === undefined && !this.#isAsking) void this.#settleIn(client);
  }

  async #settleIn(client: ShellClient): Promise<void> {
    this.#isAsking = true;
    const declaration = { name: 'r0', passive: false, durable: true, exclusive: false, autoDelete: false };
    const declared = client.session.declareQueue({ ...declaration, arguments: table({ 'x-message-ttl': int(0) }) });
    await this.ask(client, 'declare r0', declared);
    const request = { queue: 'r0', consumer: ++this.#handle, tag: '', autoAck: true, exclusive: true, window: 0 };
    const consuming = client.session.consume({ ...request, arguments: new Map() });
    const { ok } = await this.ask(client, 'consume from r0', consuming);
    if (this.client !== client) return;
    this.#isAsking = false;
    if (ok) this.stay = { client };
  }
}

interface Visit {
  readonly body: string;
  readonly stay: Stay | undefined;
  readonly atMs: number;
}

/** Publishes to the resident's queue, and wants to have it. */
export class Visitor extends Worker {
  readonly #resident: Resident;
  readonly #pending = new Map<number, Visit>();
  /** Confirmed, and not delivered yet. */
  readonly #confirmed: Visit[] = [];
  #count = 0;
  #isAsking = false;
  isActive = true;

  constructor(resident: Resident, context: WorkerContext) {
    super(context);
    this.#resident = resident;
  }

  /** To be called when all that was published has had time to come. */
  finish(): void {
    for (const { body, stay, atMs } of this.#confirmed) {
      if (!this.#resident.received.has(body))
        this.#resident.doubt(`${body} was confirmed and is lost from r0`, stay, atMs);
    }
  }

  protected override connected(client: ShellClient): void {
    // The first publishes after a move come before other nodes have heard of it.
    client.onResumed = () => this.#publish(client);
  }

  protected override lost(): void {
    this.#pending.clear();
    this.#isAsking = false;
  }

  protected work(client: ShellClient): void {
    // Messages that wait through an outage arrive together, and can exceed the consumer's credit. They expire, as the queue demands.
    if (!this.slots.areCalm) this.#pending.clear();
    for (const [number, message] of this.#pending) {
      if (client.confirmedNumbers.has(number)) this.#confirmed.push(message);
      if (client.confirmedNumbers.has(number) || client.rejectedNumbers.has(number)) this.#pending.delete(number);
    }
    if (!this.isActive) return;
    if (this.random.next() < 0.5) this.#publish(client);
    if (!this.#isAsking && this.random.next() < 0.5) void this.#intrude(client, this.#resident.stay);
  }

  #publish(client: ShellClient): void {
    if (!this.isActive || !client.connection.mayPublish) return;
    const body = `visit-${++this.#count}`;
    const number = client.publish('r0', body);
    const { stay } = this.#resident;
    if (typeof number === 'number') this.#pending.set(number, { body, stay, atMs: this.cluster.world.nowMs });
  }

  async #intrude(client: ShellClient, stay: Stay | undefined): Promise<void> {
    this.#isAsking = true;
    const { session } = client;
    const way = pick(this.random, ['count', 'delete', 'consume'] as const);
    if (way === 'count') {
      const declaration = { name: 'r0', passive: true, durable: true, exclusive: false, autoDelete: false };
      const counted = await this.ask(client, way, session.declareQueue({ ...declaration, arguments: new Map() }));
      if (counted.ok && counted.value.consumerCount !== 1) this.#resident.doubt('r0 counted no consumer', stay);
    } else if (way === 'delete') {
      const deleted = await this.ask(client, way, session.deleteQueue({ name: 'r0', ifUnused: true, ifEmpty: false }));
      if (deleted.ok) this.#resident.doubt('r0 was deleted as unused', stay);
    } else {
      const request = { queue: 'r0', consumer: ++this.#count, tag: '', autoAck: false, exclusive: true, window: 1 };
      const consumed = await this.ask(client, way, session.consume({ ...request, arguments: new Map() }));
      if (consumed.ok) this.#resident.doubt('r0 got another exclusive consumer', stay);
      if (consumed.ok) await this.ask(client, 'cancel', session.cancel(request.consumer));
    }
    if (this.client === client) this.#isAsking = false;
  }
}
