import { DEATHS, withPastDeaths } from './death-headers.ts';
import type { FieldTable } from './field-table.ts';
import { SECTIONS } from './properties.ts';
import { PUBLISH_NUMBER } from './publish-header.ts';

/** RabbitMQ, "Sender-selected Distribution": the header with the keys of blind copies, which receivers do not see. */
const BLIND_COPIES = 'BCC';
const NOT_STORED: readonly string[] = [BLIND_COPIES, PUBLISH_NUMBER, SECTIONS];

/** Headers of a published message that the broker reads, or may change before the message is stored. */
export const READ_BY_BROKER: readonly string[] = ['CC', DEATHS, ...NOT_STORED];

/** The headers of a published message as they are stored. */
export function storedHeaders(published: FieldTable): FieldTable {
  const headers = withPastDeaths(published);
  return NOT_STORED.some(name => headers.has(name))
    ? new Map([...headers].filter(([name]) => !NOT_STORED.includes(name)))
    : headers;
}
