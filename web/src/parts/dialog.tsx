import type { ComponentChildren } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { SignedOutError, textOf } from '../lib/api.ts';
import { useModal } from './modal.ts';
import { complain } from './notices.tsx';

interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** A modal window. The browser keeps the focus in it. */
export function Dialog({ title, onClose, children }: DialogProps) {
  const element = useModal();
  const cancelled = (event: Event): void => {
    event.preventDefault();
    onClose();
  };
  return (
    <dialog ref={element} aria-label={title} onCancel={cancelled} onClose={onClose}>
      <header>
        <h2>{title}</h2>
        <button type="button" class="quiet close" aria-label="Close" onClick={onClose}>
          ×
        </button>
      </header>
      {children}
    </dialog>
  );
}

export interface FormDialogProps extends DialogProps {
  /** The label of the button: `Delete 12 messages`. */
  readonly action: string;
  /** The text of the button that closes the dialog, if "Cancel" could be mistaken for the action. */
  readonly refusal?: string;
  readonly isDangerous?: boolean;
  readonly isReady?: boolean;
  /** What the action would take away. It stays in view beside the button, however long the form is. */
  readonly losses?: ComponentChildren;
  /** If it throws, the dialog shows the error and stays open. */
  readonly run: () => Promise<void>;
}

export function FormDialog({
  action,
  refusal = 'Cancel',
  isDangerous,
  isReady = true,
  losses,
  run,
  children,
  ...dialog
}: FormDialogProps) {
  const [problem, setProblem] = useState('');
  const [isRunning, setRunning] = useState(false);
  const isClosed = useRef(false);
  const close = (): void => {
    isClosed.current = true;
    dialog.onClose();
  };
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    setRunning(true);
    setProblem('');
    try {
      await run();
      if (!isClosed.current) dialog.onClose();
    } catch (error) {
      if (isClosed.current) complain(error);
      // After the end of the session, the web UI asks for a login and keeps the form.
      if (!(error instanceof SignedOutError)) setProblem(textOf(error));
      setRunning(false);
    }
  };
  return (
    <Dialog {...dialog} onClose={close}>
      <form onSubmit={event => void submit(event)}>
        <div class="fields">{children}</div>
        <footer>
          <div class="outcome">
            {losses}
            {problem !== '' && (
              <p class="problem" role="alert">
                {problem}
              </p>
            )}
          </div>
          <button type="button" onClick={close}>
            {isRunning ? 'Close' : refusal}
          </button>
          <button type="submit" class={isDangerous ? 'dangerous' : 'primary'} disabled={isRunning || !isReady}>
            {isRunning ? 'Working…' : action}
          </button>
        </footer>
      </form>
    </Dialog>
  );
}
