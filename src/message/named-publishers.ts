import { digestOf } from '../lib/digest.ts';
import type { ProducerSequence } from './message-block.ts';

/**
 * The producer sequences of publishers with a name, in the stream protocol. The first number of such a publisher stands for its name. The
 * second one is "stream" in ASCII, plus 1 for a message that is not the last one with its publishing id.
 */
const NAMED = 0x73_74_72_65_61_6d;
const MORE_FOLLOW = NAMED + 1;

/** Producer sequences have 48 bits, and begin with 1. */
export const PUBLISHING_ID_MAX = 2n ** 48n - 2n;

export function publisherOf(name: string): number {
  const [high, low] = digestOf(name);
  return high * 0x1_0000 + (low >>> 16);
}

export const namedSequence = (publisher: number, publishingId: number, isLast: boolean): ProducerSequence => ({
  publisher: [publisher, isLast ? NAMED : MORE_FOLLOW],
  number: publishingId + 1,
  settledTo: 0,
});

/** `low` is the second number of a publisher. */
export const isNamed = (low: number): boolean => low === NAMED || low === MORE_FOLLOW;
export const isLastOfId = ({ publisher }: ProducerSequence): boolean => publisher[1] === NAMED;
