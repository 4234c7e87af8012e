import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { type MessagePosition, positionsAt } from '../../broker/operators/partition-positions.ts';
import { QueueTaker, type TakeAnswer } from '../../broker/operators/queue-taker.ts';
import { locationsOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import type { MessageOrigin } from '../../message/message-block.ts';

/** A message that no consumer gets while an operator replaces or rejects it. */
export interface HeldMessage {
  readonly origin: MessageOrigin;
  /** Removes the message, because another queue has it now. */
  moved(): Promise<void>;
  /** Dead-letters the message. */
  reject(): Promise<void>;
  /** Returns the message to its place, as if it had never been taken. */
  release(): Promise<void>;
}

/** Takes one message. Undefined: it has left the queue, or a consumer has it. */
export async function holdMessage(
  gateway: Pick<ClusterGateway, 'home' | 'settings' | 'topology' | 'version' | 'nextConsumerId'>,
  queue: QueueRecord,
  place: MessagePosition,
): Promise<HeldMessage | undefined> {
  const current = gateway.topology.current(queue);
  for (const [i, part] of locationsOf(current).entries()) {
    const [own] = positionsAt(current, i, [place]);
    const home = own && gateway.home(part.home);
    if (home === undefined) continue;
    const taker = new QueueTaker(part, { gateway, home }, () => true);
    const taken = await take(taker, own!);
    if (typeof taken === 'string') {
      await taker.close();
      continue;
    }
    const { number, entry } = taken;
    return {
      origin: { queue: part.id, entry },
      moved: () => {
        taker.moved(number);
        return taker.close();
      },
      reject: () => {
        taker.reject(number);
        return taker.close();
      },
      release: () => taker.close(),
    };
  }
  return undefined;
}

async function take(taker: QueueTaker<true>, place: MessagePosition): Promise<TakeAnswer<true>> {
  for (;;) {
    const answer = await new Promise<TakeAnswer<true>>(resolve => taker.take(resolve, place));
    if (answer !== 'stale') return answer;
  }
}
