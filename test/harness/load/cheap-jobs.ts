import { connect, type Socket } from 'node:net';
import { encodeProperties } from '../../../src/message/properties.ts';
import { contentBytes } from '../clients/amqp-client.ts';
import { HELLO_BYTES, spoken } from '../clients/raw-amqp-client.ts';

/** Class and method of AMQP, as one number. */
const Method = { deliver: 0x3c003c, ack: 0x3c0050, nack: 0x3c0078, closed: 0x140028 } as const;
const BATCH = 500;
const AHEAD = 1_000;
const LOST_MAX = 40;
const REOPEN_MS = 2_000;

export const jobId = (number: number): string => `job-${String(number).padStart(10, '0')}`;

export interface CheapJobsOptions {
  readonly port: number;
  readonly queue: string;
  readonly count: number;
  readonly bodyBytes?: number;
  /** Whether a worker acknowledges each job with a result. */
  readonly hasWorker: boolean;
}

/** Publishes and finishes millions of jobs with prepared frames, because a client library needs more CPU time than the nodes. */
export class CheapJobs {
  confirmed = 0;
  done = 0;
  lostConnections = 0;
  readonly finished: Promise<void>;
  readonly #options: CheapJobsOptions;
  readonly #job: Buffer;
  #publisher!: Socket;
  #worker: Socket | undefined;
  #isOver = false;
  #sent = 0;
  #resolve!: () => void;
  #reject!: (error: Error) => void;

  constructor(options: CheapJobsOptions) {
    this.#options = options;
    this.#job = publishBytes(options.queue, 'x'.repeat(options.bodyBytes ?? 60), jobId(0));
    this.finished = new Promise<void>((resolve, reject) => {
      [this.#resolve, this.#reject] = [resolve, reject];
    }).finally(() => {
      this.#isOver = true;
      this.#publisher.destroy();
      this.#worker?.end(spoken('0 connection.close replyCode=200'));
    });
    this.#openPublisher();
    if (options.hasWorker) this.#openWorker();
  }

  #openPublisher(): void {
    const before = this.confirmed;
    this.#sent = before;
    this.#publisher = this.#open(['1 confirm.select'], tags => {
      this.confirmed = Math.max(this.confirmed, before + Math.max(...tags));
    }).on('close', () => this.#closed(() => this.#openPublisher()));
  }

  #openWorker(): void {
    const consume = [
      `1 basic.qos prefetchCount=${AHEAD}`,
      `1 basic.consume queue=${this.#options.queue} consumerTag=c`,
    ];
    this.#worker = this.#open(consume, (tags, socket) => this.#work(tags, socket));
    this.#worker.on('close', () => this.#closed(() => this.#openWorker()));
  }

  /** On a busy machine, a node can lose its lease, and then ends its connections. */
  #closed(reopen: () => void): void {
    if (this.#isOver) return;
    if (++this.lostConnections > LOST_MAX) this.#reject(new Error('disconnected'));
    else setTimeout(() => this.#isOver || reopen(), REOPEN_MS);
  }

  #publish(): void {
    const { count, hasWorker } = this.#options;
    const ended = hasWorker ? Math.min(this.done, this.confirmed) : this.confirmed;
    if (ended >= count) this.#resolve();
    while (this.#sent < count && this.#sent - ended < AHEAD) {
      const batch = Buffer.alloc(Math.min(BATCH, count - this.#sent) * this.#job.length, this.#job);
      for (let at = this.#job.indexOf(jobId(0)); at < batch.length; at += this.#job.length)
        batch.write(jobId(this.#sent++), at, 'latin1');
      this.#publisher.write(batch);
    }
  }

  #work(tags: readonly number[], socket: Socket): void {
    socket.write(tags.map(resultFrames).join(''), 'latin1');
    socket.write(spoken(`1 basic.ack deliveryTag=${tags.at(-1)} multiple=true`));
  }

  /** `take` gets the delivery tags of the confirms or deliveries in each piece of input. */
  #open(methods: readonly string[], take: (tags: readonly number[], socket: Socket) => void): Socket {
    const socket = connect({ host: '127.0.0.1', port: this.#options.port, noDelay: true });
    socket.write(Buffer.concat([HELLO_BYTES, ...methods.map(method => spoken(method))]));
    socket.on('error', () => {});
    let rest = Buffer.alloc(0);
    return socket.on('data', (data: Buffer) => {
      const bytes = Buffer.concat([rest, data]);
      const tags: number[] = [];
      let at = 0;
      while (at + 8 <= bytes.length && at + 8 + bytes.readUInt32BE(at + 3) <= bytes.length) {
        const method = bytes[at] === 1 ? bytes.readUInt32BE(at + 7) : 0;
        if (method === Method.ack) tags.push(bytes.readUIntBE(at + 13, 6));
        else if (method === Method.deliver) tags.push(bytes.readUIntBE(at + 15, 6));
        else if (method === Method.nack || method === Method.closed) this.#reject(new Error('a request was refused'));
        at += 8 + bytes.readUInt32BE(at + 3);
      }
      rest = bytes.subarray(at);
      const idAt = socket === this.#worker ? bytes.subarray(0, at).lastIndexOf('job-') : -1;
      if (idAt !== -1) this.done = Math.max(this.done, Number(bytes.toString('latin1', idAt + 4, idAt + 14)) + 1);
      if (tags.length > 0) take(tags, socket);
      this.#publish();
    });
  }
}

function publishBytes(routingKey: string, body: string, messageId?: string): Buffer {
  const method = { name: 'basic.publish', exchange: '', routingKey, mandatory: false, immediate: false } as const;
  const properties = encodeProperties(messageId === undefined ? {} : { messageId });
  return Buffer.from(contentBytes(1, method, properties, Buffer.from(body)));
}

/** By the number of digits in the delivery tag: the bytes of a result before and after them. */
const RESULTS = Array.from({ length: 12 }, (_, digits) =>
  publishBytes(`amq.result.${'#'.repeat(digits)}`, '{"ok":true}')
    .toString('latin1')
    .split(/#+/),
);

const resultFrames = (tag: number): string => RESULTS[String(tag).length]!.join(String(tag));
