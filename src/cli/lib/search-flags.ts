import { AdminError } from './admin-error.ts';
import { REPEATED, splitOnce } from './arguments.ts';
import { durationMs, type Reader } from './duration.ts';
import { asText, type Flags } from './request-fields.ts';
import { timeMs } from './time-flag.ts';

const secondsIn = (flag: string, text: string, reader?: Reader): number => durationMs(flag, text, reader) / 1_000;

/** Conditions for the content of a message. */
export const CONTENT_FLAGS: Flags = [
  {
    name: 'where',
    value: 'HEADER=VALUE',
    help: 'with this header; HEADER= for any value, =VALUE for any header or id; can be repeated',
    mayRepeat: true,
    read: headersIn,
  },
  {
    name: 'key',
    value: 'PATTERN',
    help: 'pattern for the current or original routing key, such as jobs.#',
    read: asText,
  },
  { name: 'text', value: 'TEXT', help: 'with this string in the first 512 KiB of the body', read: asText },
];

/** Conditions for the messages of a queue. */
export const SEARCH_FLAGS: Flags = [
  ...CONTENT_FLAGS,
  {
    name: 'older-than',
    value: 'TIME',
    help: 'minimum time since the last failure, or if none, since publishing: 30s, 10m, 2h, 7d',
    field: 'older_than',
    read: secondsIn,
  },
  {
    name: 'newer-than',
    value: 'TIME',
    help: 'maximum time since the last failure, or if none, since publishing',
    field: 'newer_than',
    read: secondsIn,
  },
  {
    name: 'reason',
    value: 'REASON',
    help: 'reason of the last failure: rejected, expired, maxlen, delivery_limit',
    read: asText,
  },
  {
    name: 'failure',
    value: 'TEXT',
    help: 'reason that the consumer gave; see warren messages failures',
    read: asText,
  },
  {
    name: 'exact',
    help: 'in --failure, only # stands for other numbers, and no cause may follow; delete always matches so',
    read: () => true,
  },
  {
    name: 'since',
    value: 'TIME',
    help: 'last failure (if none: timestamp or arrival) at this time or later',
    read: timeMs,
  },
  { name: 'until', value: 'TIME', help: 'as --since, but before this time', read: timeMs },
  {
    name: 'part',
    help: 'ignore case in --where and --text, and match substrings',
    field: 'match',
    read: () => 'part',
  },
];

function headersIn(_: string, given: string): Record<string, string> {
  return Object.fromEntries(
    given.split(REPEATED).map(text => {
      const [name, value] = splitOnce(text, '=');
      if (value === undefined)
        throw new AdminError(
          `--where is '${text}'; write HEADER=VALUE, '${text}=' for any value, or '=${text}' for this value in any header`,
        );
      return [name, value];
    }),
  );
}
