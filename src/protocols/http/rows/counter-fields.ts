import type { Counters } from '../../../admin/lists/counters.ts';
import type { Samples } from '../../../broker/operators/samples.ts';
import type { Sampled } from '../../../http-api/common.ts';
import type { JsonObject } from '../requests/json.ts';

/**
 * Returns a field for each counter and, as `NAME_details`, its rate and its samples, if any. Tools expect a number for each rate, so an
 * unknown rate is 0 with `measured: false`. Without `rates`, all are unknown.
 */
export function counterFields<Name extends string>(
  counters: Readonly<Record<Name, number>>,
  rates: Counters | undefined,
  samples?: Samples,
) {
  const detailsOf = (name: string, count: number) => {
    // The rate of a counter that is 0 is known to be 0.
    const rate = rates && (rates[name] ?? (count === 0 ? 0 : undefined));
    return { ...(rate === undefined ? { rate: 0, measured: false } : { rate }), ...sampled(samples, name) };
  };
  const fields: Record<string, unknown> = {};
  for (const [name, count] of Object.entries<number>(counters)) {
    fields[name] = count;
    fields[`${name}_details`] = detailsOf(name, count);
  }
  return fields as Record<Name, number> & Record<`${Name}_details`, ReturnType<typeof detailsOf>>;
}

/** Adds samples to the `_details` of the row's fields. */
export function withSamples<Row extends JsonObject>(
  row: Row,
  samples: Samples,
): Row & Partial<Record<`${keyof Row & string}_details`, Sampled>> {
  const details = Object.keys(samples.numbers)
    .filter(name => row[name] !== undefined)
    .map(name => [`${name}_details`, { ...(row[`${name}_details`] as JsonObject), ...sampled(samples, name) }]);
  return { ...row, ...Object.fromEntries(details) };
}

function sampled(samples: Samples | undefined, name: string) {
  const numbers = samples?.numbers[name];
  if (samples === undefined || numbers === undefined || numbers.length === 0) return {};
  const { timesMs } = samples;
  const [rates, peaks] = [samples.rates?.[name], samples.peaks?.[name]];
  const seconds = (timesMs[0]! - timesMs.at(-1)!) / 1_000;
  return {
    avg: numbers.reduce((sum, number) => sum + number, 0) / numbers.length,
    avg_rate: seconds === 0 ? 0 : (numbers[0]! - numbers.at(-1)!) / seconds,
    samples: numbers.map((sample, i) => ({
      sample,
      timestamp: timesMs[i]!,
      ...(rates === undefined ? {} : { rate: twoDigits(rates[i]!) }),
      ...(peaks === undefined ? {} : { peak: twoDigits(peaks[i]!) }),
    })),
  };
}

const twoDigits = (number: number): number => Math.round(number * 100) / 100;

export function only<Name extends string>(counters: Counters, names: readonly Name[]) {
  return Object.fromEntries(names.map(name => [name, counters[name] ?? 0])) as Record<Name, number>;
}
