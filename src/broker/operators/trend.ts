import type { Samples } from './samples.ts';

const HOUR_MS = 60 * 60 * 1_000;
/** With fewer samples, a short burst would look like a trend. */
const SAMPLES_MIN = 30;
/** The minimum share of the changes that a straight line explains. Below it, the number goes up and down. */
const EXPLAINED_MIN = 0.5;

/**
 * Returns the change of a number per hour: 0 if it has no direction, undefined if it is not known yet.
 * The newer half of the samples limits the result, because growth can end: a new journal grows only until it has its working size.
 */
export function trendOf({ timesMs, numbers }: Samples, name: string): number | undefined {
  const values = numbers[name] ?? [];
  if (values.length < SAMPLES_MIN) return undefined;
  const half = Math.floor(values.length / 2);
  const whole = lineThrough(timesMs, values);
  const newer = lineThrough(timesMs.slice(0, half), values.slice(0, half));
  if (whole.explained < EXPLAINED_MIN || whole.perHour * newer.perHour <= 0) return 0;
  return Math.abs(newer.perHour) < Math.abs(whole.perHour) ? newer.perHour : whole.perHour;
}

/** Fits a straight line by the method of least squares. */
function lineThrough(timesMs: readonly number[], values: readonly number[]): { perHour: number; explained: number } {
  const mean = (all: readonly number[]): number => all.reduce((sum, one) => sum + one, 0) / all.length;
  const [middleMs, middle] = [mean(timesMs), mean(values)];
  let [together, ofTimes, ofValues] = [0, 0, 0];
  for (const [i, value] of values.entries()) {
    const [hours, off] = [(timesMs[i]! - middleMs) / HOUR_MS, value - middle];
    together += hours * off;
    ofTimes += hours * hours;
    ofValues += off * off;
  }
  const explained = ofValues === 0 ? 0 : (together * together) / (ofTimes * ofValues);
  return { perHour: Math.round(together / ofTimes), explained };
}

/** Returns the time until nothing of `left` remains. Undefined if it does not shrink. */
export const msUntilExhausted = (left: number, perHour: number | undefined): number | undefined =>
  perHour === undefined || perHour >= 0 ? undefined : Math.round((Math.max(0, left) / -perHour) * HOUR_MS);
