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

/** A longer text is not in a random id by chance. */
const CHANCE_LENGTH_MAX = 5;
/** A UUID, a long run of letters and digits, or the fraction of a second in a time. */
const MAY_BE_RANDOM = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[\da-z]{16,}|(?<=\d:\d\d)\.\d+/gi;
/** A long name has few numbers in it; a digest or a ULID has many. */
const isRandom = (text: string): boolean => /[-.]/.test(text) || text.split(/\d+/, 4).length > 3;

/**
 * Like `textPart`, for a search in all fields of a message, which has many digits that no user means. A number is not found inside a longer
 * one, and a short text not inside a random id.
 */
export function meantPart(part: string): SubstringMatcher {
  const anywhere = textPart(part);
  const number = /^\d+$/.test(part) ? new RegExp(`(?<!\\d)${part}(?!\\d)`) : undefined;
  const mayBeChance = part.length <= CHANCE_LENGTH_MAX && /^[\da-z-]+$/i.test(part);
  if (number === undefined && !mayBeChance) return anywhere;
  const isMeant = (whole: string): boolean => {
    const text = mayBeChance ? whole.replace(MAY_BE_RANDOM, found => (isRandom(found) ? ' ' : found)) : whole;
    return number?.test(text) ?? anywhere.isInText(text);
  };
  return {
    isInText: text => anywhere.isInText(text) && isMeant(text),
    isInBody: body => anywhere.isInBody(body) && isMeant(body.toString('latin1')),
  };
}
