/** Which routes are Warren's own, and so check their requests strictly. */
import { QUERY_PARAMETERS } from './query-parameters.ts';
import type { Action, Call } from './requests/endpoint.ts';
import { checkBulkFields, checkFields, checkQuery } from './requests/strict-request.ts';

/** Other routes are those of RabbitMQ or LavinMQ. */
export const OWN_ROUTES =
  /^(warren|schedules|federation-upstreams)(\/|$)|^queues\/:vhost\/:queue\/(redrive|relocate|parts|rate|turns)$/;

/** The operations that take all messages or jobs that their fields do not exclude, and their dry runs. */
const BULK =
  /\/(redrive|move|delete-messages|retry|replay)$|^warren\/queues\/.*\/dry-run$|^warren\/(delete|purge)-queues\//;

const adviceOn = (name: string): string | undefined =>
  name === 'dry_run' ? 'POST warren/queues/VHOST/QUEUE/dry-run counts what an operation would take' : undefined;

/** Throws a `Refusal` if a request to an own route has anything that the route would not follow. `route` is its pattern, such as `warren/jobs/:id`. */
export function checkOwnRequest(
  route: string,
  action: Action,
  { method, path, query, body }: Pick<Call, 'method' | 'path' | 'query' | 'body'>,
): void {
  if (!OWN_ROUTES.test(route)) return;
  const isBulk = BULK.test(route);
  checkQuery(query, QUERY_PARAMETERS[`${method} ${route}`] ?? {});
  // The parser of definitions checks their fields.
  if (action.bodyKind === 'definitions') return;
  checkFields(body, isBulk ? { adviceOn, ...action.body! } : action.body, path);
  if (isBulk) checkBulkFields(body);
}
