import { randomBytes } from 'node:crypto';
import type {
  Broker,
  BrokerConnection,
  BrokerSession,
  ConnectionListener,
  ConsumerHandle,
  Delivery,
  SessionListener,
} from '../../broker/port/broker.ts';
import { enter } from '../../broker/port/enter.ts';
import type { CertificateLogin, GivenCredentials } from '../../broker/port/identity.ts';
import { anonymousLogin, type LoginDefaults } from '../../broker/port/login-defaults.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { Peer } from '../socket/client-connections.ts';
import { ClientShell, type ShellDeps } from '../socket/client-shell.ts';
import type { ClientStream } from '../socket/client-socket.ts';
import { KeepAlive } from '../socket/keep-alive.ts';
import { fromBrokerError } from './errors.ts';
import { type Frame, type Headers, type StompError, stompError, VERSIONS, type Version } from './frame.ts';
import { FrameParser } from './frame-parser.ts';
import { FrameWriter } from './frame-writer.ts';
import type { StompLimits } from './limits.ts';
import { Publisher } from './publisher.ts';
import { Subscriptions } from './subscriptions.ts';
import { Transactions } from './transactions.ts';

export interface ConnectionDeps extends ShellDeps {
  readonly broker: Broker;
  readonly limits: StompLimits;
  readonly trailingLineFeed: boolean;
  readonly login: LoginDefaults;
  /** The default of the header `requeue` of NACK. */
  readonly isNackRequeued: boolean;
}

/** Clients get more memory after the login. */
const FIRST_FRAME = { headBytesMax: 8 * 1024, bodyBytesMax: 1024 };
const SESSION_ID_BYTES = 16;
/** The number of promised intervals for which a client may be silent. */
const TIMEOUT_INTERVALS = 2;

/** Frames whose receipt waits for the broker's decision. */
const DECIDED_LATER: ReadonlySet<string> = new Set(['ACK', 'NACK', 'COMMIT']);
/** Frames whose receipt is sent elsewhere: when the message is stored, and before the first message of a subscription. */
const RECEIPT_SENT_ELSEWHERE: ReadonlySet<string> = new Set(['SEND', 'SUBSCRIBE']);

/** The state after the login. */
interface Session {
  readonly broker: BrokerSession;
  readonly publisher: Publisher;
  readonly subscriptions: Subscriptions;
  readonly transactions: Transactions;
}

/** Undefined, the error that ends the connection, or a promise of either. */
type Outcome = StompError | undefined | Promise<StompError | undefined>;

/** The connection of one client, which handles its frames in their order. */
export class StompConnection extends ClientShell<Frame, StompError> implements ConnectionListener, SessionListener {
  protected readonly parser = new FrameParser(FIRST_FRAME);
  readonly #deps: ConnectionDeps;
  readonly #writer: FrameWriter;
  #session: Session | undefined;
  /** Publishes of transactions that wait while publishers are blocked. */
  readonly #waiting: (() => void)[] = [];
  /** The receipt that the client wants for the current COMMIT. */
  #commitReceipt: string | undefined;
  #hasWritten = false;
  /** The client has sent DISCONNECT; further messages return to their queues. */
  #isLeaving = false;
  #cancelHeartbeat: () => void = () => {};

  constructor(stream: ClientStream, peer: Peer, deps: ConnectionDeps, onGone: () => void) {
    super(stream, peer, deps, onGone);
    this.#deps = deps;
    this.#writer = new FrameWriter(this.output, deps.trailingLineFeed);
  }

  protected override flush(): void {
    this.#session?.subscriptions.flush();
  }

  override beforeFlush(): void {
    this.flush();
    // A heartbeat is one byte.
    if (this.output.length > 1) this.#hasWritten = true;
  }

  // ---- The broker ----

  override resumed(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
    super.resumed();
  }

  dismissed(text: string): void {
    this.fail(stompError('connection_forced', text));
  }

  confirmed(first: number, last: number): void {
    this.#session!.publisher.confirmed(first, last);
  }

  queuesGone(first: number, last: number): void {
    this.confirmed(first, last);
  }

  rejected(first: number): void {
    const receipt = this.#session!.publisher.receiptOf(first) ?? this.#commitReceipt;
    this.fail(stompError('rejected', 'a queue refused a message'), receipt);
  }

  deliver(delivery: Delivery): void {
    if (this.hasEnded) return;
    if (this.#isLeaving) this.#session!.broker.refuse(delivery.consumer, delivery.number);
    else this.#session!.subscriptions.deliver(delivery);
  }

  consumerCancelled(consumer: ConsumerHandle): void {
    const queue = this.#session!.subscriptions.cancelled(consumer);
    this.fail(stompError('Server cancelled subscription', `queue '${queue}' was deleted, or may no longer be read`));
  }

  timedOut(timeoutMs: number): void {
    const detail = `a message was not acknowledged for ${timeoutMs} ms`;
    this.fail(stompError('precondition_failed', detail));
  }

  shutDown(): void {
    this.fail(stompError('connection_forced', 'this node stops'));
  }

  // ---- Frames ----

  /** A transaction is published when it is committed. */
  protected mayPublish({ command }: Frame): boolean {
    return command === 'SEND' || command === 'COMMIT';
  }

  /** Further frames wait until this one is done. */
  protected take(frame: Frame): void {
    const outcome = this.#outcomeOf(frame);
    if (outcome instanceof Promise) this.work(outcome, error => this.#done(frame, error));
    else this.#done(frame, outcome);
  }

  #outcomeOf(frame: Frame): Outcome {
    const { command, headers } = frame;
    const session = this.#session;
    const isConnect = command === 'CONNECT' || command === 'STOMP';
    if (isConnect !== (session === undefined)) {
      return stompError('Illegal command', isConnect ? 'already logged in' : 'You must log in using CONNECT first');
    }
    if (session === undefined) return this.#connect(frame);
    const transaction = headers.get('transaction');
    if (transaction === undefined) return this.#perform(session, frame);
    switch (command) {
      case 'BEGIN':
        return session.transactions.begin(transaction);
      case 'COMMIT':
        return this.#commit(session, transaction, headers.get('receipt'));
      case 'ABORT': {
        const ended = session.transactions.end(transaction);
        return ended.ok ? undefined : ended.error;
      }
      case 'SEND':
      case 'ACK':
      case 'NACK':
        return session.transactions.add(transaction, frame);
      default:
        return this.#perform(session, frame);
    }
  }

  #perform(session: Session, frame: Frame): Outcome {
    const { command } = frame;
    switch (command) {
      case 'SEND':
        return session.publisher.send(frame);
      case 'SUBSCRIBE':
        return session.subscriptions.subscribe(frame);
      case 'UNSUBSCRIBE':
        return session.subscriptions.unsubscribe(frame);
      case 'ACK':
      case 'NACK':
        return session.subscriptions.settle(frame);
      case 'BEGIN':
      case 'COMMIT':
      case 'ABORT':
        return stompError('Missing transaction', `${command} must include a 'transaction' header`);
      case 'DISCONNECT':
        return this.#disconnect(session);
      default:
        return stompError('Bad command', `Could not interpret command "${command.slice(0, 100)}"`);
    }
  }

  /** Sends the receipt of a frame, now or after the broker's decision. */
  #done({ command, headers }: Frame, error: StompError | undefined): void {
    const receipt = headers.get('receipt');
    if (error !== undefined) this.fail(error, receipt);
    const session = this.#session;
    if (this.hasEnded || session === undefined) return;
    if (receipt !== undefined && !RECEIPT_SENT_ELSEWHERE.has(command)) {
      session.subscriptions.flush();
      const decided = DECIDED_LATER.has(command) ? session.broker.settled() : undefined;
      if (decided === undefined) this.#receipt(receipt);
      else void decided.then(() => this.#receipt(receipt));
    }
    if (command !== 'DISCONNECT') return;
    this.clientEnd = 'orderly';
    this.leave();
  }

  #receipt(id: string): void {
    if (!this.hasEnded) this.#writer.frame('RECEIPT', [['receipt-id', id]]);
  }

  async #connect({ headers }: Frame): Promise<StompError | undefined> {
    const { broker, limits } = this.#deps;
    const agreed = agreeOnVersion(headers);
    if (!agreed.ok) return agreed.error;
    const version = agreed.value;
    const heartbeats = agreeOnHeartbeats(headers);
    if (!heartbeats.ok) return heartbeats.error;
    const entered = await logIn(this.#deps, { headers, version, heartbeats: heartbeats.value }, this.peer, this);
    if (!entered.ok) return entered.error;
    const connection = entered.value;
    this.brokerConnection = connection;
    if (this.hasEnded) {
      void connection.close();
      return undefined;
    }
    const session = connection.openSession(this);
    const sessionId = `session-${randomBytes(SESSION_ID_BYTES).toString('base64url')}`;
    const { subscriptionsMax } = limits;
    const { isNackRequeued } = this.#deps;
    const receipt = (id: string): void => this.#receipt(id);
    const subscriptions = new Subscriptions({
      session,
      writer: this.#writer,
      sessionId,
      subscriptionsMax,
      isNackRequeued,
      receipt,
    });
    const publisher = new Publisher({
      connection,
      session,
      replyQueue: name => subscriptions.replyQueue(name),
      receipt,
    });
    this.#session = { broker: session, publisher, subscriptions, transactions: new Transactions(limits) };
    this.cancelDeadline();
    this.#writer.frame('CONNECTED', [
      ['server', `Warren/${broker.serverInfo.version}`],
      ['session', sessionId],
      ['heart-beat', `${heartbeats.value.serverMs},${heartbeats.value.clientMs}`],
      ['version', version],
    ]);
    this.parser.version = version;
    this.parser.limits = { headBytesMax: limits.headBytesMax, bodyBytesMax: limits.messageBytesMax };
    this.#writer.version = version;
    this.#beat(heartbeats.value);
    return undefined;
  }

  #beat({ serverMs, clientMs }: Heartbeats): void {
    const { clock } = this.#deps;
    if (serverMs > 0) {
      // Heartbeats are sent at twice the promised rate if there is no other output.
      this.#cancelHeartbeat = clock.every(Math.max(1, serverMs / 2), () => {
        if (!this.#hasWritten) this.#writer.heartbeat();
        this.#hasWritten = false;
      });
    }
    if (clientMs === 0) return;
    this.keepAlive = new KeepAlive(clientMs * TIMEOUT_INTERVALS, {
      clock,
      isExcused: () => this.socket.isPaused,
      silent: () => this.abort('missed heartbeats from client'),
    });
  }

  /**
   * Handles the frames of a transaction: first its messages and, when all of them are stored, its settlements. A refused message ends the
   * connection, so the messages that the client has acknowledged return to their queues.
   */
  async #commit(session: Session, transaction: string, receipt: string | undefined): Promise<StompError | undefined> {
    const frames = session.transactions.end(transaction);
    if (!frames.ok) return frames.error;
    this.#commitReceipt = receipt;
    const isMessage = ({ command }: Frame): boolean => command === 'SEND';
    const messages = frames.value.filter(isMessage);
    for (const frame of messages) {
      while (!this.hasEnded && !this.brokerConnection!.mayPublish) {
        await new Promise<void>(resolve => this.#waiting.push(resolve));
      }
      if (this.hasEnded) return undefined;
      const error = await session.publisher.send(frame, true);
      if (error !== undefined) return error;
    }
    if (messages.length > 0) await session.broker.settled();
    this.#commitReceipt = undefined;
    for (const frame of frames.value) {
      if (this.hasEnded) return undefined;
      const error = isMessage(frame) ? undefined : session.subscriptions.settle(frame);
      if (error !== undefined) return error;
    }
    return undefined;
  }

  /** Resolves when all earlier frames are decided. Then `#done` sends the receipt and closes the connection. */
  async #disconnect(session: Session): Promise<undefined> {
    this.#isLeaving = true;
    session.subscriptions.flush();
    await session.broker.settled();
  }

  /** Ends the connection with an ERROR frame. */
  protected fail({ message, detail }: StompError, receipt?: string): void {
    if (this.hasEnded) return;
    this.log(`${message}: ${detail.trimEnd()}`);
    const headers: [string, string][] = [
      ['message', message],
      ['content-type', 'text/plain'],
      ['version', VERSIONS.join(',')],
    ];
    if (receipt !== undefined) headers.push(['receipt-id', receipt]);
    this.#writer.frame('ERROR', headers, [utf8Encode(detail)]);
    this.leave();
  }

  protected tooMuch(text: string): StompError {
    return stompError('Too much', text);
  }

  protected ended(): void {
    this.#cancelHeartbeat();
    this.flush();
    for (const resolve of this.#waiting.splice(0)) resolve();
    void this.brokerConnection?.close(this.clientEnd);
  }
}

const BAD_CONNECT = 'Bad CONNECT';
/** One day, which is the maximum of a timer (R28). */
const HEARTBEAT_MAX_MS = 86_400_000;

interface Heartbeats {
  /** The maximum time between two frames or heartbeats of each side; 0: there are no heartbeats. */
  readonly serverMs: number;
  readonly clientMs: number;
}

/** The newest common version. Clients of 1.0 do not send any. */
function agreeOnVersion(headers: Headers): Result<Version, StompError> {
  const accepted = (headers.get('accept-version') ?? '1.0').split(',').map(version => version.trim());
  const version = VERSIONS.findLast(known => accepted.includes(known));
  if (version !== undefined) return succeeded(version);
  return failed(stompError('Version mismatch', `Supported versions are ${VERSIONS.join(',')}`));
}

/** Reads `heart-beat:CLIENT,SERVER`: the intervals that the client offers and wants. The server accepts both. */
function agreeOnHeartbeats(headers: Headers): Result<Heartbeats, StompError> {
  const [, client, server] = /^ *(\d{1,15}) *, *(\d{1,15}) *$/.exec(headers.get('heart-beat') ?? '0,0') ?? [];
  if (client === undefined)
    return failed(stompError('Invalid header', "'heart-beat' must be two numbers of milliseconds"));
  const bounded = (ms: number): number => Math.min(ms, HEARTBEAT_MAX_MS);
  return succeeded({ clientMs: bounded(Number(client)), serverMs: bounded(Number(server)) });
}

/**
 * The virtual host in the header `host`. STOMP lets clients name the host that they connect to, while RabbitMQ expects a virtual host; a
 * value that can only be a host name means the default virtual host.
 */
function vhostOf(headers: Headers, usual: string): string {
  const host = headers.get('host') ?? usual;
  return /^(localhost|\d+\.\d+\.\d+\.\d+|\[?[0-9a-f:]*:[0-9a-f:]*\]?)$/i.test(host) ? usual : host;
}

/** As in RabbitMQ, the user name and the password each have a default. */
function readCredentials(headers: Headers, certificate: CertificateLogin, defaults: LoginDefaults): GivenCredentials {
  const [user, proof] = [headers.get('login'), headers.get('passcode')];
  if (user !== undefined) return succeeded({ user, proof: proof ?? defaults.anonymous?.proof ?? '' });
  const nameless = anonymousLogin(defaults, certificate);
  const isAnonymous = nameless.ok && nameless.value === defaults.anonymous;
  return proof !== undefined && isAnonymous ? succeeded({ ...nameless.value, proof }) : nameless;
}

/** Checks the credentials, and opens a connection to the broker. */
async function logIn(
  { broker, login }: ConnectionDeps,
  { headers, version, heartbeats }: { headers: Headers; version: Version; heartbeats: Heartbeats },
  { address, certificate, link }: Peer,
  listener: ConnectionListener,
): Promise<Result<BrokerConnection, StompError>> {
  const credentials = readCredentials(headers, certificate, login);
  const details = { heartbeatSeconds: heartbeats.clientMs / 1000, channelMax: 1, frameBytesMax: 0 };
  const request = {
    vhost: vhostOf(headers, login.vhost),
    protocol: `STOMP ${version}`,
    peerAddress: address,
    link,
    clientName: undefined,
    details,
  };
  const entered = await enter(broker, credentials, request, listener);
  if (entered.ok) return succeeded(entered.value);
  const { error } = entered;
  // A wrong password has the same `message`, after which applications give up.
  if (error.code === 'unavailable') return failed(fromBrokerError(error));
  // A client with the right password gets the exact reason.
  if (error.code !== 'login-refused' || error.isProven)
    return failed({ ...fromBrokerError(error), message: BAD_CONNECT });
  const reason = credentials.ok ? `Access refused for user '${credentials.value.user}'` : credentials.error;
  return failed(stompError(BAD_CONNECT, reason));
}
