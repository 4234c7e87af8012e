import type { MemoryRoom } from '../../cluster/node-session/record-room.ts';
import { TRACK_MS_MAX } from '../../queue/commands/limits.ts';
import type { Kept, KeptPast } from '../../queue/views/kept-past.ts';

/** The memory for each entry, as in docs/operate/capacity.md. From `MEASURED_MIN` entries on, their real size counts. */
const ENTRY_BYTES: Readonly<Record<Kept['kind'], number>> = {
  streams: 30,
  histories: 30,
  states: 50,
  results: 80,
  ids: 30,
};
const MEASURED_MIN = 50_000;
/** When memory is short, the references and tables of a stream or history take as much as this number of entries. */
const UNBUNDLED_MAX = 10_000;

/**
 * Returns the queues whose times will not fit into the memory of a node at the present rates, each with the time that would. The largest
 * queues give first, so these get equal shares of the room that the others leave. `queueBytes` is the present memory of all queues.
 */
export function fittingTimes(pasts: readonly KeptPast[], queueBytes: number, room: MemoryRoom): Map<KeptPast, number> {
  const growing = pasts.filter(past => past.kept.some(isGrowing));
  const fixedBytes =
    queueBytes - sum(growing, ({ kept, memory }) => sum(kept.filter(isGrowing), ({ kind }) => memory[kind]));
  const needs = growing.map(past => bytesFor(past, TRACK_MS_MAX));
  const totalWith = (shareBytes: number): number => fixedBytes + sum(needs, bytes => Math.min(bytes, shareBytes));
  if (totalWith(Number.POSITIVE_INFINITY) <= room.bytes) return new Map();
  const shareBytes = highest(room.bytes, bytes => totalWith(bytes) <= room.afterCutBytes);
  const large = growing.filter((_, i) => needs[i]! > shareBytes);
  return new Map(large.map(past => [past, highest(TRACK_MS_MAX, ms => bytesFor(past, ms) <= shareBytes)]));
}

/** A stream without limits has no size at which it stops. The trend of the node's memory reports it. */
const isGrowing = ({ perMs, wantedMs, countMax }: Kept): boolean =>
  perMs > 0 && Number.isFinite(Math.min(wantedMs, countMax));

/** The memory of a queue that keeps nothing for longer than `ms`, except its history, which is bundled instead. */
const bytesFor = ({ kept, memory }: KeptPast, ms: number): number =>
  sum(kept.filter(isGrowing), ({ kind, count, countMax, perMs, wantedMs, bundledBytes }) => {
    const entries = Math.min(countMax, perMs * (kind === 'histories' ? wantedMs : Math.min(wantedMs, ms)));
    if (bundledBytes !== undefined)
      return bundledBytes * entries + ENTRY_BYTES[kind] * Math.min(entries, UNBUNDLED_MAX);
    const bytesEach = count < MEASURED_MIN ? ENTRY_BYTES[kind] : memory[kind] / count;
    return bytesEach * entries;
  });

const sum = <Item>(items: readonly Item[], of: (item: Item) => number): number =>
  items.reduce((total, item) => total + of(item), 0);

/** The highest number from 0 to `max` that fits. */
function highest(max: number, fits: (value: number) => boolean): number {
  let [low, high] = [0, max];
  while (high - low > 1) {
    const middle = (low + high) / 2;
    if (fits(middle)) low = middle;
    else high = middle;
  }
  return low;
}
