import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import type { Page } from '../../../src/http-api/common.ts';
import type { PathTo } from '../../../src/http-api/paths.ts';
import type { Parameter } from '../../../src/http-api/settings.ts';
import { api, putNew } from '../lib/api.ts';
import { useCurrent } from '../lib/polled.ts';
import { FormDialog } from './dialog.tsx';
import { say } from './notices.tsx';

interface RemovalProps {
  /** The question, such as `Remove the policy short?` */
  readonly title: string;
  readonly action?: string;
  readonly remove: () => Promise<unknown>;
  /** The notice after the removal. */
  readonly done: string;
  /** Restores the object; other effects of its removal stay. */
  readonly restore?: () => Promise<unknown>;
  readonly onDone: () => void;
  readonly onClose: () => void;
  /** The effects of the removal. */
  readonly children: ComponentChildren;
}

/** Asks before an object that is in use is removed. */
export function Removal(props: RemovalProps) {
  const { title, action = 'Remove', remove, done, restore, onDone, onClose, children } = props;
  const run = async (): Promise<void> => {
    await remove();
    onDone();
    const takeBack = async (): Promise<void> => {
      await restore?.();
      onDone();
    };
    say(done, restore && takeBack);
  };
  return (
    <FormDialog title={title} action={action} isDangerous run={run} onClose={onClose}>
      {children}
    </FormDialog>
  );
}

interface ParameterProps extends Pick<RemovalProps, 'onDone' | 'onClose' | 'children'> {
  readonly path: PathTo<'GET', Parameter>;
  /** Such as `schedule nightly`. */
  readonly what: string;
}

/** Removes a parameter. *Undo* puts it back as it was at its removal, so a paused shovel, schedule or upstream does not start. */
export function ParameterRemoval({ path, what, ...dialog }: ParameterProps) {
  const removed = useRef<Parameter | undefined>(undefined);
  const remove = async (): Promise<void> => {
    removed.current = await api('GET', path);
    await api('DELETE', path);
  };
  return (
    <Removal
      title={`Remove the ${what}?`}
      remove={remove}
      done={`Removed the ${what}.`}
      restore={() => putNew(`another ${what}`, path, removed.current)}
      {...dialog}
    />
  );
}

/** The number of rows that match a condition such as `policy=short`; undefined before the first answer. */
export function useRowCount(list: PathTo<'GET', Page<unknown>>, where: string): number | undefined {
  const query = new URLSearchParams({ page_size: '1', columns: 'name', where });
  return useCurrent(`${list}?page=1&${query}`).data?.filtered_count;
}
