import type { Channel, ChannelModel, Options } from 'amqplib';

/** The number of partitions that the clients of tests ask for in each declaration that can have it. Undefined: none. */
export const declared: { parts: number | undefined } = { parts: undefined };

/** Arguments of queues that cannot have partitions, and amqplib's names for them. */
const OF_WHOLE_QUEUES: ReadonlySet<string> = new Set([
  ...['expires', 'x-expires', 'maxPriority', 'x-max-priority', 'x-single-active-consumer', 'x-circuit-breaker'],
  ...['x-history-max-age', 'x-history-max-length', 'x-queue-type', 'x-rate-limit', 'x-track', 'x-parts'],
]);
/** Queues that end with a connection or a consumer, as the protocols name them. */
const ENDING: ReadonlySet<string> = new Set(['exclusive', 'autoDelete', 'auto_delete', 'auto-delete']);

const isOfWholeQueue = ([name, value]: readonly [string, unknown]): boolean =>
  OF_WHOLE_QUEUES.has(name) ||
  (ENDING.has(name) && `${value}` === 'true') ||
  (name === 'durable' && `${value}` === 'false');

/** Returns the argument for partitions, unless a queue with these options and arguments cannot have it. */
export function declaredPartitions(...given: readonly object[]): object {
  if (declared.parts === undefined || given.flatMap(Object.entries).some(isOfWholeQueue)) return {};
  return { 'x-parts': declared.parts };
}

/** Makes the channels of a client declare queues with partitions. */
export function declarePartitions(client: ChannelModel): void {
  if (declared.parts === undefined) return;
  for (const name of ['createChannel', 'createConfirmChannel'] as const) {
    const create = client[name].bind(client) as () => Promise<Channel>;
    Object.assign(client, { [name]: async () => withPartitions(await create()) });
  }
}

function withPartitions(channel: Channel): Channel {
  const declare = channel.assertQueue.bind(channel);
  const assertQueue = (queue: string, options: Options.AssertQueue = {}) => {
    const given = (options.arguments ?? {}) as object;
    return declare(queue, { ...options, arguments: { ...given, ...declaredPartitions(options, given) } });
  };
  return Object.assign(channel, { assertQueue });
}
