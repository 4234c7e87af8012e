import { utf8Encode } from '../../lib/bytes.ts';
import type { Clock } from '../../lib/clock.ts';
import { encodeProperties } from '../../message/properties.ts';
import { AUDIT_STREAM } from '../../queue/commands/audit-stream-id.ts';
import type { QueueConfig } from '../../queue/commands/queue-config.ts';
import type { ClusterGateway, Decision, PublishOrigin } from '../gateway/gateway.ts';
import { auditStream } from './audit-stream.ts';
import type { AuditTrail, WrittenEvent } from './audit-trail.ts';

export interface AuditWriterDependencies {
  readonly trail: AuditTrail;
  readonly gateway: Pick<ClusterGateway, 'home'>;
  /** Whether publishers must wait, because a disk is nearly full. */
  readonly isHeld: () => boolean;
  readonly clock: Pick<Clock, 'after'>;
}

/** The maximum number of events that are being stored. */
const IN_FLIGHT_MAX = 1_000;
/** Events are stored together, so a thousand changes a second cost twenty writes to the log of the shard. */
const TOGETHER_MS = 50;
const RETRY_MS = 200;
const NO_BYTES = new Uint8Array(0);
const PROPERTIES = encodeProperties({ contentType: 'application/json' });

/** Stores the events of one node in the stream of the cluster, during one incarnation. */
export class AuditWriter implements PublishOrigin {
  readonly #config: QueueConfig;
  readonly #deps: AuditWriterDependencies;
  /** Events that are being stored, by their numbers. */
  readonly #inFlight = new Map<number, WrittenEvent>();
  #last = 0;
  #isPlanned = false;
  #isOver = false;

  constructor(config: QueueConfig, deps: AuditWriterDependencies) {
    this.#config = config;
    this.#deps = deps;
    // A new age limit applies to stored events even if no event follows.
    this.#home?.configure(AUDIT_STREAM, config, () => {});
    deps.trail.onEvent = () => this.#writeIn(TOGETHER_MS);
    this.#writeIn(TOGETHER_MS);
  }

  /** Stops writing. The next writer stores the events that are still buffered. */
  close(): void {
    this.#isOver = true;
    this.#deps.trail.onEvent = () => {};
  }

  published(first: number, last: number, outcome: Decision | undefined): void {
    for (let number = first; number <= last; number++) {
      if (outcome !== undefined) this.#deps.trail.lose(this.#inFlight.get(number)!.weight);
      this.#inFlight.delete(number);
    }
    this.#writeIn(TOGETHER_MS);
  }

  get #home() {
    return this.#deps.gateway.home(auditStream.home);
  }

  /** Stores all waiting events now, because the node stops. */
  flush(): void {
    this.#write();
  }

  #write(): void {
    const home = this.#home;
    if (this.#isOver || home === undefined) return;
    if (home.isFull || this.#deps.isHeld()) {
      this.#writeIn(RETRY_MS);
      return;
    }
    const events = this.#deps.trail.take(IN_FLIGHT_MAX - this.#inFlight.size);
    if (events.length === 0) return;
    home.introduce(AUDIT_STREAM, this.#config);
    for (const event of events) {
      this.#inFlight.set(++this.#last, event);
      home.publish([AUDIT_STREAM], messageOf(event), this, this.#last);
    }
  }

  #writeIn(delayMs: number): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#deps.clock.after(delayMs, () => {
      this.#isPlanned = false;
      this.#write();
    });
  }
}

/** The name of the event is the routing key, so operators can search for `queue.*`. */
const messageOf = ({ event, text }: WrittenEvent) => ({
  exchange: NO_BYTES,
  routingKey: utf8Encode(event),
  properties: PROPERTIES,
  body: [utf8Encode(text)],
});
