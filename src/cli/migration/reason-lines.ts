import { printable } from '../../lib/printable.ts';

/** Returns each reason once, indented, with its items below it. */
export function reasonLines(rows: readonly { readonly item: string; readonly why: string }[]): string[] {
  const groups = new Map<string, string[]>();
  for (const { item, why } of rows) groups.getOrInsertComputed(why, () => []).push(item);
  return [...groups].flatMap(([why, items]) => [`  ${printable(why)}`, ...items.map(item => `    ${printable(item)}`)]);
}
