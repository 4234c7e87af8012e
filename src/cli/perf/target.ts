import { failed, type Result, succeeded } from '../../lib/result.ts';
import { AmqpTarget } from './amqp-target.ts';
import { GrpcTarget } from './grpc-target.ts';

export type QueueType = 'quorum' | 'classic';

export interface Reading {
  /** The maximum number of unacknowledged messages of a consumer. */
  readonly prefetch: number;
  /** The number of messages for each acknowledgement. 0 for automatic acknowledgement. */
  readonly ackEvery: number;
}

/** A connection that publishes persistent messages with confirms. */
export interface TestPublisher {
  /** `done` is called with the outcome of the message. */
  publish(queue: string, body: Uint8Array, done: (isConfirmed: boolean) => void): void;
}

export interface QueueKind {
  readonly type: QueueType;
  /** More than 1: `x-parts` of the queue. */
  readonly parts: number;
}

/** A broker under load, with any protocol. */
export interface Target {
  declare(queue: string, kind: QueueKind): Promise<void>;
  remove(queue: string): Promise<void>;
  /** `lost` is called when the connection ends before `close`. */
  publisher(lost: (reason: string) => void): Promise<TestPublisher>;
  consume(
    queue: string,
    reading: Reading,
    take: (body: Uint8Array, redelivered: boolean) => void,
    lost: (reason: string) => void,
  ): Promise<void>;
  close(): Promise<void>;
}

/** Returns a target for addresses with the same protocol, or an error text. */
export function targetOf(addresses: readonly string[]): Result<Target, string> {
  const urls: URL[] = [];
  for (const address of addresses) {
    const url = URL.canParse(address) ? new URL(address) : undefined;
    if (url === undefined || url.hostname === '' || !/^(amqps?|grpcs?):$/.test(url.protocol)) {
      return failed(
        `${address} is not of the form amqp://USER:PASSWORD@HOST:PORT/VHOST or grpc://USER:PASSWORD@HOST:PORT/VHOST`,
      );
    }
    urls.push(url);
  }
  const [first] = urls;
  if (first === undefined) return failed('there is no address');
  if (urls.some(({ protocol }) => protocol !== first.protocol)) return failed('the addresses are of several protocols');
  return succeeded(first.protocol.startsWith('amqp') ? new AmqpTarget(urls) : new GrpcTarget(urls));
}
