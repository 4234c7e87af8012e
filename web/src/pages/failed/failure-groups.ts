import { useEffect, useState } from 'preact/hooks';
import { FailureSums } from '../../../../src/http-api/failure-sums.ts';
import type { FailureGroup } from '../../../../src/http-api/messages.ts';
import { type ApiError, api, at } from '../../lib/api.ts';

/**
 * A group of failed messages. The group's `failure` is a pattern in which `#` replaces numbers, and `example` is one real failure reason
 * that matches the pattern. `example` is undefined if the pattern has no `#`, or if no real reason is known.
 */
export type ReasonGroup = FailureGroup & { readonly example?: string | undefined };

export interface Grouped {
  /** The largest group first. Undefined before the first answer. */
  readonly groups: readonly ReasonGroup[] | undefined;
  readonly looked: number;
  readonly isLooking: boolean;
  /** The error of the last request. The groups are then from an earlier one. */
  readonly error?: ApiError | undefined;
}

/** The maximum number of messages that are scanned in one queue, to limit the load on the queue's leader. */
const LOOKED_MAX = 500_000;
const NOTHING: Grouped = { groups: undefined, looked: 0, isLooking: true };

/**
 * Adds up the groups from all answers; each covers some thousands of messages. The queue is searched again when `turn` changes. Meanwhile
 * the earlier groups stay, because a dialog about one of them may be open.
 */
export function useFailureGroups(vhost: string, name: string, turn: unknown, areRetrying: boolean): Grouped {
  const [grouped, setGrouped] = useState(NOTHING);
  useEffect(() => {
    const abort = new AbortController();
    const hasGroups = grouped.groups !== undefined;
    setGrouped(before => ({ ...before, isLooking: true }));
    const path = at('warren/queues/:vhost/:queue/failures', vhost, name);
    const lookAtAll = async (): Promise<void> => {
      const sums = new FailureSums();
      // The sums leave out reasons that occur only once.
      const examples = new Map<string, string | undefined>();
      let [from, looked] = [undefined as string | undefined, 0];
      do {
        const after: string = from === undefined ? '' : `&after=${encodeURIComponent(from)}`;
        const answer = await api('GET', `${path}?retrying=${areRetrying}${after}`, undefined, abort.signal);
        for (const group of answer.groups) {
          sums.add(group);
          if (!examples.has(group.failure)) examples.set(group.failure, group.reasons?.[0]?.failure);
        }
        from = answer.next;
        looked += answer.looked;
        const isLooking = from !== undefined && looked < LOOKED_MAX;
        if (isLooking && hasGroups) continue;
        const groups = sums.groups.map(one => ({
          ...one,
          example: one.reasons?.[0]?.failure ?? examples.get(one.failure),
        }));
        setGrouped({ groups, looked, isLooking });
      } while (from !== undefined && looked < LOOKED_MAX);
    };
    lookAtAll().catch(error => {
      if (!abort.signal.aborted) setGrouped(before => ({ ...before, isLooking: false, error }));
    });
    return () => abort.abort();
  }, [vhost, name, turn]);
  return grouped;
}
