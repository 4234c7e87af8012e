/** Finds a text within longer ones, ignoring case. */
export interface SubstringMatcher {
  readonly isInText: (text: string) => boolean;
  /** Bodies are UTF-8, or JSON with escapes such as `\u00fc` for other characters than ASCII. */
  readonly isInBody: (body: Buffer) => boolean;
}

export function textPart(part: string): SubstringMatcher {
  const small = part.toLowerCase();
  const isInText = (text: string): boolean => text.toLowerCase().includes(small);
  // Digits and punctuation have no case, so their bytes can be compared, which is much faster.
  if (small === part.toUpperCase() && isAscii(part)) return { isInText, isInBody: body => body.includes(part) };
  if (isAscii(part)) return { isInText, isInBody: body => body.toString('latin1').toLowerCase().includes(small) };
  const pattern = new RegExp([...part].map(letterPattern).join(''), 'iu');
  return { isInText, isInBody: body => pattern.test(body.toString()) };
}

const isAscii = (text: string): boolean => !/[^\0-\x7f]/.test(text);

function letterPattern(letter: string): string {
  const itself = /[\\^$.*+?()[\]{}|/]/.test(letter) ? `\\${letter}` : letter;
  return isAscii(letter)
    ? itself
    : `(?:${[itself, ...[letter.toLowerCase(), letter.toUpperCase()].map(escaped)].join('|')})`;
}

/** The pattern for the JSON escapes of these letters. */
const escaped = (letters: string): string =>
  Array.from({ length: letters.length }, (_, i) => `\\\\u${letters.charCodeAt(i).toString(16).padStart(4, '0')}`).join(
    '',
  );
