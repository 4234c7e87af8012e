import type { LoginAudit } from '../audit/login-notes.ts';
import type { InternalBroker } from '../port/broker.ts';

/** The numbers of successful and failed logins, by RabbitMQ's name of the protocol. */
export type LoginCounts = Readonly<Record<string, { readonly succeeded: number; readonly failed: number }>>;

/** The names of protocols in the audit trail. */
const NAMES = {
  amqp091: 'AMQP',
  amqp10: 'AMQP',
  mqtt: 'MQTT',
  stomp: 'STOMP',
  stream: 'stream',
  http: 'HTTP',
  grpc: 'gRPC',
} as const;

/** Counts successful and failed logins by protocol. */
export class LoginAttempts {
  readonly #counts = new Map<string, { succeeded: number; failed: number }>();
  readonly #notes: LoginAudit | undefined;

  constructor(notes?: LoginAudit) {
    this.#notes = notes;
  }

  counts(): LoginCounts {
    return Object.fromEntries(this.#counts);
  }

  reset(): void {
    this.#counts.clear();
  }

  /** A view of the broker that counts the logins of this protocol. */
  counting(broker: InternalBroker, protocol: keyof typeof NAMES): InternalBroker {
    return {
      get serverInfo() {
        return broker.serverInfo;
      },
      authenticate: async (credentials, peerAddress) => {
        const known = await broker.authenticate(credentials, peerAddress);
        this.#count(protocol, known.ok);
        this.#notes?.note(NAMES[protocol], credentials, peerAddress, known);
        return known;
      },
      connect: (request, listener) => broker.connect(request, listener),
      connectInternally: (...given) => broker.connectInternally(...given),
      mayPublish: (...given) => broker.mayPublish(...given),
    };
  }

  #count(protocol: string, hasSucceeded: boolean): void {
    const counts = this.#counts.getOrInsertComputed(protocol, () => ({ succeeded: 0, failed: 0 }));
    counts[hasSucceeded ? 'succeeded' : 'failed']++;
  }
}
