import { useRef, useState } from 'preact/hooks';
import { addedDoubts, type Doubts } from '../../../../src/http-api/doubts.ts';
import type { Message } from '../../../../src/http-api/messages.ts';
import { ApiError } from '../../lib/api.ts';
import type { Found, Place } from './found.ts';

/** The fields that all pages of messages have in common. */
type Browsed<Row> = {
  readonly messages: readonly Row[];
  readonly next?: Place;
  readonly looked?: number;
  readonly silent_queues?: number;
  readonly doubts?: Doubts;
};

const PAGE_MESSAGES = 50;
const NOTHING: Found<never> = {
  messages: undefined,
  next: undefined,
  looked: 0,
  silent: 0,
  isAll: false,
  isLooking: false,
  error: undefined,
};

/** Requests one page of at most `count` messages from a position on. */
type AskPage<Search, Row extends Message> = (
  search: Search | undefined,
  after: Place | undefined,
  wanted: number,
  signal: AbortSignal,
) => Promise<Browsed<Row>>;

/** Messages that arrive in pages. A search continues until a page is full, and shows its progress. */
export function useFoundMessages<Search, Row extends Message = Message>(pageOf: AskPage<Search, Row>) {
  const [found, setFound] = useState<Found<Row>>(NOTHING);
  /** Cancels the current request. */
  const asking = useRef<AbortController | undefined>(undefined);

  /**
   * Loads the messages that match `sought`, starting at the position `from`, or at the beginning if `from` is undefined. With `keepsRows`,
   * the old rows stay on screen until the first response arrives.
   */
  const load = async (sought: Search | undefined, from?: Place, keepsRows = sought === undefined): Promise<void> => {
    asking.current?.abort();
    const controller = new AbortController();
    asking.current = controller;
    const { signal } = controller;
    const emptied = (before: Found<Row>): Found<Row> => ({
      ...NOTHING,
      messages: keepsRows ? before.messages : [],
    });
    setFound(before => ({ ...(from === undefined ? emptied(before) : before), isLooking: true, error: undefined }));
    try {
      let [place, count, isFirst] = [from, 0, from === undefined];
      do {
        const page = await pageOf(sought, place, PAGE_MESSAGES - count, signal);
        const earlier = isFirst ? NOTHING : undefined;
        isFirst = false;
        place = page.next;
        count += page.messages.length;
        setFound(before => ({
          ...before,
          messages: [...((earlier ?? before).messages ?? []), ...page.messages],
          looked: (earlier ?? before).looked + (page.looked ?? page.messages.length),
          silent: (earlier ?? before).silent + (page.silent_queues ?? 0),
          doubts: addedDoubts((earlier ?? before).doubts, page.doubts),
          next: page.next,
          isAll: page.next === undefined,
        }));
      } while (sought !== undefined && place !== undefined && count < PAGE_MESSAGES);
    } catch (thrown) {
      if (signal.aborted) return;
      const error = thrown instanceof ApiError ? thrown : new ApiError(0, String(thrown));
      setFound(before => ({ ...before, error }));
    }
    setFound(before => ({ ...before, isLooking: false }));
  };
  const stop = (): void => {
    asking.current?.abort();
    setFound(before => ({ ...before, isLooking: false }));
  };
  /** Removes messages that have left the queue. */
  const drop = (gone: readonly Place[]): void =>
    setFound(before => ({
      ...before,
      messages: before.messages?.filter(({ position }) => !gone.includes(position)),
      looked: before.looked - gone.length,
    }));
  return { found, load, stop, drop };
}
