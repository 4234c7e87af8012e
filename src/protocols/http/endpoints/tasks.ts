import { parseMessagePosition, positionText } from '../../../admin/messages/queued-message.ts';
import type { DryRunPage } from '../../../admin/tasks/dry-run.ts';
import { filterWarnings } from '../../../admin/tasks/filter-warnings.ts';
import type { RedriveOrder } from '../../../admin/tasks/redrives.ts';
import type { TaskStatus } from '../../../admin/tasks/task-administration.ts';
import { type BrokerError, brokerErrorText } from '../../../broker/port/broker-error.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok } from '../requests/endpoint.ts';
import {
  type FieldValues,
  fields,
  flag,
  integer,
  listOf,
  oneOf,
  optional,
  string,
  strings,
  withDefault,
} from '../requests/fields.ts';
import { badRequest, notFound, refusalOf, unavailable } from '../requests/refusal.ts';
import { SEARCH_FIELDS, searchOrder } from '../requests/search-fields.ts';
import { visible } from '../requests/vhost-scope.ts';
import { searchJson } from '../rows/search-row.ts';
import { cursorIn, messageJson } from './browsing.ts';
import { findQueue } from './queues.ts';

const unlessEmpty = (texts: readonly string[]) => (texts.length === 0 ? undefined : texts);

const taskJson = ({ vhost, id, order, endedMs, ...task }: TaskStatus) => ({
  id,
  kind: order.kind,
  vhost,
  queue: order.queue,
  to: order.to,
  search: searchJson(order.request),
  user: order.user,
  state: task.state,
  reason: task.reason,
  node: task.node,
  done: task.done,
  total: order.total,
  remarks: [...task.remarks],
  notes: unlessEmpty([...filterWarnings(order.kind, order.request, order.startedMs), ...(task.notes ?? [])]),
  started_at: Math.round(order.startedMs),
  ended_at: endedMs && Math.round(endedMs),
});

const WANTED = {
  ...SEARCH_FIELDS,
  also: optional(listOf(fields(SEARCH_FIELDS))),
  count: optional(integer(0)),
  positions: optional(strings),
  shown: optional(string),
} as const;
const CHOICE = {
  ...WANTED,
  rate: optional(integer(1, 1_000_000)),
} as const;

type Chosen = FieldValues<typeof CHOICE>;

const wantedOrder = ({ also, ...body }: FieldValues<typeof WANTED>) => ({
  ...searchOrder(body),
  also: also?.map(searchOrder),
});

/** Builds the order for a task. The caller needs permission to read the queue and to publish to the target. */
function orderOf<To extends string | undefined>(
  call: Call<Chosen & { readonly to: To }>,
): RedriveOrder & { readonly to: To } {
  const { management, caller, body } = call;
  const { vhost, name: queue } = findQueue(call);
  const access = management.accessOf(caller.identity, vhost);
  const { to, count, rate, positions, shown } = body;
  const refused: BrokerError | undefined =
    access.queue('read', queue) ?? (to === undefined ? access.exchange('write', '') : access.store(to));
  if (refused !== undefined) throw refusalOf(refused);
  const writable = to === undefined ? access.jobQueues.writable() : undefined;
  return { vhost, queue, user: caller.user, to, writable, search: wantedOrder(body), positions, count, rate, shown };
}

/** Answers with a task that was just started. `missing` are names of queues that do not exist. */
export async function begun(
  { management }: Pick<Call, 'management'>,
  { id, missing }: { readonly id: string; readonly missing?: readonly string[] },
) {
  const task = (await management.tasks.list()).find(one => one.id === id);
  if (task === undefined) throw unavailable(`bulk operation '${id}' has begun, but this node does not list it yet`);
  return { ...ok({ ...taskJson(task), missing }), status: 201, headers: { location: `/api/warren/jobs/${id}` } };
}

const redrive = action(
  'management',
  async call => {
    const order = { ...orderOf(call), withoutExpiration: call.body.without_expiration };
    return begun(call, orRefuse(await call.management.redrives.redrive(order)));
  },
  fields({ to: optional(string), without_expiration: withDefault(false, flag), ...CHOICE }),
);

/** With `wait`, answers when the messages are moved or the time limit is reached. Otherwise starts a task and answers with it. */
const move = action(
  'management',
  async call => {
    const { redrives } = call.management;
    const order = orderOf(call);
    if (!call.body.wait) return begun(call, orRefuse(await redrives.move(order)));
    const { moved, left, notes, problem } = orRefuse(await redrives.moveNow(order));
    if (problem !== undefined && moved === 0) throw refusalOf(problem);
    return ok({
      moved,
      left,
      ...(notes.length > 0 && { notes }),
      ...(problem === undefined ? {} : { problem: brokerErrorText(problem) }),
    });
  },
  fields({ to: string, wait: withDefault(true, flag), ...CHOICE }),
);

/** Builds the order for a bulk operation that has no target queue. The caller needs the read permission, as for consuming messages. */
function orderWithin(call: Call<FieldValues<typeof WANTED>>): RedriveOrder {
  const { management, caller, body } = call;
  const { vhost, name: queue } = findQueue(call);
  const refused = management.accessOf(caller.identity, vhost).queue('read', queue);
  if (refused !== undefined) throw refusalOf(refused);
  const { count, positions, shown } = body;
  return { vhost, queue, user: caller.user, search: wantedOrder(body), positions, count, shown };
}

const remove = action(
  'management',
  async call => begun(call, orRefuse(await call.management.redrives.delete(orderWithin(call)))),
  fields(WANTED),
);

/**
 * Starts a bulk operation that ends the delays of waiting retries. A repeated request with the same `request_id` starts no second
 * operation.
 */
const retry = action(
  'management',
  async call =>
    begun(
      call,
      orRefuse(await call.management.redrives.retry({ ...orderWithin(call), requestId: call.body.request_id })),
    ),
  fields({ ...WANTED, request_id: optional(string) }),
);

function takenJson({ row, state }: DryRunPage['taken'][number]) {
  const { position, job_id: id, job_name: name } = messageJson(row, 0);
  return { position, id, name, state };
}

/** Runs one page of a dry run. For the next page, the client sends the cursor `after` and the first page's `shown`, and lowers `count` by the jobs counted so far. */
const dryRun = action(
  'management',
  async call => {
    const { operation, to, after, list } = call.body;
    if (operation === 'move' && to === undefined) throw badRequest('to is missing');
    const order = operation === 'move' || operation === 'redrive' ? orderOf(call) : orderWithin(call);
    const from = cursorIn(after, parseMessagePosition);
    const { request, next, taken, ...counts } = orRefuse(await call.management.redrives.dryRun(operation, order, from));
    return ok({
      ...counts,
      filter: searchJson(request),
      jobs: list === undefined ? undefined : taken.slice(0, list).map(takenJson),
      next: next && positionText(next),
    });
  },
  fields({
    operation: oneOf('delete', 'redrive', 'move', 'retry'),
    to: optional(string),
    after: optional(string),
    list: optional(integer(0)),
    ...CHOICE,
    // The request of each operation is valid here, too.
    wait: optional(flag),
    without_expiration: optional(flag),
    request_id: optional(string),
  }),
);

/** The conditions of a task can quote messages, so they are left out for users who may not see those. */
function shownTask({ management, caller }: Call, task: TaskStatus) {
  const maySee = management.sightOf(caller.identity).includes(task.vhost, task.order.queue);
  const row = taskJson(task);
  return { ...row, search: { ...(maySee && row.search) }, notes: maySee ? row.notes : unlessEmpty(task.notes ?? []) };
}

const listJobs = action('management', async (call: Call) =>
  ok(visible(call, await call.management.tasks.list(), true).map(task => shownTask(call, task))),
);

async function findTask(call: Call): Promise<TaskStatus> {
  const { id } = call.path;
  const task = visible(call, await call.management.tasks.list()).find(one => one.id === id);
  if (task === undefined) throw notFound(`bulk operation '${id}'`);
  return task;
}

/** A task can be stopped by its user, and by all who can read the queue. */
const stop = action('management', async (call: Call) => {
  const { vhost, id, order } = await findTask(call);
  const refused = call.management.accessOf(call.caller.identity, vhost).queue('read', order.queue);
  if (refused !== undefined && order.user !== call.caller.user) throw refusalOf(refused);
  orRefuse(await call.management.tasks.stop(id));
  return NO_CONTENT;
});

export const TASKS = declared({
  '/queues/:vhost/:queue/redrive': {
    about:
      'Starts a bulk operation that [sends dead letters back](use/dead-letters.md#redrive) to their original queues',
    POST: redrive,
  },
  '/warren/queues/:vhost/:queue/move': {
    about: 'Starts a bulk operation that moves messages unchanged to another queue',
    POST: move,
  },
  '/warren/queues/:vhost/:queue/delete-messages': {
    about: 'Starts a bulk operation that deletes the messages that match a filter, or those at `positions`',
    POST: remove,
  },
  '/warren/queues/:vhost/:queue/retry': {
    about:
      'Starts a bulk operation that [ends the delays of retries](use/retries.md#retry-now); a request that is repeated with the same `request_id` returns the first operation',
    POST: retry,
  },
  '/warren/queues/:vhost/:queue/dry-run': {
    about:
      'Counts the jobs that an `operation` (`delete`, `redrive`, `move` or `retry`) [would take](reference/dead-letters.md#dry-runs) among the next few thousand messages, and changes nothing; `list: N` names the first N of them',
    POST: dryRun,
  },
  '/warren/jobs': {
    about: 'Lists the [bulk operations](use/dead-letters.md#bulk-operations), such as redrives, and their progress',
    GET: listJobs,
  },
  '/warren/jobs/:id': {
    about: '`GET` returns a bulk operation; `DELETE` stops it, or removes it from the list if it has ended',
    GET: action('management', async (call: Call) => ok(shownTask(call, await findTask(call)))),
    DELETE: stop,
  },
});
