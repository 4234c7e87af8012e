import type { Socket } from 'node:net';
import { utf8Encode } from '../../lib/bytes.ts';
import type { Clock } from '../../lib/clock.ts';
import { OutputPool } from '../../lib/memory-pool.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { FieldTable, FieldValue } from '../../message/field-table.ts';
import { isAmqpError } from '../../protocols/amqp/amqp-error.ts';
import { type Frame, FrameParser } from '../../protocols/amqp/frame-parser.ts';
import { FrameWriter } from '../../protocols/amqp/frame-writer.ts';
import { CHANNEL_NUMBER_MAX, DEFAULT_LIMITS } from '../../protocols/amqp/limits.ts';
import { decodeMethod, type Method, type MethodOf } from '../../protocols/amqp/methods.ts';
import { FRAME_HEARTBEAT, FRAME_METHOD, FRAME_MIN_BYTES } from '../../protocols/amqp/spec.ts';
import { type ClientProtocol, ClientSocket } from '../../protocols/socket/client-socket.ts';
import { KeepAlive } from '../../protocols/socket/keep-alive.ts';
import type { RemoteAddress } from '../../service-definitions/shovel/amqp-address.ts';
import { strangerIn } from '../../service-definitions/shovel/cluster-identity.ts';
import {
  AmqpChannel,
  type AmqpChannelListener,
  type ChannelCarrier,
  type ChannelReply,
  CLOSED,
} from './amqp-channel.ts';

/** The connection ends after more heartbeat intervals of silence than this. */
const SILENT_INTERVALS_MAX = 2;
const CLOSE_TIMEOUT_MS = 5_000;
/** The default, as in RabbitMQ's shovels and links. A dead connection must not seem to work. */
const HEARTBEAT_SECONDS = 10;
/** The reply code for a normal end. */
const GOODBYE = 200;
/** A header is always a single frame. Brokers add to the headers of dead letters, and send them to clients whose maximum is smaller. */
const FRAME_BYTES_MAX = 16 * 1024 * 1024;

export interface AmqpConnectionDependencies {
  readonly clock: Clock;
  /** The name of the connection, for operators of the other end. */
  readonly name: string;
  readonly version: string;
}

const pool = new OutputPool();
const flag: FieldValue = { type: 'boolean', value: true };
const CAPABILITIES: FieldValue = {
  type: 'table',
  value: new Map(
    [
      'publisher_confirms',
      'basic.nack',
      'consumer_cancel_notify',
      'connection.blocked',
      'authentication_failure_close',
    ].map(name => [name, flag]),
  ),
};

/** A client of another broker. The connection ends with its last channel. */
export class AmqpConnection implements ClientProtocol, ChannelCarrier {
  readonly output = new FrameWriter(FRAME_MIN_BYTES, pool, () => this.#socket.wake());
  readonly marks = undefined;
  serverProperties: FieldTable = new Map();
  readonly #address: RemoteAddress;
  readonly #deps: AmqpConnectionDependencies;
  readonly #socket: ClientSocket;
  readonly #parser = new FrameParser(FRAME_BYTES_MAX, 'client');
  /** Includes channels that are closing, until the other end has answered. */
  readonly #channels = new Map<number, AmqpChannel>();
  readonly #assembling = new Set<AmqpChannel>();
  readonly #paused = new Set<AmqpChannel>();
  #open = 0;
  #channelMax = 1;
  #lastNumber = 0;
  #hold: string | undefined;
  #answer: ((answer: ChannelReply) => void) | undefined;
  #keepAlive: KeepAlive | undefined;
  #cancelHeartbeat: () => void = () => {};
  #cancelDeadline: () => void;
  #socketError: string | undefined;
  #isClosing = false;
  #ended: string | undefined;

  constructor(socket: Socket, address: RemoteAddress, deps: AmqpConnectionDependencies) {
    this.#address = address;
    this.#deps = deps;
    socket.on('error', ({ message }) => {
      this.#socketError ??= message;
    });
    this.#socket = new ClientSocket(socket, { pool, outputBytesMax: DEFAULT_LIMITS.outputBytesMax }, this, () => {
      this.#cancelDeadline();
      this.#cancelHeartbeat();
      this.#keepAlive?.stop();
    });
    const { host, port, connectTimeoutMs } = address;
    this.#cancelDeadline = deps.clock.after(connectTimeoutMs, () =>
      this.abort(`no answer from ${host}:${port} within ${connectTimeoutMs / 1_000} s`),
    );
  }

  /** Logs in. Returns the reason if that fails. */
  async enter(): Promise<string | undefined> {
    const { vhost, heartbeatSeconds } = this.#address;
    this.output.protocolHeader();
    const start = await this.#next();
    if (start.name !== 'connection.start') return this.#giveUp(start);
    this.serverProperties = start.serverProperties;
    const stranger = strangerIn(start.serverProperties, this.#address.cluster);
    if (stranger !== undefined) {
      this.#close();
      return stranger;
    }
    const tune = await this.#ask(this.#startOk());
    if (tune.name !== 'connection.tune') return this.#giveUp(tune);
    const frameMax = Math.min(tune.frameMax || FRAME_BYTES_MAX, FRAME_BYTES_MAX);
    const heartbeat = heartbeatSeconds ?? Math.min(tune.heartbeat || HEARTBEAT_SECONDS, HEARTBEAT_SECONDS);
    this.#channelMax = tune.channelMax || CHANNEL_NUMBER_MAX;
    this.output.frameBytesMax = Math.max(frameMax, FRAME_MIN_BYTES);
    this.output.method(0, { name: 'connection.tune-ok', channelMax: tune.channelMax, frameMax, heartbeat });
    this.#keepAliveEvery(heartbeat);
    const open = await this.#ask({ name: 'connection.open', virtualHost: vhost });
    if (open.name !== 'connection.open-ok') return this.#giveUp(open);
    this.#cancelDeadline();
    return undefined;
  }

  get hasRoom(): boolean {
    return this.#ended === undefined && !this.#isClosing && this.#channels.size < this.#channelMax;
  }

  async openChannel(listener: AmqpChannelListener): Promise<Result<AmqpChannel, string>> {
    if (this.#ended !== undefined) return failed(this.#ended);
    do this.#lastNumber = (this.#lastNumber % this.#channelMax) + 1;
    while (this.#channels.has(this.#lastNumber));
    const channel = new AmqpChannel(this.#lastNumber, this, listener);
    this.#channels.set(channel.number, channel);
    this.#open++;
    const refused = await channel.open();
    if (refused === undefined && this.#hold !== undefined) channel.blocked(this.#hold);
    return refused === undefined ? succeeded(channel) : failed(refused);
  }

  // ---- For its channels ----

  isAssembling(channel: AmqpChannel, is: boolean): void {
    if (is) this.#assembling.add(channel);
    else if (this.#assembling.size > 0) this.#assembling.delete(channel);
  }

  pauseFor(channel: AmqpChannel, isPaused: boolean): void {
    if (isPaused) this.#paused.add(channel);
    else if (this.#paused.delete(channel) && this.#paused.size === 0) this.#socket.inputMayGoOn();
  }

  leave(channel: AmqpChannel): void {
    if (--this.#open === 0) this.#close();
    else if (channel.isClosedThere) this.#forget(channel);
    else this.output.method(channel.number, { name: 'channel.close', ...GOODBYE_FIELDS });
  }

  /** Removes the password, because the other end knows it and may include it in its texts. */
  withoutPassword(text: string): string {
    const { user, password } = this.#address.login;
    return password === '' || password === user ? text : text.replaceAll(password, '...');
  }

  // ---- The socket ----

  get mayRead(): boolean {
    return this.#paused.size === 0;
  }

  received(chunk: Uint8Array): void {
    this.#keepAlive?.heard();
    this.#parser.push(chunk);
    this.goOn();
  }

  goOn(): void {
    for (let frame = this.#parser.next(); frame !== undefined; frame = this.#parser.next()) {
      if (this.#ended !== undefined) break;
      this.#frame(frame);
    }
    if (this.#parser.error !== undefined) this.abort(`the peer does not speak AMQP 0-9-1: ${this.#parser.error.text}`);
    for (const channel of this.#assembling) channel.detach();
    this.#parser.retain();
  }

  beforeFlush(): void {}

  lost(): void {
    this.#end(this.#socketError ?? 'the other end has closed the connection');
  }

  abort(reason: string): void {
    this.#end(reason);
    this.#socket.destroy();
  }

  // ---- Frames ----

  #frame(frame: Frame): void {
    if (frame.type === FRAME_HEARTBEAT) return;
    const channel = this.#channels.get(frame.channel);
    if (frame.type !== FRAME_METHOD) {
      if (channel === undefined) this.abort('content came without a method');
      else channel.content(frame);
      return;
    }
    const method = decodeMethod(frame.bytes, frame.start, frame.end);
    if (isAmqpError(method)) this.abort(method.text);
    else if (frame.channel === 0) this.#method(method);
    else if (channel === undefined) this.abort(`${method.name} came for a channel that is not open`);
    else if (method.name === 'channel.close-ok') this.#forget(channel);
    else channel.method(method);
  }

  #method(method: Method): void {
    switch (method.name) {
      case 'connection.blocked':
        this.#blocked(method.reason);
        return;
      case 'connection.unblocked':
        this.#blocked(undefined);
        return;
      case 'connection.close':
        this.output.method(0, { name: 'connection.close-ok' });
        this.#end(`${method.replyCode} ${method.replyText}`);
        this.#socket.end();
        return;
      case 'connection.close-ok':
        this.#end('');
        this.#socket.end();
        return;
      default:
        if (this.#answer === undefined) this.abort(`${method.name} came unasked`);
        else this.#answered(method);
    }
  }

  #blocked(reason: string | undefined): void {
    this.#hold = reason;
    for (const channel of this.#channels.values()) channel.blocked(reason);
  }

  #forget(channel: AmqpChannel): void {
    this.#channels.delete(channel.number);
    this.#assembling.delete(channel);
    channel.lost(CLOSED);
  }

  // ---- Requests ----

  #ask(method: Method): Promise<ChannelReply> {
    if (this.#ended === undefined) this.output.method(0, method);
    return this.#next();
  }

  #next(): Promise<ChannelReply> {
    if (this.#ended !== undefined) return Promise.resolve({ name: 'ended', reason: this.#ended });
    return new Promise(resolve => {
      this.#answer = resolve;
    });
  }

  #answered(answer: ChannelReply): void {
    const answered = this.#answer;
    this.#answer = undefined;
    answered?.(answer);
  }

  #giveUp(answer: ChannelReply): string {
    this.#close();
    return answer.name === 'ended' ? answer.reason : `unexpected answer ${answer.name}`;
  }

  #startOk(): MethodOf<'connection.start-ok'> {
    const { login, mechanism } = this.#address;
    const { name, version } = this.#deps;
    const text = (value: string): FieldValue => ({ type: 'string', value });
    return {
      name: 'connection.start-ok',
      clientProperties: new Map([
        ['product', text('Warren')],
        ['version', text(version)],
        ['connection_name', text(name)],
        ['capabilities', CAPABILITIES],
      ]),
      mechanism,
      response: utf8Encode(mechanism === 'PLAIN' ? `\0${login.user}\0${login.password}` : ''),
      locale: 'en_US',
    };
  }

  #keepAliveEvery(heartbeatSeconds: number): void {
    if (heartbeatSeconds === 0 || this.#ended !== undefined) return;
    const { clock } = this.#deps;
    this.#cancelHeartbeat = clock.every(heartbeatSeconds * 500, () => {
      if (!this.#socket.isWriting && this.output.length === 0) this.output.heartbeat();
    });
    this.#keepAlive = new KeepAlive(heartbeatSeconds * 1_000 * SILENT_INTERVALS_MAX, {
      clock,
      isExcused: () => this.#socket.isPaused,
      silent: () => this.abort('nothing was heard from the other end'),
    });
  }

  /** Frames that were written before still arrive. */
  #close(): void {
    if (this.#ended !== undefined || this.#isClosing) return;
    this.#isClosing = true;
    this.output.method(0, { name: 'connection.close', ...GOODBYE_FIELDS });
    this.#destroyLater();
  }

  #destroyLater(): void {
    this.#cancelDeadline();
    this.#cancelDeadline = this.#deps.clock.after(CLOSE_TIMEOUT_MS, () => this.#socket.destroy());
  }

  #end(reason: string): void {
    if (this.#ended !== undefined) return;
    const shown = this.withoutPassword(reason);
    this.#ended = shown;
    this.#destroyLater();
    this.#answered({ name: 'ended', reason: shown });
    for (const channel of this.#channels.values()) channel.lost(shown);
  }
}

const GOODBYE_FIELDS = { replyCode: GOODBYE, replyText: 'Goodbye', classId: 0, methodId: 0 };
