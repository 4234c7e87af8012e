const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;
export const UUID_WORDS = 4;

export const isUuid = (text: string): boolean => UUID.test(text);

/** The bits of a UUID as words of 32 bits. */
export function wordsOfUuid(uuid: string): number[] {
  const hex = uuid.replaceAll('-', '');
  return Array.from({ length: UUID_WORDS }, (_, i) => Number.parseInt(hex.slice(i * 8, i * 8 + 8), 16));
}

export function uuidOfWords(words: Iterable<number>): string {
  const hex = Array.from(words, word => word.toString(16).padStart(8, '0')).join('');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}
