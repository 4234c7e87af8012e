import { useEffect, useState } from 'preact/hooks';
import { api, textOf } from '../../lib/api.ts';
import { capitalized, count, plural } from '../../lib/format.ts';
import type { QueueArgument } from '../queues/argument-fields.tsx';
import { isDanger, type Loss, lossText, ownLossText, type TotalLoss } from './losses.ts';
import { settingText } from './setting-text.ts';

export interface Preview {
  /** The number of queues to which the policy would apply. */
  readonly queues: number;
  readonly exchanges: number;
  readonly changed: number;
  readonly losses: readonly TotalLoss[];
  /** Sentences about settings that would be lost or have no effect. */
  readonly remarks?: readonly string[];
  readonly first: readonly {
    readonly queue: string;
    readonly policy_before: string | null;
    readonly losses: readonly Loss[];
    readonly changes: readonly { readonly name: string; readonly before: unknown; readonly after: unknown }[];
  }[];
}

interface PreviewProps {
  readonly path: string;
  /** Throws while the form is incomplete. */
  readonly bodyOf: () => object;
  readonly known: readonly QueueArgument[];
}

const TYPING_MS = 300;

/** Shows the effects of a policy before it is saved. */
export function PolicyPreview({ path, bodyOf, known }: PreviewProps) {
  const [preview, setPreview] = useState<Preview | undefined>();
  const [problem, setProblem] = useState('');
  const { body, fault } = finished(bodyOf);
  useEffect(() => {
    if (body === undefined) return;
    const abort = new AbortController();
    const ask = async (): Promise<void> => {
      try {
        setPreview(await api<Preview>('POST', path, JSON.parse(body), abort.signal));
        setProblem('');
      } catch (error) {
        if (abort.signal.aborted) return;
        setPreview(undefined);
        setProblem(textOf(error));
      }
    };
    const timer = setTimeout(() => void ask(), TYPING_MS);
    return () => {
      clearTimeout(timer);
      abort.abort();
    };
  }, [path, body]);
  const why = fault ?? problem;
  if (preview === undefined || why !== '') return <p class="note">{why}</p>;
  const { queues, exchanges, changed, first } = preview;
  return (
    <section aria-label="Effect" class="preview">
      <p>
        Applies to {plural(queues, 'queue')}
        {exchanges > 0 && ` and ${plural(exchanges, 'exchange')}`}, and changes the settings of{' '}
        {changed === 0 ? 'none' : count(changed)}.
      </p>
      <Warnings of={preview} />
      {first.length > 0 && (
        <ul class="names">
          {first.map(({ queue, policy_before: before, losses: own, changes }) => (
            <li key={queue}>
              <b>{queue}</b>
              {before !== null && ` (${before} until now)`}
              {changes.map(change => {
                const argument = known.find(({ name }) => name === change.name);
                const shown = (value: unknown): string => settingText(argument, value);
                const label = argument === undefined ? change.name : capitalized(argument.label);
                return ` · ${label}: ${shown(change.before)} → ${shown(change.after)}`;
              })}
              {own.map(ownLossText).join('')}
            </li>
          ))}
          {changed > first.length && <li class="more">and {count(changed - first.length)} more</li>}
        </ul>
      )}
    </section>
  );
}

/** The data and the settings that a change would take away. */
export const Warnings = ({ of: { losses, remarks = [] } }: { readonly of: Preview }) => (
  <>
    {losses.map(loss => (
      <p key={loss.kind} class={isDanger(loss) ? 'warning' : 'note'}>
        {lossText(loss)}
      </p>
    ))}
    {remarks.map(warning => (
      <p key={warning} class="warning">
        {capitalized(warning)}.
      </p>
    ))}
  </>
);

function finished(bodyOf: () => object): { readonly body?: string; readonly fault?: string } {
  try {
    return { body: JSON.stringify(bodyOf()) };
  } catch (error) {
    return { fault: textOf(error) };
  }
}
