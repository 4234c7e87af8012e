import type { InternalClient } from '../../../broker/internal/internal-client.ts';
import type { BrokerSession, Delivery } from '../../../broker/port/broker.ts';
import { utf8Encode } from '../../../lib/bytes.ts';
import { readU32 } from '../../../message/primitives.ts';
import { Settlements } from '../../socket/settlements.ts';
import type { CopyMemory } from '../messages/copy-memory.ts';
import { type DeliveredProperties, deliveredProperties, publishedQos } from '../messages/delivered-message.ts';
import type { TellSystemTopic } from '../messages/system-topics.ts';
import { encodeProperties, type Outgoing, type PacketWriter, packetBytes } from '../packets/packet-writer.ts';
import type { AckPacket } from '../packets/packets.ts';
import { MQTT_5, type MqttError, mqttError, PacketType, type QoS, Reason } from '../packets/spec.ts';
import { OWN_CONSUMER } from '../subscriptions/session-queue.ts';
import type { Match, Subscriptions } from '../subscriptions/subscriptions.ts';
import { fingerprintOf, type UnfinishedMessage } from '../subscriptions/unfinished-exchanges.ts';
import { GroupMessage } from './group-messages.ts';
import { type InflightMessage, InflightMessages } from './inflight-messages.ts';
import { RetainedOrder } from './retained-order.ts';
import type { Target, Targets } from './targets.ts';

const NOTHING: Uint8Array = new Uint8Array(0);
/** Topics of the broker itself are not sent to a client with more unsent output than this. */
const TOLD_BYTES_MAX = 65_536;

export interface DeliveriesOptions {
  readonly clientId: string;
  /** Larger packets are not sent [MQTT-3.1.2-24 of MQTT 5]. */
  readonly packetBytesMax: number;
  /** The maximum number of topic aliases; 0: the client wants none. */
  readonly topicAliasMax: number;
  /** Whether the session outlives this connection, so that the next one continues its exchanges. */
  readonly isPersistent: boolean;
}

export interface DeliveriesDependencies {
  readonly session: BrokerSession;
  readonly writer: PacketWriter;
  readonly subscriptions: Subscriptions;
  readonly targets: Targets;
  readonly groupMemory: CopyMemory;
  /** Ends the connection. */
  readonly fail: (error: MqttError) => void;
  readonly nowSeconds: () => number;
}

/** Deliveries to one client: from its queues to PUBLISH, and its acknowledgements back to the broker. */
export class Deliveries {
  readonly #options: DeliveriesOptions;
  readonly #deps: DeliveriesDependencies;
  readonly #settlements: Settlements;
  #inflight: InflightMessages | undefined;
  /** The topic aliases that the client knows. */
  readonly #aliases = new Map<string, number>();
  readonly retainedOrder = new RetainedOrder();

  constructor(options: DeliveriesOptions, deps: DeliveriesDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#settlements = new Settlements(deps.session);
  }

  /** Continues the exchanges of an earlier connection [MQTT-4.4.0-1]. */
  resume(sent: readonly UnfinishedMessage[]): void {
    if (sent.length > 0) this.#inflight = new InflightMessages(sent);
    for (const id of this.#inflight?.toRelease() ?? []) this.#deps.writer.answer(PacketType.pubrel, id);
  }

  /** Messages whose exchange the next connection continues. */
  unfinished(): readonly UnfinishedMessage[] {
    return this.#inflight?.unfinished() ?? [];
  }

  deliver(delivery: Delivery): void {
    const { consumer, number, content, more } = delivery;
    const keyStart = 1 + content[0]!;
    const keyEnd = keyStart + 1 + content[keyStart]!;
    const start = keyEnd + 4 + readU32(content, keyEnd);
    const properties = content.subarray(keyEnd + 4, start);
    const { writer, targets } = this.#deps;
    const target = targets.find(consumer, content, keyStart, keyEnd, properties);
    const details =
      writer.version === MQTT_5 && target.match !== undefined
        ? deliveredProperties(properties, this.#deps.nowSeconds)
        : undefined;
    const match = details?.publisher === this.#options.clientId ? targets.matchOwn(target) : target.match;
    const isOld = this.retainedOrder.isExpecting && this.#isOld(target, properties);
    if (match === undefined || isOld) {
      this.#settlements.add(consumer, number, 'settle');
      return;
    }
    const qos = Math.min(match.qos, publishedQos(content, keyEnd + 4)) as QoS;
    const inflight = qos === 0 ? undefined : this.#newInflight(delivery, qos);
    const resumed = inflight && this.#resumed(inflight, delivery.redelivered, target.copy?.packetId);
    if (resumed === 'received') return;
    if (resumed === 'complete') {
      this.#settlements.add(consumer, number, 'settle');
      return;
    }
    const known = this.#aliases.get(target.name);
    const alias = known ?? this.#freeAlias();
    const message: Outgoing = {
      qos,
      isDuplicate: qos > 0 && (delivery.redelivered || target.copy?.packetId !== undefined),
      retain: isRetained(target) || (match.retainAsPublished && details?.wasRetained === true),
      topic: known === undefined ? target.topic : NOTHING,
      properties: details === undefined ? NOTHING : encodedWith(details, match, alias),
      content,
      start,
      more,
    };
    const length = writer.publishLength(message);
    if (packetBytes(length) > this.#options.packetBytesMax) {
      if (resumed !== undefined) this.#inflight!.complete(resumed);
      const isOffered = target.shared !== undefined && this.#deps.session.refuse(consumer, number);
      if (!isOffered) this.#settlements.add(consumer, number, 'discard');
      return;
    }
    const id = inflight === undefined ? 0 : (resumed ?? this.#begin(inflight, delivery, target));
    if (id === undefined) {
      this.#deps.fail(mqttError(Reason.quotaExceeded, 'all packet identifiers wait for answers of the client'));
      return;
    }
    writer.publish(message, length, id);
    if (known === undefined && alias > 0) this.#aliases.set(target.name, alias);
    if (qos === 0) this.#settlements.add(consumer, number, 'take');
  }

  /** Whether a message is a retained one that has been replaced. */
  #isOld({ name, copy, shared }: Target, properties: Uint8Array): boolean {
    if (copy !== undefined) return copy.packetId === undefined && this.retainedOrder.isOld(copy.filter, copy.topic);
    const isNews = shared === undefined && deliveredProperties(properties, this.#deps.nowSeconds).wasRetained;
    if (isNews) this.retainedOrder.replaced(name);
    return false;
  }

  /** Sends a topic of the broker itself, which no queue stores. Slow clients miss it. */
  readonly tell: TellSystemTopic = (topic, payload, isRetained) => {
    const { subscriptions, writer } = this.#deps;
    const match = subscriptions.match(topic, false);
    if (match === undefined || writer.waitingBytes > TOLD_BYTES_MAX) return;
    const { ids, retainAsPublished } = match;
    const properties = writer.version === MQTT_5 ? encodeProperties({ subscriptionIds: [...ids] }) : NOTHING;
    const message: Outgoing = {
      qos: 0,
      isDuplicate: false,
      retain: isRetained || retainAsPublished,
      topic: utf8Encode(topic).slice(),
      properties,
      content: payload,
      start: 0,
      more: [],
    };
    const length = writer.publishLength(message);
    if (packetBytes(length) <= this.#options.packetBytesMax) writer.publish(message, length, 0);
  };

  /** Takes PUBACK, PUBREC or PUBCOMP. Returns an error, which ends the connection, if the message's QoS needs another answer. */
  answered({ type, id, reason }: AckPacket): MqttError | undefined {
    if (this.#inflight?.mayAnswer(type, id) === false) {
      return mqttError(Reason.protocolError, `packet type ${type} does not answer message ${id}`);
    }
    if (type === PacketType.pubrec && reason < Reason.unspecified) {
      const isKnown = this.#inflight?.received(id) === true;
      this.#deps.writer.answer(PacketType.pubrel, id, isKnown ? Reason.success : Reason.packetIdNotFound);
      return undefined;
    }
    const inflight = this.#inflight?.complete(id);
    // Answers to unknown or completed messages are ignored.
    if (inflight !== undefined) this.#settlements.add(inflight.consumer, inflight.number, 'settle');
    return undefined;
  }

  get hasOfGroups(): boolean {
    return this.#inflight !== undefined && this.#inflight.ofGroups().length > 0;
  }

  /**
   * A message with QoS 2 that a member of a group may have stays with this member after its connection [MQTT-4.8.2-4, -5]. If the member
   * may lack it, a copy is published to its session's queue. Returns the messages that can leave the group's queue when the session has
   * stored them.
   */
  async leaveGroups(queue: string, publish: InternalClient['publish']): Promise<readonly InflightMessage[]> {
    const inflight = this.#inflight!;
    const left = inflight.ofGroups().map(async ([id, message]) => {
      const ofGroup = message.ofGroup!;
      if (!message.isReceived && !ofGroup.hasCopy) return [];
      const copy = message.isReceived ? undefined : ofGroup.copyFor(queue, id, this.#deps.nowSeconds);
      if (copy !== undefined && (await publish(copy)) !== 'safe') return [];
      // An expired message has no copy, and the client can forget its identifier.
      inflight.leaveGroup(id, copy === undefined);
      return [message];
    });
    return (await Promise.all(left)).flat();
  }

  /** Acknowledges messages, and tells the broker at once. */
  settle(messages: readonly InflightMessage[]): void {
    for (const { consumer, number } of messages) this.#settlements.add(consumer, number, 'settle');
    this.flush();
  }

  /** Called after the last delivery and answer. */
  close(): void {
    this.#inflight?.close();
  }

  /** Sends the broker the collected acknowledgements. */
  flush(): void {
    this.#settlements.flush();
  }

  #newInflight({ consumer, number, content }: Delivery, qos: 1 | 2): InflightMessage {
    const isMarked = this.#options.isPersistent && consumer === OWN_CONSUMER;
    const mark = isMarked ? fingerprintOf(content, qos) : undefined;
    return { consumer, number, qos, mark, ofGroup: undefined, isReceived: false };
  }

  #begin(message: InflightMessage, delivery: Delivery, { name, shared }: Target): number | undefined {
    this.#inflight ??= new InflightMessages([]);
    if (message.qos === 2 && shared !== undefined && this.#options.isPersistent) {
      message.ofGroup = new GroupMessage(this.#deps.groupMemory, delivery, name, shared.filter);
    }
    return this.#inflight.begin(message);
  }

  /** The identifier and state of a message that the client knows from an earlier connection. Undefined: the message is new to the client. */
  #resumed(
    message: InflightMessage,
    isRedelivered: boolean,
    packetId: number | undefined,
  ): number | 'received' | 'complete' | undefined {
    if (isRedelivered && message.mark !== undefined) {
      const known = this.#inflight?.resume(message);
      if (known !== undefined) return known;
    }
    if (!isRedelivered && message.consumer === OWN_CONSUMER) {
      for (const id of this.#inflight?.toForget() ?? []) this.#deps.writer.answer(PacketType.pubrel, id);
    }
    if (packetId === undefined) return undefined;
    this.#inflight ??= new InflightMessages([]);
    return this.#inflight.resumeAs(packetId, message);
  }

  /** The alias for a new topic; 0 if all are used. */
  #freeAlias(): number {
    return this.#aliases.size < this.#options.topicAliasMax ? this.#aliases.size + 1 : 0;
  }
}

const isRetained = ({ copy }: Target): boolean => copy !== undefined && copy.packetId === undefined;

function encodedWith({ properties }: DeliveredProperties, { ids }: Match, alias: number): Uint8Array {
  if (ids.length > 0) properties.subscriptionIds = [...ids];
  if (alias > 0) properties.topicAlias = alias;
  return encodeProperties(properties);
}
