// Messages arrive while a dialog is open. So a dialog that deletes messages or runs them again shows a dry run, and its request carries the
// dry run's `shown`. The node then takes no more, or refuses, and the dialog shows a new dry run.

import { useEffect, useState } from 'preact/hooks';
import { MORE_THAN_SHOWN } from '../../../src/http-api/dry-runs.ts';
import { ApiError, textOf } from '../lib/api.ts';
import { capitalized } from '../lib/format.ts';
import { FormDialog, type FormDialogProps } from './dialog.tsx';
import { Tick } from './fields.tsx';

const TYPING_MS = 300;

export interface Look<Answer> {
  /** Undefined until the dry run is complete. */
  readonly answer?: Answer;
  /** The sum of the pages so far. */
  readonly soFar?: Answer;
  readonly problem?: string;
  readonly again: () => void;
}

type Ask<Answer> = (signal: AbortSignal, tell: (soFar: Answer) => void) => Promise<Answer>;

/**
 * Makes a dry run for each `subject`, which is compared as JSON, and none while it is undefined. The answer is not refreshed, because a
 * number must not change under the pointer. If the subject `isTyped`, the dry run waits for a pause.
 */
export function useLook<Answer>(subject: unknown, ask: Ask<Answer>, isTyped = false): Look<Answer> {
  const [turn, setTurn] = useState(0);
  const key = JSON.stringify([subject, turn]);
  const [known, setKnown] = useState<Omit<Look<Answer>, 'again'> & { readonly key?: string }>({});
  useEffect(() => {
    if (subject === undefined) return;
    const abort = new AbortController();
    const learn = (news: typeof known) => abort.signal.aborted || setKnown({ key, ...news });
    const look = () =>
      ask(abort.signal, soFar => learn({ soFar })).then(
        answer => learn({ answer }),
        error => learn({ problem: textOf(error) }),
      );
    const timer = setTimeout(look, isTyped ? TYPING_MS : 0);
    return () => {
      clearTimeout(timer);
      abort.abort();
      setKnown({});
    };
  }, [key]);
  return { ...(known.key === key && known), again: () => setTurn(before => before + 1) };
}

interface BoundedProps<Answer> extends Omit<FormDialogProps, 'run'> {
  readonly look: Look<Answer>;
  /** Whether the action takes all or nothing. For a queue that keeps growing, the user can then lift the bound after a refusal. */
  readonly isWhole?: boolean;
  /** `bound` returns the dry run's `shown`, as a field or a query, unless the user has lifted it. */
  readonly run: (answer: Answer, bound: Bound) => Promise<void>;
}

type Bound = (of: { readonly shown: string }) => {
  readonly field: { readonly shown?: string };
  readonly query: string;
};

const AS_SHOWN: Bound = ({ shown }) => ({ field: { shown }, query: `shown=${shown}` });
const LIFTED: Bound = () => ({ field: {}, query: '' });

/** A dialog whose button waits for its dry run. */
export function BoundedDialog<Answer>({ look, isWhole, isReady = true, losses, run, ...dialog }: BoundedProps<Answer>) {
  const [wasRefused, setRefused] = useState(false);
  const [isLifted, setLifted] = useState(false);
  const act = async (): Promise<void> => {
    try {
      await run(look.answer!, isLifted ? LIFTED : AS_SHOWN);
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== MORE_THAN_SHOWN) throw error;
      setRefused(true);
      look.again();
      throw new Error(`${capitalized(error.message)}. Check the new numbers, and confirm again.`);
    }
  };
  return (
    <FormDialog
      {...dialog}
      isReady={isReady && look.answer !== undefined}
      run={act}
      losses={
        <>
          {losses}
          {look.problem !== undefined && (
            <p class="problem" role="alert">
              {capitalized(look.problem)}{' '}
              <button type="button" class="quiet" onClick={look.again}>
                Try again
              </button>
            </p>
          )}
          {isWhole && wasRefused && (
            <Tick label="Also delete the messages that arrive until I confirm" isOn={isLifted} onChange={setLifted} />
          )}
        </>
      }
    />
  );
}
