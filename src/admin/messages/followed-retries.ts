import { deadLetterQueues } from '../../broker/operators/dead-letter-queues.ts';
import { type Cancel, isRetried } from '../../broker/operators/message-status.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { jobIdOf, retryIdOf } from '../../message/job-id.ts';
import { jobSearch } from './job-search.ts';
import { hasEnded, type MessageStates, messageStates, type QueueStatus, type StatesGateway } from './message-states.ts';
import type { AskingDependencies } from './query-leader.ts';

/**
 * A queue joins the messages of a job whose worker publishes its retries (`message/job-id.ts`). Two kinds of retries are beyond it: those
 * in another queue, and those that release 0.5.0 has tracked under their whole ids. Both leave a state that tells of a retry, and are joined
 * here.
 */

/** The maximum number of retries of release 0.5.0 that are followed. Later ones are found by their own ids. */
const FOLLOWED_MAX = 1_000;
/** During an upgrade, the whole ids of retries that went through upgraded nodes are missing. The search goes on over this number of them. */
const MISSING_MAX = 20;
/** The times of shards differ, so a retry can seem to have ended this long before the attempt that has published it. */
const SKEW_MS = 10_000;

type Dependencies = AskingDependencies & { readonly gateway: StatesGateway };

/** Returns the states of the job to which this id belongs, the present one first. With `cancel`, the job is cancelled first. */
export async function jobStates(
  deps: Dependencies,
  queues: readonly QueueRecord[],
  id: string,
  cancel: Cancel,
): Promise<Result<MessageStates>> {
  const { gateway } = deps;
  const states = await followed(deps, queues, id, cancel);
  if (!states.ok || states.value.found.length < 2) return states;
  const { found } = states.value;
  // A job that expires into a queue with a dead-letter target of its own has only been delayed.
  const isDelay = ({ state }: QueueStatus, to: QueueRecord): boolean =>
    state === 'expired' && gateway.settings.of(to).deadLetter !== undefined;
  const targets = found
    .flatMap(one => deadLetterQueues(gateway, queues[0]!.vhost, one).filter(to => !isDelay(one, to)))
    .map(({ name }) => name);
  const marked = found.map(one => ({ ...one, isDeadLetter: one.attempts === 0 && targets.includes(one.queue) }));
  const lastMs = (one: QueueStatus): number => (one.isDeadLetter || one.state === 'moved' ? 0 : endMs(one));
  return { ok: true, value: { ...states.value, found: marked.sort((a, b) => lastMs(b) - lastMs(a)) } };
}

async function followed(
  deps: Dependencies,
  queues: readonly QueueRecord[],
  askedId: string,
  cancel: Cancel,
): Promise<Result<MessageStates>> {
  const id = jobIdOf(askedId);
  const read = (trackedId: string) =>
    messageStates(deps.gateway, queues, trackedId, trackedId === id ? cancel : cancel !== false, jobSearch(deps));
  let own = await read(id);
  if (!own.ok) return own;
  const isHandedOn = own.value.found.some(isRetried);
  if (!isHandedOn && askedId === id) return own;
  const retries: QueueStatus[] = [];
  for (let retry = 1, missing = 0; retry <= FOLLOWED_MAX && missing <= MISSING_MAX; retry++) {
    const states = await read(isHandedOn ? retryIdOf(id, retry) : askedId);
    if (!states.ok) return states;
    retries.push(...states.value.found);
    if (!isHandedOn) break;
    if (states.value.found.some(isRetried)) continue;
    if (![...own.value.found, ...retries].every(isRetried)) break;
    missing++;
  }
  // The next retry may have been published since the first read.
  if (isHandedOn && retries.every(isRetried)) own = await read(id);
  return own.ok ? { ok: true, value: { ...own.value, found: joined([...own.value.found, ...retries]) } } : own;
}

const endMs = (status: QueueStatus): number => (hasEnded(status) ? status.atMs : Number.MAX_VALUE);

/** Keeps the latest state of each queue. Messages that were retried become attempts of the one that has continued the job. */
export function joined(all: readonly QueueStatus[]): QueueStatus[] {
  const inOrder = all.toSorted((a, b) => endMs(a) - endMs(b));
  const retried = inOrder.filter(isRetried);
  const latest = [...new Map(inOrder.filter(one => !isRetried(one)).map(one => [one.queue, one])).values()];
  const { atMs = 0, tookMs = 0 } = retried.at(-1) ?? {};
  const later = latest.filter(one => one.state !== 'moved' && endMs(one) >= atMs - tookMs - SKEW_MS);
  // A dead letter has no attempts in its new queue.
  const next = later.find(({ attempts }) => attempts > 0) ?? later[0] ?? retried.pop();
  const last = retried.at(-1);
  if (next === undefined || last === undefined) return all.filter(one => one === next || latest.includes(one));
  const attempts = retried.reduce((sum, one) => sum + one.attempts, next.attempts);
  const told = hasEnded(next) ? {} : { reason: next.reason ?? last.reason, worker: next.worker ?? last.worker };
  return [{ ...next, ...told, attempts, retried }, ...latest.filter(one => one !== next)];
}
