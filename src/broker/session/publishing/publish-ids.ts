import { utf8Decode } from '../../../lib/bytes.ts';
import { type Digest, digestOf } from '../../../lib/digest.ts';
import { BARRIER_HEADER } from '../../../message/batch.ts';
import type { FieldTable, FieldValue } from '../../../message/field-table.ts';
import { type MessageGroup, type PublishId, TRACKED_ID } from '../../../message/message-block.ts';
import { messageIdOf, trackedIdOf } from '../../../message/properties.ts';
import { isCeleryRetry } from '../../../message/published-retry.ts';
import { groupNumber } from '../../../queue/commands/group-number.ts';
import { ID_HEADERS_MAX, PUBLISH_IDS_MAX } from '../../../queue/commands/limits.ts';
import type { QueueConfig } from '../../../queue/commands/queue-config.ts';
import type { Routable } from '../../port/routable.ts';

/** The name of a property. In protocols without it, a header can have this name. */
export const MESSAGE_ID = 'message-id';

/** The headers in which these queues look for ids of messages. */
export function idHeadersOf(configs: readonly QueueConfig[]): readonly string[] {
  const headers = new Set(configs.flatMap(({ deduplication }) => deduplication?.header ?? []));
  if (configs.some(({ track }) => track !== undefined)) headers.add(TRACKED_ID);
  return [...headers].slice(0, ID_HEADERS_MAX);
}

/** The headers in which these queues find the groups of messages. */
export function groupHeadersOf(configs: readonly QueueConfig[]): readonly string[] {
  const headers = new Set(configs.flatMap(({ groupHeader }) => groupHeader ?? []));
  return [...headers].slice(0, PUBLISH_IDS_MAX);
}

/** The parts of a batch follow each other, and a digest takes a tenth of the time of their publish. */
let lastGroup: { readonly name: string; readonly number: number } | undefined;

function numberOfGroup(name: string | Uint8Array): number {
  if (lastGroup?.name === name) return lastGroup.number;
  const [low, high] = digestOf(name);
  const number = groupNumber(low, high);
  if (typeof name === 'string') lastGroup = { name, number };
  return number;
}

/** The groups of a message according to these headers. Undefined if it has none. */
export function messageGroupsOf(
  message: Pick<Routable, 'headers'>,
  headers: readonly string[],
): MessageGroup[] | undefined {
  const messageGroups: MessageGroup[] = [];
  for (const header of headers) {
    const field = message.headers()?.get(header);
    const name = field && contentOf(field);
    if (name !== undefined) messageGroups.push({ header, number: numberOfGroup(name) });
  }
  return messageGroups.length === 0 ? undefined : messageGroups;
}

/** Whether a message is a barrier in its groups. */
export const isBarrier = (message: Pick<Routable, 'headers'>): boolean => {
  const field = message.headers()?.get(BARRIER_HEADER);
  // Some protocols only have texts.
  return field !== undefined && 'value' in field && String(field.value) === 'true';
};

/** The group of a message according to this header, as a text for operators. */
export function messageGroupNameIn(header: string, headers: FieldTable | undefined): string {
  const field = headers?.get(header);
  const name = field && contentOf(field);
  return typeof name === 'object' ? utf8Decode(name) : (name ?? '');
}

const idIn = (
  message: Pick<Routable, 'headers'>,
  messageId: string | undefined,
  header: string,
): string | FieldValue | undefined => (header === MESSAGE_ID && messageId) || message.headers()?.get(header);

/**
 * The ids of a message in these headers. Undefined if it has none. `retryId`: the message id of a published retry. It replaces
 * each deduplication id, because a retry has the headers of the failed attempt, and would be dropped as its duplicate. Without
 * it, a retry of Celery has no id in its headers: its number is none either, because that comes again after a redrive.
 */
export function publishIdsOf(
  message: Pick<Routable, 'headers'>,
  properties: Uint8Array,
  headers: readonly string[],
  retryId?: string,
): PublishId[] | undefined {
  const ids: PublishId[] = [];
  const messageId = messageIdOf(properties);
  let last: { readonly content: string | Uint8Array; readonly digest: Digest } | undefined;
  for (const header of headers) {
    const id = header === TRACKED_ID ? trackedIdOf(properties, messageId) : idIn(message, messageId, header);
    const given = typeof id === 'string' ? id : id && contentOf(id);
    if (given === undefined) continue;
    const isInherited = header !== TRACKED_ID && header !== MESSAGE_ID && isCeleryRetry(message.headers());
    if (isInherited && retryId === undefined) continue;
    const content = header === TRACKED_ID ? given : (retryId ?? given);
    // A job is usually tracked and deduplicated by the same id.
    if (last?.content !== content) last = { content, digest: digestOf(content) };
    ids.push({ header, digest: last.digest });
  }
  return ids.length === 0 ? undefined : ids;
}

/**
 * An id has the same bytes in all protocols, of which some only have texts. Lists and tables are no ids. An empty header counts as missing,
 * because a publisher that sets it by mistake would otherwise lose all messages except one.
 */
function contentOf(field: FieldValue): string | Uint8Array | undefined {
  switch (field.type) {
    case 'array':
    case 'table':
    case 'void':
      return undefined;
    case 'string':
    case 'bytes':
      return field.value.length === 0 ? undefined : field.value;
    case 'decimal':
      return String(field.value / 10 ** field.scale);
    default:
      return String(field.value);
  }
}
