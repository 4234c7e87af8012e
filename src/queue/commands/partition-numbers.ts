import type { ByteReader } from '../../lib/bytes.ts';
import { layout } from '../../lib/layout.ts';
import { storedGroup } from './group-number.ts';

/** Counters, which continue in the totals of the queue: see `QueueTotals`. */
export const COUNTED = [
  'delivered',
  'got',
  'returned',
  'settled',
  'moved',
  'purged',
  'expired',
  'maxlen',
  'rejected',
  'deliveryLimit',
  'deadLettered',
  'cycled',
  'dropped',
] as const;
const SUMS = [
  'ready',
  'behind',
  'groups',
  'unacked',
  'resting',
  'bytes',
  'unackedBytes',
  'restingBytes',
  'deadLetters',
  'consumersOnTrial',
  'published',
  ...COUNTED,
] as const;
/** Times, of which the earliest counts. 0: there is none. */
const TIMES = ['waitingSinceMs', 'restsUntilMs', 'rateHoldsUntilMs', 'circuitOpenSinceMs'] as const;
/** `entry`: the last entry of that shard's log that is included. `end`: a position after all messages there, and before those here. */
const NAMES = ['entry', 'end', ...SUMS, ...TIMES] as const;

type Numbers = Readonly<Record<(typeof NAMES)[number], number>>;

/**
 * The numbers of the partition that a queue has left in another shard (R33). The leader of that shard tells them to the new one, so that it
 * knows the numbers of the whole queue, also when the partition has ended.
 */
export interface PartitionNumbers extends Numbers {
  /** The groups that have messages there, which hold back those in the new shard. Undefined: more than `HELD_GROUPS_MAX`. */
  readonly heldGroups: readonly number[] | undefined;
  /** The leases there, which count as consumers. Missing if there are none, and before version 76. */
  readonly leases?: number;
  /** The number of delayed messages in the old shard that wait for a retry. Missing if it is 0, and before `VERSIONS.v1_1_0`. */
  readonly retrying?: number;
  /** The number of delayed messages in the old shard that are on hold. Missing if it is 0. */
  readonly onHold?: number;
}

type Some = { readonly [Name in keyof Numbers]?: number | undefined };

export const partitionNumbers = (
  numbers: Some & { readonly [Name in 'leases' | 'retrying' | 'onHold']?: number | undefined },
  heldGroups: PartitionNumbers['heldGroups'],
): PartitionNumbers => ({
  ...(Object.fromEntries(NAMES.map(name => [name, toInteger(numbers[name] ?? 0)])) as Numbers),
  heldGroups,
  ...(numbers.leases && { leases: numbers.leases }),
  ...(numbers.retrying && { retrying: numbers.retrying }),
  ...(numbers.onHold && { onHold: numbers.onHold }),
});

const toInteger = (value: number): number => (Number.isFinite(value) ? Math.round(value) : 0);

const TOO_MANY = 0xffff_ffff;
/** In place of the number of held groups: the number of leases follows, and then the groups. */
const LEASES_FOLLOW = 0xffff_fffe;
/**
 * A marker in the encoding of `PartitionNumbers`: the field `retrying` follows. If `LEASES_FOLLOW` is present, it comes after that field.
 */
const RETRYING_FOLLOWS = 0xffff_fffd;
/** Like `RETRYING_FOLLOWS` for the field `onHold`, which comes before both. */
const ON_HOLD_FOLLOWS = 0xffff_fffc;

export const storedHeldGroups = layout<PartitionNumbers['heldGroups']>(
  (out, messageGroups) => {
    out.u32(messageGroups?.length ?? TOO_MANY);
    for (const messageGroup of messageGroups ?? []) storedGroup.write(out, messageGroup);
  },
  from => readGroups(from, from.u32()),
);

const readGroups = (from: ByteReader, count: number): PartitionNumbers['heldGroups'] =>
  count === TOO_MANY ? undefined : Array.from({ length: count }, () => storedGroup.read(from));

export const storedPartitionNumbers = layout<PartitionNumbers>(
  (out, numbers) => {
    for (const name of NAMES) out.u48(numbers[name]);
    if (numbers.onHold !== undefined) {
      out.u32(ON_HOLD_FOLLOWS);
      out.u48(numbers.onHold);
    }
    if (numbers.retrying !== undefined) {
      out.u32(RETRYING_FOLLOWS);
      out.u48(numbers.retrying);
    }
    if (numbers.leases !== undefined) for (const word of [LEASES_FOLLOW, numbers.leases]) out.u32(word);
    storedHeldGroups.write(out, numbers.heldGroups);
  },
  from => {
    const numbers = Object.fromEntries(NAMES.map(name => [name, from.u48()]));
    let count = from.u32();
    if (count === ON_HOLD_FOLLOWS) [numbers.onHold, count] = [from.u48(), from.u32()];
    if (count === RETRYING_FOLLOWS) [numbers.retrying, count] = [from.u48(), from.u32()];
    if (count !== LEASES_FOLLOW) return partitionNumbers(numbers, readGroups(from, count));
    return partitionNumbers({ ...numbers, leases: from.u32() }, storedHeldGroups.read(from));
  },
);

/** Adds the numbers of the other partition to `numbers`, which may have only some of them. */
export function withPartition<Numbers extends Some>(
  numbers: Numbers,
  partition: PartitionNumbers | undefined,
): Numbers {
  if (partition === undefined) return numbers;
  const whole: Record<string, unknown> = { ...numbers };
  for (const name of SUMS) {
    // Queues without message groups do not count them.
    if (numbers[name] !== undefined || (name in numbers && partition[name] > 0)) {
      whole[name] = (numbers[name] ?? 0) + partition[name];
    }
  }
  for (const name of TIMES) {
    if (name in numbers && partition[name] > 0)
      whole[name] = Math.min(numbers[name] ?? Number.POSITIVE_INFINITY, partition[name]);
  }
  if (typeof whole.consumers === 'number') whole.consumers += partition.leases ?? 0;
  if (typeof whole.retrying === 'number') whole.retrying += partition.retrying ?? 0;
  if (typeof whole.onHold === 'number') whole.onHold += partition.onHold ?? 0;
  return whole as Numbers;
}
