import { TRACK_MS_MAX } from '../../queue/commands/limits.ts';
import type { Kept, KeptPast } from '../../queue/views/kept-past.ts';

/** The memory for each entry, as in docs/operate/capacity.md. From `MEASURED_MIN` entries on, their real size counts. */
export const ENTRY_BYTES: Readonly<Record<Kept['kind'], number>> = {
  streams: 30,
  histories: 30,
  states: 50,
  results: 80,
  ids: 30,
};
const MEASURED_MIN = 50_000;
/** Advised values leave this much margin for a rate that varies. */
export const MARGIN = 1.1;
/** When memory is short, the references and tables of a stream or history take as much as this number of entries. */
const UNBUNDLED_MAX = 10_000;

/**
 * Returns the entries whose times will not fit into `capacityBytes` at the present rates, each with the time that would. The largest virtual
 * hosts give first, and their largest queues, so these get equal shares of the room that the others leave.
 */
export function fittingTimes(pasts: readonly KeptPast[], capacityBytes: number): Map<Kept, number> {
  const byVhost = new Map<string, KeptPast[]>();
  for (const past of pasts) byVhost.getOrInsertComputed(past.memory.vhost, () => []).push(past);
  const needOf = (past: KeptPast): number => bytesFor(past, TRACK_MS_MAX);
  const vhostBytes = shareOf(
    Array.from(byVhost.values(), queues => sum(queues, needOf)),
    capacityBytes,
  );
  const times = new Map<Kept, number>();
  for (const queues of byVhost.values()) {
    const queueBytes = shareOf(queues.map(needOf), vhostBytes);
    for (const past of queues.filter(one => needOf(one) > queueBytes)) {
      const fitsMs = highest(TRACK_MS_MAX, ms => bytesFor(past, ms) <= queueBytes);
      for (const kept of past.kept) times.set(kept, fitsMs);
    }
  }
  return times;
}

/** The size to which the largest needs must shrink. */
function shareOf(needs: readonly number[], capacityBytes: number): number {
  const fits = (shareBytes: number): boolean => sum(needs, bytes => Math.min(bytes, shareBytes)) <= capacityBytes;
  return fits(Number.POSITIVE_INFINITY) ? Number.POSITIVE_INFINITY : highest(capacityBytes, fits);
}

/** A stream without limits has no size at which it stops. The trend of the node's memory reports it. */
const isGrowing = ({ perMs, wantedMs, countMax }: Kept): boolean =>
  perMs > 0 && Number.isFinite(Math.min(wantedMs, countMax));

/** The memory of a queue that keeps nothing for longer than `ms`, except its history, which is bundled instead. */
const bytesFor = ({ kept, memory }: KeptPast, ms: number): number =>
  sum(kept, one => {
    const { kind, count, countMax, perMs, wantedMs, bundledBytes } = one;
    if (!isGrowing(one)) return memory[kind];
    const entries = Math.min(countMax, perMs * (kind === 'histories' ? wantedMs : Math.min(wantedMs, ms)));
    if (bundledBytes !== undefined)
      return bundledBytes * entries + ENTRY_BYTES[kind] * Math.min(entries, UNBUNDLED_MAX);
    const bytesEach = count < MEASURED_MIN ? ENTRY_BYTES[kind] : memory[kind] / count;
    return bytesEach * entries;
  });

const sum = <Item>(items: readonly Item[], of: (item: Item) => number): number =>
  items.reduce((total, item) => total + of(item), 0);

/** The highest number from 0 to `max` that fits. */
export function highest(max: number, fits: (value: number) => boolean): number {
  let [low, high] = [0, max];
  while (high - low > 1) {
    const middle = (low + high) / 2;
    if (fits(middle)) low = middle;
    else high = middle;
  }
  return low;
}
