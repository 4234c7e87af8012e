import { useEffect, useState } from 'preact/hooks';
import type { PathTo } from '../../../../src/http-api/paths.ts';
import type { Preview, QueueArgument } from '../../../../src/http-api/settings.ts';
import { api, textOf } from '../../lib/api.ts';
import { capitalized, count, plural } from '../../lib/format.ts';
import { isDanger, lossText, ownLossText } from './losses.ts';
import { settingText } from './setting-text.ts';

interface PreviewProps {
  readonly path: PathTo<'POST', Preview>;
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
        setPreview(await api('POST', path, JSON.parse(body), abort.signal));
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
