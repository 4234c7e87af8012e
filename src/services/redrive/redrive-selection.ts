import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { redriveTarget } from '../../broker/operators/redrive-target.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { NO_DOUBTS } from '../../http-api/doubts.ts';
import { stayTexts } from '../../http-api/dry-runs.ts';
import { withPastDeaths } from '../../message/death-headers.ts';
import { type FirstLife, failureReasonIn, lastDeathOf, lastDeathReason } from '../../message/first-life.ts';
import { isCeleryTask } from '../../message/job-name.ts';
import { withProgressOfJob } from '../../message/note-headers.ts';
import { type BasicProperties, decodeProperties, encodeProperties } from '../../message/properties.ts';
import { TASK_EXPIRED, withoutTaskHeaders } from '../../message/restarted-tasks.ts';
import { encodeSentBack } from '../../message/sent-back.ts';
import type { RedriveRequest } from '../../service-definitions/requests/redrive-request.ts';
import type { Task } from '../../service-definitions/task.ts';
import type { PumpedMessage } from '../pump/ends.ts';

type Gateway = Pick<ClusterGateway, 'topology' | 'parameters' | 'settings' | 'router'>;

/** What the earlier queue knows of a message, which continues in the next one. */
export interface MessagePast {
  readonly deliveryCount: number;
  readonly notBeforeMs: number | undefined;
}

const NEW: MessagePast = { deliveryCount: 0, notBeforeMs: undefined };

/** The target of a message, and the message as it is published there. */
export interface RedriveTarget {
  readonly target: QueueRecord;
  readonly message: PumpedMessage;
  /** The time to live of the message from now on. */
  readonly ttlMs: number | undefined;
  readonly past: MessagePast;
}

/** The maximum number of reasons that are reported separately. Others are counted together. */
const REASONS_MAX = 20;

/** Decides on each message of a queue, and counts the reasons why selected messages stay. */
export class RedriveSelection {
  readonly #request: RedriveRequest;
  readonly #task: Pick<Task, 'vhost' | 'order'>;
  readonly #gateway: Gateway;
  readonly #staying = new Map<string, number>();
  #missed = 0;
  /** The number of messages that were deleted, because their jobs are cancelled. */
  cancelled = 0;
  /** The numbers of moved messages that the filter names only perhaps. */
  readonly doubts = { ...NO_DOUBTS };

  constructor(task: Pick<Task, 'vhost' | 'order'>, gateway: Gateway) {
    this.#request = task.order.request as unknown as RedriveRequest;
    this.#task = task;
    this.#gateway = gateway;
  }

  get remarks(): string[] {
    const staying = stayTexts(Object.fromEntries(this.#staying));
    const cancelled = this.cancelled === 0 ? [] : [`${this.cancelled} deleted instead: the job was cancelled`];
    return [...staying, ...cancelled, ...missedWarning(this.#missed)];
  }

  /** Called when selected messages have left the queue, or a consumer has them. */
  missed(count = 1): void {
    this.#missed += count;
  }

  /** Undefined: the message stays. Restored messages have no failed attempts. */
  targetOf(message: PumpedMessage, past: MessagePast): RedriveTarget | undefined {
    const { from, to, writable, asTheyAre, withoutExpiration } = this.#request;
    const known = withProgressOfJob(decodeProperties(message.properties)!);
    const destination = redriveTarget(this.#gateway, { vhost: this.#task.vhost, from, to, writable }, known, message);
    if (typeof destination === 'string') return this.stays(destination);
    const { target, life } = destination;
    const hasExpired = lastDeathReason(known.headers) === 'expired' || failureReasonIn(known.headers) === TASK_EXPIRED;
    const first = asTheyAre ? undefined : life && withoutExpiration && hasExpired ? withoutExpiry(life) : life;
    const again = first === undefined ? moved(message, known, life) : this.#restored(message, known, first);
    return { target, message: again, ttlMs: ttlOf(first?.properties ?? known), past: first === undefined ? past : NEW };
  }

  #restored(message: PumpedMessage, known: BasicProperties, first: FirstLife): PumpedMessage {
    const { user, startedMs } = this.#task.order;
    const death = lastDeathOf(known.headers, undefined) ?? { queue: first.queue, reason: '' };
    const failure = failureReasonIn(known.headers);
    const properties = encodeSentBack(first.properties, { timeMs: startedMs, user, death, failure });
    return { ...message, exchange: first.exchange, routingKey: first.routingKey, properties };
  }

  /** Called when a message stays in its queue. */
  stays(why: string): undefined {
    const told =
      this.#staying.has(why) || this.#staying.size < REASONS_MAX
        ? why
        : 'further queues do not exist any more, or may not be written';
    this.#staying.set(told, (this.#staying.get(told) ?? 0) + 1);
  }
}

export const missedWarning = (count: number): readonly string[] =>
  count <= 0 ? [] : [`${count} had left the queue or ${count === 1 ? 'was' : 'were'} with a consumer`];

function withoutExpiry(life: FirstLife): FirstLife {
  const { expiration: _, ...properties } = withoutTaskHeaders(life.properties, ['expires']);
  return { ...life, properties };
}

/** Celery publishes a retry with the exchange and routing key of its task, so these must not lead to the dead-letter queue. */
function moved(taken: PumpedMessage, known: BasicProperties, life: FirstLife | undefined): PumpedMessage {
  const { headers } = known;
  const message =
    life && isCeleryTask(headers) ? { ...taken, exchange: life.exchange, routingKey: life.routingKey } : taken;
  const past = headers && withPastDeaths(headers);
  return past === headers ? message : { ...message, properties: encodeProperties({ ...known, headers: past! }) };
}

const ttlOf = ({ expiration }: BasicProperties): number | undefined =>
  expiration === undefined ? undefined : Number(expiration);
