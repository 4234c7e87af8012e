import { TruncatedError } from '../../lib/bytes.ts';
import type { Clock } from '../../lib/clock.ts';
import { decoded, encoded } from '../../lib/layout.ts';
import type { Random } from '../../lib/random.ts';
import { reached } from '../../lib/reached.ts';
import { detourTo, missingNodes, nodesLinkedTo, type PeerReachability } from './detours.ts';
import { FrameKind } from './frames.ts';
import { heardNames } from './relay-codec.ts';
import { RelayedLinks } from './relayed-links.ts';
import type { Lane, LinkDecision, NodeIdentity, PeerLink, TransportListener } from './transport.ts';

/**
 * Two nodes may fail to reach each other while a third one reaches both. Raft would go on, but the clients of one node
 * could not use the shards that the other one leads. So the third node relays their frames (`relayed-links.ts`).
 *
 * Twice a second, the nodes tell each other which nodes they hear. The link to a node is in one of these states:
 *
 * - Direct. After 1.5 s of silence, both directions are given up, whatever the state of the sockets.
 * - Relayed by a node that hears both ends. Frames pass through one node at most. The direct link is used again when it
 *   has worked for 10 s.
 * - Missing: the node counts as silent. If it loses its lease, it hands its leaderships to others.
 *
 * To the cluster layer, each change is a new link to the same node. So leases, leaders, queues in the memory of one
 * node and clients stay where they are.
 */

export interface LinkControllerOptions {
  readonly nodeName: string;
  readonly tickMs: number;
  /** The number of silent ticks after which a link counts as dead. */
  readonly silentTicks: number;
  /** The number of ticks after which a missing node is asked for a link through a third node. */
  readonly missingTicks: number;
  /** The number of ticks after which a restored link is used again; until then, the way through a third node is kept. */
  readonly wholeTicks: number;
}

export interface LinkControllerDependencies {
  readonly listener: TransportListener;
  readonly clock: Pick<Clock, 'every'>;
  readonly random: Random;
}

interface DirectLink {
  readonly link: PeerLink;
  /** The nodes that the other end hears. Undefined until it has sent them. Its silence counts from then on. */
  hears: ReadonlySet<string> | undefined;
  silentTicks: number;
  ageTicks: number;
  /** Whether the listener knows the link. */
  isUsed: boolean;
}

const NOBODY: ReadonlySet<string> = new Set();

/** Gives the cluster layer one link to each node that can be reached in any way. */
export class LinkController implements TransportListener {
  readonly #options: LinkControllerOptions;
  readonly #listener: TransportListener;
  readonly #direct = new Map<string, DirectLink>();
  readonly #relayed: RelayedLinks;
  readonly #missing = new Map<string, { ticks: number; attempts: number }>();
  /** Nodes that refuse connections, but that other nodes still hear. */
  readonly #doubted = new Set<string>();
  /** Cached, because it is read with every frame. */
  #unusedCount = 0;
  readonly #cancel: () => void;

  constructor(options: LinkControllerOptions, { listener, clock, random }: LinkControllerDependencies) {
    this.#options = options;
    this.#listener = listener;
    this.#relayed = new RelayedLinks({
      self: options.nodeName,
      random,
      listener,
      direct: name => this.#usedLink(name),
      mayOpen: name => this.#mayOpen(name),
      ended: (link, reason) => {
        listener.disconnected(link, reason);
        const direct = this.#direct.get(link.peer.nodeName);
        if (direct !== undefined) this.#useDirectLink(direct);
      },
    });
    this.#cancel = clock.every(options.tickMs, () => this.#tick());
  }

  close(): void {
    this.#cancel();
  }

  identity(): NodeIdentity {
    return this.#listener.identity();
  }

  decide(peer: NodeIdentity): LinkDecision {
    return this.#listener.decide(peer);
  }

  refused(peer: string, reason: string): void {
    this.#listener.refused(peer, reason);
  }

  turnedAway(peer: string, reason: string, isFinal?: boolean): void {
    this.#listener.turnedAway(peer, reason, isFinal);
  }

  unreached(peer: string, reason: string): void {
    this.#listener.unreached(peer, reason);
  }

  /** Any frame on the control lane ends the silence of a link. Other lanes do not count: they may work while this one is stuck. */
  receivedAll(link: PeerLink, lane: Lane, bytes: number): void {
    const direct = this.#direct.get(link.peer.nodeName);
    if (lane === 'control' && direct?.link === link) direct.silentTicks = 0;
    this.#listener.receivedAll(link, lane, bytes);
  }

  connected(link: PeerLink): void {
    const name = link.peer.nodeName;
    const isUsed = this.#relayed.get(name) === undefined;
    this.#direct.set(name, { link, hears: undefined, silentTicks: 0, ageTicks: 0, isUsed });
    this.#relayed.forget(name);
    this.#doubted.delete(name);
    if (isUsed) this.#listener.connected(link);
    else this.#unusedCount++;
    this.#announceDirectPeers();
  }

  disconnected(link: PeerLink, reason: string): void {
    const direct = this.#direct.get(link.peer.nodeName);
    if (direct?.link === link) this.#lost(direct, reason);
  }

  /** A firewall may refuse the connections to a running node. A node that others hear therefore counts as running. */
  processGone(name: string): void {
    this.#doubted.add(name);
    this.#checkSuspectedPeers();
  }

  received(link: PeerLink, lane: Lane, kind: number, group: number, payload: Uint8Array): void {
    try {
      this.#receive(link, lane, kind, group, payload);
    } catch (error) {
      if (!(error instanceof TruncatedError)) throw error;
      link.end(`a frame of kind ${kind} ended too early`);
    }
  }

  #receive(link: PeerLink, lane: Lane, kind: number, group: number, payload: Uint8Array): void {
    if (kind === FrameKind.relayed) {
      this.#relayed.received(link, lane, group, payload);
      return;
    }
    if (kind === FrameKind.hears) {
      this.#onDirectPeers(link, decoded(heardNames, payload));
      return;
    }
    if (this.#unusedCount > 0) {
      // The other end uses the direct link again, so all its next frames arrive here.
      const direct = this.#direct.get(link.peer.nodeName);
      if (direct?.link === link) this.#useDirectLink(direct);
    }
    if (kind !== FrameKind.linkUsed) this.#listener.received(link, lane, kind, group, payload);
  }

  #tick(): void {
    const { silentTicks, missingTicks, wholeTicks, tickMs } = this.#options;
    for (const direct of [...this.#direct.values()]) {
      direct.ageTicks++;
      if (direct.hears !== undefined && ++direct.silentTicks > silentTicks) {
        reached('links.silent');
        this.#end(direct, `nothing was heard for ${(silentTicks * tickMs) / 1_000} s`);
        this.#missing.set(direct.link.peer.nodeName, { ticks: missingTicks, attempts: 0 });
      } else if (direct.ageTicks >= wholeTicks) this.#useDirectLink(direct);
    }
    this.#relayed.tick();
    this.#announceDirectPeers();
    this.#checkForMissing();
  }

  // ---- Links of the transport ----

  #usedLink(name: string): PeerLink | undefined {
    const direct = this.#direct.get(name);
    return direct?.isUsed ? direct.link : undefined;
  }

  /** Whether a node that has lost its end of the link may open a new one. */
  #mayOpen(name: string): boolean {
    const direct = this.#direct.get(name);
    if (direct === undefined) return true;
    if (direct.ageTicks < this.#options.missingTicks) return false;
    this.#end(direct, 'the other node receives nothing on it');
    return true;
  }

  #end(direct: DirectLink, reason: string): void {
    this.#lost(direct, reason);
    direct.link.end(reason);
  }

  #lost(direct: DirectLink, reason: string): void {
    const { link, isUsed } = direct;
    const name = link.peer.nodeName;
    this.#direct.delete(name);
    this.#relayed.endAll(({ carrier }) => carrier === link, `the link to ${name} broke`);
    if (isUsed) this.#listener.disconnected(link, reason);
    else this.#unusedCount--;
    this.#announceDirectPeers();
    this.#checkSuspectedPeers();
  }

  #useDirectLink(direct: DirectLink): void {
    if (direct.isUsed) return;
    direct.isUsed = true;
    this.#unusedCount--;
    const { link } = direct;
    this.#relayed.get(link.peer.nodeName)?.end('the direct link works again');
    link.send('control', FrameKind.linkUsed, 0, new Uint8Array(0));
    this.#listener.connected(link);
    this.#announceDirectPeers();
  }

  // ---- The nodes that each node hears ----

  #announceDirectPeers(): void {
    const names = [...this.#direct].filter(([, { isUsed }]) => isUsed).map(([name]) => name);
    const payload = encoded(heardNames, names);
    for (const { link } of this.#direct.values()) link.send('control', FrameKind.hears, 0, payload);
  }

  #onDirectPeers(from: PeerLink, names: readonly string[]): void {
    const direct = this.#direct.get(from.peer.nodeName);
    if (direct?.link !== from) return;
    direct.silentTicks = 0;
    const hears = new Set(names);
    direct.hears = hears;
    this.#relayed.endAll(
      ({ carrier, peer }) => carrier === from && !hears.has(peer.nodeName),
      `${from.peer.nodeName} has lost its link to that node, too`,
    );
    this.#checkSuspectedPeers();
  }

  #reachability(): PeerReachability {
    return new Map([...this.#direct].flatMap(([name, { isUsed, hears = NOBODY }]) => (isUsed ? [[name, hears]] : [])));
  }

  #checkSuspectedPeers(): void {
    for (const name of this.#doubted) {
      if (nodesLinkedTo(name, this.#reachability()).length > 0) continue;
      this.#doubted.delete(name);
      this.#listener.processGone(name);
    }
  }

  /** A silent link is replaced at once. A broken one is replaced after `missingTicks`, because it is usually restored before. */
  #checkForMissing(): void {
    const hearsay = this.#reachability();
    const missing = missingNodes(this.#options.nodeName, hearsay);
    for (const name of this.#missing.keys()) if (!missing.includes(name)) this.#missing.delete(name);
    if (missing.length === 0 || this.identity().clusterId === undefined) return;
    for (const name of missing) {
      const state = this.#missing.getOrInsertComputed(name, () => ({ ticks: 0, attempts: 0 }));
      if (this.#relayed.has(name) || ++state.ticks < this.#options.missingTicks) continue;
      const over = detourTo(name, hearsay, state.attempts++);
      const carrier = over && this.#usedLink(over);
      if (carrier) this.#relayed.ask(name, carrier);
    }
  }
}
