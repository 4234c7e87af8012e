import { randomBytes } from 'node:crypto';
import type { Broker } from '../../broker/port/broker.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { OutputPool } from '../../lib/memory-pool.ts';
import { LEASE_MS } from '../../message/job-lease.ts';
import type { ClientConnection, Peer } from '../socket/client-connections.ts';
import { type ClientProtocol, ClientSocket, type ClientStream, type DeliveryMarks } from '../socket/client-socket.ts';
import { KeepAlive } from '../socket/keep-alive.ts';
import { loginDeadline } from '../socket/login-deadline.ts';
import type { UploadBudget } from '../socket/upload-budget.ts';
import { type AmqpError, amqpError, replyText } from './amqp-error.ts';
import type { AskApi } from './channel-requests.ts';
import { type ConnectionHost, ConnectionMachine } from './connection-machine.ts';
import { FrameParser } from './frame-parser.ts';
import { FrameWriter } from './frame-writer.ts';
import type { Tuning } from './handshake.ts';
import type { AmqpLimits } from './limits.ts';
import { FRAME_OVERHEAD_BYTES } from './spec.ts';

export interface ConnectionDeps {
  readonly broker: Broker;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits: AmqpLimits;
  readonly pool: OutputPool;
  /** Undefined: large messages do not wait for room. */
  readonly uploads?: UploadBudget | undefined;
  readonly askApi?: AskApi | undefined;
}

/** Output of this length can only be a heartbeat, because all methods are longer. */
const HEARTBEAT_BYTES = FRAME_OVERHEAD_BYTES;
/** A client that sends nothing for more heartbeat intervals than this is disconnected, as in RabbitMQ (4.2.7). */
const SILENT_INTERVALS_MAX = 2;
const NAME_BYTES = 16;

/** The connection of one client: passes frames to the machine, and has the timers. */
export class AmqpConnection implements ConnectionHost, ClientProtocol, ClientConnection {
  readonly output: FrameWriter;
  readonly #socket: ClientSocket;
  readonly #deps: ConnectionDeps;
  readonly #peerAddress: string;
  readonly #parser: FrameParser;
  readonly #machine: ConnectionMachine;
  #cancelDeadline: () => void;
  #cancelHeartbeat: () => void = () => {};
  #keepAlive: KeepAlive | undefined;
  #hasReported = false;
  #hasWrittenSinceBeat = false;

  /** `onGone` is called once, after the socket has closed. */
  constructor(stream: ClientStream, peer: Peer, deps: ConnectionDeps, onGone: () => void) {
    this.#deps = deps;
    const { broker, clock, limits, pool } = deps;
    this.#peerAddress = peer.address;
    this.#parser = new FrameParser(Math.min(limits.handshakeFrameBytesMax, limits.frameBytesMax));
    this.output = new FrameWriter(limits.frameBytesMax, pool, () => this.#socket.wake());
    this.#machine = new ConnectionMachine(
      {
        broker,
        limits,
        peerAddress: this.#peerAddress,
        link: peer.link,
        writer: this.output,
        certificate: peer.certificate,
        askApi: deps.askApi,
      },
      this,
    );
    const late = (): void => this.abort('handshake timeout');
    this.#cancelDeadline = loginDeadline(limits.handshakeTimeoutMs, { clock, isBusy: () => !this.mayRead, late });
    const served = {
      clock,
      isWorking: () => this.#machine.isWorking,
      isConsuming: () => this.#machine.brokerConnection?.isConsuming === true,
      hasUnreadReplies: () => this.#machine.hasUnreadReplies,
      uploads: deps.uploads,
      unfinished: () => this.#machine.contentMemory,
      passesAlarms: () => this.#machine.takesOutcome,
      refuse: (text: string) => this.#machine.connectionFailed(amqpError('resource-error', text), 0),
    };
    const options = { pool, outputBytesMax: limits.outputBytesMax, packets: peer.link.packets, served };
    this.#socket = new ClientSocket(stream, options, this, () => {
      this.#cancelDeadline();
      this.#cancelHeartbeat();
      this.#keepAlive?.stop();
      onGone();
    });
  }

  /** Informs the client that the node stops (320). The connection ends when the client has answered, or after `closeTimeoutMs`. */
  shutDown(reason: string): void {
    this.#machine.stopped(reason);
  }

  // ---- The socket ----

  get marks(): DeliveryMarks | undefined {
    return this.#machine.brokerConnection;
  }

  get mayRead(): boolean {
    return this.#machine.mayRead || this.#machine.hasEnded;
  }

  received(chunk: Uint8Array): void {
    this.#keepAlive?.heard();
    if (this.#machine.hasEnded) return;
    this.#parser.push(chunk);
    this.goOn();
  }

  /** Passes frames to the machine as long as it accepts them, and keeps the remaining bytes. */
  goOn(): void {
    const machine = this.#machine;
    const parser = this.#parser;
    while (machine.mayRead) {
      const frame = parser.next();
      if (frame === undefined) {
        if (parser.error !== undefined) machine.parserFailed(parser.error);
        break;
      }
      if (!machine.feed(frame)) {
        parser.unread();
        break;
      }
    }
    machine.endOfInput();
    parser.retain();
  }

  beforeFlush(): void {
    this.#machine.beforeFlush();
    if (this.output.length > HEARTBEAT_BYTES) this.#hasWrittenSinceBeat = true;
  }

  /** The connection is lost, or the client has ended its side without connection.close. Pending output is still sent for a while. */
  lost(): void {
    this.#machine.lost();
    this.#closeSoon();
  }

  /** Ends the connection of a client that does not send or read, without informing it. */
  abort(reason: string): void {
    this.#log({ connection: this.#peerAddress, user: this.#machine.user }, `connection ended: ${reason}`);
    // The client may live, and learns of its lease only when it asks.
    this.#machine.lost(LEASE_MS);
    this.#socket.destroy();
  }

  // ---- The machine ----

  wake(): void {
    this.#socket.wake();
  }

  inputMayGoOn(): void {
    this.#socket.inputMayGoOn();
  }

  wait<Value>(answer: Promise<Value>, then: (value: Value) => void): void {
    void answer.then(then);
  }

  tuned({ frameBytesMax, heartbeatSeconds }: Tuning): void {
    this.#parser.frameBytesMax = frameBytesMax;
    if (heartbeatSeconds === 0) return;
    const { clock } = this.#deps;
    this.#cancelHeartbeat = clock.every(heartbeatSeconds * 500, () => this.#beat());
    this.#keepAlive = new KeepAlive(heartbeatSeconds * 1_000 * SILENT_INTERVALS_MAX, {
      clock,
      isExcused: () => this.#socket.isPaused,
      silent: () => this.abort('missed heartbeats from client'),
    });
  }

  opened(): void {
    this.#cancelDeadline();
  }

  closing(): void {
    this.#cancelDeadline();
    this.#cancelDeadline = this.#deps.clock.after(this.#deps.limits.closeTimeoutMs, () => this.abort('close timeout'));
  }

  end(): void {
    this.#closeSoon();
    this.inputMayGoOn();
    this.#socket.end();
  }

  reset(): void {
    this.#socket.reset();
  }

  /** Leaves the socket open: some clients treat the last answer as lost if the server closes it. RabbitMQ does the same. */
  left(): void {
    this.#closeSoon();
    this.inputMayGoOn();
    this.wake();
  }

  report(error: AmqpError, channel: number): void {
    const fields = { connection: this.#peerAddress, channel, user: this.#machine.user };
    this.#log(fields, replyText(error));
  }

  warn(text: string, channel: number): void {
    this.#deps.logger.warn({ connection: this.#peerAddress, channel, user: this.#machine.user }, text);
  }

  generateName(): string {
    return randomBytes(NAME_BYTES).toString('base64url');
  }

  /** Closes the socket after `closeTimeoutMs` without a line in the log, because the client has received its last answer. */
  #closeSoon(): void {
    this.#cancelDeadline();
    this.#cancelDeadline = this.#deps.clock.after(this.#deps.limits.closeTimeoutMs, () => this.#socket.destroy());
  }

  /** Called every half interval. Writes a heartbeat if nothing else was written. */
  #beat(): void {
    const isSilent = !this.#hasWrittenSinceBeat && !this.#socket.isWriting && !this.#socket.isEnding;
    if (isSilent) this.output.heartbeat();
    this.#hasWrittenSinceBeat = false;
  }

  #log(fields: object, text: string): void {
    if (this.#hasReported) return;
    this.#hasReported = true;
    this.#deps.logger.warn(fields, text);
  }
}
