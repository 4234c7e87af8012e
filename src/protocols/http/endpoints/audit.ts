import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { optional } from '../requests/fields.ts';
import { badRequest } from '../requests/refusal.ts';
import { time } from '../requests/search-fields.ts';
import { numberOf } from './browsing.ts';

const COUNT = 100;
const COUNT_MAX = 1_000;

/** Lists the newest events first. For earlier ones, the client sends `next` of the answer as `before`. */
const listEvents = action('auditor', async ({ management, query }: Call) => {
  const { user, object, vhost, event } = query;
  const [sinceMs, untilMs] = ['since', 'until'].map(name => optional(time)(query[name], name));
  if (!/^\d{0,15}$/.test(query.before ?? ''))
    throw badRequest(`before is '${query.before}', which is not a 'next' value`);
  const before = query.before ? Number(query.before) : undefined;
  const count = numberOf(query, 'count', COUNT, COUNT_MAX);
  const search = { user, object, vhost, event, sinceMs, untilMs };
  const { events, next } = orRefuse(await management.audit.find(search, before, Math.max(1, count)));
  return ok({ enabled: management.audit.isGrowing, events, next });
});

export const AUDIT = declared({
  '/warren/audit': {
    about: 'Lists the events of the [audit trail](operate/audit.md), the latest first',
    GET: listEvents,
  },
});
