import type { Decision, Home } from '../../../../src/broker/gateway/gateway.ts';
import type {
  Attempt,
  DeadLetterResult,
  DeadLetterRouter,
  OnDeadLetterResult,
  OutgoingDeadLetter,
} from '../../../../src/broker/service/dead-letter-publisher.ts';
import type { QueueId } from '../../../../src/lib/ids.ts';
import type { Random } from '../../../../src/lib/random.ts';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import type { SimNode } from '../sim-node.ts';
import type { WorkloadSwarm } from '../swarm.ts';
import { drawSource } from './duplicates.ts';
import { fieldsOf, type Message } from './message.ts';
import type { End, WorkloadPart } from './part.ts';
import type { Workload } from './workload.ts';

type Router = Pick<DeadLetterRouter, 'send' | 'postpone' | 'over'>;

/** The number of routing keys of dead letters. */
const KEYS = 3;
const LOST_MS = 1_500;

/** The settings of the first queues in `names`: the last one gets their dead letters. The very first may hold them for an exchange. */
export function deadLetterOf(
  { letters: share, delays }: WorkloadSwarm,
  place: number,
  names: readonly string[],
): Pick<QueueConfig, 'deadLetter' | 'delays'> {
  const isLast = place === names.length - 1;
  if (share === undefined || isLast || place >= share * names.length) return {};
  const deadLetter = { exchange: '', routingKey: names.at(-1)!, atMostOnce: false };
  return delays === true && place === 0 ? { deadLetter, delays } : { deadLetter };
}

/**
 * Dead letters on their way to the last queue, published by the leaders of their shards, each of which may repeat dead letters of another. For
 * all others, a dead letter is a normal message that enters its queue once.
 */
export class DeadLetterWorkload implements WorkloadPart {
  readonly departures: readonly End[] = [];
  readonly #workload: Workload;
  readonly #random: Random;
  /** By source and number: the messages that it became, one for each queue that had the name. */
  readonly #messages = new Map<string, Message[]>();
  /** As in a real node, each incarnation has one router. */
  readonly #routers = new WeakMap<object, Router>();
  #isCalm = false;

  constructor(workload: Workload) {
    this.#workload = workload;
    this.#random = workload.cluster.world.random('letters');
  }

  nodeLost(): void {}
  calmDown(): void {
    this.#isCalm = true;
  }

  pending(): string | undefined {
    for (const group of this.#workload.cluster.groups) {
      for (const [queue, { letters }] of this.#workload.auditor.model(group)?.letters.boxes ?? []) {
        if (letters.size > 0) return `queue ${queue} has ${letters.size} dead letters that have not reached a queue`;
      }
    }
    return undefined;
  }

  objection(): string {
    return 'letters end nothing';
  }

  /** Undefined: no leader has sent it yet. */
  messagesOf(source: QueueId, number: number): readonly Message[] {
    return this.#messages.get(`${source}/${number}`) ?? [];
  }

  /** How the leaders on this node publish them. */
  routerOf(node: SimNode): Router | undefined {
    const { gateway } = node;
    if (gateway === undefined) return undefined;
    if (!this.#routers.has(gateway)) this.#routers.set(gateway, this.#newRouter(node));
    return this.#routers.get(gateway);
  }

  #newRouter(node: SimNode): Router {
    const send = (deadLetter: OutgoingDeadLetter, done: OnDeadLetterResult): Attempt =>
      this.#send(node, deadLetter, done);
    // A dead letter that was to wait for longer is sent all the same: the queues here have few of them.
    return { send, postpone: (deadLetter, _delayMs, done) => send(deadLetter, done), over };
  }

  #send(node: SimNode, { source, number, config }: OutgoingDeadLetter, done: OnDeadLetterResult): Attempt {
    const key = number % KEYS;
    if (this.#isLost(key)) {
      done(number, 'no-route', [], `${key}`);
      return { state: 'over' };
    }
    const connection = { node, gateway: node.gateway! };
    const target = this.#workload.find(connection, config.deadLetter!.routingKey!);
    if (target === undefined) {
      done(number, 'no-route', [], config.deadLetter!.routingKey);
      return { state: 'over' };
    }
    const stream = this.#workload.stream(connection, target);
    if (stream.isFull) return { state: 'full', to: target.id };
    const published = (_first: number, _last: number, outcome: Decision | undefined): void =>
      done(number, resultOf(outcome), [stream]);
    const message = this.#message(source, number, target.id);
    stream.publish([target.id], { ...fieldsOf(message), letter: { source, number } }, { published }, 1);
    return { state: 'sent', to: target.id };
  }

  /** One key after the other has no route for a while. */
  #isLost(key: number): boolean {
    const { swarm, cluster } = this.#workload;
    return swarm.lostRoutes === true && !this.#isCalm && Math.floor(cluster.world.nowMs / LOST_MS) % KEYS === key;
  }

  #message(source: QueueId, number: number, target: QueueId): Message {
    const known = this.messagesOf(source, number);
    const same = known.find(({ queues }) => queues[0] === target);
    if (same !== undefined) return same;
    const id = this.#workload.nextMessage();
    const message: Message = {
      id,
      source: drawSource(this.#workload.swarm.doubles, id, this.#random),
      // Dead letters that are sent again lose their place in the order.
      connection: this.#workload.nextConnection(),
      queues: [target],
      bodyBytes: 8,
      ttlMs: undefined,
      priority: undefined,
      isLetter: true,
    };
    this.#messages.set(`${source}/${number}`, [...known, message]);
    this.#workload.auditor.published(message);
    return message;
  }
}

function over({ source, through }: { source: QueueId; through: number }, homes: Iterable<Home>): void {
  for (const home of homes)
    home.request(out => writeCommand(out, { kind: 'letters-over', source, through }), undefined);
}

function resultOf(outcome: Decision | undefined): DeadLetterResult {
  if (outcome === undefined) return 'delivered';
  return outcome.kind === 'no-such-queue' ? 'no-route' : 'interrupted';
}
