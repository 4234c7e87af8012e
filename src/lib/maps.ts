/** Combines the elements with the same key, in the order in which the keys come first. */
export function mergeByKey<Value>(
  all: Iterable<Value>,
  keyOf: (one: Value) => string,
  combine: (known: Value, next: Value) => Value,
): Value[] {
  const found = new Map<string, Value>();
  for (const one of all) {
    const known = found.get(keyOf(one));
    found.set(keyOf(one), known === undefined ? one : combine(known, one));
  }
  return [...found.values()];
}

/** Sets a property whose name comes from outside. Assigning to `__proto__` would replace the object's prototype instead. */
export function setOwn<Value>(record: Record<string, Value>, name: string, value: Value): void {
  if (name !== '__proto__') record[name] = value;
  else Object.defineProperty(record, name, { value, writable: true, enumerable: true, configurable: true });
}
