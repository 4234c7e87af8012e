import { useEffect, useState } from 'preact/hooks';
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

/** Counts the matching messages. The search continues at its last position while the dialog is open. */
export function useCounted(queue: Queue, { chosen, search, found }: Wanted): Counted {
  const begun = placesOf(chosen ?? found?.messages);
  const [known, setKnown] = useState({
    places: begun,
    count: begun.length,
    looked: found?.looked ?? 0,
    isAll: search === undefined || found?.isAll === true,
  });
  useEffect(() => {
    if (known.isAll) return;
    const abort = new AbortController();
    const countAll = async (): Promise<void> => {
      let [after, { places, count, looked }] = [found?.next, known];
      do {
        const path = at('warren/queues/:vhost/:queue/find', queue.vhost, queue.name);
        // Counting without positions is much faster.
        const order = { ...search, after, count: places.length > POSITIONS_MAX ? 0 : PAGE_MESSAGES, truncate: 0 };
        const page = await api('POST', path, order, abort.signal);
        after = page.next;
        places = [...places, ...placesOf(page.messages)];
        count += page.free ?? 0;
        looked += page.looked ?? 0;
        setKnown({ places, count, looked, isAll: after === undefined });
      } while (after !== undefined);
    };
    // The task reports the same error.
    countAll().catch(() => {});
    return () => abort.abort();
  }, []);
  if (chosen === undefined && search === undefined) {
    return { found: queue.messages_ready ?? 0, left: 0, isAll: true, positions: undefined };
  }
  const { places, count, looked, isAll } = known;
  return {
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
