import { timeText } from '../../broker/operators/problem.ts';

/** A time in which queues confirmed or delivered nothing. Times count from the start of the drill. */
export interface Pause {
  readonly fromMs: number;
  readonly toMs: number;
  /** The longest time for which one queue confirmed nothing. */
  readonly confirmsMs: number;
  /** The longest time for which one queue delivered nothing. */
  readonly deliveriesMs: number;
}

export type Flow = 'confirmsMs' | 'deliveriesMs';

/** Beyond this number, the shortest pause is only counted. */
export const PAUSES_MAX = 1_000;

export const longestMsOf = (pause: Pause): number => Math.max(pause.confirmsMs, pause.deliveriesMs);

/** The pauses of all queues. One fault stops several queues, so pauses that overlap count as one. */
export class Pauses {
  readonly list: Pause[] = [];
  omitted = 0;

  /** Must be called in the order of `toMs`. */
  add(flow: Flow, fromMs: number, toMs: number): void {
    const { list } = this;
    const pause = { fromMs, toMs, confirmsMs: 0, deliveriesMs: 0, [flow]: toMs - fromMs };
    while (list.length > 0 && list.at(-1)!.toMs >= fromMs) {
      const other = list.pop()!;
      pause.fromMs = Math.min(pause.fromMs, other.fromMs);
      for (const one of ['confirmsMs', 'deliveriesMs'] as const) pause[one] = Math.max(pause[one], other[one]);
    }
    if (list.push(pause) <= PAUSES_MAX) return;
    const lengths = list.map(longestMsOf);
    list.splice(lengths.indexOf(Math.min(...lengths)), 1);
    this.omitted++;
  }
}

export const shownSeconds = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`;

/** The maximum number of pauses in the summary. Shorter ones are only counted. */
const LISTED_MAX = 10;

/** Returns a table with the longest pause first. `startMs` is the time of day at which the drill began. */
export function longestPausesText(pauses: readonly Pause[], omitted: number, startMs: number): string {
  if (pauses.length === 0) return 'No pauses.\n';
  const longest = pauses.toSorted((a, b) => longestMsOf(b) - longestMsOf(a)).slice(0, LISTED_MAX);
  const rows = longest.map(({ fromMs, confirmsMs, deliveriesMs }) => [
    shownSeconds(fromMs),
    ...[confirmsMs, deliveriesMs].map(ms => (ms === 0 ? '-' : shownSeconds(ms))),
    timeText(startMs + fromMs),
  ]);
  const lines = [['pause at', 'no confirms', 'no deliveries', 'time'], ...rows].map(cells =>
    cells.map(cell => cell.padEnd(16)).join(''),
  );
  const shorter = omitted + pauses.length - longest.length;
  if (shorter > 0) lines.push(`and ${shorter} shorter ${shorter === 1 ? 'pause' : 'pauses'}`);
  return lines.map(line => `${line.trimEnd()}\n`).join('');
}
