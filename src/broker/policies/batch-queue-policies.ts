/**
 * The final job of a batch runs when its parts have left the queue, however they have left it. So no policy gives a queue with
 * `batches: true` a setting that removes a part before it has succeeded. A length limit still applies, and refuses new parts.
 */
import type { Matched } from './effective-settings.ts';
import { type Policy, withoutKeys } from './policy.ts';

const REMOVING_KEYS = ['message-ttl', 'overflow', 'on-failure'];

const harmless = (policy: Policy): Policy => withoutKeys(policy, REMOVING_KEYS);

export const ofBatchQueue = ({ policy, additive, operatorPolicy }: Matched): Matched => ({
  policy: policy && harmless(policy),
  ...(additive && { additive: additive.map(harmless) }),
  operatorPolicy: operatorPolicy && harmless(operatorPolicy),
});
