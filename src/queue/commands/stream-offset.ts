import { type Layout, layout } from '../../lib/layout.ts';

/** Where a consumer begins in a stream. If the stream does not have this place, the consumer begins at the nearest one. */
export type StreamOffset =
  /** `first`: the oldest message. `last`: the newest message. `next`: the next message that arrives. */
  | { readonly from: 'first' | 'last' | 'next' }
  /** The message with this offset, a safe integer. Offsets begin at 0. */
  | { readonly from: 'offset'; readonly offset: number }
  /** The first message that arrived at this time or later. Commands have a time of day, which `DayTimes` converts. */
  | { readonly from: 'time'; readonly timeMs: number }
  /** The first message that is no older than this. */
  | { readonly from: 'age'; readonly ageMs: number };

/** The shard time from which on a consumer wants messages. Undefined: it does not begin by time. */
export function startTimeOf(offset: StreamOffset | undefined, nowMs: number): number | undefined {
  if (offset?.from === 'age') return nowMs - offset.ageMs;
  return offset?.from === 'time' ? offset.timeMs : undefined;
}

/** Codes in logs. The code of a removed value is never reused. */
const CODES = ['first', 'last', 'next', 'offset', 'time', 'age'] as const;

/** An unknown code results in an offset that is not sound. */
export const streamOffset: Layout<StreamOffset> = layout(
  (out, offset) => {
    out.u8(CODES.indexOf(offset.from));
    out.f64(numberOf(offset));
  },
  reader => {
    const [from, value] = [CODES[reader.u8()], reader.f64()];
    if (from === undefined) return { from: 'offset', offset: Number.NaN };
    if (from === 'offset') return { from, offset: value };
    if (from === 'time') return { from, timeMs: value };
    return from === 'age' ? { from, ageMs: value } : { from };
  },
  offset => Number.isSafeInteger(numberOf(offset)),
);

function numberOf(offset: StreamOffset): number {
  if (offset.from === 'offset') return offset.offset;
  if (offset.from === 'time') return offset.timeMs;
  return offset.from === 'age' ? offset.ageMs : 0;
}
