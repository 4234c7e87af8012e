import { type Argument, hasEffect } from '../../../src/broker/arguments/argument.ts';
import { whyOnePartition } from '../../../src/broker/arguments/partition-arguments.ts';
import { checkQueueArguments } from '../../../src/broker/arguments/queue-argument-checks.ts';
import { QUEUE_ARGUMENTS } from '../../../src/broker/arguments/queue-arguments.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { FieldTable, FieldValue } from '../../../src/message/field-table.ts';

/** The arguments that change the behaviour of queues, with a value for each. A new argument is drawn without a change here. */
export const DRAWN = QUEUE_ARGUMENTS.filter(({ name, queues }) => hasEffect(queues) && name !== 'x-queue-type');

const HOUR_MS = 3_600_000;
const NUMBERS: Readonly<Record<string, number>> = { ms: HOUR_MS, bytes: 1_000_000 };

/** Where a value of the usual kind would have another meaning. */
const OTHERS: Readonly<Record<string, string>> = { 'x-dead-letter-exchange': '' };

/** Texts that are no choice and have no example are mostly names of headers. The messages have a header with the name of the argument. */
function drawnValue(
  { name, unit, value: { form, choices, example } }: Argument,
  random: Random,
): string | number | boolean {
  if (choices !== undefined) return choices[random.integer(0, choices.length - 1)]!;
  if (form === 'boolean') return true;
  return form === 'number' ? (NUMBERS[unit ?? ''] ?? 3) : (OTHERS[name] ?? example ?? name);
}

export type Drawn = Readonly<Record<string, string | number | boolean>>;

const fieldOf = (value: string | number | boolean): FieldValue => {
  if (typeof value === 'string') return { type: 'string', value };
  return typeof value === 'number' ? { type: 'int64', value: BigInt(value) } : { type: 'boolean', value };
};
const tableOf = (drawn: Drawn): FieldTable =>
  new Map(Object.entries(drawn).map(([name, value]) => [name, fieldOf(value)]));
const isValid = (drawn: Drawn): boolean =>
  checkQueueArguments({ kind: 'queue', vhost: '/', name: 'q' }, tableOf(drawn)) === undefined &&
  whyOnePartition(tableOf(drawn)) === undefined;

/**
 * This argument together with another one, and with `more`. If they need a third one, such as the header of the groups, it is added.
 * Undefined: a queue cannot have these arguments together.
 */
export function drawnWith(argument: Argument, random: Random, more: Drawn = {}): Drawn | undefined {
  const asked = { ...more, [argument.name]: drawnValue(argument, random) };
  const first = random.integer(0, DRAWN.length - 1);
  const partners = DRAWN.map((_, i) => DRAWN[(first + i) % DRAWN.length]!);
  for (const partner of partners) {
    if (partner.name in asked) continue;
    const pair = { ...asked, [partner.name]: drawnValue(partner, random) };
    const whole = [pair, ...partners.map(third => ({ [third.name]: drawnValue(third, random), ...pair }))].find(
      isValid,
    );
    if (whole !== undefined) return whole;
  }
  return undefined;
}

/** The headers of the message with this number: its group and its id, and for some of them a time, or a release of their workers. */
export function headersOf(i: number, laterMs: number): Record<string, string | number> {
  const named = DRAWN.map(({ name }) => [name, `${i % 2}`] as const);
  return {
    ...Object.fromEntries(named),
    'x-deduplication-header': `id ${i}`,
    'x-delivery-time-header': i === 1 ? laterMs : 0,
    ...(i === 2 && { 'x-opt-delivery-time': laterMs }),
    ...(i === 3 && { 'x-needs-release': '1.42' }),
  };
}
