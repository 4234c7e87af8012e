import type { Message } from '../../http-api/messages.ts';
import { parseSize } from '../../lib/typed-values.ts';
import { FAILURE_REASON } from '../../message/death-headers.ts';
import { isDeathHeader } from '../../message/first-life.ts';
import { toJsonText } from '../../protocols/http/requests/json.ts';
import { AdminError } from './admin-error.ts';
import { type FlagSpec, wholeNumber } from './arguments.ts';
import type { ListedPage } from './list-command.ts';
import type { Cell, Column } from './table.ts';
import { IN_VHOST } from './vhost-option.ts';

const COUNT = 20;
export const COUNT_MAX = 1_000_000_000;
/** The default number of bytes of each body. */
const SHOWN_BYTES = 200;
const SHOWN_BYTES_MAX = 512 * 1024;
/** The maximum number of messages in one answer. */
const PAGE = 200;
/** The number of answers between two progress messages. Each answer takes at most half a second. */
const SILENT_ANSWERS = 6;

/** Options for the number of messages and the size of their bodies. */
export const SHOWN_FLAGS: readonly FlagSpec[] = [
  IN_VHOST,
  { name: 'count', value: 'N', help: `maximum number of messages (default ${COUNT})` },
  { name: 'bytes', value: 'N', help: `bytes to show of each body (default ${SHOWN_BYTES})` },
];

export const numberOf = (flags: ReadonlyMap<string, string>, name: string, usual: number, max: number): number =>
  wholeNumber(name, flags.get(name) ?? String(usual), 1, max);

const shownCount = (flags: ReadonlyMap<string, string>): number => numberOf(flags, 'count', COUNT, COUNT_MAX);

export function shownBytes(flags: ReadonlyMap<string, string>): number {
  const given = flags.get('bytes') ?? String(SHOWN_BYTES);
  const bytes = parseSize(given) ?? 0;
  if (bytes >= 1 && bytes <= SHOWN_BYTES_MAX) return bytes;
  throw new AdminError(`--bytes is "${given}"; it must be a size from 1 to ${SHOWN_BYTES_MAX}, such as 4k`);
}

interface Page {
  readonly count: number;
  /** The number of bytes of each body. */
  readonly truncate: number;
  /** `next` of the last answer. */
  readonly after?: string | number | undefined;
}

interface MessagePage<Row> {
  readonly messages: readonly Row[];
  /** The number of messages that were searched. Undefined if all are shown. */
  readonly looked?: number;
  readonly next?: string | number;
}

/** Asks for messages until there are as many as `--count` says, or no more. */
export async function* shownPages<Row>(
  flags: ReadonlyMap<string, string>,
  ask: (page: Page) => Promise<MessagePage<Row>>,
): AsyncGenerator<ListedPage<Row>> {
  const truncate = shownBytes(flags);
  let [left, looked, after] = [shownCount(flags), 0, undefined as Page['after']];
  for (let answers = 1; answers === 1 || (after !== undefined && left > 0); answers++) {
    const answer = await ask({ count: Math.min(left, PAGE), truncate, after });
    left -= answer.messages.length;
    looked += answer.looked ?? 0;
    after = answer.next;
    const isLong = answers % SILENT_ANSWERS === 0 && after !== undefined && looked > 0;
    yield { rows: answer.messages, ...(isLong && { remark: `${looked} messages searched so far` }) };
  }
  if (after === undefined) return;
  yield { rows: [], remark: 'there may be more: --count shows them' };
}

export const timeCell = (ms: number | undefined): string | undefined =>
  ms === undefined ? undefined : new Date(ms).toISOString();

/** The table has a column with the reason of a dead letter, so it leaves out the long headers about it. JSON has them. */
function headersCell({ properties: { headers = {} } }: Message): Cell {
  const others = Object.entries(headers).filter(([name]) => !isDeathHeader(name));
  return { json: toJsonText(headers), shown: toJsonText(Object.fromEntries(others)) };
}

/** Returns the consumer's reason for the last failure. */
function failureOf({ properties, last_failure: last, job }: Message): string | undefined {
  const reason = last === undefined ? properties.headers?.[FAILURE_REASON] : last.reason;
  return typeof reason === 'string' && reason !== '' ? reason : job?.reason;
}

/** Columns for the content of a message, wherever it is. */
export const CONTENT_COLUMNS: readonly Column<Message>[] = [
  { name: 'job', value: message => message.job_name, isDetail: 'some' },
  { name: 'arguments', value: message => message.job_arguments, isDetail: 'some' },
  { name: 'jobId', value: message => message.job_id, isDetail: 'some', shownWith: message => message.job_name },
  { name: 'exchange', value: ({ exchange }) => exchange },
  { name: 'routingKey', value: message => message.routing_key },
  { name: 'messageId', value: ({ properties }) => properties.message_id, isDetail: true },
  { name: 'died', value: ({ died }) => died && `${died.reason} in ${died.queue}`, isDetail: 'some' },
  { name: 'failure', value: failureOf, isDetail: 'some' },
  { name: 'headers', value: headersCell },
  { name: 'expires', value: message => timeCell(message.expires_at), isDetail: true },
  { name: 'bytes', value: message => message.payload_bytes },
  { name: 'body', value: ({ payload }) => payload },
];
