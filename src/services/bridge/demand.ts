import type { BridgeMode } from '../../service-definitions/shovel/definition.ts';
import type { QueueLevel } from '../pump/work.ts';

/** An end takes no more messages while this number waits there. With fewer, consumers could run dry between two checks. */
export const AHEAD_MAX = 1_000;

/** The number of messages that may move in each direction now. */
export interface TransferAllowance {
  readonly toHere: number;
  readonly toThere: number;
}

export const NO_FLOW: TransferAllowance = { toHere: 0, toThere: 0 };

/** The levels must not include the consumers of the bridge itself. */
export function flowBetween(mode: BridgeMode, here: QueueLevel, there: QueueLevel): TransferAllowance {
  switch (mode) {
    case 'on-demand':
      return { toHere: wanted(here, there), toThere: wanted(there, here) };
    case 'to-consumers-here':
      return { toHere: wanted(here, there), toThere: 0 };
    case 'to-here':
      return { toHere: Number.POSITIVE_INFINITY, toThere: 0 };
    case 'to-there':
      return { toHere: 0, toThere: Number.POSITIVE_INFINITY };
  }
}

/**
 * Messages move to the end where consumers wait. If both ends have consumers, one without messages gets half of those at the other end: if
 * it got all, the two ends would exchange them endlessly.
 */
function wanted(taker: QueueLevel, giver: QueueLevel): number {
  if (taker.consumers === 0) return 0;
  if (giver.consumers === 0) return taker.messages < AHEAD_MAX ? Number.POSITIVE_INFINITY : 0;
  return taker.messages === 0 ? Math.ceil(giver.messages / 2) : 0;
}

/** RabbitMQ renews the `x-expires` of a quorum queue only for a consumer, and a consumer cannot decline a message that waits. */
export class Lease {
  #usedMs = Number.POSITIVE_INFINITY;

  /** Returns the number of messages to take so that the queue does not expire. `there` includes the consumer of the bridge. */
  due(there: QueueLevel, nowMs: number, expiresMs = Number.POSITIVE_INFINITY): number {
    this.#usedMs = there.consumers > 0 ? nowMs : Math.min(this.#usedMs, nowMs);
    return nowMs - this.#usedMs >= expiresMs / 3 ? 1 : 0;
  }
}
