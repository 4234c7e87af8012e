import { randomBytes } from 'node:crypto';
import { InternalClient } from '../../broker/internal/internal-client.ts';
import {
  type AbsentClient,
  type BrokerConnection,
  type ConnectionListener,
  type Delivery,
  type Dismissal,
  type InternalBroker,
  isSucceeded,
  type SessionListener,
  type Successor,
} from '../../broker/port/broker.ts';
import type { CertificateLogin, GivenCredentials } from '../../broker/port/identity.ts';
import { anonymousLogin, type LoginDefaults } from '../../broker/port/login-defaults.ts';
import { utf8Decode } from '../../lib/bytes.ts';
import { pause } from '../../lib/clock.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { PublishNumbers } from '../../message/publish-numbers.ts';
import type { Peer } from '../socket/client-connections.ts';
import { ClientShell, type ShellDeps } from '../socket/client-shell.ts';
import type { ClientStream } from '../socket/client-socket.ts';
import { KeepAlive } from '../socket/keep-alive.ts';
import type { MqttLimits } from './limits.ts';
import { fromBrokerError, passesByItself } from './messages/broker-errors.ts';
import type { CopyMemory } from './messages/copy-memory.ts';
import type { SystemTopics } from './messages/system-topics.ts';
import { MqttSession } from './mqtt-session.ts';
import type { MqttTraffic } from './packets/mqtt-traffic.ts';
import { decodePacket } from './packets/packet-decoder.ts';
import { PacketParser, type RawPacket } from './packets/packet-parser.ts';
import { PacketWriter } from './packets/packet-writer.ts';
import type { Connect, Packet } from './packets/packets.ts';
import {
  isMqttError,
  MQTT_5,
  MQTT_31,
  MQTT_311,
  type MqttError,
  mqttError,
  PacketType,
  Reason,
} from './packets/spec.ts';
import type { RetainedMessages } from './retained/retained-messages.ts';
import { connackProperties, termsOf } from './session-terms.ts';
import type { Departures } from './wills/departures.ts';
import type { Wills } from './wills/wills.ts';

export interface ConnectionDeps extends ShellDeps {
  readonly broker: InternalBroker;
  readonly nowSeconds: () => number;
  readonly limits: MqttLimits;
  readonly login: LoginDefaults;
  /** The topic exchange whose routing keys are MQTT's topics. */
  readonly exchange: string;
  readonly retained: (vhost: string) => RetainedMessages;
  readonly departures: Departures;
  readonly wills: (vhost: string) => Wills;
  readonly traffic: MqttTraffic;
  readonly systemTopics: SystemTopics;
  readonly groupMemory: CopyMemory;
  readonly withheldMemory: CopyMemory;
  readonly publishNumbers: PublishNumbers;
}

const CLIENT_ID_BYTES = 16;

/** The connection of one client, which handles its packets in their order. */
export class MqttConnection extends ClientShell<RawPacket, MqttError> implements ConnectionListener, SessionListener {
  protected readonly parser: PacketParser;
  readonly #deps: ConnectionDeps;
  readonly #writer: PacketWriter;
  #session: MqttSession | undefined;
  /** Set if the client has another connection. */
  #clientId = '';
  #successor: Successor | undefined;
  /** Whether the log has a line about a refusal. Each connection gets at most one of each kind. */
  readonly #hasRefused = { message: false, subscription: false };
  /** Resolves when the latest change of the session is done. The client's next connection must not read the session before. */
  #changed: Promise<unknown> = Promise.resolve();
  /** Resolves when all work after the end of the connection is done. */
  #closed: Promise<void> = Promise.resolve();

  constructor(stream: ClientStream, peer: Peer, deps: ConnectionDeps, onGone: () => void) {
    super(stream, peer, deps, onGone);
    this.#deps = deps;
    this.parser = new PacketParser(deps.limits.connectBytesMax);
    this.#writer = new PacketWriter(this.output, MQTT_311, deps.traffic);
  }

  override received(chunk: Uint8Array): void {
    if (!this.hasEnded) this.#deps.traffic.bytesReceived += chunk.length;
    super.received(chunk);
  }

  protected override flush(): void {
    this.#session?.flush();
  }

  override beforeFlush(): void {
    this.flush();
    this.#deps.traffic.bytesSent += this.output.length;
  }

  // ---- The broker ----

  dismissed(text: string, why: Dismissal): Promise<void> {
    if (isSucceeded(why)) {
      this.#successor = why;
      if (!this.hasEnded) this.log(`another connection has the same client id '${this.#clientId}'`);
    }
    this.fail(mqttError(DISMISSALS[why], text));
    return this.#closed;
  }

  confirmed(first: number, last: number): void {
    this.#session!.publisher.confirmed(first, last);
  }

  queuesGone(first: number, last: number): void {
    this.confirmed(first, last);
  }

  rejected(first: number, last: number): void {
    this.#session!.publisher.rejected(first, last);
  }

  /** Messages that arrive after the end return to their queue. */
  deliver(delivery: Delivery): void {
    if (!this.hasEnded) this.#session!.deliveries.deliver(delivery);
  }

  settlementsWanted(): void {
    this.#session?.flush();
  }

  consumerCancelled(): void {
    this.fail(mqttError(Reason.administrativeAction, 'the queue of the session was deleted, or may no longer be read'));
  }

  timedOut(timeoutMs: number): void {
    this.fail(mqttError(Reason.unspecified, `a message was not acknowledged for ${timeoutMs} ms`));
  }

  permissionsChanged(): void {
    if (!this.hasEnded) this.#session?.recheckSubscriptions();
  }

  // ---- Packets ----

  shutDown(): void {
    this.fail(mqttError(Reason.serverShuttingDown, 'this node stops'));
  }

  protected mayPublish({ type }: RawPacket): boolean {
    return type === PacketType.publish;
  }

  protected override get isHeldBack(): boolean {
    return super.isHeldBack || this.#session?.publisher.isFull === true;
  }

  protected take(raw: RawPacket): void {
    const packet = decodePacket(raw, this.#writer.version);
    if (isMqttError(packet)) this.fail(packet);
    else this.#handle(packet, raw.isCut);
  }

  #handle(packet: Packet, isCut: boolean): void {
    const session = this.#session;
    this.#deps.traffic.packetsReceived++;
    if (session === undefined) {
      // The parser accepts only CONNECT as the first packet.
      this.work(this.#connect(packet as Connect), error => error && this.fail(error));
      return;
    }
    switch (packet.type) {
      case PacketType.publish: {
        const error = session.publisher.publish(packet, isCut);
        if (error !== undefined) this.refuseInput(error);
        break;
      }
      case PacketType.puback:
      case PacketType.pubrec:
      case PacketType.pubcomp: {
        const error = session.deliveries.answered(packet);
        if (error !== undefined) this.fail(error);
        break;
      }
      case PacketType.pubrel:
        session.publisher.release(packet.id);
        break;
      case PacketType.subscribe:
        this.#change(session.subscribe(packet));
        break;
      case PacketType.unsubscribe:
        this.#change(session.unsubscribe(packet));
        break;
      case PacketType.pingreq:
        this.#writer.pong();
        break;
      case PacketType.disconnect: {
        const error = session.leave(packet);
        if (error !== undefined) this.fail(error);
        if (packet.reason === Reason.success) this.clientEnd = 'orderly';
        this.leave();
        break;
      }
      default:
        // A second CONNECT [MQTT-3.1.0-2], or AUTH without an authentication in steps.
        this.fail(mqttError(Reason.protocolError, `unexpected packet type ${packet.type}`));
    }
  }

  #change(changing: Promise<MqttError | undefined>): void {
    this.#changed = changing;
    this.work(changing, error => error && this.fail(error));
  }

  async #connect(connect: Connect): Promise<MqttError | undefined> {
    const { broker, limits, exchange, clock, departures, nowSeconds } = this.#deps;
    this.#writer.version = connect.version;
    const wrong = checkConnect(connect);
    if (wrong !== undefined) return this.#refuse(wrong);
    const clientId = connect.clientId === '' ? randomBytes(CLIENT_ID_BYTES).toString('base64url') : connect.clientId;
    this.#clientId = clientId;
    const loggedIn = await logIn(this.#deps, connect, clientId, this.peer, this);
    if (!loggedIn.ok) return this.#refuse(loggedIn.error);
    const { connection, vhost, user } = loggedIn.value;
    this.brokerConnection = connection;
    if (this.hasEnded) {
      void connection.close();
      return undefined;
    }
    const terms = termsOf(connect, limits);
    this.#writer.packetBytesMax = terms.packetBytesMax;
    const session = new MqttSession(
      { ...terms, vhost, clientId, user, exchange, limits, will: connect.will },
      {
        session: connection.openSession(this),
        mayRead: routingKey => connection.mayReadFrom(exchange, routingKey),
        askInternally: ask => InternalClient.ask(broker, { vhost }, ask),
        openInternally: () => InternalClient.open(broker, { vhost }, () => {}),
        groupMemory: this.#deps.groupMemory,
        withheldMemory: this.#deps.withheldMemory,
        publishNumbers: this.#deps.publishNumbers,
        mayPublish: () => connection.mayPublish,
        hasRoom: () => this.socket.inputMayGoOn(),
        writer: this.#writer,
        wait: delayMs => pause(clock, delayMs),
        nowSeconds,
        isOver: () => this.hasEnded,
        retained: this.#deps.retained(vhost),
        wills: this.#deps.wills(vhost),
        departures,
        traffic: this.#deps.traffic,
        systemTopics: this.#deps.systemTopics,
        fail: error => this.fail(error),
        refused: why => this.#logRefusal('message', why),
        subscriptionRefused: why => this.#logRefusal('subscription', why),
      },
    );
    const opening = this.#openSession(session, connect.isClean);
    this.#changed = opening;
    const opened = await opening;
    if (!opened.ok) return this.#refuse(opened.error);
    if (this.hasEnded) return undefined;
    await session.keepWill();
    if (this.hasEnded) return undefined;
    this.parser.packetBytesMax = limits.messageBytesMax + limits.headBytesMax;
    // A client of MQTT 5 knows the maximum packet size.
    this.parser.cutsPublishes = connect.version !== MQTT_5;
    this.cancelDeadline();
    this.keepAlive = this.#watch(connect.keepAliveSeconds);
    if (
      !this.#writer.connack(Reason.success, opened.value.isPresent, connackProperties(connect, terms, clientId, limits))
    ) {
      return mqttError(Reason.packetTooLarge, `the client accepts at most ${terms.packetBytesMax} bytes`);
    }
    void session.begin().then(error => error && this.fail(error));
    return undefined;
  }

  /** If the connection has ended meanwhile, the session is left as it was found. */
  async #openSession(session: MqttSession, isClean: boolean): ReturnType<MqttSession['open']> {
    const opened = await session.open(isClean);
    if (!opened.ok) return opened;
    if (this.hasEnded) await session.end({ successor: this.#successor, mayPublish: false });
    else this.#session = session;
    return opened;
  }

  /** Ends the connection of a client that was silent for one and a half times its keep-alive [MQTT-3.1.2-24]. */
  #watch(keepAliveSeconds: number): KeepAlive | undefined {
    if (keepAliveSeconds === 0) return undefined;
    return new KeepAlive(keepAliveSeconds * 1_500, {
      clock: this.#deps.clock,
      isExcused: () => this.socket.isPaused,
      silent: () => this.fail(mqttError(Reason.keepAliveTimeout, 'no packet in time')),
    });
  }

  /** Refuses a client with CONNACK alone: MQTT.js does not reconnect after DISCONNECT. */
  #refuse(error: MqttError): undefined {
    if (this.hasEnded) return;
    this.log(error.text);
    if (!passesByItself(error)) this.#writer.connack(error.reason, false, { reasonText: error.text });
    this.leave();
  }

  /** Ends the connection. Clients of MQTT 5 get the reason. */
  protected fail(error: MqttError): void {
    if (this.hasEnded) return;
    if (!QUIET.has(error.reason)) this.log(error.text);
    if (this.#session !== undefined && this.#writer.version === MQTT_5) {
      this.#writer.disconnect(error.reason, error.text);
    } else if (error.reason === Reason.unsupportedVersion) {
      this.#writer.connack(error.reason, false, {});
    }
    this.leave();
  }

  /** Earlier messages get their answers first. Otherwise the client would repeat them with the refused one, after each reconnect. */
  protected override refuseInput(error: MqttError): void {
    if (this.#session === undefined) this.fail(error);
    else this.work(this.#session.settled(), () => this.fail(error));
  }

  #logRefusal(what: 'message' | 'subscription', { text }: MqttError): void {
    if (this.#hasRefused[what]) return;
    this.#hasRefused[what] = true;
    const fields = { connection: this.peer.address, user: this.brokerConnection?.user };
    this.#deps.logger.warn(fields, `refused a ${what}, and the client may not know: ${text}`);
  }

  protected tooMuch(text: string): MqttError {
    return mqttError(Reason.quotaExceeded, text);
  }

  protected ended(): void {
    const connection = this.brokerConnection;
    if (connection === undefined) return;
    const ended = this.#session?.end({ successor: this.#successor, mayPublish: connection.mayPublish });
    this.#closed = Promise.all([ended, this.#changed]).then(() => connection.close(this.clientEnd));
  }
}

const DISMISSALS: Readonly<Record<Dismissal, Reason>> = {
  administration: Reason.administrativeAction,
  expired: Reason.maximumConnectTime,
  stopping: Reason.serverShuttingDown,
  'handed-over': Reason.serverShuttingDown,
  displaced: Reason.sessionTakenOver,
  superseded: Reason.sessionTakenOver,
};

/** Reasons that are no errors, and are not logged. */
const QUIET: ReadonlySet<Reason> = new Set([
  Reason.sessionTakenOver,
  Reason.administrativeAction,
  Reason.serverShuttingDown,
]);

const PROTOCOLS = { 3: 'MQTT 3.1', 4: 'MQTT 3.1.1', 5: 'MQTT 5.0' } as const;
/** The maximum length of a client id, limited by the names of queues; see `session-queue.ts`. */
const CLIENT_ID_BYTES_MAX = 232;

interface Login {
  readonly vhost: string;
  readonly credentials: GivenCredentials;
}

/**
 * Reads a user name of the form `vhost:user`. The last colon separates the two, as in RabbitMQ's plugin. Without name and password the
 * certificate names the user.
 */
function readLogin({ userName, password }: Connect, certificate: CertificateLogin, defaults: LoginDefaults): Login {
  if (userName === undefined && password === undefined) {
    return { vhost: defaults.vhost, credentials: anonymousLogin(defaults, certificate) };
  }
  const colon = userName?.lastIndexOf(':') ?? -1;
  const proof = utf8Decode(password ?? new Uint8Array(0));
  return {
    vhost: colon < 0 ? defaults.vhost : userName!.slice(0, colon),
    credentials: succeeded({ user: userName?.slice(colon + 1), proof }),
  };
}

/** Refuses an invalid CONNECT before the login. An empty client id is valid if the session can have a generated one. */
function checkConnect({ version, clientId, isClean, properties }: Connect): MqttError | undefined {
  if (properties.authenticationMethod !== undefined) {
    return mqttError(Reason.badAuthenticationMethod, 'the only authentication method is user name and password');
  }
  // A persistent session needs a client id [MQTT-3.1.3-8]; MQTT 3.1 always needs one.
  if (clientId === '' && version !== MQTT_5 && (version === MQTT_31 || !isClean)) {
    return mqttError(Reason.clientIdNotValid, 'an empty client identifier');
  }
  const bytes = Buffer.byteLength(clientId);
  if (bytes <= CLIENT_ID_BYTES_MAX) return undefined;
  return mqttError(Reason.clientIdNotValid, `client identifier of ${bytes} bytes; at most ${CLIENT_ID_BYTES_MAX}`);
}

interface LoggedIn {
  readonly connection: BrokerConnection;
  readonly vhost: string;
  /** Undefined if the user logged in with a token, which nodes cannot look up later. */
  readonly user: AbsentClient['user'] | undefined;
}

/** Checks the credentials, and opens a connection to the broker. */
async function logIn(
  { broker, login }: ConnectionDeps,
  connect: Connect,
  clientId: string,
  { address, certificate, link }: Peer,
  listener: ConnectionListener,
): Promise<Result<LoggedIn, MqttError>> {
  const { vhost, credentials } = readLogin(connect, certificate, login);
  const known = await broker.authenticate(credentials, address);
  if (!known.ok) return failed(fromBrokerError(known.error));
  const { name, origin = 'stored', endsAtMs } = known.value;
  const request = {
    identity: known.value,
    vhost,
    protocol: PROTOCOLS[connect.version],
    peerAddress: address,
    link,
    clientName: clientId,
    clientId,
    beginsAnew: connect.isClean,
    hasOneSession: true,
    details: { heartbeatSeconds: connect.keepAliveSeconds, channelMax: 1, frameBytesMax: 0 },
  };
  const entered = await broker.connect(request, listener);
  if (!entered.ok) return failed(fromBrokerError(entered.error));
  const user = Number.isFinite(endsAtMs) ? undefined : { name, origin };
  return succeeded({ connection: entered.value, vhost, user });
}
