import { VERSIONS } from '../../../lib/versions.ts';
import { isDone, Settlement } from '../../commands/commands.ts';
import type { SettleTerms } from '../../commands/settle-terms.ts';
import type { ChunkStorage } from '../../pages/chunk-storage.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { isExempt } from '../delivering/gate.ts';
import { countWork } from '../failing/canary.ts';
import type { HeldMessage } from '../failing/circuit-breaker.ts';
import { attemptOf } from '../failing/failures.ts';
import { maySuspect } from '../failing/isolation.ts';
import { hasFailed } from '../failing/retry-pause.ts';
import { type Fate, kindOfReturn, usesLastAttempt } from '../settling/fate.ts';
import { trackFate } from '../settling/report-fate.ts';
import { legacyCountWork } from './earlier-canaries.ts';
import { classifyOutcome } from './earlier-circuit-breakers.ts';
import { admitNextSuspect } from './earlier-isolation.ts';

/** The end of a delivery before version 73. Only logs of earlier releases need these rules. */

/** How often a consumer may end in an orderly manner while it works on the same message, before this counts as a failure. */
const FREE_ENDS = 2;

/** Decides the fate of the message, and lets the other rules learn it in the same step. */
export function concludeEarlierDelivery(
  state: ShardState,
  held: HeldMessage,
  asked: Settlement,
  terms: SettleTerms,
): Fate {
  const { consumer, chunk, i } = held;
  const queue = consumer.queue!;
  const storage = chunk.storage!;
  if (consumer.isAlone && consumer.unsettled.count === 0) admitNextSuspect(state, queue, consumer);
  const isAcknowledged = isDone(asked);
  const reported = asked === Settlement.ended ? endOf(consumer, storage, i) : asked;
  const isOfOne = hasFailed(reported) && consumer.role.hasManyEndpoints && state.version >= VERSIONS.v71;
  const isUncalled = reported === Settlement.released && terms.attempt === undefined && consumer.role.isWebhook;
  if (isOfOne && isUncalled) queue.pace?.stepBack(queue.config.rate);
  if (isUncalled && queue.permits !== undefined && state.version >= VERSIONS.v72) queue.permits.returned++;
  const isJudged = queue.circuit !== undefined && !isOfOne && !isExempt(state, consumer);
  const reportedFailure = isAcknowledged && state.version >= VERSIONS.v72 ? terms.attempt : undefined;
  const outcome = reportedFailure === undefined ? reported : Settlement.failed;
  const isLast = !isAcknowledged && usesLastAttempt(held, reported);
  const judged = isJudged ? classifyOutcome(state, consumer, chunk, i, outcome, isLast, isAcknowledged) : reported;
  const countsAs = isAcknowledged ? reported : judged;
  if (queue.canary !== undefined && !isExempt(state, consumer))
    (state.version >= VERSIONS.v71 ? countWork : legacyCountWork)(state, queue, consumer, outcome);
  const kind = isAcknowledged ? 'acknowledged' : kindOfReturn(state, held, countsAs, terms);
  const failure = isAcknowledged ? reportedFailure : attemptOf(state, consumer, countsAs, terms.attempt);
  const fate: Fate = { consumer, chunk, i, outcome, isAcknowledged, isLast, kind, countsAs, failure };
  if (storage.tracked !== undefined) trackFate(state, fate);
  if (kind === 'requeued' && countsAs === Settlement.ended) {
    state.tracker.touch(chunk);
    storage.countFreeEnd(i);
  }
  return { ...fate, isRetried: terms.remark === 'retried' };
}

/** The meaning of the orderly end of its consumer for the message that it has had longest. */
function endOf(consumer: QueueConsumer, storage: ChunkStorage, i: number): Settlement {
  if (storage.hasProgressed(i)) return Settlement.spared;
  const isNeverAlone = consumer.queue!.config.deliveryLimit === 0 || !maySuspect(consumer, storage, i);
  return isNeverAlone || storage.freeEndsAt(i) >= FREE_ENDS ? Settlement.lost : Settlement.ended;
}
