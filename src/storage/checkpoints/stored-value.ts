import { openValue, sealValue } from './checkpoint-codec.ts';
import type { KeyValueStore } from './key-value-store.ts';

/** The bytes under one key. */
export class StoredValue {
  readonly #store: KeyValueStore;
  readonly #key: Uint8Array;

  constructor(store: KeyValueStore, key: Uint8Array) {
    this.#key = key;
    this.#store = store;
  }

  /** Returns undefined if there are none, or if they are damaged. */
  async load(): Promise<Uint8Array | undefined> {
    const [sealed] = await this.#store.getMany([this.#key]);
    return sealed && openValue(this.#key, sealed);
  }

  save(bytes: Uint8Array, options: { readonly sync: boolean }): Promise<void> {
    return this.#store.batch([{ type: 'put', key: this.#key, value: sealValue(this.#key, bytes) }], options);
  }
}
