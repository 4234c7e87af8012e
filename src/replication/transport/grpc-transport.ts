import { createServer, type Socket, type Server as SocketServer } from 'node:net';
import { type ConnectionInjector, Server, ServerCredentials, type ServerDuplexStream, status } from '@grpc/grpc-js';
import { assert } from '../../lib/assert.ts';
import type { Clock } from '../../lib/clock.ts';
import { atEndOfTurn } from '../../lib/loop-turn.ts';
import type { Random } from '../../lib/random.ts';
import { failed, succeeded } from '../../lib/result.ts';
import type { OpenedLanes } from './dial.ts';
import { GrpcLink, type LaneBounds } from './grpc-link.ts';
import { CalledHandshake, type HandshakeOptions } from './handshake.ts';
import { isCompressed, widenReceiveWindow } from './http2-stream.ts';
import { LinkEncryption, type LinkSecurity } from './link-encryption.ts';
import { LinkOffers } from './link-offers.ts';
import { findHostMismatch } from './link-security.ts';
import { listenEverywhere } from './listen-everywhere.ts';
import { HANDSHAKE, HANDSHAKE_TIMEOUT_MS, LANE_METHODS, LINK_TOKEN, SERVER_OPTIONS } from './node-service.ts';
import { type LookUp, PeerAddresses, parseAddress } from './peer-address.ts';
import { PeerConnection, type PeerConnectionDependencies } from './peer-connection.ts';
import { FIRST_WINDOW_BYTES } from './receive-window.ts';
import {
  LANES,
  type Lane,
  type LinkDecision,
  type NodeIdentity,
  type PeerAddress,
  type PeerLink,
  type StartResult,
  type Transport,
  type TransportListener,
} from './transport.ts';

export interface GrpcTransportOptions {
  /** Addresses, not names (R19); at least one. */
  readonly listenHosts: readonly string[];
  /** 0 selects any free port. */
  readonly listenPort: number;
  /** The shared secret of the cluster's nodes. It is never empty. */
  readonly secret: string;
  readonly secondSecret?: string;
  readonly bounds: LaneBounds;
}

export interface GrpcTransportDependencies {
  readonly listener: TransportListener;
  readonly clock: Clock;
  /** For the jitter of reconnects. */
  readonly random: Random;
  /** For tests; the system's resolver by default. */
  readonly lookUp?: LookUp;
  readonly security: LinkSecurity;
}

type Call = ServerDuplexStream<Buffer, Buffer>;

const STRANGERS_MAX = 16;

/** Returns the name that grpc-js gives the other side of a connection. */
const callerOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress}:${remotePort}`;

/** Links to other nodes over gRPC; `proto/node.proto` defines the protocol. */
export class GrpcTransport implements Transport {
  readonly #options: GrpcTransportOptions;
  readonly #listener: TransportListener;
  readonly #clock: Clock;
  readonly #connectionDependencies: PeerConnectionDependencies;
  readonly #connections = new Map<string, PeerConnection>();
  /** Keys: names; values: addresses. */
  readonly #configured = new Map<string, string>();
  readonly #offers: LinkOffers;
  readonly #refusals: Refusals;
  readonly #security: LinkSecurity;
  readonly #encryption: LinkEncryption;
  readonly #server = new Server(SERVER_OPTIONS);
  readonly #injector: ConnectionInjector;
  readonly #socketServers = new Map<string, SocketServer>();
  readonly #sockets = new Map<string, Socket>();
  /** The members of `#sockets` that carry TLS. */
  readonly #encrypted = new WeakSet<Socket>();
  readonly #strangers: UnauthenticatedPeers;
  readonly #dirty: GrpcLink[] = [];
  #isClosed = false;

  constructor(options: GrpcTransportOptions, dependencies: GrpcTransportDependencies) {
    assert(options.secret !== '', 'an empty secret would admit every process');
    this.#options = options;
    this.#listener = dependencies.listener;
    this.#clock = dependencies.clock;
    this.#security = dependencies.security;
    this.#strangers = new UnauthenticatedPeers(STRANGERS_MAX, this.#clock);
    this.#refusals = new Refusals((peer, reason) => this.#isClosed || this.#listener.refused(peer, reason));
    this.#offers = new LinkOffers(this.#clock, (peer, lanes) =>
      this.#linked(peer, { streams: lanes, destroy: () => this.#destroySockets(LANES.map(lane => lanes[lane])) }, true),
    );
    const { secret, secondSecret } = options;
    this.#encryption = new LinkEncryption(secondSecret ? [secret, secondSecret] : [secret], this.#security, {
      clock: this.#clock,
      admitted: (socket, isPlain) => this.#admit(socket, isPlain),
      refused: (address, reason) => this.#refusals.report(address, reason),
    });
    this.#connectionDependencies = {
      clock: this.#clock,
      random: dependencies.random,
      addresses: new PeerAddresses(this.#clock, dependencies.lookUp),
      handshakeOptions: () => this.#handshakeOptions(),
      linked: (peer, lanes) => this.#linked(peer, lanes, false),
      refused: (peer, reason, isFinal) => {
        this.#refusals.report(peer, reason);
        if (!this.#isClosed) this.#listener.turnedAway(peer, reason, isFinal);
      },
      encryption: this.#encryption,
      notSecure: (peer, reason) => this.#refusals.report(peer, reason),
      unreached: (peer, reason) => this.#isClosed || this.#listener.unreached(peer, reason),
      processGone: nodeName => this.#isClosed || this.#listener.processGone(nodeName),
    };
    this.#injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    this.#server.register(
      HANDSHAKE.path,
      (call: Call) => this.#shakeHands(call),
      HANDSHAKE.requestSerialize,
      HANDSHAKE.requestDeserialize,
      'bidi',
    );
    for (const lane of LANES) {
      const { path, requestSerialize, requestDeserialize } = LANE_METHODS[lane];
      this.#server.register(
        path,
        (call: Call) => this.#openLane(lane, call),
        requestSerialize,
        requestDeserialize,
        'bidi',
      );
    }
  }

  async start(): Promise<StartResult> {
    const { listenHosts, listenPort } = this.#options;
    for (const host of listenHosts)
      this.#socketServers.set(
        host,
        createServer(socket => this.#accept(socket)),
      );
    try {
      const opened = await listenEverywhere(this.#socketServers, listenPort);
      // The system may have no file descriptor for a connection; later ones may succeed.
      for (const server of this.#socketServers.values()) server.on('error', () => {});
      return succeeded(opened);
    } catch (error) {
      const { code, message, address } = error as NodeJS.ErrnoException & { readonly address?: string };
      const place = `port ${listenPort} of ${address}`;
      return code === 'EADDRINUSE'
        ? failed({ code: 'port-in-use', text: `${place} is in use by another process` })
        : failed({ code: 'cannot-listen', text: `cannot listen on ${place}: ${message}` });
    }
  }

  addPeer(peer: PeerAddress): void {
    if (peer.isConfigured) this.#configured.set(peer.nodeName, peer.address);
    this.#connection(peer.nodeName, peer.address).try();
  }

  removePeer(nodeName: string): void {
    const connection = this.#connections.get(nodeName);
    this.#connections.delete(nodeName);
    this.#configured.delete(nodeName);
    connection?.end();
  }

  link(nodeName: string): PeerLink | undefined {
    return this.#connections.get(nodeName)?.link;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#offers.close();
    for (const connection of this.#connections.values()) connection.end();
    this.#connections.clear();
    for (const socket of this.#sockets.values()) socket.destroy();
    this.#server.forceShutdown();
    await Promise.all([...this.#socketServers.values()].map(server => new Promise(resolve => server.close(resolve))));
  }

  #accept(socket: Socket): void {
    const key = callerOf(socket);
    this.#sockets.set(key, socket);
    this.#strangers.came(key, socket);
    socket.once('close', () => this.#sockets.delete(key));
    this.#encryption.accept(socket);
  }

  #admit(socket: Socket, isPlain: boolean): void {
    const below = this.#sockets.get(callerOf(socket));
    if (below === undefined) {
      socket.destroy();
      return;
    }
    if (!isPlain) this.#encrypted.add(below);
    this.#injector.injectConnection(socket);
  }

  #destroySockets(calls: readonly Call[]): void {
    for (const call of calls) this.#sockets.get(call.getPeer())?.destroy();
  }

  #handshakeOptions(): HandshakeOptions {
    return {
      secret: this.#options.secret,
      secondSecret: this.#options.secondSecret,
      identity: this.#listener.identity(),
      decide: peer => this.#decide(peer),
    };
  }

  #decide(peer: NodeIdentity): LinkDecision {
    if (this.#isClosed) return { accept: false, reason: 'this node is stopping' };
    const linked = this.#connections.get(peer.nodeName)?.link?.peer;
    if (linked !== undefined && linked.directoryId !== peer.directoryId) {
      return {
        accept: false,
        reason:
          `two nodes are named '${peer.nodeName}': data directories ${linked.directoryId} at ${linked.address} ` +
          `and ${peer.directoryId} at ${peer.address}; rename one`,
      };
    }
    return this.#listener.decide(peer);
  }

  #shakeHands(call: Call): void {
    if (isCompressed(call)) {
      call.emit('error', { code: status.UNIMPLEMENTED, details: 'nodes do not compress their messages' });
      return;
    }
    const caller = call.getPeer();
    const certificate = call.getAuthContext()?.sslPeerCertificate;
    const options = this.#handshakeOptions();
    const decide = (peer: NodeIdentity): LinkDecision => {
      const misnomer =
        certificate &&
        findHostMismatch(certificate, parseAddress(peer.address)?.host ?? '', this.#security.certificates?.domains);
      return misnomer === undefined
        ? options.decide(peer)
        : { accept: false, reason: `node '${peer.nodeName}': its ${misnomer}` };
    };
    const socket = this.#sockets.get(caller);
    const isEncrypted = socket !== undefined && this.#encrypted.has(socket);
    const handshake = new CalledHandshake({ ...options, decide }, caller, claimed =>
      isEncrypted ? undefined : this.#encryption.refusalOfPlain(claimed),
    );
    const linksBefore = new Map([...this.#connections].map(([nodeName, { link }]) => [nodeName, link]));
    const cancel = this.#clock.after(HANDSHAKE_TIMEOUT_MS, () => call.end());
    call.on('cancelled', cancel);
    call.on('error', cancel);
    call.on('end', () => call.end());
    call.on('data', (message: Buffer) => {
      const { reply, outcome } = handshake.receive(message);
      if (outcome?.done === 'agreed' && outcome.openLanes) this.#offers.add(outcome.token, outcome.peer);
      if (reply !== undefined) call.write(Buffer.from(reply));
      if (outcome === undefined) return;
      cancel();
      call.end();
      if (outcome.done === 'refused') this.#refusals.report(outcome.peer ?? caller, outcome.reason);
      else if (!outcome.openLanes) this.#dialBack(outcome.peer, linksBefore.get(outcome.peer.nodeName));
    });
  }

  /** Connects to a peer that says it has no link. An older link is dead; a newer one was opened at the same time. */
  #dialBack(peer: NodeIdentity, linkBefore: GrpcLink | undefined): void {
    const connection = this.#connection(peer.nodeName, peer.address);
    if (connection.link === undefined) connection.try();
    else if (connection.link === linkBefore) connection.link.end('the other node lost the link');
  }

  #openLane(lane: Lane, call: Call): void {
    widenReceiveWindow(call, FIRST_WINDOW_BYTES);
    const token = call.metadata.get(LINK_TOKEN)[0];
    if (typeof token === 'string' && this.#offers.take(token, lane, call)) {
      this.#strangers.known(call.getPeer());
      return;
    }
    call.emit('error', { code: status.UNAUTHENTICATED, details: 'no handshake preceded this lane' });
  }

  #linked(peer: NodeIdentity, lanes: OpenedLanes, isCalled: boolean): void {
    const connection = this.#connection(peer.nodeName, peer.address);
    connection.link?.end('the other node made a new link');
    this.#refusals.forget(peer.nodeName);
    const link = new GrpcLink(
      { peer, bounds: this.#options.bounds, ...lanes },
      {
        listener: this.#listener,
        clock: this.#clock,
        dirty: dirty => this.#flushLater(dirty),
        ended: (ended, reason) => {
          if (this.#isClosed) return;
          connection.unlinked();
          this.#listener.disconnected(ended, reason);
        },
      },
    );
    connection.linked(link);
    if (isCalled) link.announce();
    this.#listener.connected(link);
    link.read();
  }

  #connection(nodeName: string, named: string): PeerConnection {
    const address = this.#configured.get(nodeName) ?? named;
    const known = this.#connections.get(nodeName);
    known?.setAddress(address);
    const connection = known ?? new PeerConnection(nodeName, address, this.#connectionDependencies);
    this.#connections.set(nodeName, connection);
    return connection;
  }

  #flushLater(link: GrpcLink): void {
    this.#dirty.push(link);
    if (this.#dirty.length === 1) atEndOfTurn(() => this.#flush());
  }

  #flush(): void {
    for (const link of this.#dirty) link.flush();
    this.#dirty.length = 0;
  }
}

/** The maximum number of peers, because callers can use any name. Beyond it some reports are repeated. */
const PEERS_MAX = 1_000;

/** Reports each reason once for each peer. A link to the peer resets this. */
export class Refusals {
  readonly #report: (peer: string, reason: string) => void;
  readonly #logged = new Map<string, Set<string>>();

  constructor(report: (peer: string, reason: string) => void) {
    this.#report = report;
  }

  report(peer: string, reason: string): void {
    if (this.#logged.size >= PEERS_MAX) this.#logged.clear();
    const reasons = this.#logged.getOrInsertComputed(peer, () => new Set());
    if (reasons.has(reason)) return;
    reasons.add(reason);
    this.#report(peer, reason);
  }

  forget(peer: string): void {
    this.#logged.delete(peer);
  }
}

/** Covers a handshake and the opening of the lanes. */
const LINK_SETUP_TIMEOUT_MS = 2 * HANDSHAKE_TIMEOUT_MS;

interface UnauthenticatedPeer {
  readonly socket: Socket;
  readonly cancel: () => void;
}

/**
 * Connections that have not proved yet to come from another node. Their number and time are limited, so that unknown callers cannot use up
 * the process's file descriptors. If there are too many, the oldest is closed, because a real node is recognised at once.
 */
class UnauthenticatedPeers {
  readonly #max: number;
  readonly #clock: Pick<Clock, 'after'>;
  /** Callers by address, in the order of their arrival. */
  readonly #callers = new Map<string, UnauthenticatedPeer>();

  constructor(max: number, clock: Pick<Clock, 'after'>) {
    this.#max = max;
    this.#clock = clock;
  }

  came(caller: string, socket: Socket): void {
    const cancel = this.#clock.after(LINK_SETUP_TIMEOUT_MS, () => socket.destroy());
    this.#callers.set(caller, { socket, cancel });
    socket.once('close', () => this.known(caller));
    if (this.#callers.size > this.#max) this.#callers.values().next().value?.socket.destroy();
  }

  /** Called when the caller was recognised as another node, or has disconnected. */
  known(caller: string): void {
    this.#callers.get(caller)?.cancel();
    this.#callers.delete(caller);
  }
}
