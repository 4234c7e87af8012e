import { useLayoutEffect, useRef } from 'preact/hooks';

/** Opens a modal window while its component exists, and returns the focus afterwards. */
export function useModal() {
  const element = useRef<HTMLDialogElement>(null);
  // A layout effect sets the focus before the user can type.
  useLayoutEffect(() => {
    const before = document.activeElement;
    const around = regionsAround(before);
    element.current?.showModal();
    // The focus cannot move before the window is removed.
    return () => queueMicrotask(() => returnFocus(before, around));
  }, []);
  return element;
}

/** The lists and panels that contain an element, the innermost first. */
function regionsAround(element: Element | null): readonly HTMLElement[] {
  const region = element?.parentElement?.closest<HTMLElement>('.table, section');
  return region ? [region, ...regionsAround(region)] : [];
}

/** Focuses the button that opened a window. If the action removes the button, at once or later, the focus moves to its list. */
function returnFocus(button: Element | null, around: readonly HTMLElement[]): void {
  const isLost = (): boolean => document.activeElement === document.body;
  const toList = (): void => {
    const list = around.find(region => region.isConnected) ?? document.querySelector('main');
    list?.setAttribute('tabindex', '-1');
    list?.focus({ preventScroll: true });
  };
  if (isLost() && button instanceof HTMLElement) button.focus();
  if (isLost()) toList();
  if (document.activeElement !== button) return;
  const observer = new MutationObserver(() => {
    if (document.activeElement === button) return;
    observer.disconnect();
    if (isLost() && !button?.isConnected) toList();
  });
  observer.observe(document.body, { childList: true, subtree: true });
}
