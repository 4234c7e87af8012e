import { utf8Encode } from '../../../lib/bytes.ts';
import { Settlement } from '../../../queue/commands/commands.ts';
import { NO_TERMS, type SettleTerms } from '../../../queue/commands/settle-terms.ts';
import type { ClientEnd, Failure, LeasedSettle, SettleHow } from '../../port/broker.ts';

export const SETTLEMENTS: Readonly<Record<SettleHow, Settlement>> = {
  settle: Settlement.settle,
  neutral: Settlement.neutral,
  take: Settlement.taken,
  return: Settlement.return,
  release: Settlement.released,
  spare: Settlement.spared,
  end: Settlement.ended,
  fail: Settlement.failed,
  discard: Settlement.discard,
  move: Settlement.moved,
};

/** Returns the stack trace to send to the shard just before this settlement, if there is one. */
export function stackTraceFor({
  first,
  last,
  how,
  failure,
}: Pick<LeasedSettle, 'first' | 'last' | 'how' | 'failure'>): Uint8Array | undefined {
  const isFailure = how === 'fail' || how === 'return' || how === 'discard';
  if (failure?.stackTrace === undefined || first !== last || !isFailure) return undefined;
  return utf8Encode(failure.stackTrace);
}

/** Translates settlements of clients for shards. */
export class Settlements {
  readonly #worker: string;
  readonly #maySpareLonger: () => boolean;

  /** `worker`: see `SessionOptions`. `maySpareLonger`: whether all nodes read the delay of a spared message. */
  constructor(worker: string, maySpareLonger = () => false) {
    this.#maySpareLonger = maySpareLonger;
    this.#worker = worker;
  }

  /** The settlement for all messages of a consumer that has this end. Undefined: each of them counts as lost. */
  atEnd(end: ClientEnd): Settlement | undefined {
    if (end === 'failed') return undefined;
    return end === 'dismissed' ? Settlement.spared : Settlement.ended;
  }

  /** `pauseMs` is the delay that the client wants before the next delivery. */
  of(how: SettleHow, pauseMs = 0): Settlement {
    if (how === 'spare' && pauseMs > 0 && !this.#maySpareLonger()) return Settlement.released;
    return how === 'fail' && pauseMs > 0 ? Settlement.postponed : SETTLEMENTS[how];
  }

  termsOf(how: SettleHow, failure: Failure | undefined): SettleTerms {
    // A plain acknowledgement has no delay or attempt to record. An acknowledgement with a reason goes on below, because its job has
    // failed, or is done with a remark.
    if (how === 'settle' && failure?.reason === undefined) return NO_TERMS;
    if (how === 'spare' && failure?.pauseMs) return { pauseMs: failure.pauseMs };
    if (how === 'neutral' || how === 'take' || how === 'move' || how === 'spare' || how === 'end') return NO_TERMS;
    const { pauseMs = 0, pausesQueue, keepsJob, reason = '', isRecorded = how !== 'release' } = failure ?? {};
    const isReported = isRecorded && this.#worker !== '';
    return { pauseMs, pausesQueue, keepsJob, attempt: isReported ? { worker: this.#worker, reason } : undefined };
  }
}
