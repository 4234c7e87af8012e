import { useState } from 'preact/hooks';
import type { Shovel } from '../../../../src/http-api/services.ts';
import { api, at } from '../../lib/api.ts';
import { plural } from '../../lib/format.ts';
import { BoundedDialog, useLook } from '../../parts/bounded.tsx';
import { complain } from '../../parts/notices.tsx';
import { removeParameter } from '../../parts/removal.tsx';
import { definitionPath, isWebhook, type Place } from './shovel.ts';

async function change({ vhost, name }: Place, word: 'pause' | 'resume', reload: () => void): Promise<void> {
  try {
    await api('PUT', `${at('shovels/vhost/:vhost/:name', vhost, name)}/${word}`);
    reload();
  } catch (error) {
    complain(error);
  }
}

interface RemoveProps {
  readonly shovel: Shovel;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

function RemoveShovel({ shovel, onClose, onDone }: RemoveProps) {
  const { vhost, name, exact_state: state, forwarded, pending = 0 } = shovel;
  const look = useLook([vhost, name], signal =>
    api('GET', at('warren/shovels/:vhost/:name/removal', vhost, name), undefined, signal),
  );
  const kind = isWebhook(shovel) ? 'webhook' : 'shovel';
  return (
    <BoundedDialog
      title={`Remove the ${kind} ${name}?`}
      action="Remove"
      isDangerous
      isWhole
      look={look}
      run={(answer, bound) => removeParameter(definitionPath(shovel), `${kind} ${name}`, onDone, bound(answer).query)}
      onClose={onClose}
    >
      <p>
        It is {state}
        {forwarded !== undefined && `, and has moved ${plural(forwarded, 'message')}`}
        {pending > 0 && `, with ${plural(pending, 'message')} in flight`}.{' '}
        {shovel.src_exchange === undefined
          ? 'Messages that it has not moved stay in the source.'
          : 'Its queue for the exchange is deleted, with all messages that it has not moved.'}
      </p>
      {isWebhook(shovel) && <p>Its secret is deleted. A new webhook with this name gets another one.</p>}
      {Boolean(look.answer?.messages) && (
        <p class="warning">{plural(look.answer!.messages, 'message')} will be deleted.</p>
      )}
    </BoundedDialog>
  );
}

interface ButtonsProps {
  readonly shovel: Shovel;
  readonly reload: () => void;
  /** Whether the buttons are those of a page, not of a row. */
  readonly isLarge?: boolean;
}

/** Pauses, resumes and removes a shovel. */
export function ShovelButtons({ shovel, reload, isLarge }: ButtonsProps) {
  const [isRemoving, setRemoving] = useState(false);
  const word = shovel.exact_state === 'paused' ? 'resume' : 'pause';
  const look = isLarge ? '' : 'quiet';
  return (
    <>
      {shovel.exact_state !== 'terminated' && (
        <button type="button" class={look} onClick={() => void change(shovel, word, reload)}>
          {word === 'resume' ? 'Resume' : 'Pause'}
        </button>
      )}
      <button type="button" class={look} onClick={() => setRemoving(true)}>
        Remove…
      </button>
      {isRemoving && <RemoveShovel shovel={shovel} onClose={() => setRemoving(false)} onDone={reload} />}
    </>
  );
}
