import { layout } from '../../lib/layout.ts';

/**
 * A message group is a hash of its name, and never 0. The number has 53 bits. Before version 72, it had only the lower 32 of these, and such a
 * narrow number stands for all groups that have these bits.
 */

const NARROW = 2 ** 32;

/** The number of a group from two words of a hash. */
export const groupNumber = (low: number, high: number): number => (low || 1) + (high >>> 11 || 1) * NARROW;

/** The number that the group had before version 72. It also selects the partition. */
export const narrowGroup = (messageGroup: number): number => messageGroup >>> 0;

export const isGroupNumber = (number: number): boolean =>
  Number.isSafeInteger(number) && number > 0 && narrowGroup(number) > 0;

/** Whether the set has this group, or its narrow number. */
export const hasGroup = (groups: ReadonlySet<number> | undefined, messageGroup: number): boolean =>
  groups !== undefined && groups.size > 0 && (groups.has(messageGroup) || groups.has(narrowGroup(messageGroup)));

/** Four bytes for a narrow number. A wide one follows four bytes of zeros. */
export const storedGroup = layout<number>(
  (out, messageGroup) => {
    const isNarrow = messageGroup < NARROW;
    out.u32(isNarrow ? messageGroup : 0);
    if (!isNarrow) out.f64(messageGroup);
  },
  from => from.u32() || from.f64(),
);
