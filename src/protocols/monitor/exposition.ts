import { BUCKETS_MS, type Histogram } from '../../lib/waits.ts';

/** Labels of a metric in the text format of Prometheus (0.0.4). */
export type Labels = Readonly<Record<string, string>>;

export const CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

const ESCAPES: Readonly<Record<string, string>> = { '\\': '\\\\', '"': '\\"', '\n': '\\n' };

function labelsText(labels: Labels): string {
  const pairs = Object.entries(labels);
  if (pairs.length === 0) return '';
  return `{${pairs.map(([name, value]) => `${name}="${value.replace(/[\\"\n]/g, found => ESCAPES[found]!)}"`).join(',')}}`;
}

/** One metric with a value for each set of labels. Names that end in `_total` are counters. */
export class Family {
  readonly #name: string;
  #text: string;

  constructor(name: string, help: string) {
    this.#name = name;
    const type = name.endsWith('_total') ? 'counter' : 'gauge';
    this.#text = `# TYPE ${name} ${type}\n# HELP ${name} ${help}\n`;
  }

  add(value: number, labels: Labels = {}): this {
    this.#text += `${this.#name}${labelsText(labels)} ${value}\n`;
    return this;
  }

  /** The text since the previous call. */
  take(): string {
    const text = this.#text;
    this.#text = '';
    return text;
  }
}

/** One metric with a histogram in seconds for each set of labels. */
export function histogramText(name: string, help: string, all: readonly (readonly [Histogram, Labels])[]): string {
  let text = `# TYPE ${name} histogram\n# HELP ${name} ${help}\n`;
  for (const [{ counts, sumMs }, labels] of all) {
    let total = 0;
    for (const [bucket, count] of counts.entries()) {
      total += count;
      const le = bucket < BUCKETS_MS.length ? String(BUCKETS_MS[bucket]! / 1_000) : '+Inf';
      text += `${name}_bucket${labelsText({ ...labels, le })} ${total}\n`;
    }
    text += `${name}_sum${labelsText(labels)} ${sumMs / 1_000}\n${name}_count${labelsText(labels)} ${total}\n`;
  }
  return text;
}
