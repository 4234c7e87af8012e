import { StoredIdentity } from '../../../src/broker/access/stored-users.ts';
import type { BrokerConnection, BrokerSession, ClientEnd, Delivery } from '../../../src/broker/port/broker.ts';
import { assert } from '../../../src/lib/assert.ts';
import { utf8Decode } from '../../../src/lib/bytes.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import type { Job, Promises } from './promises.ts';
import type { Scenario } from './scenario.ts';
import type { Stage } from './stages.ts';

const HANDLE = 1;
const nothing = (): void => {};

/** A thread with a channel of its own, which does one job at a time. */
export interface Worker {
  readonly queue: string;
  readonly session: BrokerSession;
  /** The first job is the one that it works on. */
  readonly held: { readonly job: Job; readonly number: number }[];
  /** The seconds for which it has worked on that job. */
  worked: number;
  /** Whether it waits for the answer to a `get`. */
  isAsking: boolean;
}

/** The numbers of the queue in each shard that has it. A queue that has moved can be in two. */
export function countsOf(stage: Stage, queue: string) {
  const { id } = stage.gateway.topology.queue('/', queue)!;
  return stage.machines().flatMap(machine => machine.queueCounts(id) ?? []);
}

export const isOpen = (stage: Stage, queue: string): boolean =>
  countsOf(stage, queue).some(({ circuitOpenSinceMs }) => circuitOpenSinceMs !== undefined);

export async function connect({ gateway, service }: Stage, clientName: string): Promise<BrokerConnection> {
  const identity = new StoredIdentity('guest', gateway.access);
  const request = { identity, vhost: '/', protocol: 'test', peerAddress: '', clientName };
  const connected = await service.connect(request, {
    held: nothing,
    resumed: nothing,
    closed: nothing,
    dismissed: nothing,
  });
  assert(connected.ok, 'the connection is refused');
  return connected.value;
}

export function openSession(connection: BrokerConnection, deliver: (delivery: Delivery) => void): BrokerSession {
  const unheard = { confirmed: nothing, rejected: nothing, queuesGone: nothing, timedOut: nothing };
  return connection.openSession({ ...unheard, consumerCancelled: nothing, deliver });
}

export function consume(session: BrokerSession, queue: string, window: number | undefined): Promise<unknown> {
  const flags = { autoAck: window === undefined, exclusive: false };
  return session.consume({ queue, consumer: HANDLE, tag: '', arguments: new Map(), window, ...flags });
}

export const jobNumberOf = ({ content }: Delivery): number => Number(utf8Decode(decodeMessageBlock(content).body));

/** A process of the application. It has one connection, and consumes from all queues. */
export class WorkerProcess {
  workers: Worker[] = [];
  /** It fails all jobs. */
  isBroken = false;
  #connection: BrokerConnection | undefined;
  readonly #stage: Stage;
  readonly #scenario: Scenario;
  readonly #promises: Promises;

  constructor(stage: Stage, scenario: Scenario, promises: Promises) {
    this.#stage = stage;
    this.#scenario = scenario;
    this.#promises = promises;
  }

  get isRunning(): boolean {
    return this.#connection !== undefined;
  }

  async start(release: number): Promise<void> {
    const { queues, consumers, prefetch } = this.#scenario;
    const connection = await connect(this.#stage, `shop@1.${release}`);
    this.#connection = connection;
    for (let i = 0; i < consumers * queues.length; i++) {
      const session = openSession(connection, delivery => this.#take(worker, delivery));
      const worker: Worker = { queue: queues[i % queues.length]!, session, held: [], worked: 0, isAsking: false };
      this.workers.push(worker);
      if (prefetch > 0) void consume(session, worker.queue, prefetch);
    }
  }

  stop(end: ClientEnd, poison?: Job): void {
    for (const { job } of this.workers.flatMap(({ held }) => held)) this.#promises.interrupted(job, poison);
    void this.#connection?.close(end);
    this.#connection = undefined;
    this.workers = [];
  }

  #take(worker: Worker, delivery: Delivery): void {
    if (!this.workers.includes(worker)) return;
    const job = this.#promises.delivered(
      jobNumberOf(delivery),
      isOpen(this.#stage, worker.queue),
      delivery.deliveryCount,
    );
    worker.held.push({ job, number: delivery.number });
  }

  /** One second of work. A job takes one second or two. */
  work(isOutage: boolean): void {
    const due = this.workers.filter(
      worker => worker.held.length > 0 && ++worker.worked > worker.held[0]!.job.number % 2,
    );
    const poison = due.find(({ held }) => held[0]!.job.kind === 'poison');
    if (poison !== undefined) {
      this.stop('failed', poison.held[0]!.job);
      return;
    }
    for (const worker of due) {
      const { job, number } = worker.held.shift()!;
      worker.worked = 0;
      const cause = job.kind === 'invalid' ? 'invalid' : this.isBroken ? 'worker' : isOutage ? 'outage' : undefined;
      const how = cause === undefined || this.#scenario.acknowledgesFailures ? 'settle' : 'fail';
      this.#promises.attempted(job, cause, how === 'settle');
      worker.session.settle(HANDLE, number, number, how, cause && { reason: cause });
    }
  }

  /** Reads the socket. Idle workers that poll ask for a job. */
  read(): void {
    this.#connection?.flushed(this.#connection.deliveredMark());
    if (this.#scenario.prefetch > 0) return;
    for (const worker of this.workers.filter(({ held, isAsking }) => held.length === 0 && !isAsking)) {
      worker.isAsking = true;
      void worker.session.get({ queue: worker.queue, autoAck: false, consumer: HANDLE }).then(got => {
        worker.isAsking = false;
        if (got.ok && !got.value.empty) this.#take(worker, got.value.delivery);
      });
    }
  }
}
