import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { SharedLimitUse } from '../../broker/operators/shared-limit-use.ts';
import { parsePolicy } from '../../broker/policies/policy.ts';
import {
  SHARED_LIMIT,
  type SharedLimitRecord,
  type SharedLimitValues,
  sharedLimits,
  sharedLimitValue,
} from '../../broker/policies/shared-limits.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import type { NameInVhost } from '../../service-definitions/consent/consent.ts';
import type { ClusterLists } from '../rows/cluster-queries.ts';
import type { ParameterAdministration } from './parameter-administration.ts';

export interface SharedLimitRow extends SharedLimitRecord {
  readonly queues: readonly SharedLimitUse[];
}

export interface SharedLimitDependencies {
  readonly gateway: Pick<ClusterGateway, 'parameters' | 'topology'>;
  readonly queries: { readonly lists: Pick<ClusterLists, 'sharedLimitUses'> };
  readonly parameters: Pick<ParameterAdministration, 'put' | 'clear'>;
}

/** Limits that several queues of a vhost share. */
export class SharedLimitAdministration {
  readonly #deps: SharedLimitDependencies;

  constructor(deps: SharedLimitDependencies) {
    this.#deps = deps;
  }

  async list(): Promise<SharedLimitRow[]> {
    const { gateway, queries } = this.#deps;
    const limits = sharedLimits(gateway.parameters);
    const uses = limits.length === 0 ? [] : await queries.lists.sharedLimitUses();
    return limits.map(limit => {
      const queues = uses.filter(one => one.vhost === limit.vhost && one.limit === limit.name);
      return { ...limit, queues: queues.sort((a, b) => (a.queue < b.queue ? -1 : 1)) };
    });
  }

  set({ vhost, name }: NameInVhost, values: SharedLimitValues): Promise<Result<unknown>> {
    const value = JSON.stringify(sharedLimitValue(values));
    return this.#deps.parameters.put({ vhost, component: SHARED_LIMIT, name, value });
  }

  delete({ vhost, name }: NameInVhost): Promise<Result<void>> {
    return this.#deps.parameters.clear({ vhost, component: SHARED_LIMIT, name });
  }
}

/** Refuses to delete a limit while policies or queues name it: these queues would stand still. */
export function inUse(
  { parameters, topology }: Pick<ClusterGateway, 'parameters' | 'topology'>,
  { vhost, name }: NameInVhost,
): Result<never> | undefined {
  const refused = (user: string) => invalid(`${user} uses shared limit '${name}': change that first`);
  for (const parameter of parameters.policiesOf(vhost)) {
    const policy = parsePolicy(parameter);
    if (policy?.definition['shared-limit'] === name) return refused(`policy '${policy.name}'`);
  }
  for (const queue of topology.queues(vhost)) {
    const field = queue.arguments.get('x-shared-limit');
    if (field?.type === 'string' && field.value === name) return refused(`queue '${queue.name}'`);
  }
  return undefined;
}
