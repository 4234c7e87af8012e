import { NO_QUEUE_ID } from '../../lib/ids.ts';
import type { ProducerSequence } from '../../message/message-block.ts';
import type { ClusterGateway, Decision, Home } from '../gateway/gateway.ts';
import { locationsOf, type QueueRecord } from '../records/topology-records.ts';

const NOTHING = new Uint8Array(0);

/** Whether a home of the queue has accepted a publish with this producer sequence. Undefined without an answer, such as while the queue moves. */
export async function isKnownPublish(
  gateway: Pick<ClusterGateway, 'home' | 'mayRoute' | 'topology'>,
  queue: QueueRecord,
  producerSequence: ProducerSequence,
): Promise<boolean | undefined> {
  if (!gateway.mayRoute()) return undefined;
  const homes = locationsOf(gateway.topology.current(queue)).flatMap(({ home }) => gateway.home(home) ?? []);
  const answers = await Promise.all(homes.map(home => knows(home, producerSequence)));
  return answers.includes(true) || (answers.includes(undefined) ? undefined : false);
}

async function knows(home: Home, producerSequence: ProducerSequence): Promise<boolean | undefined> {
  const outcome = await new Promise<Decision | undefined>(resolve => {
    const message = { exchange: NOTHING, routingKey: NOTHING, properties: NOTHING, body: [], producerSequence };
    home.publish([NO_QUEUE_ID], message, { published: (_first, _last, decision) => resolve(decision) }, 1);
  });
  // Without a decision, the message may be there, and must not be published again.
  return outcome?.kind === 'abandoned' || outcome?.kind === 'moving' ? undefined : outcome === undefined;
}
