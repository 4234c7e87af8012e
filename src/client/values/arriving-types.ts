// The attribute lets the types of the CommonJS build import an ES module.
type Jsonify<Value> = import('type-fest', { with: { 'resolution-mode': 'import' }}).Jsonify<Value>;
type JsonValue = import('type-fest', { with: { 'resolution-mode': 'import' }}).JsonValue;

/** Like `Jsonify`, but `unknown`, `void` and the types in `Unchanged` stay as they are, at any depth. */
type Converted<Value, Unchanged> = unknown extends Value
  ? Value
  : // biome-ignore lint/suspicious/noConfusingVoidType: it is the result of a handler that returns nothing.
    Value extends JsonValue | bigint | void | Unchanged
    ? Value
    : Value extends readonly unknown[]
      ? { [Index in keyof Value]: Converted<Value[Index], Unchanged> }
      : Value extends { toJSON(): unknown } | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | Method
        ? Jsonify<Value>
        : { [Key in keyof Value as IsData<Value[Key]> extends true ? Key : never]: Converted<Value[Key], Unchanged> };

type Method = (...args: never[]) => unknown;
type IsData<Value> = unknown extends Value ? true : [Value] extends [Method] ? false : true;

/** The type in which the data or the result of a job arrives: a `Date` is a `string`, and an object has no methods. */
export type AsJson<Value> = Converted<Value, never>;

/** The type that `step` returns. Dates, bytes, maps and sets stay; an instance of another class becomes its JSON. */
export type AsSaved<Value> = Converted<
  Value,
  Date | ArrayBuffer | ArrayBufferView | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
>;
