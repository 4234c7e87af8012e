import type { ExchangeRecord } from '../records/topology-records.ts';
import { alternateExchange } from './declarations.ts';
import type { Exchange } from './exchange.ts';

/** The effect of policies on exchanges. */
export interface ExchangePolicies {
  alternateExchange(exchange: ExchangeRecord): string | undefined;
}

export interface FoundAlternate {
  /** Undefined if there is no alternate. */
  readonly name: string | undefined;
}

/**
 * Finds the alternate exchanges, which receive what an exchange cannot route. They come from an argument of the exchange, or else from a
 * policy. They are determined when needed, because a policy can apply to thousands of exchanges, and cached until something changes.
 */
export class Alternates {
  readonly #policies: ExchangePolicies;
  /** Exchanges by the virtual host and name of their alternate, which need not exist. */
  readonly #byAlternate = new Map<string, Set<Exchange>>();

  constructor(policies: ExchangePolicies) {
    this.#policies = policies;
  }

  find(exchange: Exchange): FoundAlternate {
    const { record } = exchange;
    const name = alternateExchange(record) ?? this.#policies.alternateExchange(record);
    exchange.foundAlternate = { name };
    if (name === undefined) return exchange.foundAlternate;
    this.#byAlternate.getOrInsertComputed(keyOf(record.vhost, name), () => new Set()).add(exchange);
    return exchange.foundAlternate;
  }

  /** Exchanges with this alternate. Those whose alternate was never determined are missing, but they have no cached routes. */
  leadingTo({ record }: Exchange): Iterable<Exchange> {
    return this.#byAlternate.get(keyOf(record.vhost, record.name)) ?? [];
  }

  forget(exchange: Exchange): void {
    const name = exchange.foundAlternate?.name;
    exchange.foundAlternate = undefined;
    if (name === undefined) return;
    const key = keyOf(exchange.record.vhost, name);
    const others = this.#byAlternate.get(key)!;
    others.delete(exchange);
    if (others.size === 0) this.#byAlternate.delete(key);
  }

  clear(): void {
    this.#byAlternate.clear();
  }
}

const keyOf = (vhost: string, name: string): string => `${vhost.length}/${vhost}${name}`;
