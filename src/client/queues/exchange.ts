import { type Checks, flag } from '../values/checks.ts';
import { table, type Value } from '../values/fields.ts';
import type { Body, PublishOptions } from '../values/outgoing.ts';
import type { Broker } from './broker.ts';

/** The options of an exchange. */
export interface ExchangeOptions {
  readonly durable?: boolean;
  /** Whether the exchange is deleted with its last binding. */
  readonly autoDelete?: boolean;
  /** Other arguments of AMQP 0-9-1. */
  readonly arguments?: Readonly<Record<string, Value>>;
}

export const EXCHANGE: Checks<ExchangeOptions> = { durable: flag, autoDelete: flag, arguments: table };

/** An exchange of the cluster. It copies each message to all queues with a matching binding. */
export class Exchange {
  readonly name: string;
  readonly #broker: Broker;

  constructor(broker: Broker, name: string) {
    this.#broker = broker;
    this.name = name;
  }

  /** Resolves when all queues that receive the message have stored it. Without such a queue it rejects, unless `mandatory` is false. */
  publish(routingKey: string, body: Body, options?: PublishOptions): Promise<void> {
    return this.#broker.publish(this.name, routingKey, body, options);
  }

  async delete(options?: { readonly ifUnused?: boolean }): Promise<void> {
    const conditions = this.#broker.options('delete', options, { ifUnused: flag });
    await this.#broker.link.call('deleteExchange', { name: this.name, ...conditions });
  }
}
