import { useEffect, useState } from 'preact/hooks';
import { FailureSums } from '../../../../src/http-api/failure-sums.ts';
import type { FailureGroup } from '../../../../src/http-api/messages.ts';
import { type ApiError, api, at } from '../../lib/api.ts';

export interface Grouped {
  /** The largest group first. Undefined before the first answer. */
  readonly groups: readonly FailureGroup[] | undefined;
  readonly looked: number;
  readonly isLooking: boolean;
  /** The error of the last request. The groups are then from an earlier one. */
  readonly error?: ApiError | undefined;
}

/** The maximum number of searched messages in a queue, because its leader has other work. */
const LOOKED_MAX = 500_000;
const NOTHING: Grouped = { groups: undefined, looked: 0, isLooking: true };

/**
 * Adds up the groups from all answers; each covers some thousands of messages. The queue is searched again when `turn` changes. Meanwhile
 * the earlier groups stay, because a dialog about one of them may be open.
 */
export function useFailureGroups(vhost: string, name: string, turn: unknown): Grouped {
  const [grouped, setGrouped] = useState(NOTHING);
  useEffect(() => {
    const abort = new AbortController();
    const hasGroups = grouped.groups !== undefined;
    setGrouped(before => ({ ...before, isLooking: true }));
    const path = at('warren/queues/:vhost/:queue/failures', vhost, name);
    const lookAtAll = async (): Promise<void> => {
      const sums = new FailureSums();
      let [after, looked] = ['', 0];
      do {
        const answer = await api('GET', `${path}?${after}`, undefined, abort.signal);
        for (const group of answer.groups) sums.add(group);
        looked += answer.looked;
        after = answer.next === undefined ? '' : `after=${encodeURIComponent(answer.next)}`;
        const isLooking = after !== '' && looked < LOOKED_MAX;
        if (isLooking && hasGroups) continue;
        setGrouped({ groups: sums.groups, looked, isLooking });
      } while (after !== '' && looked < LOOKED_MAX);
    };
    lookAtAll().catch(error => {
      if (!abort.signal.aborted) setGrouped(before => ({ ...before, isLooking: false, error }));
    });
    return () => abort.abort();
  }, [vhost, name, turn]);
  return grouped;
}
