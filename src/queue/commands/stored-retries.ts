import { type Layout, number, optional, record } from '../../lib/layout.ts';
import { DELAY_MAX_MS } from '../../message/delay-header.ts';
import { OWN_NUMBER_MAX, type OwnRetries } from '../../message/own-retries.ts';

/** A job's own attempts and delays, in a command and on a page. */
export const storedRetries: Layout<OwnRetries> = record({
  attempts: optional(number('u32', 1, OWN_NUMBER_MAX)),
  retryAfterMs: optional(number('u48', 0, DELAY_MAX_MS)),
  retryMultiplier: optional(number('u32', 1, OWN_NUMBER_MAX)),
});
