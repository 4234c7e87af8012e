import type { ClusterState } from '../../broker/operators/cluster-state.ts';
import type { SampleRange, Samples } from '../../broker/operators/samples.ts';
import { type Counters, sumOfCounters } from './counters.ts';

export const QUEUE_TOTALS = ['messages', 'messages_ready', 'messages_unacknowledged'] as const;

/** Returns the sums of the counters of all nodes since their start. */
export const countersNow = ({ nodes }: Pick<ClusterState, 'nodes'>): Counters =>
  sumOfCounters(nodes.flatMap(({ facts }) => (facts === undefined ? [] : [facts.totals.numbers])));

/** Returns the sums of all nodes' rates per second. Undefined if none is known. Rates that a node does not know yet are missing. */
export function ratesNow({
  nodes,
  areRatesKnown,
}: Pick<ClusterState, 'nodes' | 'areRatesKnown'>): Counters | undefined {
  if (!areRatesKnown) return undefined;
  const totals = nodes.flatMap(({ facts }) => facts?.totals ?? []);
  const isKnown = (name: string): boolean =>
    totals.every(({ numbers, rates }) => rates[name] !== undefined || !numbers[name]);
  return Object.fromEntries(
    Object.entries(sumOfCounters(totals.map(({ rates }) => rates))).filter(([n]) => isKnown(n)),
  );
}

/** The maximum age of the last known lengths, because an election takes seconds. */
const KNOWN_MS = 10 * 60_000;
const EVERY_MS = 5_000;

/** Returns the number of messages in all queues. While some have no leader, returns the last complete number. */
export function lengthsNow(
  { messages, nodes }: Pick<ClusterState, 'messages' | 'nodes'>,
  past: { samples(range: SampleRange, names: readonly string[]): Samples },
  nowMs: number,
): Counters {
  if (messages !== undefined) {
    const { ready, unacked, resting } = messages;
    return { messages: ready + unacked + resting, messages_ready: ready, messages_unacknowledged: unacked };
  }
  const { timesMs, numbers } = past.samples({ nowMs, ageMs: KNOWN_MS, everyMs: EVERY_MS }, QUEUE_TOTALS);
  if (timesMs.length > 0) return Object.fromEntries(QUEUE_TOTALS.map(name => [name, numbers[name]![0]!]));
  return countersNow({ nodes });
}

/** Like `lengthsNow`, for the ready messages without those of streams. Undefined if it was never known. */
export const backlogNow = (
  { backlog }: Pick<ClusterState, 'backlog'>,
  past: Parameters<typeof lengthsNow>[1],
  nowMs: number,
): number | undefined =>
  backlog ??
  past.samples({ nowMs, ageMs: KNOWN_MS, everyMs: EVERY_MS }, ['messages_backlog']).numbers.messages_backlog?.[0];
