import type { WithPolicies } from '../../../../src/http-api/topology.ts';
import { Mark } from '../../parts/small.tsx';

/** The names of the policies of a queue or an exchange. */
export function PolicyMarks({ of: { policy, additive_policies: additive = [] } }: { readonly of: WithPolicies }) {
  return (
    <>
      {policy !== null && <Mark kind="policy">{policy}</Mark>}
      {additive.map(name => (
        <Mark key={name} kind="policy">
          + {name}
        </Mark>
      ))}
    </>
  );
}
