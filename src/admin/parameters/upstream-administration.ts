import { parseJson } from '../../broker/policies/json-value.ts';
import type { Parameter } from '../../broker/policies/parameter-records.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import { failed } from '../../lib/result.ts';
import { parseUpstream, UPSTREAM, upstreamConsent } from '../../service-definitions/federation/upstream.ts';
import { UNLIMITED } from '../../service-definitions/shovel/amqp-address.ts';
import { AgreedWork, type AgreedWorkDependencies, type Setter } from './agreed-work.ts';

/** Upstreams of federation. Their links run only with an operator's consent. */
export class UpstreamAdministration extends AgreedWork {
  constructor(deps: AgreedWorkDependencies) {
    super(UPSTREAM, upstreamConsent, deps);
  }

  override refusalOf({ vhost, name, value }: Parameter, { isAdministrator }: Setter): Result<never> | undefined {
    const parsed = parseUpstream(name, parseJson(value) ?? null, vhost!);
    if (!parsed.ok) return invalid(`Validation failed\n\n${parsed.error.join('\n')}`);
    if (isAdministrator) return undefined;
    const { addresses } = parsed.value;
    if (!addresses.some(({ login }) => login === UNLIMITED)) return this.refusalOfLogins(addresses);
    const text =
      'only an administrator may use this cluster without a user: name a user, as in amqp://USER:PASSWORD@/VHOST';
    return failed({ code: 'access-refused', text });
  }
}
