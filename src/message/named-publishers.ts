import { digestOf } from '../lib/digest.ts';
import type { ProducerSequence } from './message-block.ts';

/**
 * The producer sequences of publishers with a name, in the stream protocol. The first number of such a publisher stands for its name. The
 * second one is "stream" in ASCII, plus the flags below.
 */
const NAMED = 0x73_74_72_65_61_6d;
/** The message is not the last one with its publishing id. */
const MORE_FOLLOW = 1;
/** The id needs both numbers of the sequence: `settledTo` has its lower half, and `number` its upper half plus 2^32, to be the larger one. */
const WIDE = 2;
const HALF = 2 ** 32;

/** The highest id that fits `number` alone, which has 48 bits and begins with 1. */
export const NARROW_ID_MAX = 2n ** 48n - 2n;

export function publisherOf(name: string): number {
  const [high, low] = digestOf(name);
  return high * 0x1_0000 + (low >>> 16);
}

export function namedSequence(publisher: number, id: bigint, isLast: boolean): ProducerSequence {
  const low = isLast ? NAMED : NAMED + MORE_FOLLOW;
  if (id <= NARROW_ID_MAX) return { publisher: [publisher, low], number: Number(id) + 1, settledTo: 0 };
  return {
    publisher: [publisher, low + WIDE],
    number: Number(id >> 32n) + HALF,
    settledTo: Number(BigInt.asUintN(32, id)),
  };
}

export const publishingIdOf = (sequence: ProducerSequence): bigint =>
  isWide(sequence) ? (BigInt(sequence.number % HALF) << 32n) | BigInt(sequence.settledTo) : BigInt(sequence.number - 1);

/** `low` is the second number of a publisher. */
export const isNamed = (low: number): boolean => low >= NAMED && low <= NAMED + MORE_FOLLOW + WIDE;
export const isLastOfId = ({ publisher }: ProducerSequence): boolean => ((publisher[1] - NAMED) & MORE_FOLLOW) === 0;
export const isWide = ({ publisher }: ProducerSequence): boolean => ((publisher[1] - NAMED) & WIDE) !== 0;
