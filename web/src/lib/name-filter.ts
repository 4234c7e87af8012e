/** The regular expression in a filter: text between slashes, or with characters that names rarely have. */
export function expressionOf(filter: string): string | undefined {
  const [, expression] = /^\/(.+)\/$/s.exec(filter) ?? [];
  if (expression !== undefined) return expression;
  return /^\^|\\[.dw]|\.[*+]/.test(filter) ? filter : undefined;
}

/** A filter for names that contain all words of the text in any order: `pay settl` finds `payments.settlement`. */
export function wordsFilter(text: string): string {
  const words = text.split(/\s+/).filter(Boolean);
  if (words.length < 2 || expressionOf(text) !== undefined) return text.trim();
  return `/^${words.map(word => `(?=.*${RegExp.escape(word)})`).join('')}/`;
}
