import { type Body, Broker, Warren } from '../../client/client.ts';
import { linkOptions } from '../../client/link/connect-options.ts';
import { Link } from '../../client/link/link.ts';
import { SystemClock } from '../../lib/clock.ts';
import type { QueueKind, Reading, Take, Target, TestPublisher } from './target.ts';

/** Warren's gRPC API. The client replaces broken connections itself. */
export class GrpcTarget implements Target {
  readonly #urls: readonly URL[];
  readonly #name: string;
  readonly #retried: (reason: string) => void;
  readonly #connections: Warren[] = [];
  #declaring: Promise<Warren> | undefined;

  constructor(urls: readonly URL[], name: string, retried: (reason: string) => void) {
    this.#retried = retried;
    this.#name = name;
    this.#urls = urls;
  }

  async declare(queue: string, { type, parts, arguments: more = {} }: QueueKind): Promise<void> {
    await (await this.#declarer()).queue(queue, { type, arguments: more, ...(parts > 1 && { parts }) });
  }

  async remove(queue: string): Promise<void> {
    await (await this.#declarer()).existingQueue(queue).delete();
  }

  async publisher(): Promise<TestPublisher> {
    const client = await this.#connect();
    return {
      publish: (queue, body, done) => {
        client
          .existingQueue(queue)
          .publish(body satisfies Body)
          .then(
            () => done(true),
            () => done(false),
          );
      },
    };
  }

  async consume(
    queue: string,
    { prefetch, endsWithConnection }: Reading,
    take: Take,
    lost: (reason: string) => void,
  ): Promise<void> {
    const client = await this.#connect(endsWithConnection ? lost : undefined);
    const consumer = client.existingQueue(queue).consume({ prefetch });
    const read = async (): Promise<void> => {
      for await (const message of consumer) {
        const taken = take(message.body, message.redelivered);
        if (taken instanceof Promise) void taken.then(() => message.ack());
        else message.ack();
      }
    };
    read().catch(error => lost(String((error as Error).message)));
  }

  async close(): Promise<void> {
    await Promise.all(this.#connections.map(connection => connection.close()));
  }

  #declarer(): Promise<Warren> {
    this.#declaring ??= this.#connect();
    return this.#declaring;
  }

  async #connect(lost?: (reason: string) => void): Promise<Warren> {
    const first = this.#connections.length % this.#urls.length;
    const { username, password, pathname, protocol } = this.#urls[first]!;
    const given = {
      ...(username === '' ? {} : { user: decodeURIComponent(username), password: decodeURIComponent(password) }),
      ...(pathname.length > 1 ? { vhost: decodeURIComponent(pathname.slice(1)) } : {}),
      name: this.#name,
      tls: protocol === 'grpcs:',
      onError: (error: Error) => this.#retried(error.message),
      onState: (state: string, reason?: Error) => state === 'reconnecting' && lost?.(String(reason?.message)),
    };
    const hosts = this.#urls.map(({ host }) => host);
    const options = linkOptions(hosts, given);
    // `connect` would begin with a random address.
    const link = new Link({ ...options, first }, new SystemClock());
    const connection = new Warren(new Broker(link));
    this.#connections.push(connection);
    await link.connection(options.timeoutMs);
    return connection;
  }
}
