import { useEffect, useState } from 'preact/hooks';
import { addedDoubts, type Doubts, NO_DOUBTS } from '../../../../src/http-api/doubts.ts';
import type { Message } from '../../../../src/http-api/messages.ts';
import type { QueueRow } from '../../../../src/http-api/queues.ts';
import { api, at } from '../../lib/api.ts';
import type { Search } from '../../parts/searches.ts';
import type { Found } from './found.ts';
import { hadExpiration, hasExpired } from './message.ts';

type Queue = Pick<QueueRow, 'vhost' | 'name' | 'messages' | 'messages_ready'>;

/** The selected messages, or the matching ones. Without either, all messages. */
export interface Wanted {
  readonly chosen?: readonly Message[];
  readonly search?: Search | undefined;
  /** The results of the search at the time of the selection. */
  readonly found?: Found;
}

export interface Counted {
  readonly found: number;
  /** The number of messages that are not searched yet. */
  readonly left: number;
  readonly isAll: boolean;
  /** The messages that the search names only perhaps. */
  readonly doubts: Doubts;
  /** The positions of all messages, if they are known and fit into one request. */
  readonly positions: readonly Message['position'][] | undefined;
}

/** The maximum number of positions in one request. */
const POSITIONS_MAX = 1_000;
const PAGE_MESSAGES = 200;

/** A message that a client holds cannot be moved. */
export const isFree = ({ state }: Message): boolean => state !== 'unacked';
const placesOf = (messages: readonly Message[] = []): readonly Message['position'][] =>
  messages.filter(isFree).map(({ position }) => position);

/**
 * Counts the matching messages while the dialog is open; if `isCertain`, only those that a deletion takes. The search continues at its last
 * position, unless its results may include doubtful messages.
 */
export function useCounted(queue: Queue, { chosen, search, found: shown }: Wanted, isCertain = false): Counted {
  const found = (search?.since ?? search?.until ?? search?.failure) === undefined ? shown : undefined;
  const begun = placesOf(chosen ?? found?.messages);
  const [known, setKnown] = useState({
    places: begun,
    count: begun.length,
    doubts: NO_DOUBTS,
    looked: found?.looked ?? 0,
    isAll: search === undefined || found?.isAll === true,
  });
  useEffect(() => {
    if (known.isAll) return;
    const abort = new AbortController();
    const countAll = async (): Promise<void> => {
      let [after, { places, count, looked, doubts }] = [found?.next, known];
      do {
        const path = at('warren/queues/:vhost/:queue/find', queue.vhost, queue.name);
        // Counting without positions is much faster.
        const order = {
          ...search,
          certain: isCertain,
          after,
          count: places.length > POSITIONS_MAX ? 0 : PAGE_MESSAGES,
          truncate: 0,
        };
        const page = await api('POST', path, order, abort.signal);
        after = page.next;
        places = [...places, ...placesOf(page.messages)];
        count += page.free ?? 0;
        looked += page.looked ?? 0;
        doubts = addedDoubts(doubts, page.doubts);
        setKnown({ places, count, looked, doubts, isAll: after === undefined });
      } while (after !== undefined);
    };
    // The task reports the same error.
    countAll().catch(() => {});
    return () => abort.abort();
  }, []);
  if (chosen === undefined && search === undefined) {
    return { found: queue.messages_ready ?? 0, left: 0, isAll: true, doubts: NO_DOUBTS, positions: undefined };
  }
  const { places, count, looked, doubts, isAll } = known;
  return {
    doubts,
    found: count,
    left: Math.max(0, (queue.messages ?? 0) - looked),
    isAll,
    positions: isAll && count <= POSITIONS_MAX ? places : undefined,
  };
}

/** Whether messages have expired, by their own `expiration` or by a limit of their queue. */
export function useExpired({ vhost, name }: Queue, { chosen, search, found }: Wanted): 'own' | 'queue' | undefined {
  const shown = chosen ?? (search && found?.messages);
  const [one, setOne] = useState(shown?.find(hasExpired));
  useEffect(() => {
    if (shown !== undefined) return;
    const abort = new AbortController();
    const order = { reason: 'expired', count: 1, truncate: 0 };
    api('POST', at('warren/queues/:vhost/:queue/find', vhost, name), order, abort.signal)
      .then(({ messages }) => setOne(messages[0]))
      .catch(() => {});
    return () => abort.abort();
  }, []);
  if (one === undefined) return undefined;
  return hadExpiration(one) ? 'own' : 'queue';
}
