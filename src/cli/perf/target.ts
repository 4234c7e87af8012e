import { SystemClock } from '../../lib/clock.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { variable } from '../lib/variables.ts';
import { AmqpTarget } from './amqp-target.ts';
import { GrpcTarget } from './grpc-target.ts';

export type QueueType = 'quorum' | 'classic';

export interface Reading {
  /** The maximum number of unacknowledged messages of a consumer. */
  readonly prefetch: number;
  /** The number of messages for each acknowledgement. 0 for automatic acknowledgement. */
  readonly ackEvery: number;
  /** Whether `lost` is called although the client could continue on another node. */
  readonly endsWithConnection?: boolean;
}

/** A connection that publishes persistent messages with confirms. */
export interface TestPublisher {
  /** `done` is called with the outcome of the message. */
  publish(queue: string, body: Uint8Array, done: (isConfirmed: boolean) => void): void;
}

/** Receives a message. If it returns a promise, the acknowledgement waits for that. */
export type Take = (body: Uint8Array, redelivered: boolean) => unknown;

export interface QueueKind {
  readonly type: QueueType;
  /** More than 1: `x-parts` of the queue. */
  readonly parts: number;
  readonly arguments?: Readonly<Record<string, number>>;
}

/** A broker under load, with any protocol. */
export interface Target {
  declare(queue: string, kind: QueueKind): Promise<void>;
  remove(queue: string): Promise<void>;
  /** `lost` is called when the connection ends before `close`. */
  publisher(lost: (reason: string) => void): Promise<TestPublisher>;
  consume(queue: string, reading: Reading, take: Take, lost: (reason: string) => void): Promise<void>;
  close(): Promise<void>;
}

/** Returns a target for addresses with the same protocol, or an error text. */
export function targetOf(addresses: readonly string[]): Result<Target, string> {
  const urls = urlsOf(addresses);
  return urls.ok ? succeeded(targetAt(urls.value)) : urls;
}

/** The target's first connection goes to the first address. `name` is shown to operators. `retried` gets the failures that the client handles itself. */
export const targetAt = (
  urls: readonly URL[],
  name = 'warren perf',
  retried = (_reason: string): void => {},
): Target => (urls[0]!.protocol.startsWith('amqp') ? new AmqpTarget(urls, name) : new GrpcTarget(urls, name, retried));

/** Rejects unless the broker answers in time. */
export function answered<Value>(request: Promise<Value>, withinMs: number): Promise<Value> {
  return new Promise((resolve, reject) => {
    const cancel = new SystemClock().after(withinMs, () => reject(new Error(`no answer for ${withinMs / 1_000} s`)));
    void request.then(resolve, reject).then(cancel);
  });
}

/** `HOST` or `HOST:PORT` takes its other parts from the first address. */
function completed(address: string, first: URL | undefined): string {
  if (first === undefined || !/^[\w.:[\]-]+$/.test(address)) return address;
  const { protocol, username, password, port, pathname, search } = first;
  return `${protocol}//${username}:${password}@${address}${/:\d+$/.test(address) ? '' : `:${port}`}${pathname}${search}`;
}

/** A user without a password gets that of `WARREN_PASSWORD`, because other users of the machine can see the command line. */
export function urlsOf(addresses: readonly string[], password?: string): Result<URL[], string> {
  const urls: URL[] = [];
  for (const address of addresses) {
    const whole = completed(address.trim(), urls[0]);
    const url = URL.canParse(whole) ? new URL(whole) : undefined;
    if (url === undefined || url.hostname === '' || !/^(amqps?|grpcs?):$/.test(url.protocol)) {
      return failed(
        `${address.replace(/:(?!\/\/).*@/, ':***@')} is not of the form amqp://USER:PASSWORD@HOST:PORT/VHOST or grpc://USER:PASSWORD@HOST:PORT/VHOST`,
      );
    }
    if (url.username !== '' && url.password === '')
      url.password = encodeURIComponent(password ?? variable('WARREN_PASSWORD') ?? '');
    urls.push(url);
  }
  const [first] = urls;
  if (first === undefined) return failed('there is no address');
  if (urls.some(({ protocol }) => protocol !== first.protocol)) return failed('the addresses are of several protocols');
  return succeeded(urls);
}
