import { failed } from '../../lib/result.ts';
import type { Opened } from '../pump/ends.ts';

/** Opens the first of these addresses that works. */
export async function openFirst<End extends { close(): void }, Address extends { readonly shown: string }>(
  addresses: readonly Address[],
  lost: (reason: string) => void,
  open: (address: Address, over: (reason: string) => void) => Promise<Opened<End>>,
): Promise<Opened<End>> {
  const reasons: string[] = [];
  for (const address of addresses) {
    let overWhy: string | undefined;
    let isChosen = false;
    const opened = await open(address, reason => {
      overWhy ??= `${address.shown}: ${reason}`;
      if (isChosen) lost(overWhy);
    });
    if (opened.ok && overWhy === undefined) {
      isChosen = true;
      return opened;
    }
    if (opened.ok) opened.value.close();
    reasons.push(opened.ok ? overWhy! : `${address.shown}: ${opened.error}`);
  }
  return failed(reasons.join('; '));
}
