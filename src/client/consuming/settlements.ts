import { create } from '@bufbuild/protobuf';
import { type ConsumeSettle, ConsumeSettleSchema, ReturnKind, SettleAction } from '../../gen/warren/v1/broker_pb.ts';
import type { Message } from '../../gen/warren/v1/message_pb.ts';

export interface Settled {
  readonly how: keyof typeof ACTIONS;
  /** The delay before the next delivery; 0: the queue's own delay. */
  readonly pauseMs: number;
  /** Set if the whole queue waits for `pauseMs`. */
  readonly pausesQueue?: boolean;
  /** The reason of the failure; may be empty. */
  readonly reason: string;
  readonly stackTrace?: string | undefined;
  /** See `ConsumeSettle.safe_defaults`. */
  readonly safeDefaults?: boolean;
  /** The result of an acknowledged message. */
  readonly result?: Message | undefined;
}

export const GIVEN_BACK: Settled = { how: 'giveBack', pauseMs: 0, reason: '' };

/** `release`: back to the queue without a failure. `giveBack`: the same, without a delay, because the consumer stops. */
const ACTIONS = {
  ack: { action: SettleAction.SETTLE },
  retry: { action: SettleAction.RETURN },
  release: { action: SettleAction.RETURN, returnKind: ReturnKind.RELEASED },
  giveBack: { action: SettleAction.RETURN, returnKind: ReturnKind.UNFINISHED },
  reject: { action: SettleAction.DISCARD },
} as const;

/** The settlements since the last request, in as few ranges as their order allows. */
export class Settlements {
  #ranges: (Settled & { readonly first: number; last: number })[] = [];

  add(number: number, settled: Settled): void {
    const range = this.#ranges.at(-1);
    if (range?.last === number - 1 && isSame(range, settled)) range.last = number;
    else this.#ranges.push({ first: number, last: number, ...settled });
  }

  take(): ConsumeSettle[] {
    const ranges = this.#ranges;
    this.#ranges = [];
    return ranges.map(
      ({ first, last, how, pauseMs, pausesQueue = false, reason, stackTrace = '', safeDefaults = false, result }) =>
        create(ConsumeSettleSchema, {
          first: BigInt(first),
          last: BigInt(last),
          ...ACTIONS[how],
          pauseMs: BigInt(pauseMs),
          pausesQueue,
          reason,
          stackTrace,
          safeDefaults,
          ...(result && { result }),
        }),
    );
  }
}

const isSame = (one: Settled, other: Settled): boolean =>
  one.how === other.how &&
  one.pauseMs === other.pauseMs &&
  one.pausesQueue === other.pausesQueue &&
  one.reason === other.reason &&
  one.safeDefaults === other.safeDefaults &&
  (one.stackTrace ?? other.stackTrace) === undefined &&
  one.result === undefined &&
  other.result === undefined;

/** A request ends above this size. With one more result of the size that a node accepts, it still fits into that node's limit. */
export const REQUEST_BYTES = 48 * 1024;
const SETTLE_BYTES = 64;

export const bytesOfSettle = ({
  reason,
  stackTrace = '',
  result,
}: Pick<Settled, 'reason' | 'stackTrace' | 'result'>): number =>
  SETTLE_BYTES + 3 * reason.length + Buffer.byteLength(stackTrace) + (result?.body.length ?? 0);

export function inRequests(settles: readonly ConsumeSettle[]): ConsumeSettle[][] {
  const requests: ConsumeSettle[][] = [];
  let bytes = REQUEST_BYTES;
  for (const settle of settles) {
    if (bytes >= REQUEST_BYTES) {
      requests.push([]);
      bytes = 0;
    }
    requests.at(-1)!.push(settle);
    bytes += bytesOfSettle(settle);
  }
  return requests;
}
