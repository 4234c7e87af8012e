import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { mergeByKey } from '../../lib/maps.ts';
import { withPartition } from '../../queue/commands/partition-numbers.ts';
import type { ConsumerAddress, Holders } from './holders.ts';

/** Consumers are too slow if the queue has grown by this number of messages within this time. */
const GROWN_MIN = 1_000;
const GROWING_MS = 5 * 60_000;

/** A queue in which messages pile up. */
export interface Backlog {
  readonly vhost: string;
  readonly queue: string;
  readonly ready: number;
  /** Ready messages that wait for others of their group. */
  readonly behind: number;
  readonly consumers: number;
  /**
   * A client with a suspect, if all consumers of the queue hold one: they get no other message until they have settled it. Undefined if a
   * consumer takes messages.
   */
  readonly holder: string | undefined;
  /** The maximum number of deliveries in a second. */
  readonly rateLimit: number | undefined;
  /** The number of messages by which the queue has grown within `overMs`. Undefined if it has no consumer. */
  readonly grownBy: number | undefined;
  readonly overMs: number;
}

/** A backlog as the leader of the queue knows it. */
interface LedBacklog extends Omit<Backlog, 'holder'> {
  readonly holder?: ConsumerAddress | undefined;
}

/** Adds up the backlogs of the partitions of each queue (R34), and adds the names of clients, which only their own nodes know. */
export async function withHolders(reports: readonly LedBacklog[], holders: Pick<Holders, 'of'>): Promise<Backlog[]> {
  const found = mergeByKey(
    reports,
    ({ vhost, queue }) => JSON.stringify([vhost, queue]),
    (known, next) => ({
      ...next,
      ready: known.ready + next.ready,
      behind: known.behind + next.behind,
      grownBy: next.grownBy === undefined ? known.grownBy : next.grownBy + (known.grownBy ?? 0),
    }),
  );
  const connectionOf = await holders.of(found.flatMap(({ holder }) => holder ?? []));
  return found.map(backlog => {
    const connection = backlog.holder && connectionOf(backlog.holder);
    return { ...backlog, holder: connection?.clientName ?? connection?.name };
  });
}

/** Returns the longest queues led by this node that have no consumer, or grow although they have some. */
export function backlogsOf(node: ClusterNode, max: number): LedBacklog[] {
  const { topology, settings } = node.replicas.metadata.machine;
  const found: LedBacklog[] = [];
  for (const id of node.rates.longQueues()) {
    if (found.length === max) break;
    const record = topology.queueById(id);
    const machine = record && node.leaderOf(record.home)?.machine;
    const here = machine?.queueCounts(id);
    const counts = here && withPartition(here, machine!.otherPartition(id));
    if (record === undefined || counts === undefined) continue;
    const { messageTtlMs, deadLetter, stream, rate } = settings.of(record);
    // Streams keep their messages, and queues that only delay messages have no consumer on purpose.
    if (stream !== undefined || (messageTtlMs !== undefined && deadLetter !== undefined)) continue;
    const { ready, behind, consumers } = counts;
    // Consumers have the first messages of all groups.
    if (consumers === 0 && ready === behind) continue;
    // The list has another problem for a queue whose circuit is open, or that backs off: more consumers would not help.
    if (consumers > 0 && (counts.circuitOpenSinceMs ?? machine!.browser.backoffEndMs(id)) !== undefined) continue;
    const before = consumers === 0 ? undefined : node.rates.readyBefore(id, GROWING_MS);
    const grownBy = before === undefined ? undefined : ready - before;
    if (consumers > 0 && (grownBy === undefined || grownBy < GROWN_MIN)) continue;
    const { vhost, name: queue } = record;
    const holders = machine!.suspectHolders(id);
    const holder = holders.length < consumers ? undefined : holders[0];
    const rateLimit = rate?.perSecond;
    found.push({ vhost, queue, ready, behind, consumers, holder, rateLimit, grownBy, overMs: GROWING_MS });
  }
  return found;
}

/** Returns the queues led by this node that have been paused for more than an hour, the longest pause first. */
export function pausedQueuesOf(node: ClusterNode, max: number) {
  const { topology } = node.replicas.metadata.machine;
  const found = node.rates.pausedQueues().flatMap(id => {
    const record = topology.queueById(id);
    const machine = record && node.leaderOf(record.home)?.machine;
    const sinceMs = machine?.dayTimes.dayMs(machine.queueCounts(id)?.pausedSinceMs);
    return record === undefined || sinceMs === undefined ? [] : [{ vhost: record.vhost, queue: record.name, sinceMs }];
  });
  return found.sort((a, b) => a.sinceMs - b.sinceMs).slice(0, max);
}
