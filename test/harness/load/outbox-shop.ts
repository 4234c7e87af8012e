import type { Random } from '../../../src/lib/random.ts';
import type { Database } from '../../../src/services/outbox/database.ts';
import type { OwnDatabase } from '../nodes/own-database.ts';
import { delay } from '../waiting.ts';

const ROWS_MAX = 20;

export interface ShopOptions {
  readonly name: string;
  /** The number of its groups. 0: its rows have none. */
  readonly groups: number;
  /** The longest time for which a transaction stays open. */
  readonly slowMsMax: number;
  /** Returns the routing key of the next row, for `amq.topic`. */
  readonly keyOf: (random: Random) => string;
}

/**
 * A program that notes orders in a table and in the outbox, in the same transactions. It commits, rolls back, or dies in between. The label
 * of an order is its group, or `free`, and a number that ascends in the group.
 */
export class OutboxShop {
  readonly #database: OwnDatabase;
  readonly #options: ShopOptions;
  readonly #random: Random;
  #connection: Database | undefined;
  #isOver = false;
  #last = 0;
  readonly ended: Promise<void>;

  constructor(database: OwnDatabase, options: ShopOptions, random: Random) {
    this.#database = database;
    this.#options = options;
    this.#random = random;
    this.ended = this.#run();
  }

  stop(): Promise<void> {
    this.#isOver = true;
    return this.ended;
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      try {
        this.#connection ??= await this.#database.connect();
        await this.#order(this.#connection);
      } catch {
        // The database was killed, so nobody knows whether this transaction was committed: the table of orders does.
        await this.#connection?.close().catch(() => {});
        this.#connection = undefined;
        await delay(100);
      }
    }
    await this.#connection?.close().catch(() => {});
  }

  async #order(connection: Database): Promise<void> {
    const { name, groups, slowMsMax, keyOf } = this.#options;
    await connection.query('START TRANSACTION');
    const count = 1 + this.#random.integer(0, ROWS_MAX - 1);
    for (let i = 0; i < count; i++) {
      const group = groups === 0 ? null : `${name}-${this.#random.integer(1, groups)}`;
      const label = `${group ?? `free-${name}`} ${++this.#last}`;
      const key = keyOf(this.#random);
      await connection.query('INSERT INTO orders (label, first_key) VALUES (?, ?)', [label, key]);
      await connection.query(
        "INSERT INTO warren_outbox (exchange, routing_key, body, group_id) VALUES ('amq.topic', ?, ?, ?)",
        [key, label, group],
      );
    }
    const fate = this.#random.integer(0, 10 - 1);
    if (fate === 0) await delay(this.#random.integer(0, slowMsMax));
    if (fate === 1) {
      await connection.close();
      this.#connection = undefined;
    } else await connection.query(fate < 4 ? 'ROLLBACK' : 'COMMIT');
    await delay(this.#random.integer(0, 200));
  }
}
