import { brandClass } from './errors.ts';

/** Throw this error from a handler to dead-letter the job without further attempts. */
export class PermanentError extends Error {
  override name = 'PermanentError';
}
brandClass(PermanentError, 'PermanentError');
