/**
 * A pattern such as `^reports` also matches `reports.failed`, whose jobs its author rarely means. So a policy that matches a job queue
 * gives its `NAME.failed` no setting that removes messages. A policy that matches only `NAME.failed` applies in full. The same
 * holds for any other queue that gets the job queue's dead letters (`failed-job-targets.ts`).
 */
import { type FieldTable, textOf } from '../../message/field-table.ts';
import { queueType } from '../arguments/queue-type.ts';
import { effectiveArguments, type Matched } from './effective-settings.ts';
import { type Policy, withoutKeys } from './policy.ts';

const LENGTH_KEYS = ['max-length', 'max-length-bytes'];
/** `overflow` and the strategy would let the limits of other policies delete messages. */
const REMOVING_KEYS = ['message-ttl', 'expires', 'delivery-limit', 'overflow', 'dead-letter-strategy'];

/** The policies of a `NAME.failed` with these arguments. `matchesSource` returns whether a policy's pattern matches `NAME`. */
export function ofFailedQueue(
  matched: Matched,
  declared: FieldTable,
  matchesSource: (policy: Policy) => boolean,
): Matched {
  const without = (keys: readonly string[], policy: Policy): Policy =>
    matchesSource(policy) ? withoutKeys(policy, keys) : policy;
  const harmless = (policy: Policy): Policy => without([...REMOVING_KEYS, ...LENGTH_KEYS], policy);
  const { policy, additive, operatorPolicy } = matched;
  const found: Matched = {
    ...matched,
    policy: policy && harmless(policy),
    ...(additive && { additive: additive.map(harmless) }),
    operatorPolicy: operatorPolicy && harmless(operatorPolicy),
    holdsJobs: true,
  };
  if (operatorPolicy === undefined) return found;
  // The length in an operator policy is a quota, which a tenant must not escape. It stays if it only refuses messages.
  const drops = textOf(effectiveArguments(queueType(declared), declared, found).get('x-overflow')) === 'drop-head';
  return drops ? found : { ...found, operatorPolicy: without(REMOVING_KEYS, operatorPolicy) };
}
