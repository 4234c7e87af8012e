// A list of messages is loaded once, because a search is costly and rows must not move under the pointer. The counts of its queue are
// polled, and tell when the list has become old. It is then loaded again, or says that it is old if the user is working with it.

import { useEffect, useRef, useState } from 'preact/hooks';

interface Followed {
  /** The last answer about the queue. Each poll brings another object. */
  readonly polled: object;
  /** Differs whenever the list would. */
  readonly mark: string;
  /** Whether the list is loaded at each poll, because it can change without its mark. */
  readonly isLive?: boolean;
  /** Whether the rows must stay as they are. */
  readonly isHeld: () => boolean;
  /** Loads the list again, and calls `loaded`. */
  readonly renew: () => void;
}

export function useListAge({ polled, mark, isLive = false, isHeld, renew }: Followed) {
  const [isOld, setOld] = useState(false);
  const seen = useRef(mark);
  const hasActed = useRef(false);
  useEffect(() => {
    const isOwn = hasActed.current;
    hasActed.current = false;
    const hasChanged = seen.current !== mark;
    if ((hasChanged || isLive) && !isHeld()) renew();
    else if (isOwn) seen.current = mark;
    else if (hasChanged) setOld(true);
  }, [polled]);
  return {
    isOld,
    loaded: (): void => {
      seen.current = mark;
      setOld(false);
    },
    /** Says that the list has followed an action of the user, which the next poll will show in the mark. */
    acted: (): void => {
      hasActed.current = true;
    },
  };
}

/** Calls `run` when `turn`, a count of the user's actions, changes. */
export function useTurn(turn: number, run: () => void): void {
  const last = useRef(turn);
  useEffect(() => {
    if (last.current !== turn) run();
    last.current = turn;
  }, [turn]);
}

/** Stands behind the list, so that it moves no row, and stays in view. */
export const OldList = ({ onRefresh }: { readonly onRefresh: () => void }) => (
  <p class="old-list" role="status">
    This list may be out of date.{' '}
    <button type="button" class="quiet" onClick={onRefresh}>
      Load it again
    </button>
  </p>
);
