/**
 * Messages arrive between a dry run and the request that it prepares. So the dry run returns the string `shown`, the request carries
 * it back, and the node takes no more. The string holds all that is needed, so any node can follow it, at any later time.
 *
 * For queues, it has the last log entry of each home, by which later messages are recognized, and the number of messages of each queue.
 * A purge or a bulk operation leaves the later messages. The deletion of a queue cannot, so it is refused if the queue has grown.
 *
 * After a loss of entries, other messages and queues get the same numbers. So the string holds only in the cluster's present lineage.
 */

import type { QueueId } from '../../lib/ids.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { BrokerSession, PurgeBound, Result } from '../port/broker.ts';
import { invalid, moreThanShown } from '../port/broker-error.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import type { QueueSummary } from './queue-summary.ts';

export interface ShownQueues {
  /** The last log entry of each home, by `homeKey`. */
  readonly entries: PurgeBound['entries'];
  /** The number of messages of each queue, by its id. */
  readonly counts: Readonly<Record<QueueId, number>>;
}

const pairsText = (pairs: object): string =>
  Object.entries(pairs)
    .map(pair => pair.join('-'))
    .join('.');

/** The result needs no escaping in a URL. */
export const shownText = ({ entries, counts }: ShownQueues, lineage: string): string =>
  `${pairsText(entries)}~${pairsText(counts)}~${lineage}`;

export const NOT_SHOWN = invalid('shown is not from the dry run of this operation');

export const OTHER_LINEAGE = failed(
  moreThanShown('the dry run is from another cluster, or from before a recovery or the promotion of a standby'),
);

export function parseShown(text: string, lineage: string): Result<ShownQueues> {
  const fields = text.split('~');
  const lists = fields.slice(0, -1).map(list => (list === '' ? [] : list.split('.')));
  if (lists.length !== 2 || !lists.flat().every(pair => /^[sn]?\d{1,15}-\d{1,14}$/.test(pair))) return NOT_SHOWN;
  if (fields.at(-1) !== lineage) return OTHER_LINEAGE;
  const [entries, counts] = lists.map(pairs =>
    Object.fromEntries(pairs.map(pair => pair.split('-')).map(([key, value]) => [key, Number(value)])),
  );
  return succeeded({ entries, counts });
}

export function boundOf({ entries, counts }: ShownQueues, { id, name }: QueueRecord): Result<PurgeBound> {
  const messagesMax = counts[id];
  if (messagesMax !== undefined) return succeeded({ entries, messagesMax });
  return failed(moreThanShown(`queue '${name}' is not the one that was shown`));
}

type Cleared = Promise<Result<{ readonly messageCount: number }>>;

export interface QueueToClear {
  readonly session: BrokerSession;
  readonly name: string;
  /** Undefined: all messages are meant. */
  readonly bound: PurgeBound | undefined;
  readonly version: number;
  readonly summarize: () => Promise<Result<QueueSummary>>;
}

export const grown = (name: string, messages: number, { messagesMax }: Pick<PurgeBound, 'messagesMax'>) =>
  failed(moreThanShown(`queue '${name}' now has ${messages} to delete instead of ${messagesMax}`));

/** Until the upgrade of the cluster is finished, a shard can only purge all messages, so a queue that has grown is refused. */
export async function purgeAsShown({ session, name, bound, version, summarize }: QueueToClear): Cleared {
  if (bound === undefined || version >= VERSIONS.v2_0_0) return session.purgeQueue(name, bound);
  const summary = await summarize();
  if (!summary.ok) return summary;
  const messages = summary.value.ready + summary.value.delayed;
  return messages > bound.messagesMax ? grown(name, messages, bound) : session.purgeQueue(name);
}

/** The shard that deletes the queue checks the bound in the same step, but it knows only its own partition. So the sum is checked first. */
export async function deleteAsShown(
  { session, name, bound, summarize }: QueueToClear,
  conditions = { ifUnused: false, ifEmpty: false },
): Cleared {
  if (bound !== undefined) {
    const summary = await summarize();
    if (!summary.ok) return summary;
    const messages = summary.value.ready + summary.value.delayed + summary.value.unacked;
    if (messages > bound.messagesMax) return grown(name, messages, bound);
  }
  return session.deleteQueue({ name, ...conditions, messagesMax: bound?.messagesMax });
}
