import { randomBytes } from 'node:crypto';
import { claim, isClaimed } from '../../../broker/internal/claim.ts';
import { claimName } from '../../../broker/internal/claim-names.ts';
import { InternalClient } from '../../../broker/internal/internal-client.ts';
import { WILLS_PREFIX } from '../../../broker/internal/mqtt-queues.ts';
import type { AbsentClient, Delivery, InternalBroker } from '../../../broker/port/broker.ts';
import { utf8Decode, utf8Encode } from '../../../lib/bytes.ts';
import { type Clock, pause } from '../../../lib/clock.ts';
import { PERSISTENT } from '../../../message/delivery-mode.ts';
import { EMPTY_TABLE } from '../../../message/field-table.ts';
import { decodeMessageBlock } from '../../../message/message-block.ts';
import { decodeProperties, encodeProperties } from '../../../message/properties.ts';
import type { Will } from '../packets/packets.ts';
import { sessionIdentity, sessionName } from '../subscriptions/session-queue.ts';

const NAME_BYTES = 16;
/** The interval between searches for wills of failed nodes. */
const CHECK_MS = 1_000;
const SECOND_MS = 1_000;
const FLAGS = { durable: true, exclusive: false, autoDelete: false, arguments: EMPTY_TABLE };
const CONSUMING = { exclusive: true, arguments: EMPTY_TABLE, window: 0 };

export interface WillsDependencies {
  readonly broker: InternalBroker;
  readonly clock: Clock;
  readonly publish: (opened: InternalClient, left: LeftWill) => Promise<void>;
  /** Called when the virtual host was deleted. */
  readonly ended: () => void;
}

/** A will that must be published. */
export interface LeftWill {
  readonly vhost: string;
  readonly clientId: string;
  /** The user who must still have the permission to publish the will. */
  readonly user: AbsentClient['user'] | undefined;
  readonly will: Will;
}

/** Called when a will is no longer needed. */
export type ForgetWill = () => void;

/** The stored wills of this node's clients. */
interface OwnWills {
  readonly opened: InternalClient;
  readonly queue: string;
  /** The numbers of the needed wills, with the functions that remove them from the queue after their delivery. */
  readonly needed: Map<string, ForgetWill | undefined>;
}

/**
 * Stores the wills of a virtual host's clients in a queue for each node, and removes those that are not needed. A node that finds such a
 * queue without its owner publishes the wills in it.
 */
export class Wills {
  readonly #vhost: string;
  readonly #deps: WillsDependencies;
  readonly #stopChecking: () => void;
  #opening: Promise<InternalClient | undefined> | undefined;
  #own: Promise<OwnWills | undefined> | undefined;
  #lastId = 0;
  #isChecking = false;

  constructor(vhost: string, deps: WillsDependencies) {
    this.#vhost = vhost;
    this.#deps = deps;
    this.#stopChecking = deps.clock.every(CHECK_MS, () => void this.#check());
  }

  /** Resolves when the will is stored. */
  async keep(kept: KeptWill): Promise<ForgetWill> {
    this.#own ??= this.#openOwn();
    const own = await this.#own;
    if (own === undefined) {
      this.#own = undefined;
      return () => {};
    }
    const { opened, queue, needed } = own;
    const id = String(++this.#lastId);
    needed.set(id, undefined);
    const properties = encodeProperties({ messageId: id, deliveryMode: PERSISTENT });
    const payload = encodeWill(kept);
    await opened.publish({
      exchange: '',
      routingKey: queue,
      properties,
      body: [payload],
      bodyBytes: payload.length,
    });
    return () => {
      const takeOut = needed.get(id);
      needed.delete(id);
      takeOut?.();
    };
  }

  close(): void {
    this.#stopChecking();
  }

  #open(): Promise<InternalClient | undefined> {
    this.#opening ??= InternalClient.open(this.#deps.broker, { vhost: this.#vhost }, () => {
      this.#opening = undefined;
    }).then(opened => {
      if (opened.ok) return opened.value;
      this.#opening = undefined;
      if (opened.error.code !== 'no-vhost') return undefined;
      this.close();
      this.#deps.ended();
      return undefined;
    });
    return this.#opening;
  }

  async #openOwn(): Promise<OwnWills | undefined> {
    const queue = WILLS_PREFIX + randomBytes(NAME_BYTES).toString('base64url');
    const opened = await this.#claim(queue, () => {
      this.#own = undefined;
    });
    if (opened === undefined) return undefined;
    const needed = new Map<string, ForgetWill | undefined>();
    const take = (delivery: Delivery): void => {
      const { messageId = '' } = decodeProperties(decodeMessageBlock(delivery.content).properties) ?? {};
      const { consumer, number } = delivery;
      const takeOut = (): void => opened.settle({ consumer, number });
      if (needed.has(messageId)) needed.set(messageId, takeOut);
      else takeOut();
    };
    const declared = await opened.session.declareQueue({ name: queue, passive: false, ...FLAGS });
    if (declared.ok && (await opened.consume({ queue, ...CONSUMING }, take)).ok) return { opened, queue, needed };
    opened.close();
    return undefined;
  }

  #claim(queue: string, ended?: () => void): Promise<InternalClient | undefined> {
    return claim(this.#deps.broker, { vhost: this.#vhost }, keeperOf(queue), ended);
  }

  /** Searches for queues without an owner. This costs nothing while there are none. */
  async #check(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    const opened = await this.#open();
    for (const queue of opened?.session.queuesNamed(WILLS_PREFIX) ?? []) {
      const holder = isClaimed(opened!, keeperOf(queue)) ? undefined : await this.#claim(queue);
      if (holder !== undefined) void this.#takeOver(holder, queue);
    }
    this.#isChecking = false;
  }

  /** Publishes the wills of a failed node. Closing `opened` releases the claim, so that a later check finds what is left. */
  async #takeOver(opened: InternalClient, queue: string): Promise<void> {
    const { session } = opened;
    let found = await session.declareQueue({ name: queue, passive: true, ...FLAGS });
    // The failed node's consumer is still counted for some time.
    while (found.ok && found.value.consumerCount > 0) {
      await this.#wait(CHECK_MS);
      found = await session.declareQueue({ name: queue, passive: true, ...FLAGS });
    }
    let left = found.ok ? found.value.messageCount : 0;
    const end = async (): Promise<void> => {
      await session.deleteQueue({ name: queue, ifUnused: false, ifEmpty: true });
      opened.close();
    };
    if (left === 0) return end();
    const take = (delivery: Delivery): void => {
      const { consumer, number } = delivery;
      const kept = decodeWill(bodyOf(delivery));
      const published = kept === undefined ? Promise.resolve() : this.#publish(opened, kept);
      void published.then(() => {
        opened.settle({ consumer, number });
        if (--left === 0) void end();
      });
    };
    if (!(await opened.consume({ queue, ...CONSUMING }, take, () => opened.close())).ok) opened.close();
  }

  #wait(delayMs: number): Promise<void> {
    return pause(this.#deps.clock, delayMs);
  }

  /** Another node may have a new connection of the will's client, which continues its session or has begun a new one. */
  async #publish(opened: InternalClient, { clientId, user, will, delaySeconds, session }: KeptWill): Promise<void> {
    const hasEnded = (): boolean => session !== undefined && sessionIdentity(opened.session, clientId) !== session;
    for (let left = delaySeconds; left > 0 && !hasEnded(); left--) await this.#wait(SECOND_MS);
    if (delaySeconds > 0 && !hasEnded()) {
      const found = await opened.session.declareQueue({ name: sessionName(clientId), passive: true, ...FLAGS });
      if (found.ok && found.value.consumerCount > 0) return;
    }
    await this.#deps.publish(opened, { vhost: this.#vhost, clientId, user, will });
  }
}

/** The claim of the node that owns a queue with wills. */
const keeperOf = (queue: string): string => claimName('mqtt', queue);

/** A copy of the whole body. */
function bodyOf({ content, more }: Delivery): Uint8Array {
  return Buffer.concat([decodeMessageBlock(content).body, ...more]);
}

/** A client's will in the form that other nodes can read. */
interface KeptWill {
  readonly clientId: string;
  /** Undefined for users with tokens, and in wills that an earlier release has stored. */
  readonly user?: AbsentClient['user'] | undefined;
  readonly will: Will;
  /** The delay of the will, limited by the session's expiry. */
  readonly delaySeconds: number;
  /** The identity of the session of a will with a delay. */
  readonly session?: string | undefined;
}

/** Bytes in JSON. */
interface Binary {
  readonly base64: string;
}

export const encodeWill = (kept: KeptWill): Uint8Array =>
  utf8Encode(
    JSON.stringify(kept, (_, value: unknown) =>
      value instanceof Uint8Array ? ({ base64: Buffer.from(value).toString('base64') } satisfies Binary) : value,
    ),
  ).slice();

/** Undefined if another client has published the message. */
function decodeWill(bytes: Uint8Array): KeptWill | undefined {
  try {
    const kept = JSON.parse(utf8Decode(bytes), (_, value: unknown) =>
      isBinary(value) ? new Uint8Array(Buffer.from(value.base64, 'base64')) : value,
    ) as Partial<KeptWill> | null;
    const { topic, payload } = kept?.will ?? {};
    return typeof topic === 'string' && payload instanceof Uint8Array ? (kept as KeptWill) : undefined;
  } catch {
    return undefined;
  }
}

const isBinary = (value: unknown): value is Binary =>
  typeof value === 'object' && value !== null && 'base64' in value && typeof value.base64 === 'string';
