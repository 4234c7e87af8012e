import { type MessageFields, trackedDigestIn } from '../../../message/message-block.ts';
import type { CommandOf } from '../../../queue/commands/command-table.ts';
import { ask } from '../../gateway/ask-home.ts';
import type { ClusterGateway, Decision, PublishOrigin } from '../../gateway/gateway.ts';
import type { QueueRecord } from '../../records/topology-records.ts';
import type { Target } from './targets.ts';

/**
 * A cancellation is recorded in all queues, but a new submission reaches only its own (`queue/rules/settling/cancellation.ts`). So a
 * marked queue does not know whether a retry or a dead letter belongs to the cancelled job or to the new one. It stores nothing, and answers
 * `cancelled`. The node then asks the other queues whether they have lifted that cancellation, and publishes the message again with the
 * answer. A submission is committed before its job runs, so the answer includes it. The publisher has no confirm until then.
 */

type Gateway = Pick<ClusterGateway, 'home' | 'settings' | 'topology'>;

/** Like `Home.publish`. For a message that an operator stores again, the outcome is `cancelled` if its job is still cancelled. */
export function publishTo(
  gateway: Gateway,
  { home, queues, configs }: Target,
  message: MessageFields,
  origin: PublishOrigin | undefined,
  number: number,
): void {
  const { stage } = message;
  const id = stage?.kind === 'continues' ? trackedDigestIn(message.ids) : undefined;
  if (stage === undefined || id === undefined) {
    home.publish(queues, message, origin, number);
    return;
  }
  const kept = copyOf(message);
  const end = (outcome: Decision | undefined): void => origin?.published(number, number, outcome);
  const answer = async (outcome: Extract<Decision, { kind: 'cancelled' }>): Promise<void> => {
    const question = { id, number: outcome.number, ageMs: outcome.ageMs, isRetry: stage.retry > 0 };
    const lifted = await isLifted(gateway, configs[0]!.vhost, question);
    if (lifted === undefined) return end({ kind: 'abandoned' });
    if (!lifted && kept.again !== undefined) return end(outcome);
    const checked = { kind: lifted ? 'lifted' : 'holds', retry: stage.retry, cancellation: outcome.number } as const;
    home.publish(queues, { ...kept, stage: checked }, own, 1);
  };
  const own: PublishOrigin = {
    published: (_first, _last, outcome) => (outcome?.kind === 'cancelled' ? void answer(outcome) : end(outcome)),
  };
  home.publish(queues, message, own, 1);
}

/** The bytes of a message are valid only during its publish. */
const copyOf = (message: MessageFields): MessageFields => ({
  ...message,
  exchange: Buffer.from(message.exchange),
  routingKey: Buffer.from(message.routingKey),
  properties: Buffer.from(message.properties),
  body: message.body.map(piece => Buffer.from(piece)),
});

/** Undefined: this node has lost its place in the cluster. */
function isLifted(
  gateway: Gateway,
  vhost: string,
  question: Omit<CommandOf<'is-lifted'>, 'kind' | 'queue'>,
): Promise<boolean | undefined> {
  const { topology, settings } = gateway;
  const askQueue = async (queue: QueueRecord): Promise<Decision['kind'] | undefined> => {
    const home = gateway.home(queue.home);
    home?.introduce(queue.id, settings.of(queue));
    return home && (await ask(home, { kind: 'is-lifted', queue: queue.id, ...question }))?.kind;
  };
  const tracking = topology.shownQueues(vhost).filter(queue => settings.of(queue).track !== undefined);
  const answers = tracking.map(askQueue);
  // One such answer decides, so a shard without a leader does not hold up a job that may run.
  return new Promise(resolve => {
    for (const answer of answers) void answer.then(kind => kind === 'outdated' && resolve(true));
    void Promise.all(answers).then(kinds => resolve(kinds.includes('abandoned') ? undefined : false));
  });
}
