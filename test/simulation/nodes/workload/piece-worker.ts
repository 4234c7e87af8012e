import type { FieldTable } from '../../../../src/message/field-table.ts';
import { int, table, text } from '../../../harness/broker/metadata.ts';
import type { Received, ShellClient } from '../shell-cluster.ts';
import { Slot } from './slots.ts';
import { pick, Worker, type WorkerContext } from './worker.ts';

/** Each connection has groups of its own, because there is no order between publishers. */
const GROUPS = 2;
const WINDOW = 10;
/** The chance that a job ends in a step: some take longer than a move. */
const END_CHANCE = 0.1;
const PUBLISH_CHANCE = 0.5;

/** The jobs of a queue with groups, for all workers of a run. */
export class PieceWork {
  readonly slot: Slot;
  /** By group: the last job that was made, the last one that came, and whether that is done. */
  readonly #groups: { made: number; job: number; isDone: boolean }[] = [];

  /** `isDivided`: the queue has several partitions. */
  constructor(name: string, isDivided: boolean) {
    this.slot = new Slot(name, 'durable', isDivided);
  }

  get arguments(): FieldTable {
    return table({ 'x-group-header': text('group'), ...(this.slot.isDivided && { 'x-parts': int(3) }) });
  }

  /** Returns the number of a new group. */
  begin(): number {
    return this.#groups.push({ made: 0, job: 0, isDone: true }) - 1;
  }

  next(group: number): string {
    return `${group}/${++this.#groups[group]!.made}`;
  }

  /** Returns the rule that is broken. */
  came(body: string): string | undefined {
    const [group, job] = body.split('/').map(Number) as [number, number];
    const last = this.#groups[group]!;
    const { name } = this.slot;
    if (job < last.job) return `${name} delivered job ${body} after job ${last.job}`;
    if (job > last.job && !last.isDone) return `${name} delivered job ${body} before job ${last.job} was done`;
    if (job > last.job) Object.assign(last, { job, isDone: false });
    return undefined;
  }

  done(body: string): void {
    const [group, job] = body.split('/').map(Number) as [number, number];
    const last = this.#groups[group]!;
    if (job === last.job) last.isDone = true;
  }
}

/** Publishes jobs of groups, and works on them. A group's next job comes when the last one is done, wherever the queue is. */
export class PieceWorker extends Worker {
  readonly #work: PieceWork;
  #held: Received[] = [];
  #isReady = false;
  #groups: number[] = [];
  isActive = true;

  constructor(work: PieceWork, context: WorkerContext) {
    super(context);
    this.#work = work;
  }

  protected override connected(client: ShellClient): void {
    client.onDelivery = received => {
      const fault = this.#work.came(received.body);
      if (fault !== undefined) this.auditor.violation(fault);
      this.#held.push(received);
    };
    this.#groups = Array.from({ length: GROUPS }, () => this.#work.begin());
    void this.#begin(client);
  }

  protected override lost(): void {
    this.#held = [];
    this.#isReady = false;
  }

  async #begin(client: ShellClient): Promise<void> {
    const { name } = this.#work.slot;
    const declaration = { name, passive: false, durable: true, exclusive: false, autoDelete: false };
    const { arguments: settings } = this.#work;
    await this.ask(client, `declare ${name}`, client.session.declareQueue({ ...declaration, arguments: settings }));
    const request = { queue: name, consumer: 1, tag: '', autoAck: false, exclusive: false, window: WINDOW };
    const consuming = client.session.consume({ ...request, arguments: new Map() });
    const { ok } = await this.ask(client, `consume from ${name}`, consuming);
    if (this.client === client) this.#isReady = ok;
  }

  protected work(client: ShellClient): void {
    this.#held = this.#held.filter(received => {
      if (this.isActive && this.random.next() >= END_CHANCE) return true;
      client.settle(received);
      this.#work.done(received.body);
      return false;
    });
    if (!this.isActive || !this.#isReady || !client.connection.mayPublish) return;
    if (this.random.next() >= PUBLISH_CHANCE) return;
    const group = pick(this.random, this.#groups);
    const headers = table({ group: text(`${group}`) });
    client.publish(this.#work.slot.name, this.#work.next(group), '', { headers: () => headers });
  }
}
