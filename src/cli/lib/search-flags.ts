import { AdminError } from './admin-error.ts';
import { type Given, REPEATED, splitOnce } from './arguments.ts';
import { durationMs, type Reader } from './duration.ts';
import { asText, type Flags, fieldsIn } from './request-fields.ts';
import { timeMs } from './time-flag.ts';

type Fields = Record<string, unknown>;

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
  { name: 'name', value: 'NAME', help: 'of jobs with this name, as in the column job', read: asText },
  { name: 'text', value: 'TEXT', help: 'with this string in the first 512 KiB of the body', read: asText },
];

/** Conditions for the messages of a queue. */
export const SEARCH_FLAGS: Flags = [
  ...CONTENT_FLAGS,
  {
    name: 'state',
    value: 'STATE',
    help: 'of jobs in this state, such as waiting, running, delayed (retrying or scheduled) or failed',
    field: 'job_state',
    read: asText,
  },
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

function headersIn(_: string, given: string): Record<string, string | readonly string[]> {
  const wanted = new Map<string, readonly string[]>();
  for (const text of given.split(REPEATED)) {
    const [name, value] = splitOnce(text, '=');
    if (value === undefined)
      throw new AdminError(
        `--where is '${text}'; write HEADER=VALUE, '${text}=' for any value, or '=${text}' for this value in any header`,
      );
    wanted.set(name, [...(wanted.get(name) ?? []).filter(one => one !== value), value]);
  }
  return Object.fromEntries([...wanted].map(([name, values]) => [name, values.length === 1 ? values[0]! : values]));
}

/** Converts the filter options of a command into the fields of an API request. */
export function filterFields({ flags, earlier }: Given, specs: Flags, reader?: Reader): Fields {
  const fields = fieldsIn(specs, flags, reader);
  const repeated = specs.filter(({ name, needsAll }) => needsAll && earlier?.has(name));
  const modes = [...flags].filter(([name]) => name === 'part' || name === 'exact');
  const also = repeated.flatMap(({ name }) =>
    earlier!.get(name)!.map(value => fieldsIn(specs, new Map([...modes, [name, value]]), reader)),
  );
  return { ...fields, ...(also.length > 0 && { also }) };
}
