import type { BrokerConnection, BrokerSession, HeldDelivery } from '../../broker/port/broker.ts';
import type { ReceiptHolder } from '../../message/receipt.ts';
import type { AmqpError } from './amqp-error.ts';
import type { AmqpPublish } from './amqp-publish.ts';
import type { AnnouncedReasons } from './announced-reasons.ts';
import type { ApiResponse } from './channel-requests.ts';
import type { ChannelTransaction, TransactionMemory } from './channel-transaction.ts';
import type { ContentMemory } from './content-memory.ts';
import type { FrameWriter } from './frame-writer.ts';
import type { AmqpLimits } from './limits.ts';

/** The part of the shell that the machines need, as they neither wait nor write to sockets. */
export interface Waiter {
  /** Calls `then` with the broker's answer. */
  wait<Value>(answer: Promise<Value>, then: (value: Value) => void): void;
}

/** The properties of a connection that its channels use. */
export interface ConnectionFacts {
  readonly broker: BrokerConnection;
  readonly writer: FrameWriter;
  readonly limits: AmqpLimits;
  readonly wantsCancelNotify: boolean;
  readonly transactionMemory: TransactionMemory;
  readonly contentMemory: ContentMemory;
  readonly receiptHolder: ReceiptHolder;
  /** Asks the HTTP API as the user of the connection. Undefined if the server accepts no requests. */
  readonly askApi: ((request: AmqpPublish) => Promise<ApiResponse>) | undefined;
  /** Returns 22 random characters. */
  generateName(): string;
}

/** The state that the parts of a channel share. */
export interface ChannelContext extends Waiter, ConnectionFacts {
  readonly number: number;
  readonly session: BrokerSession;
  readonly reasons: AnnouncedReasons;
  /** The unsettled delivery with this tag. */
  held(tag: number): HeldDelivery | undefined;
  /** Undefined before tx.select. */
  readonly transaction: ChannelTransaction | undefined;
  /** The queue that receives replies to this channel; undefined without a consumer of the reply queue. */
  readonly replyTo: string | undefined;
  /** Delivers a reply from the broker itself to the channel's direct reply-to consumer, if that consumer still exists. */
  deliverReply(reply: AmqpPublish): void;
  /** The queue with this name, or the one declared last if the name is empty. If there is none, the channel fails. */
  queueNamed(name: string): string | undefined;
  /** Ends the channel or the connection because of the current method. */
  fail(error: AmqpError): void;
  /** Logs a problem of the client that does not end the channel. */
  warn(text: string): void;
  /** Requests a call of `writeConfirms` before the next flush. */
  scheduleConfirms(): void;
}
