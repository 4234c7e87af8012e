import { concatBytes } from '../../lib/bytes.ts';
import type { Result } from '../../lib/result.ts';
import { EMPTY_TABLE, type FieldTable } from '../../message/field-table.ts';
import { decodeProperties, encodeProperties, withoutSections } from '../../message/properties.ts';
import { KNOWS_NUMBERS } from '../../message/publish-header.ts';
import { withoutStackTrace } from '../../message/stack-trace.ts';
import { ContentAssembler } from '../../protocols/amqp/content-assembler.ts';
import { ContentMemory } from '../../protocols/amqp/content-memory.ts';
import type { Frame } from '../../protocols/amqp/frame-parser.ts';
import type { FrameWriter } from '../../protocols/amqp/frame-writer.ts';
import { DEFAULT_LIMITS } from '../../protocols/amqp/limits.ts';
import type { Method, MethodOf } from '../../protocols/amqp/methods.ts';
import type { PumpedMessage } from '../pump/ends.ts';

/** Events that are not answers to requests. */
export interface AmqpChannelListener {
  delivered(method: MethodOf<'basic.deliver'>, message: PumpedMessage): void;
  returned(message: PumpedMessage): void;
  /** The other end has confirmed or refused the publish with this tag; `multiple`: all of them up to the tag. */
  decided(tag: number, multiple: boolean, isSafe: boolean): void;
  /** The reason why the other end accepts no publishes. Undefined: it accepts them again. */
  blocked(reason: string | undefined): void;
  /** Called once, unless this side has closed the channel. */
  ended(reason: string): void;
}

/** An answer of the other end. `channel.close` refuses the request, and the channel must be opened again. */
export type ChannelReply = Method | { readonly name: 'ended'; readonly reason: string };

/** The connection that carries a channel. */
export interface ChannelCarrier {
  /** From `connection.start`. */
  readonly serverProperties: FieldTable;
  readonly output: FrameWriter;
  readonly hasRoom: boolean;
  /** Removes the password, because the other end knows it and may include it in its texts. */
  withoutPassword(text: string): string;
  /** Whether content on this channel is still incomplete. */
  isAssembling(channel: AmqpChannel, is: boolean): void;
  /** Stops reading while any channel is paused. */
  pauseFor(channel: AmqpChannel, isPaused: boolean): void;
  openChannel(listener: AmqpChannelListener): Promise<Result<AmqpChannel, string>>;
  leave(channel: AmqpChannel): void;
  abort(reason: string): void;
}

export const CLOSED = 'this side has closed the channel';
const NO_TIMEOUT = ['x-consumer-timeout', { type: 'int32', value: 0 }] as const;

/** One channel of a client of another broker. */
export class AmqpChannel {
  readonly number: number;
  readonly #carrier: ChannelCarrier;
  readonly #listener: AmqpChannelListener;
  readonly #assembler = new ContentAssembler(DEFAULT_LIMITS.messageBytesMax, new ContentMemory());
  /** The method of the content that is arriving. */
  #contentOf: MethodOf<'basic.deliver'> | MethodOf<'basic.return'> | undefined;
  /** Requests that wait for their answers. Answers arrive in the same order. */
  readonly #asked: { readonly method: Method; readonly answered: (answer: ChannelReply) => void }[] = [];
  #isAsideBusy = false;
  #isClosing = false;
  #ended: string | undefined;

  constructor(number: number, carrier: ChannelCarrier, listener: AmqpChannelListener) {
    this.number = number;
    this.#carrier = carrier;
    this.#listener = listener;
  }

  /** The other end has closed the channel. Closing it again would end the connection. */
  isClosedThere = false;

  /** From `connection.start`. */
  get serverProperties(): FieldTable {
    return this.#carrier.serverProperties;
  }

  get isWarren(): boolean {
    const capabilities = this.serverProperties.get('capabilities');
    return capabilities?.type === 'table' && capabilities.value.has(KNOWS_NUMBERS);
  }

  /** Opens the channel, also again after the other end has closed it with an answer. Returns the reason if that fails. */
  async open(): Promise<string | undefined> {
    this.isClosedThere = false;
    const answer = await this.ask({ name: 'channel.open' });
    return answer.name === 'channel.open-ok' ? undefined : this.giveUp(answer);
  }

  ask(method: Method): Promise<ChannelReply> {
    if (this.#isOver) return Promise.resolve({ name: 'ended', reason: this.#ended ?? CLOSED });
    this.#carrier.output.method(this.number, method);
    return new Promise(resolve => {
      this.#asked.push({ method, answered: resolve });
    });
  }

  /**
   * Sends requests one after the other on a channel of their own, so that a refusal does not close this one. Returns the first refusal, or the
   * last reply. Undefined: nothing was sent.
   */
  async askAside(...methods: readonly Method[]): Promise<ChannelReply | undefined> {
    if (this.#isOver || this.#isAsideBusy || !this.#carrier.hasRoom) return undefined;
    this.#isAsideBusy = true;
    const aside = await this.#carrier.openChannel({ ...this.#listener, ended: () => {} });
    let reply: ChannelReply | undefined;
    if (aside.ok) {
      for (const method of methods) {
        reply = await aside.value.ask(method);
        if (reply.name !== `${method.name}-ok`) break;
      }
      aside.value.close();
    }
    this.#isAsideBusy = false;
    return reply;
  }

  /** Another cluster of Warren is asked not to take back the messages that this side holds. RabbitMQ has no such request. */
  async consume(queue: string, consumerTag: string, prefetchCount: number, table: FieldTable): Promise<ChannelReply> {
    const limited = await this.ask({ name: 'basic.qos', prefetchSize: 0, prefetchCount, global: false });
    if (limited.name !== 'basic.qos-ok') return limited;
    const flags = { noLocal: false, noAck: false, exclusive: false, noWait: false };
    const all = this.isWarren ? new Map([NO_TIMEOUT, ...table]) : table;
    return this.ask({ name: 'basic.consume', queue, consumerTag, ...flags, arguments: all });
  }

  /** Returns false if the properties do not fit into a frame of the other end. */
  publish({ exchange, routingKey, body, bodyBytes, ...message }: PumpedMessage): boolean {
    const { output } = this.#carrier;
    let properties = withoutSections(message.properties);
    if (!output.fitsHeader(properties)) {
      const { headers = EMPTY_TABLE, ...others } = decodeProperties(properties)!;
      properties = encodeProperties({ ...others, headers: withoutStackTrace(headers) });
    }
    if (!output.fitsHeader(properties)) return false;
    if (this.#isOver) return true;
    const method = { name: 'basic.publish', exchange, routingKey, mandatory: true, immediate: false } as const;
    output.content(this.number, method, properties, body, bodyBytes);
    return true;
  }

  acknowledge(tag: number): void {
    if (!this.#isOver) this.#carrier.output.ack(this.number, tag, false);
  }

  /** Receives no more messages until `resume`. */
  pause(): void {
    this.#carrier.pauseFor(this, true);
  }

  resume(): void {
    this.#carrier.pauseFor(this, false);
  }

  /** Frames that were written before still arrive. */
  close(): void {
    if (this.#isOver) return;
    this.#isClosing = true;
    this.resume();
    this.#carrier.leave(this);
  }

  /** Closes the channel after an unexpected answer, and returns the reason. */
  giveUp(answer: ChannelReply): string {
    this.close();
    if (answer.name === 'ended') return answer.reason;
    if (answer.name === 'channel.close') return this.#carrier.withoutPassword(closedText(answer));
    return `unexpected answer ${answer.name}`;
  }

  // ---- From the connection ----

  method(method: Method): void {
    switch (method.name) {
      case 'basic.deliver':
      case 'basic.return': {
        const wrong = this.#assembler.begin();
        if (wrong === undefined) this.#contentOf = method;
        else this.#carrier.abort(wrong.text);
        return;
      }
      case 'basic.ack':
      case 'basic.nack':
        this.#listener.decided(Number(method.deliveryTag), method.multiple, method.name === 'basic.ack');
        return;
      case 'basic.cancel':
        this.#leaveBecause('the queue is gone');
        return;
      case 'channel.flow':
        this.#carrier.output.method(this.number, { name: 'channel.flow-ok', active: method.active });
        this.#listener.blocked(method.active ? undefined : 'the other end asks for a pause');
        return;
      case 'channel.close':
        this.isClosedThere = true;
        this.#carrier.output.method(this.number, { name: 'channel.close-ok' });
        this.#assembler.reset();
        if (this.#asked.length === 0) this.#leaveBecause(closedText(method));
        else for (const { answered } of this.#asked.splice(0)) answered(method);
        return;
      default:
        if (this.#asked.length > 0) this.#asked.shift()!.answered(method);
        else if (!this.#isClosing) this.#carrier.abort(`${method.name} came unasked`);
    }
  }

  content(frame: Frame): void {
    const assembled = this.#assembler.feed(frame);
    const method = this.#contentOf;
    if (assembled === 'incomplete') {
      this.#carrier.isAssembling(this, true);
      return;
    }
    if (assembled !== 'complete' || method === undefined) {
      this.#carrier.abort(assembled === 'complete' ? 'content without a method' : assembled.text);
      return;
    }
    const { properties, pieces, bodyBytes } = this.#assembler;
    const body = concatBytes(pieces);
    const { exchange, routingKey } = method;
    const message = { exchange, routingKey, properties: properties.slice(), body: [body], bodyBytes };
    this.#assembler.reset();
    this.#carrier.isAssembling(this, false);
    if (this.#isClosing) return;
    if (method.name === 'basic.return') this.#listener.returned(message);
    else this.#listener.delivered(method, message);
  }

  /** Must be called before the chunk with the last frame is overwritten. */
  detach(): void {
    this.#assembler.detach();
  }

  blocked(reason: string | undefined): void {
    if (!this.#isClosing) this.#listener.blocked(reason);
  }

  /** Called when the connection has ended. */
  lost(reason: string): void {
    if (this.#ended !== undefined) return;
    this.#ended = reason;
    for (const { answered } of this.#asked.splice(0)) answered({ name: 'ended', reason });
    if (!this.#isClosing) this.#listener.ended(reason);
  }

  get #isOver(): boolean {
    return this.#ended !== undefined || this.#isClosing;
  }

  /** Closes the channel because its work has ended, while the connection stays open. */
  #leaveBecause(reason: string): void {
    const isNews = !this.#isOver;
    this.close();
    if (isNews) this.#listener.ended(this.#carrier.withoutPassword(reason));
  }
}

const closedText = ({ replyCode, replyText }: MethodOf<'channel.close'>): string => `${replyCode} ${replyText}`;
