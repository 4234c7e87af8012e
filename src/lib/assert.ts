/** A broken invariant: the state of this process can no longer be trusted, so the node stops. Never caught. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

/**
 * Checks an invariant, in production too. Pass a function if the message is expensive to build. Operating errors (a refused connection, a full
 * disk, a bad frame) are typed values, never assertions.
 */
export function assert(condition: unknown, message: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantError(typeof message === 'string' ? message : message());
}

/** Returns a value that exists by the invariant in `message`. Unlike `!`, it checks that. */
export function asserted<T>(value: T | undefined, message: string): T {
  if (value === undefined) throw new InvariantError(message);
  return value;
}

/** Marks a branch that the type checker knows to be impossible. */
export function unreachable(value: never): never {
  throw new InvariantError(`unreachable: ${JSON.stringify(value)}`);
}
