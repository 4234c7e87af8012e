import { doubtTexts } from '../../../../src/http-api/doubts.ts';
import type { Amount } from '../../lib/counts.ts';
import { plural } from '../../lib/format.ts';
import { Warnings } from '../../parts/small.tsx';
import { type Found, statusOf } from './found.ts';

interface StatusProps {
  readonly of: Found;
  /** The number of messages in the queue. */
  readonly total: Amount;
  /** Whether there is a search; otherwise all messages are shown. */
  readonly isSearch: boolean;
  readonly onStop: () => void;
}

/** The numbers of found messages and of those that are not searched yet. */
export function FoundStatus({ of, total, isSearch, onStop }: StatusProps) {
  return (
    <>
      <p role="status">
        {statusOf(of, total, isSearch)}{' '}
        {of.isLooking && (
          <button type="button" class="quiet" onClick={onStop}>
            Stop
          </button>
        )}
      </p>
      <Warnings of={of.doubts ? doubtTexts(of.doubts, 'included') : []} />
    </>
  );
}

export const MoreButton = ({ of, onClick }: { readonly of: Found; readonly onClick: () => void }) =>
  of.isAll || of.isLooking || of.next === undefined ? null : (
    <button type="button" onClick={onClick}>
      Show more
    </button>
  );

export const Unsearched = ({ of: { silent } }: { readonly of: Pick<Found, 'silent'> }) =>
  silent === 0 ? null : (
    <p class="problem" role="alert">
      {plural(silent, 'queue')} could not be searched: no answer from the leader.
    </p>
  );
