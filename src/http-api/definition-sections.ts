/** The sections of a definitions document, in an order in which they can be imported. */
export const SECTIONS = [
  'vhosts',
  'users',
  'permissions',
  'topic_permissions',
  'parameters',
  'global_parameters',
  'additive_policies',
  'policies',
  'exchanges',
  'queues',
  'bindings',
] as const;
export type Section = (typeof SECTIONS)[number];

const KNOWN_FIELDS: readonly string[] = [...SECTIONS, 'rabbit_version', 'rabbitmq_version'];

/**
 * Returns why a file is no definitions document, as the end of a sentence that names it. Undefined stands for a file without content. Each
 * export of RabbitMQ has sections; the last part of a divided document has only a version, or nothing.
 */
export function whyNoDefinitions(document: object | undefined): string | undefined {
  if (document === undefined) return 'is empty';
  const fields = Object.keys(document);
  if (fields.length === 0 || fields.some(field => KNOWN_FIELDS.includes(field))) return undefined;
  return 'has no definitions, such as "queues" or "users"';
}
