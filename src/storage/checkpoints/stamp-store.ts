import { openValue, sealValue } from './checkpoint-codec.ts';
import type { KeyValueStore } from './key-value-store.ts';
import { STAMPS_KEY } from './keyspace.ts';

/** The stamps of this node's starts and of other nodes, as bytes (R38). */
export class StampStore {
  readonly #store: KeyValueStore;

  constructor(store: KeyValueStore) {
    this.#store = store;
  }

  /** Returns undefined if there are none, or if they are damaged. */
  async load(): Promise<Uint8Array | undefined> {
    const [sealed] = await this.#store.getMany([STAMPS_KEY]);
    return sealed && openValue(STAMPS_KEY, sealed);
  }

  save(bytes: Uint8Array, options: { readonly sync: boolean }): Promise<void> {
    return this.#store.batch([{ type: 'put', key: STAMPS_KEY, value: sealValue(STAMPS_KEY, bytes) }], options);
  }
}
