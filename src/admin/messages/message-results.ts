import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { Result } from '../../broker/port/broker.ts';
import { digestOf } from '../../lib/digest.ts';
import { type AskingDependencies, leaderAnswer } from './leader-answer.ts';
import type { MessageStates, StatesRequest } from './message-states.ts';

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
