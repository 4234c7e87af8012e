import { changeLimits, LIMIT_FIELDS } from '../../../admin/access-changes.ts';
import type { UserRecord, VhostRecord } from '../../../broker/access/access-records.ts';
import { isJsonObject, type JsonValue } from '../../../broker/policies/json-value.ts';
import { orRefuse } from '../requests/broker-session.ts';
import type { Caller } from '../requests/caller.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { fields, integer } from '../requests/fields.ts';
import { badRequest } from '../requests/refusal.ts';
import { vhostNotFound } from '../requests/vhost-scope.ts';
import { findUser } from './users.ts';

function limitsJson<Name extends string>(
  limits: object,
  names: Readonly<Record<Name, string>>,
): Partial<Record<Name, number>> {
  const values = new Map(Object.entries(limits));
  const all = Object.entries<string>(names).map(([name, field]) => [name, values.get(field)]);
  return Object.fromEntries(all.filter(([, value]) => value !== undefined));
}

export const limitsOfVhost = ({ limits }: VhostRecord) => limitsJson(limits, LIMIT_FIELDS.vhost);

/** Vhosts without limits are left out. */
const vhostRows = (records: readonly VhostRecord[]) =>
  records
    .map(record => ({ vhost: record.vhost, value: limitsOfVhost(record) }))
    .filter(({ value }) => Object.keys(value).length > 0);

const userRows = (records: readonly UserRecord[]) =>
  records
    .map(({ user, limits }) => ({ user, value: limitsJson(limits, LIMIT_FIELDS.user) }))
    .filter(({ value }) => Object.keys(value).length > 0);

/** Users see their own limits; administrators see all. */
const maySee = (caller: Caller, user: string): boolean => user === caller.user || caller.has('administrator');

function findVhost(call: Call): VhostRecord {
  const record = call.management.administration.view.vhost(call.path.vhost!);
  if (record === undefined) throw vhostNotFound(call);
  return record;
}

function changes(about: string, of: keyof typeof LIMIT_FIELDS, nameOf: (call: Call) => string) {
  const changed = async (call: Call, value: number) => {
    orRefuse(await changeLimits(call.management, of, nameOf(call), [[call.path.limit!, value]]));
    return NO_CONTENT;
  };
  return {
    about,
    PUT: action('administrator', call => changed(call, call.body.value), fields({ value: integer() })),
    DELETE: action('administrator', (call: Call) => changed(call, -1)),
  };
}

/** Sets all limits of the vhost in the path. RabbitMQ keeps them in one parameter, so a missing limit is removed. */
export async function setLimitsOfVhost(call: Call, value: JsonValue): Promise<void> {
  const { vhost } = findVhost(call);
  const given = isJsonObject(value) ? value : {};
  const names = Object.keys(LIMIT_FIELDS.vhost);
  const wrong = Object.entries(given).find(([name, limit]) => !names.includes(name) || !isLimit(limit));
  if (wrong !== undefined || !isJsonObject(value)) {
    throw badRequest(`Validation failed\n\nlimits are whole numbers of ${names.join(', ')}`);
  }
  const limits = names.map(name => [name, Number(given[name] ?? -1)] as const);
  orRefuse(await changeLimits(call.management, 'vhost', vhost, limits));
}

const isLimit = (value: JsonValue | undefined): boolean => typeof value === 'number' && Number.isInteger(value);

export const LIMITS = declared({
  '/vhost-limits': {
    about: 'Lists the limits of all virtual hosts',
    GET: action('management', ({ management, caller }: Call) =>
      ok(vhostRows(management.administration.view.vhosts().filter(({ vhost }) => caller.sees(vhost)))),
    ),
  },
  '/vhost-limits/:vhost': {
    about: 'Lists the limits of a virtual host',
    GET: action('management', (call: Call) => {
      const record = findVhost(call);
      call.caller.requireVhost(record.vhost);
      return ok(vhostRows([record]));
    }),
  },
  '/vhost-limits/:vhost/:limit': changes(
    '`PUT` sets the limit `max-connections` or `max-queues` of a virtual host, `DELETE` removes it',
    'vhost',
    call => findVhost(call).vhost,
  ),
  '/user-limits': {
    about: 'Lists the limits of all users',
    GET: action('management', ({ management, caller }: Call) =>
      ok(userRows(management.administration.view.users().filter(({ user }) => maySee(caller, user)))),
    ),
  },
  '/user-limits/:user': {
    about: 'Lists the limits of a user',
    GET: action('management', (call: Call) => {
      if (!maySee(call.caller, call.path.user!)) call.caller.require('administrator');
      return ok(userRows([findUser(call)]));
    }),
  },
  '/user-limits/:user/:limit': changes(
    '`PUT` sets the limit `max-connections` or `max-channels` of a user, `DELETE` removes it',
    'user',
    call => findUser(call).user,
  ),
});
