import * as fc from 'fast-check';
import type { ParameterCommand } from '../../../src/broker/policies/parameter-commands.ts';
import type { PolicyComponent } from '../../../src/broker/policies/parameter-records.ts';
import type { Policy } from '../../../src/broker/policies/policy.ts';

/** A command that sets a policy in vhost `/`; of what is not said, everything for every queue. */
export const policySet = (
  name: string,
  definition: Policy['definition'],
  more: Partial<Omit<Policy, 'name' | 'definition'>> & { component?: PolicyComponent; vhost?: string } = {},
): Extract<ParameterCommand, { kind: 'set-parameter' }> => {
  const { component = 'policy', vhost = '/', pattern = '.*', priority = 0, applyTo = 'all' } = more;
  const value = JSON.stringify({ pattern, 'apply-to': applyTo, definition, priority });
  return { kind: 'set-parameter', vhost, component, name, value };
};

const key = fc.record({
  vhost: fc.constantFrom('/', 'test', undefined),
  component: fc.constantFrom('policy', 'operator_policy', 'shovel'),
  name: fc.constantFrom('a', 'b', 'c/d'),
});

export const parameterCommandArb: fc.Arbitrary<ParameterCommand> = fc.oneof(
  fc
    .tuple(key, fc.integer({ min: 0, max: 5 }))
    .map(([of, limit]) => ({ ...policySet(of.name, { 'max-length': limit }), ...of })),
  key.map(of => ({ kind: 'clear-parameter' as const, ...of })),
);
