import type { AccessAdministration, UserChange } from '../broker/access/administration.ts';
import type { Result } from '../broker/port/broker.ts';
import { invalid } from '../broker/port/broker-error.ts';
import { failed } from '../lib/result.ts';

type Administered = { readonly administration: AccessAdministration };

/** The names of limits for operators, and the fields that store them. */
export const LIMIT_FIELDS = {
  vhost: { 'max-connections': 'connectionsMax', 'max-queues': 'queuesMax' },
  user: { 'max-connections': 'connectionsMax', 'max-channels': 'channelsMax' },
};

/** Changes the given limits of a vhost or a user, and keeps the others. A negative value removes a limit, as in RabbitMQ. */
export async function changeLimits(
  { administration }: Administered,
  of: keyof typeof LIMIT_FIELDS,
  name: string,
  given: readonly (readonly [limit: string, value: number])[],
): Promise<Result<void>> {
  const fields: Readonly<Record<string, string>> = LIMIT_FIELDS[of];
  const known = Object.keys(fields);
  const unknown = given.find(([limit]) => !known.includes(limit));
  if (unknown !== undefined) return invalid(`unknown limit '${unknown[0]}'; use ${known.join(' or ')}`);
  const record = administration.view[of](name);
  if (record === undefined)
    return failed(of === 'user' ? { code: 'no-user', user: name } : { code: 'no-vhost', vhost: name });
  const changed = given.map(([limit, value]) => [fields[limit], value < 0 ? undefined : value]);
  const limits = { ...record.limits, ...Object.fromEntries(changed) };
  return of === 'user' ? administration.setUserLimits(name, limits) : administration.setVhostLimits(name, limits);
}

/** Adds a user with `mustBeNew`. Otherwise changes the given fields of an existing one. */
export async function changeUser({ administration }: Administered, change: UserChange): Promise<Result<void>> {
  const { user, mustBeNew, password } = change;
  if (!mustBeNew && administration.view.user(user) === undefined) return failed({ code: 'no-user', user });
  if (typeof password === 'object' && 'clear' in password && password.clear === '')
    return invalid('the password is empty');
  if (mustBeNew && password === undefined) return invalid(`user '${user}' needs 'clear', 'hash' or 'none'`);
  return administration.putUser(change);
}

export async function changeVhost(
  { administration }: Administered,
  change: {
    readonly vhost: string;
    readonly mustBeNew: boolean;
    readonly description?: string | undefined;
    readonly tags?: readonly string[] | undefined;
  },
): Promise<Result<void>> {
  const { vhost, mustBeNew } = change;
  const current = administration.view.vhost(vhost);
  if (current === undefined && !mustBeNew) return failed({ code: 'no-vhost', vhost });
  if (current !== undefined && mustBeNew) return failed({ code: 'exists', text: `vhost '${vhost}' already exists` });
  const description = change.description ?? current?.description ?? '';
  return administration.putVhost({ vhost, description, tags: change.tags ?? current?.tags ?? [] });
}
