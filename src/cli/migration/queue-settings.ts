/** The length at which a queue drops or refuses messages. */
export interface QueueLimit {
  readonly messages: number | undefined;
  readonly bytes: number | undefined;
}

/** The settings and counts that decide whether the messages of a queue wait for a time. */
export interface QueueTimes {
  readonly ttlMs: number | undefined;
  readonly hasDeadLetterExchange: boolean;
  /** The messages that Warren holds back until their delivery time or their next attempt, and the first such time. */
  readonly delayed: number;
  readonly nextDueMs: number | undefined;
}

type Settings = Readonly<Record<string, unknown>>;

const valuesOf = (name: string, inArguments: Settings, inPolicies: Settings): unknown[] => [
  inArguments[`x-${name}`],
  inPolicies[name],
];

function smallest(...setting: Parameters<typeof valuesOf>): number | undefined {
  const given = valuesOf(...setting).filter(value => typeof value === 'number');
  return given.length === 0 ? undefined : Math.min(...given);
}

/** Returns the lowest limit in the arguments of a queue and its policies. Undefined if there is none. */
export function queueLimit(inArguments: Settings, inPolicies: Settings): QueueLimit | undefined {
  const messages = smallest('max-length', inArguments, inPolicies);
  const bytes = smallest('max-length-bytes', inArguments, inPolicies);
  return messages === undefined && bytes === undefined ? undefined : { messages, bytes };
}

export const expirySettings = (inArguments: Settings, inPolicies: Settings) => ({
  ttlMs: smallest('message-ttl', inArguments, inPolicies),
  hasDeadLetterExchange: valuesOf('dead-letter-exchange', inArguments, inPolicies).some(name => name !== undefined),
});

export const limitText = ({ messages, bytes }: QueueLimit): string =>
  [
    ...(messages === undefined ? [] : [`${messages} messages`]),
    ...(bytes === undefined ? [] : [`${bytes} bytes`]),
  ].join(' and ');
