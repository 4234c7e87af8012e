import { openValue, sealValue } from './checkpoint-codec.ts';
import type { KeyValueOperation, KeyValueStore } from './key-value-store.ts';
import { ALL_RECOVERY_POINTS, DECISION_KEY, recoveryPointKey } from './keyspace.ts';

export interface StoredRecoveryPoint {
  readonly atMs: number;
  readonly bytes: Uint8Array;
}

/** The recovery points to which a standby can return, and its decision about promotions, as bytes. */
export class RecoveryPointStore {
  readonly #store: KeyValueStore;

  constructor(store: KeyValueStore) {
    this.#store = store;
  }

  /** Returns all recovery points, ascending by time. Damaged ones are left out. */
  async load(): Promise<Uint8Array[]> {
    const found: Uint8Array[] = [];
    for await (const [key, sealed] of this.#store.iterate(ALL_RECOVERY_POINTS)) {
      const bytes = openValue(key, sealed);
      if (bytes !== undefined) found.push(bytes);
    }
    return found;
  }

  /** Adds recovery points and deletes others, named by their times. Resolves when that is durable. */
  change(added: readonly StoredRecoveryPoint[], deleted: readonly number[]): Promise<void> {
    const deletions = deleted.map((atMs): KeyValueOperation => ({ type: 'del', key: recoveryPointKey(atMs) }));
    const additions = added.map(({ atMs, bytes }): KeyValueOperation => {
      const key = recoveryPointKey(atMs);
      return { type: 'put', key, value: sealValue(key, bytes) };
    });
    return this.#store.batch([...deletions, ...additions], { sync: true });
  }

  async loadDecision(): Promise<Uint8Array | 'none' | 'damaged'> {
    const [sealed] = await this.#store.getMany([DECISION_KEY]);
    return sealed === undefined ? 'none' : (openValue(DECISION_KEY, sealed) ?? 'damaged');
  }

  /** Resolves when the decision is durable. */
  saveDecision(bytes: Uint8Array): Promise<void> {
    return this.#store.batch([{ type: 'put', key: DECISION_KEY, value: sealValue(DECISION_KEY, bytes) }], {
      sync: true,
    });
  }

  /** Deletes all recovery points and the decision in one step. Resolves when that is durable. */
  async clear(): Promise<void> {
    const keys = await this.#store.keys(ALL_RECOVERY_POINTS, Number.MAX_SAFE_INTEGER);
    await this.#store.batch(
      [...keys, DECISION_KEY].map(key => ({ type: 'del', key })),
      { sync: true },
    );
  }
}
