import type { ComponentChildren } from 'preact';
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

/**
 * Removes a parameter; `what` names it, such as `schedule nightly`. *Undo* puts it back as it was at its removal, so a paused shovel,
 * schedule or upstream does not start.
 */
export async function removeParameter(
  path: PathTo<'GET', Parameter>,
  what: string,
  onDone: () => void,
  query = '',
): Promise<void> {
  const removed = await api('GET', path);
  await api('DELETE', `${path}?${query}`);
  onDone();
  say(`Removed the ${what}.`, () => putNew(`another ${what}`, path, removed).then(onDone));
}

interface ParameterProps extends Pick<RemovalProps, 'onDone' | 'onClose' | 'children'> {
  readonly path: PathTo<'GET', Parameter>;
  readonly what: string;
}

/** Asks before the removal of a parameter that takes no messages with it. */
export const ParameterRemoval = ({ path, what, onDone, ...dialog }: ParameterProps) => (
  <FormDialog
    title={`Remove the ${what}?`}
    action="Remove"
    isDangerous
    run={() => removeParameter(path, what, onDone)}
    {...dialog}
  />
);

/** The number of rows that match a condition such as `policy=short`; undefined before the first answer. */
export function useRowCount(list: PathTo<'GET', Page<unknown>>, where: string): number | undefined {
  const query = new URLSearchParams({ page_size: '1', columns: 'name', where });
  return useCurrent(`${list}?page=1&${query}`).data?.filtered_count;
}
