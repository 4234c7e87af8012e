/** Remembers values for a limited time, and a limited number of them. Beyond it, the oldest are forgotten. */
export class ExpiringCache<Value, Key = string> {
  readonly #lifeMs: number;
  readonly #countMax: number;
  /** The oldest first. */
  readonly #values = new Map<Key, { readonly value: Value; readonly endMs: number }>();

  /** `lifeMs`: 0 if each value has a time of its own. */
  constructor(lifeMs: number, countMax: number) {
    this.#lifeMs = lifeMs;
    this.#countMax = countMax;
  }

  get(key: Key, nowMs: number): Value | undefined {
    const found = this.#values.get(key);
    return found !== undefined && nowMs < found.endMs ? found.value : undefined;
  }

  set(key: Key, value: Value, nowMs: number, lifeMs = this.#lifeMs): void {
    this.#values.delete(key);
    this.#values.set(key, { value, endMs: nowMs + lifeMs });
    for (const [oldest, { endMs }] of this.#values) {
      if (this.#values.size <= this.#countMax && nowMs < endMs) break;
      this.#values.delete(oldest);
    }
  }

  /** The oldest first. */
  entries(nowMs: number): [Key, Value][] {
    return [...this.#values].flatMap(([key, { value, endMs }]) => (nowMs < endMs ? [[key, value]] : []));
  }

  delete(key: Key): void {
    this.#values.delete(key);
  }

  clear(): void {
    this.#values.clear();
  }
}
