/** The numbers of messages for which it is uncertain whether they match a filter, by cause. */
export type Doubts = {
  /** The number of messages whose time is not known exactly enough to compare it with the filter's time range. */
  readonly time: number;
  /** The number of messages whose failure reason differs from the filter's `failure` only in numbers, ids or an appended cause. */
  readonly reason: number;
  /**
   * The number of messages that match a filter by time, but are still delayed. A deletion skips them unless the filter also selects the
   * state `delayed`, `scheduled` or `retrying`.
   */
  readonly delayed?: number;
};

export const NO_DOUBTS: Required<Doubts> = { time: 0, reason: 0, delayed: 0 };

export const addedDoubts = (a: Doubts = NO_DOUBTS, b: Doubts = NO_DOUBTS): Required<Doubts> => ({
  time: a.time + b.time,
  reason: a.reason + b.reason,
  delayed: (a.delayed ?? 0) + (b.delayed ?? 0),
});

export const doubtCount = ({ time, reason, delayed = 0 }: Doubts): number => time + reason + delayed;

/** One sentence for each kind of doubt. A deletion leaves such messages, and all other operations include them. */
export function doubtTexts({ time, reason, delayed = 0 }: Doubts, fate: 'left' | 'included'): string[] {
  const about = (count: number, why: string): string[] =>
    count === 0
      ? []
      : [
          `${count} ${count === 1 ? 'message is' : 'messages are'} ${fate === 'left' ? 'not deleted, because' : 'included, although'} ${why}`,
        ];
  const its = (count: number): string => (count === 1 ? 'its' : 'their');
  const remedy = fate === 'left' ? 'only # stands for any number' : 'an exact match leaves such messages out';
  return [
    ...about(time, `${its(time)} time is not known exactly, and may be outside the given range`),
    ...about(reason, `${its(reason)} reason has other numbers than the filter, or ends with a cause; ${remedy}`),
    ...about(delayed, `${its(delayed)} delay is not over; to name such jobs, add --state delayed`),
  ];
}
