/** A set of numbers, as the first and last numbers of its ranges in turn, ascending, with gaps between the ranges. */
export type NumberRanges = number[];

/** The number of bounds before `number`. Odd: the number is in a range. */
function boundsBefore(ranges: Readonly<NumberRanges>, number: number): number {
  let low = 0;
  let high = ranges.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    // Both bounds of a range belong to it.
    if (middle % 2 === 0 ? ranges[middle]! <= number : ranges[middle]! < number) low = middle + 1;
    else high = middle;
  }
  return low;
}

export const hasNumber = (ranges: Readonly<NumberRanges>, number: number): boolean =>
  boundsBefore(ranges, number) % 2 === 1;

/** The number must not be in the set. */
export function addNumber(ranges: NumberRanges, number: number): void {
  const at = boundsBefore(ranges, number);
  const joinsBefore = at > 0 && ranges[at - 1] === number - 1;
  const joinsAfter = ranges[at] === number + 1;
  if (joinsBefore && joinsAfter) ranges.splice(at - 1, 2);
  else if (joinsBefore) ranges[at - 1] = number;
  else if (joinsAfter) ranges[at] = number;
  else ranges.splice(at, 0, number, number);
}

/** Adds the numbers of another set. */
export function addRanges(ranges: NumberRanges, more: Readonly<NumberRanges>): void {
  const pairs: [first: number, last: number][] = [];
  for (const set of [ranges, more]) for (let i = 0; i < set.length; i += 2) pairs.push([set[i]!, set[i + 1]!]);
  ranges.length = 0;
  for (const [first, last] of pairs.sort((a, b) => a[0] - b[0])) {
    const end = ranges.at(-1);
    if (end !== undefined && first <= end + 1) ranges[ranges.length - 1] = Math.max(end, last);
    else ranges.push(first, last);
  }
}

/** Adds all numbers from 1 to this one. */
export function addThrough(ranges: NumberRanges, number: number): void {
  const at = boundsBefore(ranges, number);
  if (at % 2 === 1) ranges.splice(0, at, 1);
  else if (ranges[at] === number + 1) ranges.splice(0, at + 1, 1);
  else ranges.splice(0, at, 1, number);
}
