import type { MessageInitShape } from '@bufbuild/protobuf';
import type { Management } from '../../../admin/management.ts';
import type { SearchOrder } from '../../../admin/messages/search-order.ts';
import type { TaskStatus } from '../../../admin/tasks/task-administration.ts';
import { brokerErrorText, invalid } from '../../../broker/port/broker-error.ts';
import type {
  JobSchema,
  ListJobsRequest,
  ListJobsResponseSchema,
  MoveMessagesRequest,
  Search,
  StartClearingRequest,
  StartDeletionRequest,
  StartRedriveRequest,
  StopJobRequest,
} from '../../../gen/warren/v1/admin_pb.ts';
import { empty } from '../queue-calls.ts';

export const numberOf = (value: bigint | undefined): number | undefined =>
  value === undefined ? undefined : Number(value);

export const searchOrder = (search: Search | undefined): SearchOrder =>
  search === undefined
    ? {}
    : {
        ...search,
        olderThanMs: numberOf(search.olderThanMs),
        newerThanMs: numberOf(search.newerThanMs),
        sinceMs: numberOf(search.sinceMs),
        untilMs: numberOf(search.untilMs),
        match: search.matchPart ? 'part' : undefined,
        failure: search.failure === undefined ? undefined : { reason: search.failure },
      };

export async function moveMessages(
  { redrives }: Management,
  { vhost, from, to, count }: MoveMessagesRequest,
  user: string,
) {
  const result = await redrives.moveNow({ vhost, queue: from, to, count: numberOf(count), user });
  if (!result.ok) return result;
  const { moved, left, problem } = result.value;
  const why = problem === undefined ? {} : { problem: brokerErrorText(problem) };
  return { ok: true as const, value: { messageCount: BigInt(moved), left: BigInt(left), ...why } };
}

export async function startRedrive({ redrives }: Management, request: StartRedriveRequest, user: string) {
  const { to, asTheyAre, rate, withoutExpiration } = request;
  const order = { ...wanted(request, user), rate, withoutExpiration };
  if (!asTheyAre) return redrives.redrive({ ...order, to });
  return to === undefined ? invalid('to is missing') : redrives.move({ ...order, to });
}

export const startDeletion = ({ redrives }: Management, request: StartDeletionRequest, user: string) =>
  redrives.delete(wanted(request, user));

export const startClearing = ({ clearings }: Management, request: StartClearingRequest, user: string) => {
  const { vhost, queues, purge } = request;
  return clearings.start({ kind: purge ? 'purge-queues' : 'delete-queues', vhost, queues, user });
};

const wanted = (
  { vhost, queue, search, count, positions }: StartRedriveRequest | StartDeletionRequest,
  user: string,
) => ({
  vhost,
  queue,
  user,
  search: searchOrder(search),
  count: numberOf(count),
  positions: positions.length === 0 ? undefined : positions,
});

export const stopJob = async ({ tasks }: Management, { id }: StopJobRequest) => empty(await tasks.stop(id));

export async function* listJobs(
  { tasks }: Management,
  { vhost }: ListJobsRequest,
): AsyncGenerator<MessageInitShape<typeof ListJobsResponseSchema>> {
  yield { jobs: (await tasks.list(vhost)).map(taskRow) };
}

function taskRow({
  id,
  vhost,
  order,
  state,
  reason,
  node,
  done,
  remarks,
  notes = [],
  endedMs,
}: TaskStatus): MessageInitShape<typeof JobSchema> {
  const { kind, queue, user, startedMs, total, to } = order;
  return {
    id,
    kind,
    vhost,
    queue,
    user,
    state,
    total: BigInt(total),
    remarks: [...remarks, ...notes],
    startedAtMs: BigInt(Math.round(startedMs)),
    ...(to !== undefined && { to }),
    ...(reason !== undefined && { reason }),
    ...(node !== undefined && { node }),
    ...(done !== undefined && { done: BigInt(done) }),
    ...(endedMs !== undefined && { endedAtMs: BigInt(Math.round(endedMs)) }),
  };
}
