import { GuardedSession, type SessionTap } from '../access/guarded-session.ts';
import type { SessionAccess } from '../access/session-access.ts';
import type {
  BrokerSession,
  ConsumerHandle,
  Failure,
  GetResult,
  OnPublishEnd,
  Publish,
  PublishResult,
  Result,
  SettleHow,
} from '../port/broker.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import type { SessionSpans } from './session-spans.ts';

export interface TracedSessionDependencies {
  readonly access: SessionAccess;
  readonly tap: SessionTap;
  readonly spans: SessionSpans;
  readonly queue: (name: string) => QueueRecord | undefined;
}

/** The session of a client while the node reports spans. The connection reports deliveries to consumers. */
export class TracedSession extends GuardedSession {
  readonly #spans: SessionSpans;
  readonly #queue: (name: string) => QueueRecord | undefined;

  constructor(session: BrokerSession, { access, tap, spans, queue }: TracedSessionDependencies) {
    super(session, access, tap);
    this.#spans = spans;
    this.#queue = queue;
  }

  override publish(publish: Publish, ended?: OnPublishEnd): PublishResult {
    const measured = this.#spans.published(publish);
    if (measured === undefined) return super.publish(publish, ended);
    const result = super.publish(publish, (end, jobId) => {
      measured(end);
      ended?.(end, jobId);
    });
    if (result !== 'routed') measured(result);
    return result;
  }

  override settle(consumer: ConsumerHandle, first: number, last: number, how: SettleHow, failure?: Failure): void {
    super.settle(consumer, first, last, how, failure);
    this.#spans.settled(consumer, first, last, how, failure);
  }

  override refuse(consumer: ConsumerHandle, number: number): boolean {
    this.#spans.settled(consumer, number, number, 'refused');
    return super.refuse(consumer, number);
  }

  override async get(request: {
    readonly queue: string;
    readonly autoAck: boolean;
    readonly consumer: ConsumerHandle;
  }): Promise<Result<GetResult>> {
    const got = await super.get(request);
    const queue = got.ok && !got.value.empty ? this.#queue(request.queue) : undefined;
    if (queue !== undefined && got.ok && !got.value.empty) {
      this.#spans.delivered({ queue, autoAck: request.autoAck }, got.value.delivery);
    }
    return got;
  }
}
