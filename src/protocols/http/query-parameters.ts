/** The query parameters that the OpenAPI document describes: those of jobs, paging, deletion and imports. */

export type QueryParameters = Readonly<
  Record<string, readonly [type: 'string' | 'integer' | 'number' | 'boolean', description: string]>
>;

/** Each list that can answer with a page takes these parameters. */
export const PAGING: QueryParameters = {
  page: ['integer', 'The number of the page, from 1. Without it, the answer is an array of all rows.'],
  page_size: ['integer', 'The number of rows on a page.'],
  name: ['string', 'With `page`, only rows whose name contains this string.'],
  use_regex: ['boolean', 'Whether `name` is a regular expression.'],
  where: ['string', 'With `page`, only rows that meet conditions such as `messages>0,consumers=0`.'],
  sort: ['string', 'The field by which rows are sorted.'],
  sort_reverse: ['boolean', 'Whether the order is descending.'],
  columns: ['string', 'The fields of each row, separated by commas.'],
};

const QUEUE: QueryParameters = { queue: ['string', 'Looks for the id only in this queue.'] };
const STATES: QueryParameters = { ...QUEUE, attempts: ['boolean', 'Whether the states list their attempts.'] };
const JOB: QueryParameters = { ...STATES, wait: ['integer', 'Waits at most this many seconds for the job to end.'] };
const COUNTED: QueryParameters = { counted: ['boolean', 'Whether the answer has the number of deleted messages.'] };
const AFTER: QueryParameters = { after: ['string', 'The value of `next` in the previous answer.'] };
const COUNT: QueryParameters = { count: ['integer', 'The maximum number of rows in the answer.'] };
const ALL: QueryParameters = { all: ['boolean', 'Whether all are deleted, instead of those that the body names.'] };
const PAUSED: QueryParameters = { paused: ['boolean', 'Whether schedules that run are left out.'] };
const IMPORT: QueryParameters = { results: ['boolean', 'Whether the answer has counts and warnings.'] };

/** The parameters other than `PAGING`, by the keys of `Answers`. */
export const QUERY_PARAMETERS: Readonly<Record<string, QueryParameters>> = {
  'GET warren/messages/:vhost/:id': JOB,
  'DELETE warren/messages/:vhost/:id': {
    ...JOB,
    revoke: ['boolean', 'Whether a job with this id is also cancelled if it arrives later.'],
    expected_in: ['string', 'With `revoke`, queues that get the mark in any case, separated by commas.'],
    keep_dead_letters: [
      'boolean',
      'With `revoke`, a job that has failed, or runs and then fails, keeps its dead letter.',
    ],
  },
  'GET warren/messages/:vhost/:id/events': STATES,
  'PUT warren/messages/:vhost/:id/result': QUEUE,
  'GET warren/results/:vhost/:queue/:id': {
    wait: ['number', 'Waits at most this many seconds for the result.'],
    version: ['integer', 'With `wait`, waits for a result with another version.'],
    states: ['boolean', 'Whether a result that is missing or not final comes with the states of its job.'],
  },
  'GET warren/queues/:vhost/:queue/leases': { lease: ['integer', 'Only the lease with this id.'] },
  'GET warren/queues/:vhost/:queue/messages': {
    ...AFTER,
    ...COUNT,
    truncate: ['integer', 'The maximum number of bytes of each body.'],
  },
  'GET warren/queues/:vhost/:queue/failures': AFTER,
  'GET warren/queues/:vhost/:queue/groups': COUNT,
  'GET warren/delays/:vhost/:exchange': AFTER,
  'GET schedules': PAUSED,
  'GET schedules/:vhost': PAUSED,
  'GET warren/audit': { before: ['integer', 'The value of `next` in the previous answer.'], ...COUNT },
  'DELETE warren/delays/:vhost/:exchange': ALL,
  'DELETE warren/dead-letters/:vhost': ALL,
  'DELETE queues/:vhost/:queue': {
    'if-empty': ['boolean', 'Deletes the queue only if no message waits; unacknowledged ones do not count.'],
    'if-unused': ['boolean', 'Deletes the queue only if it has no consumers.'],
    ...COUNTED,
  },
  'DELETE queues/:vhost/:queue/contents': COUNTED,
  'DELETE exchanges/:vhost/:exchange': { 'if-unused': ['boolean', 'Deletes the exchange only if it has no bindings.'] },
  'POST definitions': IMPORT,
  'POST definitions/:vhost': IMPORT,
  'POST all-configuration': IMPORT,
};
