import type { Random } from '../../../src/lib/random.ts';
import { deadLetterOf } from '../../../src/message/death-headers.ts';
import { decodeProperties, encodeProperties } from '../../../src/message/properties.ts';
import { table, text } from '../broker/metadata.ts';

export type Operation = 'delete' | 'move' | 'redrive' | 'replay';

/** The texts of reasons, with `#` for their numbers. Each text after the first `: ` is a cause. */
const FORMS = [
  'Request failed with status code #',
  'order #: status # at #',
  'fetch failed',
  'fetch failed: refused by #',
];
const NUMBERS = ['402', '503', '4020', 'ORD-7', '10.0.0.7:443'];
const DEATHS = ['rejected', 'expired'] as const;
const CUSTOMERS = ['7', '17', '71'];
const WORDS = ['iban', 'IBAN', 'card'];
const KEYS = ['pay.card', 'pay.bank', 'mail.card'];

/** `undefined` in a filter stands for `#`. */
interface Reason {
  readonly form: string;
  readonly numbers: readonly (string | undefined)[];
}

/** A message with its true times and texts. */
export interface Known {
  readonly body: string;
  readonly customer: string;
  readonly sentMs: number;
  confirmedMs: number;
  /** When it was dead-lettered or stamped, if it says so itself. Otherwise its arrival counts. */
  readonly ownMs: number | undefined;
  /** Whether its `timestamp` is in milliseconds by mistake. */
  readonly isMisdated: boolean;
  readonly death: { readonly key: string; readonly reason: string; readonly said: Reason } | undefined;
}

export interface Filter {
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
  readonly isAge: boolean;
  readonly customer?: string | undefined;
  readonly text?: string | undefined;
  readonly isPart: boolean;
  readonly key?: string | undefined;
  readonly reason?: string | undefined;
  readonly failure?: string | undefined;
  readonly isExact: boolean;
}

/** Whether an operation must and may take a message, and whether its filter names it. Undefined: not even the list knows. */
interface Verdict {
  readonly must: boolean;
  readonly may: boolean;
  readonly isNamed: boolean | undefined;
}

const sure = (isNamed: boolean): Verdict => ({ must: isNamed, may: isNamed, isNamed });

function textOf({ form, numbers }: Reason): string {
  const left = [...numbers];
  return form.replaceAll('#', () => left.shift() ?? '#');
}

/** Draws messages and filters, and knows what each filter names. */
export class KnownMessages {
  readonly all: Known[] = [];
  readonly queued = new Set<Known>();
  readonly #random: Random;
  readonly #reasons = new Map<string, Reason>();
  #nowMs = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  draw(nowMs: number) {
    const kind = this.#oneOf(['plain', 'plain', 'stamped', 'misdated', 'dead', 'dead', 'dead', 'dead again'] as const);
    const ownMs = kind === 'stamped' || kind === 'dead' ? nowMs - this.#random.integer(0, 3_000) : undefined;
    const customer = this.#oneOf(CUSTOMERS);
    const stamp = kind === 'stamped' ? Math.floor(ownMs! / 1_000) : kind === 'misdated' ? Math.floor(nowMs) : undefined;
    let properties = encodeProperties({
      headers: table({ customer: text(customer) }),
      ...(stamp && { timestamp: BigInt(stamp) }),
    });
    const death = { key: this.#oneOf(KEYS), reason: this.#oneOf(DEATHS), said: this.#reason(NUMBERS) };
    const deathsMs = kind === 'dead' ? [ownMs!] : kind === 'dead again' ? [nowMs - 3_600_000, nowMs] : [];
    for (const timeMs of deathsMs) {
      const failure = { worker: 'worker', reason: textOf(death.said) };
      const way = { exchange: '', routingKey: death.key, deadLetterExchange: '', deadLetterRoutingKey: 'source' };
      ({ properties } = deadLetterOf(properties, { queue: 'jobs', reason: death.reason, timeMs, failure, ...way }));
    }
    const known: Known = {
      body: `${this.all.length} ${this.#oneOf(WORDS)}`,
      customer,
      sentMs: nowMs,
      confirmedMs: nowMs,
      ownMs,
      isMisdated: kind === 'misdated',
      death: deathsMs.length > 0 ? death : undefined,
    };
    this.all.push(known);
    this.queued.add(known);
    return { known, properties, headers: decodeProperties(properties)!.headers };
  }

  /** Most filters are narrow, so that the queue lasts. */
  filter(operation: Operation, nowMs: number): Filter {
    this.#nowMs = nowMs;
    const isReplay = operation === 'replay';
    const from = isReplay || this.queued.size === 0 ? this.all : [...this.queued];
    const near = (i: number): number => {
      const { sentMs } = from[Math.max(0, Math.min(from.length - 1, i))]!;
      return Math.min(
        Math.floor(nowMs) - 1,
        Math.round(sentMs + this.#oneOf([-1, 1]) * 10 ** (6 * this.#random.next() ** 2)),
      );
    };
    const at = this.#random.integer(0, from.length);
    const reason = this.#reason([...NUMBERS, undefined, undefined]);
    this.#reasons.set(textOf(reason), reason);
    const failure = isReplay ? undefined : this.#maybe(3, [textOf(reason)]);
    const customer = this.#maybe(4, CUSTOMERS);
    const word = this.#maybe(4, WORDS);
    const isPart = (customer ?? word) !== undefined && this.#random.integer(0, 1) === 0;
    const times = this.#oneOf([
      ...(failure === undefined ? [] : [{}, {}]),
      { untilMs: near(at % 20) },
      { sinceMs: near(from.length - (at % 20)) },
      { sinceMs: near(at), untilMs: near(at + this.#random.integer(0, 20)) },
    ]);
    return {
      ...times,
      isAge: !isReplay && Number.isInteger(nowMs) && this.#random.integer(0, 3) === 0,
      customer,
      text: word,
      isPart,
      key: this.#maybe(8, ['pay.*', '*.card']),
      reason: isReplay ? undefined : this.#maybe(8, DEATHS),
      failure,
      // The web UI has one tick for both kinds of exact match.
      isExact:
        failure !== undefined && !isPart && ((customer ?? word) !== undefined || this.#random.integer(0, 1) === 0),
    };
  }

  verdict(known: Known, operation: Operation, filter: Filter): Verdict {
    const { customer, text: word, isPart, key, reason } = filter;
    const parts = [
      sure(customer === undefined || (isPart ? known.customer.includes(customer) : known.customer === customer)),
      sure(
        word === undefined ||
          (isPart ? known.body.toLowerCase().includes(word.toLowerCase()) : known.body.includes(word)),
      ),
      sure(key === undefined || known.death?.key.includes(key.replace('*', '')) === true),
      sure(reason === undefined || known.death?.reason === reason),
      this.#byFailure(known, operation, filter),
      this.#byTime(known, operation, filter),
    ];
    const named = parts.map(({ isNamed }) => isNamed);
    return {
      must: parts.every(({ must }) => must),
      may: parts.every(({ may }) => may),
      isNamed: named.includes(false) ? false : named.includes(undefined) ? undefined : true,
    };
  }

  #byFailure({ death }: Known, operation: Operation, { failure, isExact }: Filter): Verdict {
    if (failure === undefined || death === undefined) return sure(failure === undefined);
    const { form, numbers } = this.#reasons.get(failure)!;
    const { said } = death;
    const isNamed = said.form === form && numbers.every((number, i) => (number ?? said.numbers[i]) === said.numbers[i]);
    if (isExact || operation === 'delete') return sure(isNamed);
    return { ...sure(said.form === form || said.form.startsWith(`${form}: `)), isNamed };
  }

  /** The margins are those of the manual. */
  #byTime(known: Known, operation: Operation, { sinceMs = 0, untilMs = Number.POSITIVE_INFINITY }: Filter): Verdict {
    const ownMs = operation === 'replay' ? undefined : known.ownMs;
    const [fromMs, toMs] = [ownMs ?? known.sentMs, ownMs ?? known.confirmedMs];
    const ofArrival = operation === 'replay' ? 100 : 5_100 + 0.12 * (this.#nowMs - fromMs);
    const marginMs = ownMs === undefined ? ofArrival : 1_000;
    const laterMs = known.isMisdated && operation !== 'replay' ? Number.MAX_SAFE_INTEGER : marginMs;
    const isInside = (before: number, after: number) => fromMs - before >= sinceMs && toMs + after < untilMs;
    const isNear = (before: number, after: number) => toMs + after >= sinceMs && fromMs - before < untilMs;
    const isNamed = isInside(0, 0) ? true : isNear(0, 0) ? undefined : false;
    return operation === 'delete'
      ? { must: isInside(marginMs, laterMs), may: isNamed !== false, isNamed }
      : { must: isNamed === true, may: isNear(marginMs, laterMs), isNamed };
  }

  #reason(numbers: readonly (string | undefined)[]): Reason {
    const form = this.#oneOf(FORMS);
    return { form, numbers: form.match(/#/g)?.map(() => this.#oneOf(numbers)) ?? [] };
  }

  #maybe<Value>(oneIn: number, values: readonly Value[]): Value | undefined {
    return this.#random.integer(1, oneIn) === 1 ? this.#oneOf(values) : undefined;
  }

  #oneOf<Value>(values: readonly Value[]): Value {
    return values[this.#random.integer(0, values.length - 1)]!;
  }
}
