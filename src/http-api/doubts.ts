/** The numbers of messages that a filter names only perhaps. */
export type Doubts = {
  /** Their time is not known exactly enough to compare it with a bound. */
  readonly time: number;
  /** Their reason has other numbers or ids than `failure`, or ends with a cause. */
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
