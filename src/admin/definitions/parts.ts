import { SECTIONS, type Section } from '../../http-api/definition-sections.ts';
import { longJsonText } from '../../lib/exact-json.ts';

/** The maximum number of entries in one part of a document, which a node parses in a few milliseconds (R10). */
export const PART_ENTRIES_MAX = 200;
export const PART_LENGTH_MAX = 128 * 1024;
/** The maximum length of a document that is imported at once. Clients send longer ones in parts. */
export const IMPORT_LENGTH_MAX = 1024 * 1024;

/** A field of parts. If it is true, a later part may have further policies. RabbitMQ ignores it. */
export const POLICIES_FOLLOW = 'policies_follow';
const AMONG_POLICIES: readonly Section[] = ['parameters', 'global_parameters', 'additive_policies', 'policies'];

type Document = Readonly<Record<string, unknown>>;

/** Splits a document into documents that can be imported one after another. */
export const definitionParts = (document: Document): Generator<string> =>
  partDocuments(document, entries => textsOf(entries === document.queues ? presetsLast(entries) : entries));

/** A preset creates its dead-letter queue if that is missing, so an entry for that queue must not be in a later part. */
const presetsLast = (queues: readonly unknown[]): unknown[] =>
  queues.toSorted((a, b) => Number(hasPreset(a)) - Number(hasPreset(b)));

export const hasPreset = (entry: unknown): boolean => Boolean(Object(entry).preset);

/** `textsOf` returns the entries of a list as JSON, several at a time, separated by commas. */
export function* partDocuments(
  document: Document,
  textsOf: (list: readonly unknown[]) => Iterable<string>,
): Generator<string> {
  const { rabbit_version, rabbitmq_version, original_vhost_name } = document;
  const about = longJsonText({ rabbit_version, rabbitmq_version, original_vhost_name }).slice(0, -1);
  const head = about.length > 1 ? `${about},` : about;
  for (const section of SECTIONS) {
    const list = document[section];
    if (!Array.isArray(list)) continue;
    const mark = AMONG_POLICIES.includes(section) ? `,"${POLICIES_FOLLOW}":true` : '';
    for (const text of textsOf(list)) yield `${head}"${section}":[${text}]${mark}}`;
  }
  const known: readonly string[] = SECTIONS;
  const others = Object.entries(document).filter(([name, value]) => !known.includes(name) || !Array.isArray(value));
  yield longJsonText({ ...Object.fromEntries(others), [POLICIES_FOLLOW]: undefined });
}

function* textsOf(entries: readonly unknown[]): Generator<string> {
  let part: string[] = [];
  let length = 0;
  for (const entry of entries) {
    const text = longJsonText(entry);
    if (part.length === PART_ENTRIES_MAX || (part.length > 0 && length + text.length > PART_LENGTH_MAX)) {
      yield part.join(',');
      part = [];
      length = 0;
    }
    part.push(text);
    length += text.length;
  }
  if (part.length > 0) yield part.join(',');
}
