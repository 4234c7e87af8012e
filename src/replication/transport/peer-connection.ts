import { isIP } from 'node:net';
import type { Clock } from '../../lib/clock.ts';
import type { Random } from '../../lib/random.ts';
import { Dial, type OpenedLanes, probe } from './dial.ts';
import type { GrpcLink } from './grpc-link.ts';
import { CallerHandshake, type HandshakeOptions } from './handshake.ts';
import type { LinkEncryption } from './link-encryption.ts';
import { PLAIN_CALLS } from './link-security.ts';
import { type PeerAddresses, parseAddress, type SocketAddress } from './peer-address.ts';
import type { LinkDecision, NodeIdentity } from './transport.ts';

/** The first retry comes soon after a break, because a dying process may still have accepted the connection; then the back-off begins. */
const FIRST_RETRY_MS = 5;
const BACKOFF_MIN_MS = 50;
const BACKOFF_MAX_MS = 1_000;
/** The time to wait for a connection from a node with a lower name, after asking for it. */
const DIALLED_BACK_MS = 1_000;

/** The number of failed attempts, during some seconds, before they are reported: nodes that start together are not reachable at once. */
const ATTEMPTS_UNTIL_REPORT = 8;

const PROBED = {
  refused: 'refuses connections: nothing listens there',
  'no-way': 'cannot be reached from this machine',
  silent: 'does not answer',
} as const;

/** The reason why one address did not lead to the node. */
interface Failure {
  readonly done: keyof typeof PROBED | 'turned-away' | 'not-secure' | 'other-node';
  readonly reason: string;
  /** Whether this node must never use its data directory again. */
  readonly isFinal?: boolean;
}

interface Called {
  readonly done: 'agreed';
  /** Undefined if the link is open. */
  readonly retryMs: number | undefined;
}

export interface PeerConnectionDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly addresses: PeerAddresses;
  readonly handshakeOptions: () => HandshakeOptions;
  /** Creates the link from open lanes, reports it and starts it. */
  readonly linked: (peer: NodeIdentity, lanes: OpenedLanes) => void;
  readonly refused: (peer: string, reason: string, isFinal: boolean) => void;
  readonly encryption: LinkEncryption;
  /** Called when the nodes do not agree on TLS. Certificates are renewed, so attempts continue. */
  readonly notSecure: (peer: string, reason: string) => void;
  /** Called with the failed attempts; they continue. */
  readonly unreached: (peer: string, reason: string) => void;
  readonly processGone: (nodeName: string) => void;
}

/**
 * Keeps a link to one peer open. The node with the lower name connects. The other node requests the connection with a handshake of its own,
 * which contains its address.
 */
export class PeerConnection {
  readonly nodeName: string;
  readonly #dependencies: PeerConnectionDependencies;
  #address: string;
  #link: GrpcLink | undefined;
  #dial: Dial | undefined;
  #isTrying = false;
  #isEnded = false;
  /** Set when a link broke, until the end of the process was reported. */
  #mayBeGone = false;
  #attempts = 0;
  #cancelRetry: () => void = () => {};

  constructor(nodeName: string, address: string, dependencies: PeerConnectionDependencies) {
    this.nodeName = nodeName;
    this.#address = address;
    this.#dependencies = dependencies;
  }

  get link(): GrpcLink | undefined {
    return this.#link;
  }

  setAddress(address: string): void {
    this.#address = address;
  }

  /** Called when the link is open, whichever side has connected. */
  linked(link: GrpcLink): void {
    this.#cancelRetry();
    this.#link = link;
    this.#attempts = 0;
    this.#mayBeGone = false;
  }

  unlinked(): void {
    this.#link = undefined;
    this.#attempts = 0;
    this.#mayBeGone = true;
    this.try();
  }

  /** Tries at once, because the peer was just added or has just been heard. */
  try(): void {
    this.#attempts = 0;
    this.#start();
  }

  end(): void {
    this.#isEnded = true;
    this.#cancelRetry();
    this.#dial?.end();
    this.#link?.end('the peer was removed here');
  }

  /** Returns the time until the next attempt in milliseconds; undefined if there is a link or none is wanted. */
  async #attempt(): Promise<number | undefined> {
    const { addresses, refused } = this.#dependencies;
    this.#attempts++;
    const parsed = parseAddress(this.#address);
    if (parsed === undefined) {
      refused(this.nodeName, `'${this.#address}' is not of the form host:port`, false);
      return BACKOFF_MAX_MS;
    }
    const hosts = await addresses.resolve(parsed.host);
    const failures: Failure[] = [];
    for (const host of hosts) {
      if (this.#isLinkedOrEnded()) return undefined;
      const called = await this.#call({ host, port: parsed.port }, parsed.host);
      if (this.#isLinkedOrEnded()) return undefined;
      if (called.done === 'agreed') {
        addresses.found(parsed.host, host);
        return called.retryMs;
      }
      failures.push(called);
      if (called.done === 'refused' && addresses.isGood(parsed.host, host)) this.#isGone();
    }
    if (this.#isLinkedOrEnded()) return undefined;
    return this.#failed(parsed.host, failures);
  }

  /** One of several addresses may lead to another program or node. */
  #failed(host: string, failures: readonly Failure[]): number {
    const { notSecure, refused, unreached } = this.#dependencies;
    const turnedAway = failures.find(({ done }) => done === 'turned-away');
    if (turnedAway !== undefined) {
      refused(this.nodeName, turnedAway.reason, turnedAway.isFinal === true);
      return BACKOFF_MAX_MS;
    }
    // The first attempt after a link broke can meet a process that is stopping. Its reset looks like a refused certificate.
    const mayBeStopping = this.#mayBeGone && this.#attempts === 1;
    for (const { done, reason } of failures)
      if (done === 'not-secure' && !mayBeStopping) notSecure(this.nodeName, reason);
    const saysGone = failures.filter(({ done }) => done !== 'no-way');
    if (saysGone.length > 0 && saysGone.every(({ done }) => done === 'refused')) this.#isGone();
    if (this.#attempts === ATTEMPTS_UNTIL_REPORT) {
      const tried = failures.map(({ reason }) => reason).join('; ');
      unreached(this.nodeName, failures.length === 0 ? `the name ${host} has no address` : tried);
    }
    return this.#backoffMs();
  }

  /** `name` is the host in the peer's configured address. */
  async #call({ host, port }: SocketAddress, name: string): Promise<Called | Failure> {
    const { clock, encryption, handshakeOptions } = this.#dependencies;
    const where = isIP(host) === 6 ? `[${host}]:${port}` : `${host}:${port}`;
    const answer = await probe(host, port, clock);
    if (answer !== 'listening') return { done: answer, reason: `${where} ${PROBED[answer]}` };
    if (this.#isLinkedOrEnded()) return { done: 'agreed', retryMs: undefined };
    const choice = await encryption.chooseFor({ host, port }, name);
    if (this.#isLinkedOrEnded()) return { done: 'agreed', retryMs: undefined };
    if (choice.done !== 'found') return { done: choice.done, reason: `no TLS with ${where}: ${choice.reason}` };

    const dial = new Dial({ host, port }, choice.calls, clock);
    this.#dial = dial;
    const options = handshakeOptions();
    const decide = (peer: NodeIdentity): LinkDecision => {
      const decision = options.decide(peer);
      // A node of another cluster gets no link, but must hear of this one, whatever its release is.
      if (!decision.accept || decision.isTheirs || choice.calls !== PLAIN_CALLS) return decision;
      const reason = encryption.refusalOfPlain(peer);
      return reason === undefined ? decision : { accept: false, reason };
    };
    const handshake = new CallerHandshake({ ...options, decide }, this.nodeName, this.#address);
    const outcome = await dial.shakeHands(handshake);
    if (this.#isLinkedOrEnded() || outcome.done !== 'agreed' || !outcome.openLanes) {
      dial.end();
      const { calledName = this.nodeName } = handshake;
      // DNS may still have the former address of the peer, so the refusal of the node that has it now means nothing.
      if (calledName !== this.nodeName && isIP(name) === 0) {
        return { done: 'other-node', reason: `the name ${name} leads to node '${calledName}' at ${where}` };
      }
      if (outcome.done === 'refused') return { done: 'turned-away', reason: outcome.reason, isFinal: outcome.isFinal };
      if (outcome.done === 'failed') return { done: 'silent', reason: `${where}: ${outcome.reason}` };
      return { done: 'agreed', retryMs: DIALLED_BACK_MS };
    }
    return new Promise(resolve => {
      dial.openLanes(
        outcome.token,
        lanes => {
          resolve({ done: 'agreed', retryMs: undefined });
          if (this.#isEnded) dial.end();
          else this.#dependencies.linked(outcome.peer, lanes);
        },
        reason => {
          dial.end();
          resolve({ done: 'silent', reason: `${where}: ${reason}` });
        },
      );
    });
  }

  #isLinkedOrEnded(): boolean {
    return this.#isEnded || this.#link !== undefined;
  }

  #isGone(): void {
    if (!this.#mayBeGone) return;
    this.#mayBeGone = false;
    this.#dependencies.processGone(this.nodeName);
  }

  /** 5 ms once, then 50 ms doubling to 1 s, each reduced at random by up to a third. */
  #backoffMs(): number {
    if (this.#attempts <= 1) return FIRST_RETRY_MS;
    const fullMs = Math.min(BACKOFF_MAX_MS, BACKOFF_MIN_MS * 2 ** Math.min(this.#attempts - 2, 10));
    return fullMs * (1 - this.#dependencies.random.next() / 3);
  }

  #start(): void {
    if (this.#isTrying || this.#isLinkedOrEnded()) return;
    this.#cancelRetry();
    this.#isTrying = true;
    void this.#attempt().then(delayMs => {
      this.#isTrying = false;
      if (this.#isLinkedOrEnded()) return;
      this.#cancelRetry = this.#dependencies.clock.after(delayMs ?? FIRST_RETRY_MS, () => this.#start());
    });
  }
}
