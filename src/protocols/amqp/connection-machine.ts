import type {
  Broker,
  BrokerConnection,
  ClientEnd,
  ConnectionListener,
  Dismissal,
  HoldReason,
  Result,
} from '../../broker/port/broker.ts';
import { assert } from '../../lib/assert.ts';
import { utf8Decode } from '../../lib/bytes.ts';
import { CLOSED_LEASE_MS, LEASE_MS } from '../../message/job-lease.ts';
import { readU32, SHORTSTR_BYTES_MAX } from '../../message/primitives.ts';
import type { ReceiptHolder } from '../../message/receipt.ts';
import { shortened } from '../../message/text.ts';
import { type AmqpError, amqpError, clientEnd, isAmqpError, replyCode, replyText } from './amqp-error.ts';
import type { ConnectionFacts, Waiter } from './channel-context.ts';
import { AmqpChannel, type ChannelOwner } from './channel-machine.ts';
import { type AskApi, callOf } from './channel-requests.ts';
import { ConnectionHandshake, type HandshakeParts, unexpectedMethod } from './connection-handshake.ts';
import { ContentMemory } from './content-memory.ts';
import { refusedConnection, toAmqpError } from './error-text.ts';
import { FRAME_PROTOCOL_HEADER, type Frame } from './frame-parser.ts';
import type { FrameWriter } from './frame-writer.ts';
import type { Tuning } from './handshake.ts';
import type { AmqpLimits } from './limits.ts';
import { decodeMethod, type Method, type MethodOf } from './methods.ts';
import { FRAME_HEARTBEAT, FRAME_METHOD, methodId } from './spec.ts';

const CHANNEL_OPEN = methodId('channel.open');
const CONNECTION_CLOSE = methodId('connection.close');

/** Class and method id; 0 for other frames. */
const idOf = ({ type, bytes, start, end }: Frame): number =>
  type === FRAME_METHOD && end - start >= 4 ? readU32(bytes, start) : 0;

/** The shell around the machine: socket, timers and log. */
export interface ConnectionHost extends Waiter {
  /** Schedules a flush in this turn of the event loop: `beforeFlush`, then the writer's output. */
  wake(): void;
  /** Called when `mayRead` may have become true. */
  inputMayGoOn(): void;
  tuned(tuning: Tuning): void;
  /** Called at the end of the handshake. */
  opened(): void;
  /** Called when one side has closed the connection. Starts the time limit for the other side. */
  closing(): void;
  /** Sends the pending output, which ends with the answer to the client's close. The client then closes the socket. */
  left(): void;
  /** Sends the pending output, then closes the socket. */
  end(): void;
  /** Closes the socket, and drops the pending output, including that of the operating system. */
  reset(): void;
  /** Logs an error of the client. Channel 0 is the connection itself. */
  report(error: AmqpError, channel: number): void;
  generateName(): string;
  warn(text: string, channel: number): void;
}

export interface ConnectionParts extends HandshakeParts {
  readonly broker: Broker;
  readonly askApi?: AskApi | undefined;
}

type State = 'handshake' | 'running' | 'leaving' | 'closing' | 'ended';

/**
 * One connection: turns frames into calls of the broker and the host, and answers into frames. The states of 2.2.4:
 *
 * handshake (with its own states) -> running
 * running -> leaving (the client's close waits for the broker) -> ended
 * any -> closing (our close is sent; everything but close-ok is dropped) -> ended
 */
export class ConnectionMachine implements ChannelOwner, ConnectionListener {
  readonly writer: FrameWriter;
  readonly limits: AmqpLimits;
  readonly transactionMemory = { heldBytes: 0 };
  readonly contentMemory = new ContentMemory();
  readonly askApi: ConnectionFacts['askApi'];
  readonly #broker: Broker;
  readonly #host: ConnectionHost;
  readonly #handshake: ConnectionHandshake;
  #state: State = 'handshake';
  #connection: BrokerConnection | undefined;
  #vhost = '';
  readonly #channels = new ChannelTable();
  /** Whether a frame was refused because publishes are held. */
  #isHeld = false;
  #hold: HoldReason | undefined;
  /** Whether a publish waits. Consumers are not told of an alarm, because some close a connection that is blocked for long. */
  #isPublishing = false;
  #isBlockedSent = false;
  /** Whether the waiting frames of a channel exceed their limit. */
  #isCongested = false;
  /** Whether the client's close was refused because earlier frames have not had their effect yet. */
  #isCloseWaiting = false;

  constructor(parts: ConnectionParts, host: ConnectionHost) {
    this.#broker = parts.broker;
    this.limits = parts.limits;
    this.writer = parts.writer;
    this.#host = host;
    const { askApi, peerAddress } = parts;
    this.askApi =
      askApi && (request => askApi({ identity: this.#handshake.identity, peerAddress }, callOf(this.#vhost, request)));
    this.#handshake = new ConnectionHandshake(parts, {
      wait: (answer, then) =>
        host.wait(answer, value => {
          if (this.#state === 'handshake') then(value);
          host.inputMayGoOn();
        }),
      tuned: tuning => host.tuned(tuning),
      enter: request => {
        this.#vhost = request.vhost;
        host.wait(this.#broker.connect(request, this), result => this.#connected(result));
      },
      fail: (error, method) => this.#failIn(method, error),
      report: error => this.#report(error),
      turnAway: error => {
        this.#report(error);
        this.#end();
      },
    });
  }

  get user(): string {
    return this.#handshake.identity.name;
  }

  get receiptHolder(): ReceiptHolder {
    return { clusterId: this.#broker.serverInfo.clusterId, vhost: this.#vhost, user: this.user };
  }

  /** The connection to the broker. It exists only while this connection is running. */
  get broker(): BrokerConnection {
    assert(this.#connection !== undefined, 'no connection to the broker');
    return this.#connection;
  }

  /** The connection to the broker, if it exists. */
  get brokerConnection(): BrokerConnection | undefined {
    return this.#connection;
  }

  get wantsCancelNotify(): boolean {
    return this.#handshake.client.wantsCancelNotify;
  }

  get hasEnded(): boolean {
    return this.#state === 'ended';
  }

  /** Whether frames that were accepted have not had their effect yet. */
  get isWorking(): boolean {
    return this.#channels.isWorking;
  }

  /** Whether a channel is receiving a job's result, a reason or a request, which an alarm must not hold. */
  get takesOutcome(): boolean {
    return this.#channels.takesOutcome;
  }

  /** Whether the answers that the socket has not taken exceed their limit. */
  get hasUnreadReplies(): boolean {
    return this.writer.replyBytes > this.limits.replyBytesMax;
  }

  /** If false, pass no frames, keep the remaining bytes, and stop reading from the socket until `inputMayGoOn`. */
  get mayRead(): boolean {
    switch (this.#state) {
      case 'ended':
      case 'leaving':
        return false;
      case 'handshake':
        return this.#handshake.mayRead;
      case 'running':
        if (this.#isHeld || this.#isCongested || this.#isCloseWaiting) return false;
        return !this.hasUnreadReplies;
      default:
        return true;
    }
  }

  /** Returns false if the frame was not accepted. The caller must pass it again when `mayRead` is true. */
  feed(frame: Frame): boolean {
    if (frame.channel !== 0 && this.#state === 'running' && frame.type !== FRAME_HEARTBEAT) {
      const channel = this.#channels.get(frame.channel);
      if (channel === undefined) {
        this.#feedNewChannel(frame);
        return true;
      }
      if (!channel.feed(frame)) {
        this.#isHeld = true;
        return false;
      }
      if (channel.isCongested) this.#isCongested = true;
      return true;
    }
    if (idOf(frame) === CONNECTION_CLOSE && this.isWorking) {
      this.#isCloseWaiting = true;
      return false;
    }
    this.#feedConnection(frame);
    return true;
  }

  /** Called when the input is not AMQP. */
  parserFailed(error: AmqpError): void {
    this.#fail(error, 0, 0);
  }

  /** Called at the end of the current input, or when reading stops. Afterwards nothing may refer to its bytes. */
  endOfInput(): void {
    this.#channels.endOfInput();
  }

  /** Writes the confirms that arrived after the last flush. */
  beforeFlush(): void {
    this.#channels.writeConfirms();
  }

  closed(): void {
    this.lost(LEASE_MS);
    this.#host.reset();
  }

  /** Called when the node stops. */
  stopped(reason: string): void {
    this.dismissed(`broker forced connection closure with reason '${reason}'`, 'stopping');
  }

  dismissed(text: string, why: Dismissal): void {
    if (why === 'stopping' || why === 'expired') this.#channels.startLeases(LEASE_MS);
    const error = amqpError('connection-forced', text);
    if (this.#state === 'handshake' && this.#handshake.postpone(error)) {
      this.#host.closing();
      this.#host.inputMayGoOn();
    } else this.#fail(error, 0, 0);
  }

  /** Called after a timeout, a missing heartbeat or the end of the socket. Writes nothing more. */
  lost(leaseMs = CLOSED_LEASE_MS): void {
    if (this.#state === 'ended') return;
    this.#channels.startLeases(leaseMs);
    this.#state = 'ended';
    this.#leaveBroker();
  }

  held(reason: HoldReason): void {
    const hadNoLease = this.#hold?.kind === 'no-routing-lease';
    this.#hold = reason;
    if (this.contentMemory.wholeBytes > 0) this.#isPublishing = true;
    this.#sendBlocked();
    // Messages that have begun may continue.
    if (hadNoLease && reason.kind !== 'no-routing-lease') this.#goOn();
  }

  publishHeld(): void {
    this.#isPublishing = true;
    this.#sendBlocked();
  }

  resumed(): void {
    this.#hold = undefined;
    this.#isPublishing = false;
    if (this.#isBlockedSent) {
      this.#isBlockedSent = false;
      if (this.#state === 'running') this.writer.method(0, { name: 'connection.unblocked' });
    }
    this.#goOn();
  }

  #goOn(): void {
    this.#channels.resume();
    this.#isHeld = false;
    this.#host.inputMayGoOn();
  }

  wait<Value>(answer: Promise<Value>, then: (value: Value) => void): void {
    this.#host.wait(answer, then);
  }

  generateName(): string {
    return this.#host.generateName();
  }

  warn(text: string, channel: number): void {
    this.#host.warn(text, channel);
  }

  channelEnded(channel: AmqpChannel): void {
    this.#channels.remove(channel);
    this.#isCloseWaiting = false;
    this.inputMayGoOn();
  }

  connectionFailed(error: AmqpError, method: number): void {
    this.#fail(error, method >>> 16, method & 0xffff);
  }

  report(error: AmqpError, channel: number): void {
    this.#host.report(error, channel);
  }

  scheduleConfirms(channel: AmqpChannel): void {
    this.#channels.scheduleConfirms(channel);
    this.#host.wake();
  }

  touched(channel: AmqpChannel): void {
    this.#channels.touched(channel);
  }

  inputMayGoOn(): void {
    this.#isCongested = this.#channels.isCongested;
    this.#host.inputMayGoOn();
  }

  channelAdvanced(): void {
    this.#isCloseWaiting = false;
    this.#host.inputMayGoOn();
  }

  #feedNewChannel(frame: Frame): void {
    const { channel: number, bytes, start, end } = frame;
    const id = idOf(frame);
    const error = this.#refuseChannel(number, id === CHANNEL_OPEN ? decodeMethod(bytes, start, end) : undefined);
    if (error !== undefined) {
      this.#fail(error, id >>> 16, id & 0xffff);
      return;
    }
    this.#channels.add(new AmqpChannel(number, this));
    this.writer.method(number, { name: 'channel.open-ok' });
  }

  #refuseChannel(number: number, method: Method | AmqpError | undefined): AmqpError | undefined {
    if (method === undefined) return amqpError('channel-error', "expected 'channel.open'");
    if (isAmqpError(method)) return method;
    const crowded = this.#channels.refusal(number, this.#handshake.tuning.channelMax);
    if (crowded !== undefined) return crowded;
    const refused = this.broker.mayOpenSession();
    return refused && amqpError('not-allowed', toAmqpError(refused).text);
  }

  #feedConnection(frame: Frame): void {
    if (this.#state === 'ended' || this.#state === 'leaving') return;
    if (frame.type === FRAME_PROTOCOL_HEADER) this.#handshake.feedProtocolHeader(frame);
    else if (frame.type === FRAME_HEARTBEAT) this.#feedHeartbeat(frame);
    else if (this.#state === 'closing') this.#feedWhenClosing(frame);
    else this.#feedMethod(frame);
  }

  #feedHeartbeat({ channel, start, end }: Frame): void {
    if (channel !== 0) this.#fail(amqpError('unexpected-frame', `heartbeat on channel ${channel}`), 0, 0);
    else if (start !== end) this.#fail(amqpError('frame-error', 'heartbeat with a payload'), 0, 0);
  }

  #feedMethod({ type, channel, bytes, start, end }: Frame): void {
    if (type !== FRAME_METHOD || channel !== 0) {
      this.#fail(amqpError('unexpected-frame', `unexpected frame of type ${type} on channel ${channel}`), 0, 0);
      return;
    }
    const id = end - start < 4 ? 0 : readU32(bytes, start);
    const method = decodeMethod(bytes, start, end);
    const error = isAmqpError(method) ? method : this.#perform(method);
    if (error !== undefined) this.#fail(error, id >>> 16, id & 0xffff);
  }

  #feedWhenClosing({ type, channel, bytes, start, end }: Frame): void {
    if (type !== FRAME_METHOD || channel !== 0) return;
    const method = decodeMethod(bytes, start, end);
    if (isAmqpError(method)) return;
    if (method.name === 'connection.close') this.writer.method(0, { name: 'connection.close-ok' });
    if (method.name === 'connection.close' || method.name === 'connection.close-ok') this.#end();
  }

  #perform(method: Method): AmqpError | undefined {
    if (method.name === 'connection.close') return this.#leave(clientEnd(method));
    if (this.#state === 'handshake') return this.#handshake.perform(method);
    if (method.name === 'connection.update-secret') return this.#updateSecret(method);
    return unexpectedMethod(method, this.#state);
  }

  #connected(result: Result<BrokerConnection>): void {
    if (this.#state !== 'handshake') {
      if (result.ok) this.#host.wait(result.value.close(), () => {});
      return;
    }
    if (!result.ok) {
      this.#failIn('connection.open', refusedConnection(result.error));
      this.#host.inputMayGoOn();
      return;
    }
    this.#connection = result.value;
    this.#hold = result.value.hold;
    this.#state = 'running';
    this.writer.method(0, { name: 'connection.open-ok' });
    this.#host.opened();
    this.#host.inputMayGoOn();
  }

  /** For logins that expire together with their secret, such as a token. */
  #updateSecret({ newSecret }: MethodOf<'connection.update-secret'>): undefined {
    this.#host.wait(this.#handshake.identity.renew(utf8Decode(newSecret)), fault => {
      if (this.#state !== 'running') return;
      const refused = fault ?? this.#connection!.recheckRights();
      if (refused === undefined) this.writer.method(0, { name: 'connection.update-secret-ok' });
      else this.#failIn('connection.update-secret', refusedConnection(refused));
    });
  }

  #sendBlocked(): void {
    if (this.#state !== 'running' || this.#isBlockedSent || !this.#handshake.client.wantsBlocked) return;
    if (!this.#isPublishing || this.#hold?.kind !== 'alarm') return;
    this.#isBlockedSent = true;
    const reason = shortened(this.#hold.text, SHORTSTR_BYTES_MAX);
    this.writer.method(0, { name: 'connection.blocked', reason });
  }

  /** Handles the client's connection.close, after the effects of all earlier frames. */
  #leave(end: ClientEnd): undefined {
    const connection = this.#connection;
    this.endOfInput();
    this.#state = 'leaving';
    const answer = (): void => {
      if (this.#state !== 'leaving') return;
      this.beforeFlush();
      this.writer.method(0, { name: 'connection.close-ok' });
      this.#state = 'ended';
      this.#leaveBroker();
      this.#host.left();
    };
    if (connection === undefined) {
      answer();
      return undefined;
    }
    this.#host.closing();
    this.#host.wait(connection.close(end), answer);
    return undefined;
  }

  #failIn(method: Method['name'], error: AmqpError): void {
    const id = methodId(method);
    this.#fail(error, id >>> 16, id & 0xffff);
  }

  #fail(error: AmqpError, classId: number, method: number): void {
    if (this.#state === 'closing' || this.#state === 'ended' || this.#state === 'leaving') return;
    this.#report(error);
    if (this.#state === 'handshake' && this.#handshake.state === 'header') {
      this.#end();
      return;
    }
    this.#channels.endOfInput();
    this.beforeFlush();
    this.#state = 'closing';
    this.writer.method(0, {
      name: 'connection.close',
      replyCode: replyCode(error),
      replyText: shortened(replyText(error), SHORTSTR_BYTES_MAX),
      classId,
      methodId: method,
    });
    this.#leaveBroker();
    this.#host.closing();
  }

  #report(error: AmqpError): void {
    this.#host.report(error, 0);
  }

  #end(): void {
    this.#state = 'ended';
    this.#leaveBroker();
    this.#host.end();
  }

  #leaveBroker(): void {
    this.#channels.end();
    const connection = this.#connection;
    this.#connection = undefined;
    if (connection !== undefined) this.#host.wait(connection.close(), () => {});
  }
}

/** The channels of a connection by number, and those to call at the end of the input or before a flush. */
class ChannelTable {
  readonly #channels: (AmqpChannel | undefined)[] = [];
  #count = 0;
  #touched: AmqpChannel[] = [];
  #confirming: AmqpChannel[] = [];

  get(number: number): AmqpChannel | undefined {
    return this.#channels[number];
  }

  /** Returns an error if no channel with this number may be opened. */
  refusal(number: number, channelMax: number): AmqpError | undefined {
    if (number <= channelMax && this.#count < channelMax) return undefined;
    const count = Math.max(number, this.#count + 1);
    const text = `number of channels opened (${count}) has reached the negotiated channel_max (${channelMax})`;
    return amqpError('not-allowed', text);
  }

  add(channel: AmqpChannel): void {
    while (this.#channels.length <= channel.number) this.#channels.push(undefined);
    this.#channels[channel.number] = channel;
    this.#count++;
  }

  remove(channel: AmqpChannel): void {
    this.#channels[channel.number] = undefined;
    this.#count--;
  }

  /** Whether the waiting frames of a channel exceed their limit. */
  get isCongested(): boolean {
    return this.#channels.some(channel => channel?.isCongested);
  }

  get isWorking(): boolean {
    return this.#channels.some(channel => channel?.isWorking);
  }

  get takesOutcome(): boolean {
    return this.#channels.some(channel => channel?.takesOutcome);
  }

  touched(channel: AmqpChannel): void {
    this.#touched.push(channel);
  }

  scheduleConfirms(channel: AmqpChannel): void {
    this.#confirming.push(channel);
  }

  endOfInput(): void {
    const touched = this.#touched;
    if (touched.length === 0) return;
    for (const channel of touched) channel.endOfInput();
    touched.length = 0;
  }

  writeConfirms(): void {
    const confirming = this.#confirming;
    if (confirming.length === 0) return;
    this.#confirming = [];
    for (const channel of confirming) channel.writeConfirms();
  }

  /** Processes the waiting frames after publishes were held. */
  resume(): void {
    for (const channel of this.#channels) channel?.resume();
  }

  /** Called before an end of the connection that the client has not chosen (R41). */
  startLeases(forMs: number): void {
    this.endOfInput();
    for (const channel of this.#channels) channel?.session.startLeases(forMs);
  }

  /** Called when the connection has ended. */
  end(): void {
    for (const channel of this.#channels) channel?.end();
    this.#channels.length = 0;
    this.#touched.length = 0;
    this.#confirming = [];
    this.#count = 0;
  }
}
