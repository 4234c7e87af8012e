import { parseJson } from '../../broker/policies/json-value.ts';
import type { ParametersView } from '../../broker/policies/parameters.ts';
import { Consent, type NameInVhost } from '../consent/consent.ts';

/** The component of RabbitMQ's parameters that define shovels. */
export const SHOVEL = 'shovel';
/** Shovels that were stored before this broker supported them have no consent, so they stay paused. */
export const shovelConsent = new Consent('shovel-consent', ({ value }) => 'bridge' in Object(parseJson(value)));

/** The field of a consent that denies the shovel a temporary queue. Every consent has it, except those of shovels from before version 78. */
export const DURABLE_ONLY = { isDurable: true } as const;

/** Whether the shovel ran before version 78, and so may use a temporary queue if its user may not use the durable one. */
export function mayUseTemporaryQueue(shovel: NameInVhost, parameters: Pick<ParametersView, 'get'>): boolean {
  const consent = shovelConsent.stored(shovel, parameters);
  return consent !== undefined && consent.isDurable !== true;
}
