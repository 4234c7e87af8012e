import { succeeded } from '../../lib/result.ts';
import { EMPTY_TABLE, type FieldTable } from '../../message/field-table.ts';
import { nameOrDigest } from '../../service-definitions/name-or-digest.ts';
import type { RemoteAddress } from '../../service-definitions/shovel/amqp-address.ts';
import { BRIDGE_EXCHANGE } from '../../service-definitions/shovel/bridge-names.ts';
import type { Opened, PumpTarget, SourceListener, TargetListener } from '../pump/ends.ts';
import type { Reach } from './reach.ts';
import { bindingOf, declareMissing, lookUp, openPublisher, takerOf } from './remote-end.ts';
import type { GaugedTap } from './tap.ts';

/**
 * The lowest priority, so all other consumers of the queue are served first. Messages that need a release of their workers stay, because they
 * might come back from the other broker again and again.
 */
export const LAST: FieldTable = new Map([
  ['x-priority', { type: 'int32', value: -1 }],
  ['x-release', { type: 'string', value: '0' }],
]);

const OWN = { passive: false, durable: false, autoDelete: true, internal: false, noWait: false };

export interface TappedQueue {
  readonly queue: string;
  readonly consumerTag: string;
  /** The arguments for creating a missing queue. Undefined: the queue is not created. */
  readonly missing: FieldTable | undefined;
}

export async function openRemoteTap(
  reach: Reach,
  address: RemoteAddress,
  { queue, consumerTag, missing }: TappedQueue,
  { taken, lost }: SourceListener,
): Promise<Opened<GaugedTap>> {
  const reached = await reach(address, takerOf({ taken, lost }));
  if (!reached.ok) return reached;
  const client = reached.value;
  const found = await declareMissing(client, queue, {
    isPredeclared: missing === undefined,
    queueArguments: missing ?? EMPTY_TABLE,
  });
  if (!found.ok) return found;
  const tap: GaugedTap = {
    isWarren: client.isWarren,
    level: async () => {
      const answer = await lookUp(client, queue);
      if (answer.name === 'queue.declare-ok') {
        return { messages: answer.messageCount, consumers: answer.consumerCount };
      }
      if (answer.name !== 'ended') lost(client.giveUp(answer));
      return undefined;
    },
    open: async prefetchCount => {
      const consumed = await client.consume(queue, consumerTag, prefetchCount, LAST);
      if (consumed.name !== 'basic.consume-ok' && consumed.name !== 'ended') lost(client.giveUp(consumed));
    },
    shut: async () => {
      await client.ask({ name: 'basic.cancel', consumerTag, noWait: false });
    },
    settle: tag => client.acknowledge(tag),
    pause: () => client.pause(),
    resume: () => client.resume(),
    close: () => client.close(),
  };
  return succeeded(tap);
}

/**
 * Publishes into one remote queue through an exchange of its own. So messages keep their routing keys, and further keys in their headers do
 * not route them to other queues.
 */
export async function openRemoteFill(
  reach: Reach,
  address: RemoteAddress,
  queue: string,
  listener: TargetListener,
): Promise<Opened<PumpTarget>> {
  const exchange = BRIDGE_EXCHANGE + nameOrDigest(queue);
  const opened = await openPublisher(reach, address, listener, async client => {
    const found = await declareMissing(client, queue, { isPredeclared: true, queueArguments: EMPTY_TABLE });
    if (!found.ok) return found.error;
    const made = await client.ask({
      name: 'exchange.declare',
      exchange,
      type: 'fanout',
      ...OWN,
      arguments: EMPTY_TABLE,
    });
    if (made.name !== 'exchange.declare-ok') return client.giveUp(made);
    const bound = await client.ask(bindingOf(queue, { exchange, exchangeKey: '' }));
    return bound.name === 'queue.bind-ok' ? undefined : client.giveUp(bound);
  });
  if (!opened.ok) return opened;
  const end = opened.value;
  const publish: PumpTarget['publish'] = (message, decided) => end.publish({ ...message, exchange }, decided);
  return succeeded({ ...end, publish });
}
