import type { Doubts } from '../../../../src/http-api/doubts.ts';
import type { Message } from '../../../../src/http-api/messages.ts';
import { type Amount, UNKNOWN } from '../../lib/counts.ts';
import { count } from '../../lib/format.ts';

/** The position at which a list of messages continues. In a history, it is a number. */
export type Place = string | number;

/** The results so far. */
export interface Found<Row extends Message = Message> {
  /** Undefined before the first answer. */
  readonly messages: readonly Row[] | undefined;
  readonly next: Place | undefined;
  /** The number of searched messages. */
  readonly looked: number;
  /** The number of queues that a search in several queues has left out, because their leader does not answer. */
  readonly silent: number;
  /** Whether the search has reached its end. */
  readonly isAll: boolean;
  readonly isLooking: boolean;
  /** The messages that the search names only perhaps. */
  readonly doubts?: Doubts;
  readonly error: (Error & { readonly status: number }) | undefined;
}

/** Says how many messages were found, and how many of `total` were searched. */
export function statusOf(
  { messages, looked, isAll, isLooking }: Omit<Found, 'next' | 'silent' | 'error'>,
  total: Amount,
  isSearch: boolean,
): string {
  const found = messages?.length ?? 0;
  if (isAll) return `${count(found)} found among ${count(looked)}.`;
  if (total === UNKNOWN) return `${count(found)} found so far, ${count(looked)} searched${isLooking ? '…' : '.'}`;
  // New messages may have arrived since the count.
  const all = Math.max(total, looked);
  if (isLooking) return `${count(found)} found so far, ${count(looked)} of ${count(all)} searched…`;
  if (!isSearch) return `The first ${count(found)} of ${count(all)}.`;
  return `${found === 0 ? 'None' : `The first ${count(found)}`}; ${count(all - looked)} not searched yet.`;
}
