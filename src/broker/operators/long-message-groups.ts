import type { LongMessageGroup } from '../../queue/views/longest-message-groups.ts';
import type { HoldingConnection } from '../session/listing/client-listing.ts';

/** A group with many messages in a queue. */
export interface LongMessageGroupRow extends Pick<LongMessageGroup, 'messages' | 'out' | 'first'> {
  /** The value of the header that determines the message group. */
  readonly name: string;
  /** The time for which a consumer has held the first message. */
  readonly heldMs?: number | undefined;
  /** The remaining time until the first message can be delivered. */
  readonly waitsMs?: number | undefined;
  /** The time for which the first message without a consumer has been ready. */
  readonly readyMs?: number | undefined;
  readonly holder?: MessageGroupHolder | undefined;
}

export interface MessageGroupHolder {
  readonly tag: string;
  /** Undefined if the cluster itself holds the message, or if the connection has just ended. */
  readonly connection: HoldingConnection | undefined;
}

/** The longest message groups of a queue. */
export interface LongMessageGroups {
  /** The number of groups with messages. */
  readonly groups: number;
  readonly rows: readonly LongMessageGroupRow[];
}

/**
 * Adds up the groups of both partitions of a queue that has messages in two shards (R33). A group in both is counted once if both list it, so the
 * caller asks for long lists.
 */
export function joinedMessageGroups(old: LongMessageGroups, young: LongMessageGroups): LongMessageGroups {
  const later = new Map(young.rows.map(row => [row.name, row]));
  const rows = old.rows.map(row => {
    const more = later.get(row.name);
    later.delete(row.name);
    return more === undefined ? row : { ...row, messages: row.messages + more.messages, out: row.out + more.out };
  });
  const all = [...rows, ...later.values()].sort((a, b) => b.messages - a.messages);
  return { groups: old.groups + young.groups - young.rows.length + later.size, rows: all };
}
