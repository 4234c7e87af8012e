import type { Actor } from '../../broker/audit/audit-trail.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import { described } from '../../broker/port/names.ts';
import { type GroupId, groupId } from '../../lib/ids.ts';
import { failed } from '../../lib/result.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';
import { cancelDelayed, type DelayedCursor, type DelayedPage, type DelayedRow } from '../rows/delayed-messages.ts';

export interface DelaysDependencies {
  readonly gateway: Pick<ClusterGateway, 'topology' | 'home'>;
  readonly queries: Pick<ClusterQueries, 'delayed' | 'shards'>;
  /** The operator whom the audit trail names for deletions. */
  readonly by?: Actor | undefined;
}

/** Returns the id of a delayed message for operators: its shard and its position there. */
export const delayedId = ({ shard, position }: Pick<DelayedRow, 'shard' | 'position'>): string =>
  `${shard}-${position}`;

/** Returns the shard and the position in an id. Undefined if it is malformed. */
export function parseDelayedId(id: string): Pick<DelayedRow, 'shard' | 'position'> | undefined {
  const [, shard, position] = /^(\d{1,4})-(\d{1,14})$/.exec(id) ?? [];
  return position === undefined ? undefined : { shard: groupId(Number(shard)), position: Number(position) };
}

/** Returns the beginning of a page as a text, which clients send to request the page. */
export const delayedCursorText = ({ node, shard, position }: DelayedCursor): string => `${node}-${shard}-${position}`;

export function parseDelayedCursor(text: string): DelayedCursor | undefined {
  const numbers = /^(\d{1,10})-(\d{1,4})-(\d{1,14})$/.exec(text)?.slice(1).map(Number);
  if (numbers === undefined) return undefined;
  const [node, shard, position] = numbers as [number, number, number];
  return { node, shard, position };
}

/** Lists and cancels delayed messages. */
export class Delays {
  readonly #deps: DelaysDependencies;

  constructor(deps: DelaysDependencies) {
    this.#deps = deps;
  }

  /** Lists delayed messages of an exchange. Without `from`, returns the first page. */
  async list(vhost: string, exchange: string, from: DelayedCursor | undefined): Promise<Result<DelayedPage>> {
    const found = this.#exchange(vhost, exchange);
    return found.ok ? { ok: true, value: await this.#deps.queries.delayed(found.value, from) } : found;
  }

  /** Cancels these delayed messages, or all. Messages that are no longer delayed are not counted. */
  async cancel(
    vhost: string,
    exchange: string,
    ids: readonly string[] | 'all',
  ): Promise<Result<{ readonly messageCount: number }>> {
    const found = this.#exchange(vhost, exchange);
    if (!found.ok) return found;
    const places = new Map<GroupId, number[] | 'all'>();
    const shards = this.#deps.queries.shards();
    if (ids === 'all') for (const shard of shards) places.set(shard, 'all');
    else {
      for (const id of ids) {
        const place = parseDelayedId(id);
        if (place === undefined || !shards.includes(place.shard)) return invalid(`'${id}' is not a delayed message`);
        const positions = places.get(place.shard);
        if (Array.isArray(positions)) positions.push(place.position);
        else places.set(place.shard, [place.position]);
      }
    }
    let messageCount = 0;
    for (const [shard, positions] of places) {
      const cancelled = await cancelDelayed(this.#deps.gateway, found.value, shard, positions);
      if (!cancelled.ok) return cancelled;
      messageCount += cancelled.value;
    }
    if (messageCount > 0) {
      this.#deps.by?.did({ event: 'messages.deleted', vhost, object: exchange, messages: messageCount });
    }
    return { ok: true, value: { messageCount } };
  }

  #exchange(vhost: string, name: string): Result<number> {
    const { topology } = this.#deps.gateway;
    if (!topology.hasVhost(vhost)) return failed({ code: 'no-vhost', vhost });
    const exchange = topology.exchange(vhost, name);
    if (exchange === undefined) return failed({ code: 'no-exchange', vhost, name });
    if (exchange.delays) return { ok: true, value: exchange.record.id };
    return invalid(`${described('exchange', vhost, name)} does not delay messages`);
  }
}
