import type { Result } from '../../src/lib/result.ts';

/** For tables of cases that have either a value or an error as what they expect. */
export const valueOrError = <Value, Reason>(result: Result<Value, Reason>): Value | Reason =>
  result.ok ? result.value : result.error;
