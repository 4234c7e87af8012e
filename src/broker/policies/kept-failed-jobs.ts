/** Two settings of a job queue limit its `NAME.failed`, which otherwise keeps failed jobs for ever. */
import { intervalMs, storedInterval } from '../arguments/interval.ts';
import { effectiveDefinition, type Matched } from './effective-settings.ts';
import type { JsonObject, JsonValue } from './json-value.ts';
import { POLICY_KEYS, type PolicyKey } from './policy-keys.ts';

const ttlOf = (value: JsonValue | undefined): number | undefined =>
  typeof value === 'string' ? intervalMs(storedInterval(value)) : undefined;

export const KEPT_FAILED_KEYS = new Map<string, Pick<PolicyKey, 'accepts' | 'refusal'>>([
  [
    'keep-failed',
    {
      accepts: value => POLICY_KEYS.get('message-ttl')!.accepts(ttlOf(value) ?? null),
      refusal: 'is not a valid time; a valid one is "7D"',
    },
  ],
  ['keep-failed-max', POLICY_KEYS.get('max-length')!],
]);

/** Adds the limits in the valid settings of a job queue to the policies of its `NAME.failed`. */
export function withKeptFailed(matched: Matched, settings: JsonObject, hasOwnLength: boolean): Matched {
  const [ttl, length] = [ttlOf(settings['keep-failed']), settings['keep-failed-max']];
  const { 'max-length': messages, 'max-length-bytes': bytes } = Object.fromEntries(effectiveDefinition(matched));
  // `drop-head` would also make the limit of an operator delete jobs, instead of refusing them.
  const isLimited = length !== undefined && !hasOwnLength && (messages ?? bytes) === undefined;
  if (ttl === undefined && !isLimited) return matched;
  const limits = {
    ...(ttl && { 'message-ttl': ttl }),
    ...(isLimited && { 'max-length': length, overflow: 'drop-head' }),
  };
  return { ...matched, keptFailed: limits };
}
