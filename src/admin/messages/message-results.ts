import type { SessionAccess } from '../../broker/access/session-access.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { type GivenResult, storeResult } from '../../broker/operators/message-status.ts';
import type { Result } from '../../broker/port/broker.ts';
import { digestOf } from '../../lib/digest.ts';
import { type AskingDependencies, leaderAnswer } from './leader-answer.ts';
import { type MessageStates, type StatesRequest, trackingQueues } from './message-states.ts';

/** Adds the results and the progress of messages to their states, and on request their failed attempts. */
export async function withResults(
  deps: AskingDependencies & { readonly gateway: Pick<ClusterGateway, 'topology'> },
  { vhost, id, withAttempts = false }: StatesRequest,
  { found, ...states }: MessageStates,
): Promise<Result<MessageStates>> {
  const all: MessageStates['found'][number][] = [];
  for (const status of found) {
    const queue = deps.gateway.topology.queue(vhost, status.queue);
    const { resultAt: offset, progress } = status;
    const result = queue && offset !== undefined && (await leaderAnswer(deps, 'message-result', queue, { offset }));
    if (result && !result.ok) return result;
    const text = queue && progress && (await leaderAnswer(deps, 'message-progress', queue, progress));
    if (text?.ok === false) return text;
    const attempts =
      queue && withAttempts ? await leaderAnswer(deps, 'failed-attempts', queue, { id: digestOf(id) }) : undefined;
    if (attempts?.ok === false) return attempts;
    all.push({
      ...status,
      result: result ? result.value.found : undefined,
      progressText: text?.value.found,
      failedAttempts: attempts?.value.found,
      earlier: attempts?.value.earlier,
    });
  }
  return { ok: true, value: { found: all, ...states } };
}

/** Stores the result of a message in all queues that know its id. Returns false if no queue knows it. */
export async function giveResult(
  gateway: Pick<ClusterGateway, 'home' | 'settings' | 'topology' | 'version'>,
  access: SessionAccess,
  { id, ...request }: Pick<StatesRequest, 'vhost' | 'id' | 'queue'>,
  result: GivenResult,
): Promise<Result<boolean>> {
  const queues = trackingQueues(gateway, access, request);
  if (!queues.ok) return queues;
  const stored = await Promise.all(queues.value.map(queue => storeResult(gateway, queue, digestOf(id), result)));
  return stored.find(one => one.ok && one.value) ?? stored.find(one => !one.ok) ?? { ok: true, value: false };
}
