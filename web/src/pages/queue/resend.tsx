import { useState } from 'preact/hooks';
import type { Original } from '../../../../src/http-api/messages.ts';
import type { PathTo } from '../../../../src/http-api/paths.ts';
import { api } from '../../lib/api.ts';
import { bytes } from '../../lib/format.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { TextField, Tick } from '../../parts/fields.tsx';
import { complain, say } from '../../parts/notices.tsx';
import { NOT_ROUTED, useMessageFields } from './message-fields.tsx';

interface ResendProps {
  /** The path for the request. */
  readonly path: PathTo<'GET', Original>;
  readonly original: Original;
  /** Whether the message is a dead letter. It can then be deleted when the new one is published. */
  readonly hasDied: boolean;
  readonly onClose: () => void;
  /** Called when the message has left its queue. Undefined if it cannot. */
  readonly onGone: (() => void) | undefined;
}

export function Resend({ path, original, hasDied, onClose, onGone }: ResendProps) {
  const [exchange, setExchange] = useState(original.exchange);
  const [isRemoved, setRemoved] = useState(hasDied && onGone !== undefined);
  const message = useMessageFields(original);
  const run = async (): Promise<void> => {
    const order = { exchange, ...message.read(), ...(onGone && { remove: isRemoved }) };
    const sent = await api('POST', path, order);
    if (!sent.routed) throw new Error(NOT_ROUTED);
    if (sent.removed) {
      onGone?.();
      say('Sent as new, and the original is deleted.');
    } else if (isRemoved) {
      complain(
        new Error('Sent as new. The original could not be deleted: a consumer holds it, or it has left the queue.'),
      );
    } else say('Sent as new. The original is still in its queue.');
  };
  return (
    <FormDialog
      title="Edit and send as new"
      action={isRemoved ? 'Send, then delete the original' : 'Send, and keep the original'}
      run={run}
      onClose={onClose}
    >
      <div class="pair">
        <TextField label="Exchange" value={exchange} onChange={setExchange} placeholder="(default)" />
        {message.key}
      </div>
      <p class="note">
        The exchange routes the message; without one, it is sent to the queue that the routing key names.
      </p>
      {original.payload === undefined && (
        <p class="note">
          Its body stays as it is: {bytes(original.payload_bytes)}, not text or too long to be changed here.
        </p>
      )}
      {message.others}
      {onGone !== undefined && (
        <Tick label="Delete the original when the new one is stored" isOn={isRemoved} onChange={setRemoved} />
      )}
    </FormDialog>
  );
}
