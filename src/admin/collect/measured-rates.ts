import type { ClusterState, MemberState } from '../../broker/operators/cluster-state.ts';
import type { Numbers } from '../../broker/operators/samples.ts';
import { sumOfCounters } from '../lists/counters.ts';

/** The counters of one node at the last measurement. */
interface Counters {
  readonly pid: number | undefined;
  readonly numbers: Numbers;
}

/** Numbers that are no counters, so they have no rates. */
const LEVEL_NAMES = ['messages', 'messages_ready', 'messages_unacknowledged', 'mem_used', 'sockets_used', 'proc_used'];

/** The maximum uptime of a node that reports no rates yet. */
const YOUNG_SECONDS = 5;

/** The sums of all nodes' counter rates between two measurements. */
export class MeasuredRates {
  #samples: ReadonlyMap<string, Counters> = new Map();
  #checkedMs: number | undefined;

  /** Called when another node measures, because the next rates cannot start at the numbers known here. */
  forget(): void {
    this.#samples = new Map();
    this.#checkedMs = undefined;
  }

  /** Undefined if a part is unknown, because the rest would look like a dip. */
  measure({ nodes, areRatesKnown }: Pick<ClusterState, 'nodes' | 'areRatesKnown'>, nowMs: number): Numbers | undefined {
    const seconds = this.#checkedMs === undefined ? undefined : (nowMs - this.#checkedMs) / 1_000;
    const before = this.#samples;
    const answered = nodes.filter(({ facts }) => facts !== undefined);
    this.#samples = new Map(answered.map(({ name, pid, facts }) => [name, { pid, numbers: facts!.totals.numbers }]));
    this.#checkedMs = nowMs;
    if (!areRatesKnown) return undefined;
    const rates = answered.map(node => ratesOf(node, before.get(node.name), seconds));
    return rates.every(known => known !== undefined) ? sumOfCounters(rates) : undefined;
  }
}

/** `before`: the counters of the same node `seconds` ago. */
function ratesOf(
  { pid, facts }: MemberState,
  before: Counters | undefined,
  seconds: number | undefined,
): Numbers | undefined {
  const { uptimeMs, totals } = facts!;
  const counters = Object.entries(totals.numbers).filter(([name]) => !LEVEL_NAMES.includes(name));
  const each = (rateOf: (name: string, count: number) => number): Numbers =>
    Object.fromEntries(counters.map(([name, count]) => [name, Math.max(0, rateOf(name, count))]));
  const isNew = seconds !== undefined && uptimeMs < seconds * 1_000;
  if (seconds === undefined || (before === undefined && !isNew)) {
    return each((name, count) => totals.rates[name] ?? count / YOUNG_SECONDS);
  }
  if (before === undefined) return each((_, count) => count / seconds);
  // The node has restarted, so its last counters before that are unknown.
  if (isNew || before.pid !== pid) return undefined;
  return each((name, count) => (count - (before.numbers[name] ?? 0)) / seconds);
}
