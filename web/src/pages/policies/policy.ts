import type { Policy } from '../../../../src/http-api/settings.ts';
import { at } from '../../lib/api.ts';

export type Kind = 'policies' | 'additive-policies' | 'operator-policies';

/** RabbitMQ has no additive policies, so they have a path of Warren. */
export const listOf = (kind: Kind) => (kind === 'additive-policies' ? 'warren/additive-policies' : kind);

export const pathOf = (kind: Kind, { vhost, name }: Pick<Policy, 'vhost' | 'name'>): string =>
  `${listOf(kind)}${at('/:vhost/:name', vhost, name)}`;
