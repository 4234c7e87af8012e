/** The answer of a function that can fail for a reason that its caller must handle (docs/develop/errors.md). */
export type Result<Value, Reason> = Success<Value> | Failure<Reason>;

interface Success<Value> {
  readonly ok: true;
  readonly value: Value;
}

export interface Failure<Reason> {
  readonly ok: false;
  readonly error: Reason;
}

export const succeeded = <Value>(value: Value): Success<Value> => ({ ok: true, value });

export const failed = <Reason>(error: Reason): Failure<Reason> => ({ ok: false, error });
