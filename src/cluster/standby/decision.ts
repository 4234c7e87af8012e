import { utf8Decode, utf8Encode } from '../../lib/bytes.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';

/** A promotion that a standby has begun. Each start of the node continues it until it is finished. */
export interface BegunPromotion {
  /** The id of the cluster that continues. */
  readonly clusterId: string;
  /** The time of the decision, by the standby's clock. */
  readonly atMs: number;
  /** The earlier time to which the cluster returns; undefined for the newest recovery point. */
  readonly untilMs?: number | undefined;
  /** Whether the result is a copy, beside which the primary continues. */
  readonly asCopy?: boolean | undefined;
}

/** The decision of a standby. It is durable before another node hears of it, and before the promotion changes the disk (R35). */
export interface Decision {
  /** The standby never accepts a switchover with this number or a lower one. */
  readonly declinedThrough?: number;
  readonly takeOver?: BegunPromotion;
}

type Store = Pick<NodeStore, 'recoveryPoints'>;

export async function loadDecision({ recoveryPoints }: Store): Promise<Result<Decision, string>> {
  const found = await recoveryPoints.loadDecision();
  if (found === 'damaged')
    return failed('its record of a failover is damaged: warren cluster recover continues with its data');
  return succeeded(found === 'none' ? {} : (JSON.parse(utf8Decode(found)) as Decision));
}

export const saveDecision = ({ recoveryPoints }: Store, decision: Decision): Promise<void> =>
  recoveryPoints.saveDecision(utf8Encode(JSON.stringify(decision)));
