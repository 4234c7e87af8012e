import { type Promotion, promoteStore, promotionOf, queuesAtRisk } from '../../cluster/standby/promotion.ts';
import { succeeded } from '../../lib/result.ts';
import type { Config } from '../config/config.ts';
import type { RootLogger } from '../log/logging.ts';
import { newClusterId, workOnDisk } from './recover.ts';

export type { Promotion };

/** The result of a failover by a standby. */
export interface FailoverReport {
  readonly node: string;
  /** The cluster continues as it was at this time, in milliseconds since 1970. */
  readonly atMs: number;
  /** The earliest and the latest time to which the standby can return. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** The nodes of the primary, with the addresses at which the standby reaches them. */
  readonly others: readonly { readonly name: string; readonly address: string }[];
  /** The durable auto-delete queues that are lost if they had consumers. */
  readonly lostQueues: readonly string[];
}

/**
 * Makes a standby the only node of its cluster, as it was at the newest recovery point until `untilMs`; or only returns what would happen, without a
 * change to the disk. The standby must not be running. Only returns the promotion of a node that has taken over before.
 */
export function promoteDataDirectory(
  config: Config,
  mode: { readonly isForReal: boolean; readonly untilMs?: number | undefined; readonly asCopy: boolean },
  logger: RootLogger,
) {
  return workOnDisk<FailoverReport | Promotion>(config, mode, logger, async (store, clock) => {
    const promotion = await promotionOf(store, config.nodeName);
    if (promotion !== undefined) return succeeded(promotion);
    const wanted = { clusterId: newClusterId(), atMs: clock.wallMs(), untilMs: mode.untilMs, asCopy: mode.asCopy };
    const found = await promoteStore(store, wanted, mode);
    if (!found.ok) return found;
    const { survivor, moment, firstMs, lastMs } = found.value;
    const others = survivor.metadata.members
      .list()
      .map(({ name, address }) => config.peers.find(peer => peer.name === name) ?? { name, address });
    return succeeded({
      node: config.nodeName,
      atMs: moment.atMs,
      firstMs,
      lastMs,
      others,
      lostQueues: queuesAtRisk(survivor.metadata),
    });
  });
}
