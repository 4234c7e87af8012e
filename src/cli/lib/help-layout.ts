import { fileURLToPath } from 'node:url';
import { INSTALLATION } from '../../lib/installation.ts';

const LINE_MAX = 100;
/** In two columns, a longer string on the left has a line of its own. */
const LEFT_MAX = 32;

export type Row = readonly [left: string, right: string];

/** Completes the paths of the manual's pages, because a command runs in any directory. */
export const withManual = (text: string): string =>
  text.replace(/\bdocs\/[\w/-]+\.md\b/g, page => fileURLToPath(new URL(page, INSTALLATION)));

export const paragraphs = (...texts: readonly (string | false | undefined)[]): string =>
  `${texts.filter(Boolean).join('\n\n')}\n`;

/** Breaks long lines between words. */
export const wrapped = (text: string, max = LINE_MAX): string =>
  text.replace(new RegExp(`(?![^\\n]{1,${max}}$)([^\\n]{1,${max}}) `, 'gm'), '$1\n');

/** Formats two columns. Long strings of the second one continue below its beginning. */
export function columnsOf(
  rows: readonly Row[],
  width = Math.min(LEFT_MAX, Math.max(...rows.map(([left]) => left.length))),
): string {
  const indent = ' '.repeat(width + 4);
  return rows
    .map(([left, right]) => {
      const start = left.length > width ? `  ${left}\n${indent}` : `  ${left.padEnd(width)}  `;
      return start + wrapped(right, LINE_MAX - indent.length).replaceAll('\n', `\n${indent}`);
    })
    .join('\n');
}
