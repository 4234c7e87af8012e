import type { ResultOf } from '../../../../src/message/message-block.ts';
import { resultsId } from '../../../../src/queue/commands/histories.ts';
import type { Outcome } from '../../../../src/queue/commands/outcomes.ts';
import { resultsConfig } from '../../../../src/queue/rules/remembering/results.ts';
import type { BodyPiece } from '../../../../src/raft/bodies.ts';
import type { ModelQueues } from './model-queues.ts';
import {
  type ModelConsumer,
  type ModelMessage,
  type ModelQueue,
  makeReady,
  NO_PAST,
  newPlace,
  newQueue,
} from './model-state.ts';

/** The id by which clients ask for the state of a message; undefined: it has none, or a later message has it. */
const trackedId = ({ tracking }: ModelQueue, message: ModelMessage): string | undefined =>
  [...(tracking?.living ?? [])].find(([, living]) => living === message)?.[0];

/** A consumer gives the result of a message that it has. The last one with each id is kept. */
export function addResult(
  queues: ModelQueues,
  queue: ModelQueue | undefined,
  consumer: ModelConsumer | undefined,
  { number }: ResultOf,
  body: BodyPiece,
): Outcome | undefined {
  if (queue === undefined) return { kind: 'no-such-queue' };
  const held = consumer?.queue === queue ? consumer.held.get(number) : undefined;
  const id = held && trackedId(queue, held);
  if (id === undefined) return { kind: 'refused' };
  const { timeMs: cameMs, counters } = queues;
  const config = resultsConfig(queue.config);
  queue.results ??= newQueue(resultsId(queue.id), config, cameMs, 0);
  const { results } = queue;
  queues.all.set(results.id, results);
  const earlier = results.ready.findIndex(other => other.id === id);
  const [replaced] = earlier === -1 ? [] : results.ready.splice(earlier, 1);
  const place = replaced?.place ?? newPlace(results, 0);
  const plain = { pieces: [body], bytes: body.length, isAssembled: false, shares: 1, priority: 0, ...NO_PAST };
  const alone = { messageGroup: undefined, isBarrier: false, needs: '', turn: 0, delayEndMs: Number.POSITIVE_INFINITY };
  makeReady(results, {
    queue: results.id,
    place,
    id,
    cameMs,
    expiryMs: cameMs + config.messageTtlMs!,
    ...plain,
    ...alone,
  });
  if (replaced !== undefined) {
    results.totals.deduplicated++;
    return undefined;
  }
  counters.enqueued++;
  counters.ready++;
  results.totals.published++;
  return undefined;
}

/** Another attempt at the message begins, or another message with its id comes. */
export function forgetResult({ counters }: ModelQueues, { results }: ModelQueue, id: string | undefined): void {
  const place = id === undefined ? -1 : (results?.ready.findIndex(other => other.id === id) ?? -1);
  if (place === -1) return;
  results!.ready.splice(place, 1);
  results!.totals.purged++;
  counters.ready--;
  counters.purged++;
}

export const forgetResultOf = (queues: ModelQueues, queue: ModelQueue, message: ModelMessage): void =>
  forgetResult(queues, queue, trackedId(queue, message));

/** The queue is deleted. */
export function removeResults({ all, counters }: ModelQueues, { results }: ModelQueue): void {
  if (results === undefined) return;
  all.delete(results.id);
  counters.ready -= results.ready.length;
  counters.deleted += results.ready.length;
}
