import { mayBeUnawaited } from '../link/unawaited.ts';
import { type Checks, checkedLimits, flag } from '../values/checks.ts';
import { table, type Value } from '../values/fields.ts';
import type { Body, PublishOptions } from '../values/outgoing.ts';
import type { Broker } from './broker.ts';

/** The settings with which `Warren.exchange` declares an exchange. */
export interface ExchangeOptions {
  /** Whether the exchange is declared as durable, so that it survives restarts. Default: true. */
  readonly durable?: boolean;
  /** If true, the exchange is deleted when its last binding is removed. Default: false. */
  readonly autoDelete?: boolean;
  /** The AMQP arguments of the exchange, such as `alternate-exchange`. */
  readonly arguments?: Readonly<Record<string, Value>>;
}

export const EXCHANGE: Checks<ExchangeOptions> = { durable: flag, autoDelete: flag, arguments: table };

/** An exchange, which routes each message to all queues with a matching binding. */
export class Exchange {
  /** The name of the exchange. */
  readonly name: string;
  readonly #broker: Broker;

  constructor(broker: Broker, name: string) {
    this.#broker = broker;
    this.name = name;
  }

  /**
   * Publishes a message, and resolves when all queues that it is routed to have stored it. If there is no such queue, it rejects with
   * `UNROUTABLE`, unless the option `mandatory` is false.
   */
  publish(routingKey: string, body: Body, options?: PublishOptions): Promise<void> {
    const published = this.#broker.publish(this.name, routingKey, body, options);
    return mayBeUnawaited('publish', published, this.#broker.link.notices);
  }

  /** Deletes the exchange. With `ifUnused`, it rejects with `IN_USE` instead if the exchange has bindings. */
  async delete(options?: { readonly ifUnused?: boolean }): Promise<void> {
    const conditions = checkedLimits<{ ifUnused?: boolean }>('delete', options, { ifUnused: flag });
    await this.#broker.link.call('deleteExchange', { name: this.name, ...conditions });
  }
}
