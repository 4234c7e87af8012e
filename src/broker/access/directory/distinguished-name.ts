import { utf8Decode, utf8Encode } from '../../../lib/bytes.ts';

/** One part of a distinguished name: usually one attribute with its value. */
export type NamePart = Readonly<Record<string, string>>;

const ATTRIBUTE = /^\s*([A-Za-z][\w-]*|\d+(?:\.\d+)*)\s*=/;
const VALUE = /^(?:\\[\s\S]|[^\\,+;"])*/;
const HEX = /^\\[0-9a-f]{2}$/i;

/** The parts of a distinguished name (RFC 4514). Undefined: the text is something else. */
export function parseName(text: string): readonly NamePart[] | undefined {
  const parts: Record<string, string>[] = [{}];
  for (let rest = text; ;) {
    const attribute = ATTRIBUTE.exec(rest);
    if (attribute === null) return undefined;
    rest = rest.slice(attribute[0].length);
    const [value] = VALUE.exec(rest)!;
    parts.at(-1)![attribute[1]!] = withoutEscapes(value);
    const next = rest[value.length];
    if (next === undefined) return parts;
    if (next === '"') return undefined;
    if (next !== '+') parts.push({});
    rest = rest.slice(value.length + 1);
  }
}

/** Returns one text for all spellings of a distinguished name, or undefined if the text is not a distinguished name. */
export function canonicalName(text: string): string | undefined {
  const parts = parseName(text)?.map(part =>
    Object.entries(part)
      .map(([attribute, value]) => JSON.stringify([attribute.toLowerCase(), canonicalValue(value)]))
      .sort()
      .join('+'),
  );
  return parts?.join(',');
}

/** Directories compare names without regard to case and repeated spaces. */
const canonicalValue = (value: string): string => value.normalize('NFKC').toLowerCase().trim().replace(/ +/g, ' ');

function withoutEscapes(value: string): string {
  const characters = value.trimStart().match(/\\[0-9a-f]{2}|\\?[\s\S]/giu) ?? [];
  while (characters.at(-1) === ' ') characters.pop();
  const bytes = characters.flatMap(character =>
    HEX.test(character) ? [Number.parseInt(character.slice(1), 16)] : [...utf8Encode(character.replace(/^\\/, ''))],
  );
  return utf8Decode(Uint8Array.from(bytes));
}
