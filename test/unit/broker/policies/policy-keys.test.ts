import { expect, it } from 'vitest';
import { unsupportedKey } from '../../../../src/broker/policies/policy-keys.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';

it('a policy waits for the version of the cluster from which on queues know what it asks for', () => {
  const definition = {
    'max-length': 1,
    'consumer-timeout': 1,
    'stream-filter-size-bytes': 16,
    'alternate-exchange': 'x',
  };
  expect(unsupportedKey(definition, VERSIONS.deadLetters)).toBe('consumer-timeout');
  expect(unsupportedKey(definition, VERSIONS.liveSettings)).toBeUndefined();
});
