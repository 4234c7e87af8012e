import { InternalClient } from '../../../broker/internal/internal-client.ts';
import type { AbsentClient, InternalBroker } from '../../../broker/port/broker.ts';
import { type Clock, DELAY_MAX_MS } from '../../../lib/clock.ts';
import { EMPTY_TABLE } from '../../../message/field-table.ts';
import { toAmqp } from '../messages/message-mapping.ts';
import type { Will } from '../packets/packets.ts';
import { toRoutingKey } from '../packets/topics.ts';
import type { RetainedMessages } from '../retained/retained-messages.ts';
import type { ForgetWill, LeftWill } from './wills.ts';

/** The work after the end of a client's connection, unless the client returns. */
export interface Departure {
  readonly vhost: string;
  readonly clientId: string;
  readonly user: AbsentClient['user'] | undefined;
  /** Whether the client already has another connection. */
  readonly isBack: boolean;
  readonly will: Will | undefined;
  /** The delay of the will, limited by the session's expiry. */
  readonly willDelaySeconds: number;
  /** Called when the will was published or is no longer needed. */
  readonly forgetWill: ForgetWill;
  readonly session?: DepartedSession | undefined;
}

export interface DepartedSession {
  readonly queue: string;
  /** The time that the session lives without a connection. */
  readonly expirySeconds: number;
  /** The expiry of the session's queue. */
  readonly queueExpirySeconds: number;
}

export interface DeparturesDependencies {
  readonly broker: InternalBroker;
  readonly clock: Clock;
  readonly nowSeconds: () => number;
  readonly exchange: string;
  readonly retained: (vhost: string) => RetainedMessages;
}

/** Publishes delayed wills, and ends sessions whose expiry differs from that of their queue. */
export class Departures {
  readonly #deps: DeparturesDependencies;

  constructor(deps: DeparturesDependencies) {
    this.#deps = deps;
  }

  /** Claims the client's name at once, so that this work ends when the client connects to any node. */
  async leave(departure: Departure): Promise<void> {
    const { vhost, clientId, user, isBack, will, willDelaySeconds, forgetWill, session } = departure;
    const absence = new Absence(this.#deps.clock);
    const willAfter = will === undefined ? 0 : willDelaySeconds;
    let isWaiting = willAfter > 0;
    const opened = await InternalClient.open(this.#deps.broker, isBack ? { vhost } : { vhost, clientId }, successor => {
      absence.end();
      if (!isWaiting || successor === undefined) return;
      // The session has ended, and with it the delay of the will.
      if (successor === 'superseded') {
        void this.leave({ ...departure, isBack: true, willDelaySeconds: 0, session: undefined });
      } else forgetWill();
    });
    if (!opened.ok) return;
    if (!(await this.#keep(opened.value, session, willAfter, absence))) return;
    isWaiting = false;
    if (will !== undefined) await this.publish(opened.value, { vhost, clientId, user, will });
    forgetWill();
    if (session !== undefined) {
      if (!(await this.#keep(opened.value, session, session.expirySeconds - willAfter, absence))) return;
      await opened.value.session.deleteQueue({ name: session.queue, ifUnused: true, ifEmpty: false });
    }
    opened.value.close();
  }

  /** Uses the session's queue periodically if it would expire too early. Returns false if the client has returned. */
  async #keep(
    { session }: InternalClient,
    kept: DepartedSession | undefined,
    seconds: number,
    absence: Absence,
  ): Promise<boolean> {
    const { queue, queueExpirySeconds } = kept ?? { queue: '', queueExpirySeconds: Number.POSITIVE_INFINITY };
    for (let left = seconds; left > 0;) {
      const step = Math.min(left, queueExpirySeconds / 2, DELAY_MAX_MS / 1_000);
      if (!(await absence.lasts(step * 1_000))) return false;
      left -= step;
      if (left > 0) await session.declareQueue({ name: queue, ...PASSIVE });
    }
    return true;
  }

  async publish(opened: InternalClient, { vhost, clientId, user, will }: LeftWill): Promise<void> {
    const { broker, exchange, nowSeconds, retained } = this.#deps;
    const { topic, payload } = will;
    const routingKey = toRoutingKey(topic);
    if (user !== undefined && !(await broker.mayPublish({ vhost, clientId, user }, exchange, routingKey))) return;
    const mapped = toAmqp(will, clientId, nowSeconds);
    const message = { properties: mapped.bytes, body: [payload], bodyBytes: payload.length };
    await opened.publish({ exchange, routingKey, expirationMs: mapped.expirationMs, ...message });
    if (will.retain) await retained(vhost).set(topic, { properties: mapped.bytes, payload });
  }
}

const PASSIVE = { passive: true, durable: true, exclusive: false, autoDelete: false, arguments: EMPTY_TABLE };

/** The time from the end of a client's connection to the next one. */
class Absence {
  readonly #clock: Clock;
  #isOver = false;
  #wake = (): void => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  end(): void {
    this.#isOver = true;
    this.#wake();
  }

  /** Resolves with true after the time, or with false when the client has returned. */
  lasts(delayMs: number): Promise<boolean> {
    return new Promise(resolve => {
      const done = (): void => {
        cancel();
        resolve(!this.#isOver);
      };
      const cancel = this.#clock.after(delayMs, done);
      this.#wake = done;
      if (this.#isOver) done();
    });
  }
}
