import { useRef } from 'preact/hooks';
import type { Preview, QueueArgument } from '../../../../src/http-api/settings.ts';
import { api, at } from '../../lib/api.ts';
import { capitalized, count, plural } from '../../lib/format.ts';
import { isDanger, lossText, ownLossText } from './losses.ts';
import type { Kind } from './policy.ts';
import { settingText } from './setting-text.ts';

/** The dry run of setting a policy. */
export const askPreview = (kind: Kind, vhost: string, name: string, body: object | undefined, signal?: AbortSignal) =>
  api('POST', `warren/${kind}${at('/:vhost/:name/preview', vhost, name)}`, body, signal);

interface PreviewProps {
  /** Undefined while a dry run is under way. */
  readonly of: Preview | undefined;
  readonly known: readonly QueueArgument[];
}

/** Shows the changes that a policy would make. The last ones stay while the user types, so that the form keeps its height. */
export function PolicyPreview({ of: latest, known }: PreviewProps) {
  const last = useRef(latest);
  last.current = latest ?? last.current;
  const preview = last.current;
  if (preview === undefined) return null;
  const { queues, exchanges, changed, first } = preview;
  return (
    <section aria-label="Effect" class="preview">
      <p>
        Applies to {plural(queues, 'queue')}
        {exchanges > 0 && ` and ${plural(exchanges, 'exchange')}`}, and changes the settings of{' '}
        {changed === 0 ? 'none' : count(changed)}.
      </p>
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
