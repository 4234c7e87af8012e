import type { Samples } from './samples.ts';

const HOUR_MS = 60 * 60 * 1_000;
/** With fewer samples, a short burst would look like a trend. */
const SAMPLES_MIN = 30;
/** The minimum share of the changes that a straight line explains. Below it, the number goes up and down. */
const EXPLAINED_MIN = 0.5;

/** Returns the change of a number per hour, by the method of least squares: 0 if it has no direction, undefined if it is not known yet. */
export function trendOf({ timesMs, numbers }: Samples, name: string): number | undefined {
  const values = numbers[name] ?? [];
  if (values.length < SAMPLES_MIN) return undefined;
  const mean = (all: readonly number[]): number => all.reduce((sum, one) => sum + one, 0) / all.length;
  const [middleMs, middle] = [mean(timesMs), mean(values)];
  let [together, ofTimes, ofValues] = [0, 0, 0];
  for (const [i, value] of values.entries()) {
    const [hours, off] = [(timesMs[i]! - middleMs) / HOUR_MS, value - middle];
    together += hours * off;
    ofTimes += hours * hours;
    ofValues += off * off;
  }
  if (ofValues === 0 || (together * together) / (ofTimes * ofValues) < EXPLAINED_MIN) return 0;
  return Math.round(together / ofTimes);
}

/** Returns the time until nothing of `left` remains. Undefined if it does not shrink. */
export const msUntilExhausted = (left: number, perHour: number | undefined): number | undefined =>
  perHour === undefined || perHour >= 0 ? undefined : Math.round((Math.max(0, left) / -perHour) * HOUR_MS);
