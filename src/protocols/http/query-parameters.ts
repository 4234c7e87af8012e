/** The query parameters that the OpenAPI document describes. Warren's own routes refuse all others. */

import type { QueryParameters } from './requests/strict-request.ts';

/** Each list that can return a page takes these parameters. */
export const PAGING: QueryParameters = {
  page: ['integer', 'The number of the page, starting at 1. Without it, the response is an array of all rows.'],
  page_size: ['integer', 'The number of rows on a page.', 'page'],
  name: ['string', 'With `page`, returns only rows whose name contains this string.', 'page'],
  use_regex: ['boolean', 'Whether `name` is a regular expression.', 'name'],
  where: ['string', 'With `page`, returns only rows that meet conditions such as `messages>0,consumers=0`.', 'page'],
  sort: ['string', 'The field by which rows are sorted.'],
  sort_reverse: ['boolean', 'Whether the order is descending.'],
  columns: ['string', 'The fields to return for each row, separated by commas. Default: all.'],
};

const QUEUE: QueryParameters = {
  queue: ['string', 'The queue of the job. Default: all queues with `x-track` that the user may read.'],
};
const STATES: QueryParameters = {
  ...QUEUE,
  attempts: ['boolean', 'Whether each state also lists the failed attempts at the job.'],
  short_result: ['boolean', 'Whether a result is cut after 64 KiB, as in lists.'],
};
const JOB: QueryParameters = {
  ...STATES,
  wait: ['integer', 'Waits at most this many seconds for the job to end, up to 60. Default: no wait.'],
};
const COUNTED: QueryParameters = {
  counted: ['boolean', 'Whether the response has a body with the number of deleted messages.'],
};
const SHOWN: QueryParameters = {
  shown: [
    'string',
    'The value of `shown` in the response to the dry run. The request then takes no more than that has counted.',
  ],
};
const AFTER: QueryParameters = {
  after: ['string', 'The value of `next` in the previous response. Leave it out for the first page.'],
};
const COUNT: QueryParameters = { count: ['integer', 'The maximum number of rows in the response.'] };
const ALL: QueryParameters = {
  all: ['boolean', 'If true, all messages are deleted, instead of those that the request body selects.'],
};
const ATTEMPTS: QueryParameters = {
  attempts: [
    'boolean',
    'Whether a queue has its numbers of done and failed attempts in each half hour of the last day.',
  ],
};
const WEBHOOK_NAME: QueryParameters = { name: ['string', 'Only webhooks with this name are listed.'] };
const PAUSED: QueryParameters = { paused: ['boolean', 'If true, only paused schedules are listed.'] };
const IMPORT: QueryParameters = {
  ...SHOWN,
  results: ['boolean', 'Whether the response has a body with the counts, results and warnings of the import.'],
};

const VHOST: QueryParameters = { vhost: ['string', 'Restricts the response to this virtual host.'] };
const PERIOD: QueryParameters = {
  since: ['string', 'The start of the period: a time with its zone, or milliseconds since 1970.'],
  until: ['string', 'The end of the period, in the same form.'],
};
const FINDINGS: QueryParameters = { kind: ['string', 'Returns only findings of this kind.'] };
const TOPOLOGY: QueryParameters = {
  around: ['string', 'Returns only the surroundings of `queue:NAME`, `exchange:NAME` or `cluster:NAME`.'],
  depth: ['integer', 'The number of steps that the surroundings reach.'],
  name: ['string', 'Selects the queues and exchanges whose name contains this string.'],
  use_regex: PAGING.use_regex!,
};

/** The parameters by the keys of `Answers`. RabbitMQ's lists also take `PAGING`. */
export const QUERY_PARAMETERS: Readonly<Record<string, QueryParameters>> = {
  'GET warren/messages/:vhost/:id': JOB,
  'DELETE warren/messages/:vhost/:id': {
    ...JOB,
    revoke: ['boolean', 'Whether a job with this id is also cancelled if it arrives later.'],
    expected_in: ['string', 'With `revoke`, queues in which the job may still arrive, separated by commas.', 'revoke'],
    keep_dead_letters: [
      'boolean',
      'With `revoke`, leaves a job in its dead-letter queue if it has failed, or is running and then fails.',
      'revoke',
    ],
  },
  'GET warren/messages/:vhost/:id/events': STATES,
  'PUT warren/messages/:vhost/:id/result': QUEUE,
  'GET warren/results/:vhost/:queue/:id': {
    wait: ['number', 'Waits at most this many seconds for the result to exist. Default: no wait.'],
    version: ['integer', 'With `wait`, waits until the stored result no longer has this `version`.', 'wait'],
    states: ['boolean', 'Whether the response also has the states of the job, unless the result is final.'],
    attempts: ['boolean', 'Whether each state also lists the failed attempts at the job.', 'states'],
    queue: ['string', 'The queue in which to look for the states. Default: all that the user may read.', 'states'],
  },
  'GET warren/queues/:vhost/:queue/leases': { lease: ['integer', 'Returns only the lease with this id.'] },
  'GET warren/queues/:vhost/:queue/messages': {
    ...AFTER,
    ...COUNT,
    truncate: ['integer', 'The maximum number of bytes to return of each message body.'],
  },
  'GET warren/queues/:vhost/:queue/failures': {
    ...AFTER,
    retrying: ['boolean', 'If true, only the jobs that wait for a retry are grouped.'],
  },
  'GET warren/queues/:vhost/:queue/history': {
    ...PERIOD,
    parts: ['integer', 'The number of parts into which the period is divided.'],
  },
  'GET warren/queues/:vhost/:queue/groups': COUNT,
  'GET warren/delays/:vhost/:exchange': AFTER,
  'GET queues': ATTEMPTS,
  'GET queues/:vhost': ATTEMPTS,
  'GET queues/:vhost/:queue': ATTEMPTS,
  'GET schedules': PAUSED,
  'GET schedules/:vhost': PAUSED,
  'GET warren/webhooks': WEBHOOK_NAME,
  'GET warren/webhooks/:vhost': WEBHOOK_NAME,
  'GET warren/work-queues': PAGING,
  'GET warren/work-queues/:vhost': PAGING,
  'GET warren/additive-policies': PAGING,
  'GET warren/additive-policies/:vhost': PAGING,
  'GET warren/findings': FINDINGS,
  'GET warren/findings/:vhost': FINDINGS,
  'GET warren/topology': TOPOLOGY,
  'GET warren/topology/:vhost': TOPOLOGY,
  'GET warren/cli/lists/:list': VHOST,
  'GET warren/cli/parameters': { ...VHOST, global: ['boolean', 'If true, the parameters of the cluster are listed.'] },
  'GET warren/cli/topology': {
    ...VHOST,
    depth: TOPOLOGY.depth!,
    kind: ['string', 'Returns only the surroundings of a `queue` or an `exchange`.'],
    name: ['string', 'The name of that queue or exchange.', 'kind'],
  },
  'GET warren/audit': {
    ...PERIOD,
    ...VHOST,
    user: ['string', 'Returns only the events of this user.'],
    object: ['string', 'Returns only the events about the object with this name.'],
    event: ['string', 'Returns only events of this kind.'],
    before: ['integer', 'The value of `next` in the previous response. Leave it out for the first page.'],
    ...COUNT,
  },
  'DELETE warren/delays/:vhost/:exchange': { ...ALL, ...SHOWN },
  'DELETE warren/dead-letters/:vhost': { ...ALL, ...SHOWN },
  'DELETE queues/:vhost/:queue': {
    'if-empty': [
      'boolean',
      'Deletes the queue only if no message waits. Unacknowledged ones count only in a job queue.',
    ],
    'if-unused': ['boolean', 'Deletes the queue only if it has no consumers.'],
    ...COUNTED,
    ...SHOWN,
  },
  'DELETE queues/:vhost/:queue/contents': { ...COUNTED, ...SHOWN },
  'DELETE vhosts/:vhost': SHOWN,
  'DELETE shovels/vhost/:vhost/:name': SHOWN,
  'DELETE exchanges/:vhost/:exchange': {
    'if-unused': ['boolean', 'Deletes the exchange only if it has no bindings.'],
    ...SHOWN,
  },
  ...Object.fromEntries(
    ['policies', 'operator-policies', 'warren/additive-policies', 'parameters/:component'].flatMap(route =>
      ['PUT', 'DELETE'].map(method => [`${method} ${route}/:vhost/:name`, SHOWN]),
    ),
  ),
  'PUT warren/job-queues/:vhost/:queue': SHOWN,
  'POST definitions': IMPORT,
  'POST definitions/:vhost': IMPORT,
  'POST all-configuration': IMPORT,
};
