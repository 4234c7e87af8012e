/** The numbers of messages for which it is uncertain whether they match a filter, by cause. */
export type Doubts = {
  /** The number of messages whose time is not known exactly enough to compare it with the filter's time range. */
  readonly time: number;
  /** The number of messages whose failure reason differs from the filter's `failure` only in numbers, ids or an appended cause. */
  readonly reason: number;
};

export const NO_DOUBTS: Doubts = { time: 0, reason: 0 };

export const addedDoubts = (a = NO_DOUBTS, b = NO_DOUBTS): Doubts => ({
  time: a.time + b.time,
  reason: a.reason + b.reason,
});

/** One sentence for each kind of doubt. A deletion leaves such messages, and all other operations include them. */
export function doubtTexts({ time, reason }: Doubts, fate: 'left' | 'included'): string[] {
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
  ];
}
