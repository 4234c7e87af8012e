import type { ConsumeRequest } from '../../port/broker.ts';
import type { QueueRecord } from '../../records/topology-records.ts';

export type ConsumerEnd = 'cancelled' | 'closed' | 'lost';

/** The name of a queue or of an exchange, or the source and the destination of a binding. */
export type Subject = readonly [name: string] | readonly [source: string, destination: string];

/** Observes a session for the exchange `amq.rabbitmq.event`. */
export interface SessionEvents {
  /** Called before a request that may cause this event, so that the event names the user. */
  requested(event: `${'queue' | 'exchange' | 'binding'}.${'created' | 'deleted'}`, ...subject: Subject): void;
  /** A consumer ends when its client cancels it, when its session is closed, or when it has lost its queue. */
  consumer(
    change: 'created' | ConsumerEnd,
    consumer: { request: ConsumeRequest; queue: QueueRecord; prefetch: number },
  ): void;
}
