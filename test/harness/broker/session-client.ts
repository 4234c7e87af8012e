import type { IdentitySource } from '../../../src/broker/access/identity-source.ts';
import { StoredIdentity, StoredUsers } from '../../../src/broker/access/stored-users.ts';
import type { AuditTrail } from '../../../src/broker/audit/audit-trail.ts';
import type {
  BrokerConnection,
  BrokerSession,
  Delivery,
  HoldReason,
  QueueDeclareRequest,
  SessionListener,
} from '../../../src/broker/port/broker.ts';
import type { Identity } from '../../../src/broker/port/identity.ts';
import { BrokerService } from '../../../src/broker/service/broker-service.ts';
import type { Span } from '../../../src/broker/spans/span.ts';
import { utf8Decode } from '../../../src/lib/bytes.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { SystemPasswordHasher } from '../../../src/node/password-hasher.ts';
import { ManualClock } from '../manual-clock.ts';
import { noAudit } from './audit.ts';
import { LocalGateway } from './local-gateway.ts';
import { plainPublish } from './plain-publish.ts';

export const SERVER_INFO = { clusterName: 'c', uniqueName: 'c', clusterId: undefined, nodeName: 'n', version: '1' };
const AHEAD = { messagesMax: 10, bytesMax: 1_000, bytesFirst: 1_000, nodeBytesMax: 1_000_000 };

/** These belong to the current test: files that use them call `begin` before each test. */
export let gateway: LocalGateway;
export let service: BrokerService;
export let clock: ManualClock;

export function begin(
  limits: {
    bytesMax?: number;
    commandsMax?: number;
    consumerTimeoutMs?: number;
    aheadBytesFirst?: number;
    isNodeSilent?: boolean;
    bodyBytesMax?: number;
    moreSources?: readonly IdentitySource[];
    /** Hears of each span. */
    ended?: (span: Span) => void;
    audit?: AuditTrail;
  } = {},
): void {
  clock = new ManualClock();
  gateway = new LocalGateway(limits);
  service = new BrokerService(
    {
      serverInfo: SERVER_INFO,
      bodyBytesMax: limits.bodyBytesMax ?? 50_000,
      connectionsMax: 10,
      loopbackUsers: ['guest'],
      consumerTimeoutMs: limits.consumerTimeoutMs ?? 0,
      ahead: { ...AHEAD, bytesFirst: limits.aheadBytesFirst ?? AHEAD.bytesFirst },
    },
    {
      audit: limits.audit ?? noAudit(),
      gateway,
      randomBytes: () => new Uint8Array(16),
      isLoopback: address => address.startsWith('127.0.0.1'),
      sources: [new StoredUsers(gateway.access, new SystemPasswordHasher()), ...(limits.moreSources ?? [])],
      loginRefused: () => {},
      displaceElsewhere: async () => {},
      giveBackElsewhere: async () => limits.isNodeSilent !== true,
      streamOffsets: async ({ id }) => gateway.machine('shard').browser.streamOffsets(id, []),
      wallMs: () => clock.wallMs(),
      tracer: gateway.tracer,
      monotonicMs: () => clock.monotonicMs(),
      after: (delayMs, callback) => clock.after(delayMs, callback),
    },
  );
}

export interface Taken {
  readonly handle: number;
  readonly number: number;
  readonly body: string;
  readonly redelivered: boolean;
  readonly deliveryCount: number;
  readonly content: Uint8Array;
}

/** A client with one session, as an adapter keeps it. */
export class Client implements SessionListener {
  connection!: BrokerConnection;
  session!: BrokerSession;
  readonly confirms: string[] = [];
  readonly taken: Taken[] = [];
  /** Deliveries that the client cannot take, and those of them that it was offered. */
  isRefused: (body: string) => boolean = () => false;
  readonly refused: string[] = [];
  readonly cancelled: number[] = [];
  readonly timeouts: number[] = [];
  readonly holds: (HoldReason['kind'] | 'resumed')[] = [];
  closedReason: string | undefined;
  #sequence = 0;

  readonly identity: Identity;

  constructor(identity: Identity) {
    this.identity = identity;
  }

  static async connect(
    to: Pick<BrokerService, 'connect'> = service,
    identity: Identity = new StoredIdentity('guest', gateway.access),
  ): Promise<Client> {
    const client = new Client(identity);
    const request = { identity, vhost: '/', protocol: 'test', peerAddress: '', clientName: undefined };
    const connected = await to.connect(request, {
      held: reason => client.holds.push(reason.kind),
      resumed: () => client.holds.push('resumed'),
      closed: reason => {
        client.closedReason = reason;
      },
      dismissed: reason => {
        client.closedReason = reason;
      },
    });
    if (!connected.ok) throw new Error(connected.error.code);
    client.connection = connected.value;
    client.session = client.connection.openSession(client);
    return client;
  }

  declare(name: string, more: Partial<QueueDeclareRequest> = {}) {
    const request = { passive: false, durable: true, exclusive: false, autoDelete: false, arguments: new Map() };
    return gateway.answer(this.session.declareQueue({ name, ...request, ...more }));
  }

  publish(
    routingKey: string,
    body: string,
    more: { exchange?: string; isConfirmed?: boolean; expirationMs?: number } = {},
  ) {
    const sequence = more.isConfirmed === false ? 0 : ++this.#sequence;
    return this.session.publish(plainPublish(routingKey, body, { ...more, sequence }));
  }

  consume(
    queue: string,
    consumer: number,
    more: { autoAck?: boolean; exclusive?: boolean; window?: number; priority?: number; isCredited?: boolean } = {},
  ) {
    const { autoAck = false, exclusive = false, window, priority = 0, isCredited = false } = more;
    const prioritized = new Map([['x-priority', { type: 'int32', value: priority } as const]]);
    const request = { queue, consumer, tag: '', autoAck, exclusive, arguments: prioritized, window, isCredited };
    return gateway.answer(this.session.consume(request));
  }

  async get(queue: string, consumer: number, autoAck = false): Promise<Taken | undefined> {
    const result = await gateway.answer(this.session.get({ queue, autoAck, consumer }));
    if (!result.ok) throw new Error(result.error.code);
    return result.value.empty ? undefined : takenOf(result.value.delivery);
  }

  /** The socket took everything. */
  async flush(): Promise<void> {
    this.connection.flushed(this.connection.deliveredMark());
    await gateway.settle();
  }

  confirmed(first: number, last: number): void {
    this.confirms.push(`+${first}-${last}`);
  }
  rejected(first: number, last: number): void {
    this.confirms.push(`-${first}-${last}`);
  }
  queuesGone(first: number, last: number): void {
    this.confirmed(first, last);
  }
  deliver(delivery: Delivery): void {
    const taken = takenOf(delivery);
    if (this.isRefused(taken.body))
      this.refused.push(this.session.refuse(taken.handle, taken.number) ? taken.body : 'full');
    else this.taken.push(taken);
  }
  timedOut(timeoutMs: number): void {
    this.timeouts.push(timeoutMs);
  }
  consumerCancelled(handle: number): void {
    this.cancelled.push(handle);
  }
}

const takenOf = ({ consumer, number, content, redelivered, deliveryCount }: Delivery): Taken => ({
  handle: consumer,
  number,
  body: utf8Decode(decodeMessageBlock(content).body),
  redelivered,
  deliveryCount,
  content,
});
export const countOf = async (queue: string): Promise<string> => {
  const client = await Client.connect();
  const result = await client.declare(queue, { passive: true });
  return result.ok ? `${result.value.messageCount}/${result.value.consumerCount}` : result.error.code;
};
