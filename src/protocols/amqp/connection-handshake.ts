import type { Broker, ConnectRequest, Result } from '../../broker/port/broker.ts';
import type { BrokerError } from '../../broker/port/broker-error.ts';
import type { ConnectionLink } from '../../broker/port/connection-link.ts';
import { type CertificateLogin, type Identity, NO_IDENTITY } from '../../broker/port/identity.ts';
import { type AmqpError, amqpError } from './amqp-error.ts';
import { refusedConnection, toAmqpError } from './error-text.ts';
import type { Frame } from './frame-parser.ts';
import type { FrameWriter } from './frame-writer.ts';
import { type ClientFacts, clientFacts, connectionStart, negotiate, refusedLogin, type Tuning } from './handshake.ts';
import type { AmqpLimits } from './limits.ts';
import { type Mechanism, mechanismsFor } from './mechanisms.ts';
import type { Method, MethodOf } from './methods.ts';
import { PROTOCOL_HEADER, PROTOCOL_HEADER_0_9 } from './spec.ts';

export interface HandshakeParts {
  readonly broker: Pick<Broker, 'serverInfo' | 'authenticate'>;
  readonly limits: AmqpLimits;
  readonly peerAddress: string;
  readonly link?: ConnectionLink | undefined;
  readonly writer: FrameWriter;
  /** Undefined if clients cannot show a certificate. */
  readonly certificate?: CertificateLogin;
}

/** The part of a connection that its handshake uses. */
export interface HandshakeOwner {
  /** Stops reading from the client until `then` has run. */
  wait<Value>(answer: Promise<Value>, then: (value: Value) => void): void;
  tuned(tuning: Tuning): void;
  /** Connects to the broker at the end of the negotiation. */
  enter(request: ConnectRequest): void;
  /** Closes the connection because of this method. */
  fail(error: AmqpError, method: Method['name']): void;
  /** Logs why a client was refused. */
  report(error: AmqpError): void;
  /** Logs why a client was refused, and closes the socket after the pending output, without another answer. */
  turnAway(error: AmqpError): void;
}

type State = 'header' | 'starting' | 'authenticating' | 'tuning' | 'opening' | 'connecting';

/**
 * Authenticates the client and negotiates the connection. The states of 2.2.4:
 *
 * header -> starting (start is sent) -> authenticating (waits for the broker) -> tuning (tune is sent) -> opening
 * -> connecting (waits for the broker)
 *
 * RabbitMQ's clients for Java and .NET take each end of a connection between start and tune for a wrong password, and Spring's listeners
 * then stop for good. So a refusal that only means "not now" is postponed: the client gets tune, and the refusal answers its open.
 */
export class ConnectionHandshake {
  readonly #parts: HandshakeParts;
  readonly #owner: HandshakeOwner;
  #state: State = 'header';
  #identity: Identity = NO_IDENTITY;
  #mechanism = '';
  #postponed: AmqpError | undefined;
  #client: ClientFacts = clientFacts(new Map());
  #tuning: Tuning;
  readonly #mechanisms: readonly Mechanism[];

  constructor(parts: HandshakeParts, owner: HandshakeOwner) {
    this.#parts = parts;
    this.#owner = owner;
    this.#mechanisms = mechanismsFor(parts.certificate);
    const { channelMax, frameBytesMax } = parts.limits;
    this.#tuning = { channelMax, frameBytesMax, heartbeatSeconds: 0 };
  }

  get state(): State {
    return this.#state;
  }

  /** False while the handshake waits for the broker. */
  get mayRead(): boolean {
    return this.#state !== 'authenticating' && this.#state !== 'connecting';
  }

  /** `NO_IDENTITY` until the login has succeeded. */
  get identity(): Identity {
    return this.#identity;
  }

  get client(): ClientFacts {
    return this.#client;
  }

  get tuning(): Tuning {
    return this.#tuning;
  }

  feedProtocolHeader({ bytes, start }: Frame): void {
    const { broker, writer } = this.#parts;
    const isHeader = (header: readonly number[]): boolean => header.every((byte, i) => bytes[start + i] === byte);
    if (isHeader(PROTOCOL_HEADER) || isHeader(PROTOCOL_HEADER_0_9)) {
      this.#state = 'starting';
      writer.method(0, connectionStart(broker.serverInfo, this.#mechanisms));
      return;
    }
    // The client learns the supported version (4.2.2).
    writer.protocolHeader();
    this.#owner.turnAway(amqpError('frame-error', 'wrong protocol header'));
  }

  perform(method: Method): AmqpError | undefined {
    const state = this.#state;
    if (method.name === 'connection.start-ok' && state === 'starting') return this.#login(method);
    if (method.name === 'connection.tune-ok' && state === 'tuning') return this.#tune(method);
    if (method.name === 'connection.open' && state === 'opening') return this.#open(method);
    return unexpectedMethod(method, state);
  }

  /** Makes this error the answer to connection.open. Returns false if the connection can end with it at once. */
  postpone(error: AmqpError): boolean {
    if (this.#state !== 'starting' && this.#state !== 'authenticating') return false;
    this.#postponed = error;
    if (this.#state === 'authenticating') this.#offerTuning();
    return true;
  }

  #login(method: MethodOf<'connection.start-ok'>): AmqpError | undefined {
    const { broker, peerAddress } = this.#parts;
    this.#client = clientFacts(method.clientProperties);
    const mechanism = this.#mechanisms.find(({ name }) => name === method.mechanism);
    if (mechanism === undefined) {
      return amqpError('command-invalid', `unknown authentication mechanism '${method.mechanism}'`);
    }
    this.#mechanism = method.mechanism;
    const credentials = mechanism.read(method.response);
    this.#state = 'authenticating';
    if (this.#postponed !== undefined) this.#offerTuning();
    else this.#owner.wait(broker.authenticate(credentials, peerAddress), result => this.#authenticated(result));
    return undefined;
  }

  #authenticated(result: Result<Identity>): void {
    if (this.#postponed !== undefined) return;
    if (result.ok) {
      this.#identity = result.value;
      this.#offerTuning();
    } else if (result.error.code === 'unavailable') this.postpone(refusedConnection(result.error));
    else {
      const error = this.#refuseLogin(result.error);
      if (error !== undefined) this.#owner.fail(error, 'connection.start-ok');
    }
  }

  #offerTuning(): void {
    this.#state = 'tuning';
    const { limits, writer } = this.#parts;
    const { channelMax, frameBytesMax, heartbeatSeconds } = limits;
    const tune = {
      name: 'connection.tune',
      channelMax,
      frameMax: frameBytesMax,
      heartbeat: heartbeatSeconds,
    } as const;
    writer.method(0, tune);
  }

  /** The client learns the reason only if the password was right. */
  #refuseLogin(refusal: BrokerError): AmqpError | undefined {
    if (this.#client.wantsAuthenticationClose) {
      this.#owner.report(toAmqpError(refusal));
      const mayKnow = refusal.code === 'login-refused' && refusal.isProven;
      return mayKnow ? toAmqpError(refusal) : refusedLogin(this.#mechanism);
    }
    this.#owner.turnAway(toAmqpError(refusal));
    return undefined;
  }

  #tune(method: MethodOf<'connection.tune-ok'>): AmqpError | undefined {
    const { limits, writer } = this.#parts;
    const tuning = negotiate(limits, method);
    if (!tuning.ok) return tuning.error;
    this.#tuning = tuning.value;
    writer.frameBytesMax = tuning.value.frameBytesMax;
    this.#state = 'opening';
    this.#owner.tuned(tuning.value);
    return undefined;
  }

  #open({ virtualHost }: MethodOf<'connection.open'>): AmqpError | undefined {
    if (this.#postponed !== undefined) return this.#postponed;
    this.#state = 'connecting';
    const { product, version, platform, name } = this.#client;
    this.#owner.enter({
      identity: this.#identity,
      vhost: virtualHost,
      protocol: 'AMQP 0-9-1',
      peerAddress: this.#parts.peerAddress,
      clientName: name,
      details: { product, version, platform, mechanism: this.#mechanism, ...this.#tuning },
      ...(this.#parts.link && { link: this.#parts.link }),
    });
    return undefined;
  }
}

export const unexpectedMethod = (method: Method, state: string): AmqpError =>
  amqpError('channel-error', `unexpected method ${method.name} in connection state ${state}`);
