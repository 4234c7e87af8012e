import { parseJson } from '../../broker/policies/json-value.ts';
import { Consent } from '../consent/consent.ts';

/** The component of RabbitMQ's parameters that define shovels. */
export const SHOVEL = 'shovel';
/** Shovels that were stored before this broker supported them have no consent, so they stay paused. */
export const shovelConsent = new Consent('shovel-consent', ({ value }) => 'bridge' in Object(parseJson(value)));
