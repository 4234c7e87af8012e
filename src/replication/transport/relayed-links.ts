import { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { Random } from '../../lib/random.ts';
import { reached } from '../../lib/reached.ts';
import { FrameKind } from './frames.ts';
import { decodeIdentity, encodeIdentity } from './handshake.ts';
import { type RelayHead, RelayStep, readRelayHead, writeRelayHead } from './relay-codec.ts';
import { LANES, type Lane, type NodeIdentity, type PeerLink, type TransportListener } from './transport.ts';

/** A delivery is queued as a whole, so the lane of clients needs room for a message of the largest size (128 MiB), too. */
const CLIENTS_BYTES_MAX = (64 + 128) * 1024 * 1024;
/** The maximum number of bytes waiting for a node on one lane; beyond it nothing is forwarded, so that this node's own link stays open. */
const CARRIED_BYTES_MAX: Readonly<Record<Lane, number>> = {
  control: 2 * 1024 * 1024,
  log: 64 * 1024 * 1024,
  clients: CLIENTS_BYTES_MAX,
};
/** The number of ticks after which an unanswered attempt has failed. */
const ANSWER_TICKS_MAX = 2;

export interface RelayedLinksDependencies {
  readonly self: string;
  readonly random: Random;
  readonly listener: Pick<TransportListener, 'identity' | 'decide' | 'connected' | 'received'>;
  /** Returns the direct link to a node, if one is in use. */
  readonly direct: (name: string) => PeerLink | undefined;
  /** Called when a node without a link requests one. Returns false if it will have a direct link soon. */
  readonly mayOpen: (name: string) => boolean;
  readonly ended: (link: RelayedLink, reason: string) => void;
}

/**
 * Opens and closes links through a third node, and forwards frames as the third node of others. There is never more than one node
 * between the two ends.
 *
 *     asking side                          other side
 *       open(identity)            ->
 *                                 <-       opened(identity)
 *       ready, frames             ->
 *                                 <-       frames
 */
export class RelayedLinks {
  readonly #deps: RelayedLinksDependencies;
  readonly #links = new Map<string, RelayedLink>();
  readonly #asked = new Map<string, { readonly number: number; ticks: number }>();

  constructor(deps: RelayedLinksDependencies) {
    this.#deps = deps;
  }

  /** Returns undefined until the other end has agreed. */
  get(name: string): RelayedLink | undefined {
    const link = this.#links.get(name);
    return link?.isReady ? link : undefined;
  }

  /** Whether there is a link, or a request for one. */
  has(name: string): boolean {
    return this.#links.has(name) || this.#asked.has(name);
  }

  ask(name: string, carrier: PeerLink): void {
    const number = this.#deps.random.integer(1, 0xffff_ffff);
    this.#asked.set(name, { number, ticks: 0 });
    this.#sendStep(carrier, name, number, RelayStep.open, encodeIdentity(this.#deps.listener.identity()));
  }

  /** Called when there is a better link: cancels requests and links that are not complete yet. */
  forget(name: string): void {
    this.#asked.delete(name);
    if (this.#links.get(name)?.isReady === false) this.#links.delete(name);
  }

  tick(): void {
    for (const [name, asked] of this.#asked) if (++asked.ticks > ANSWER_TICKS_MAX) this.#asked.delete(name);
    for (const link of [...this.#links.values()]) link.tick();
  }

  /** Ends the links for which `holds` returns true. */
  endAll(holds: (link: RelayedLink) => boolean, reason: string): void {
    for (const link of [...this.#links.values()]) if (holds(link)) link.end(reason);
  }

  /** Takes a frame that a third node forwarded to this one, or that this one must forward. */
  received(carrier: PeerLink, lane: Lane, group: number, payload: Uint8Array): void {
    const reader = new ByteReader(payload);
    const head = readRelayHead(reader);
    if (head.to !== this.#deps.self) {
      this.#forwardFrame(carrier, lane, group, payload, head);
      return;
    }
    switch (head.step) {
      case RelayStep.open:
        this.#open(carrier, head, decodeIdentity(payload.subarray(reader.position)));
        return;
      case RelayStep.opened:
        this.#onOpened(carrier, head, decodeIdentity(payload.subarray(reader.position)));
        return;
      default:
        this.#onLink(carrier, lane, group, head, payload.subarray(reader.position));
    }
  }

  #forwardFrame(from: PeerLink, lane: Lane, group: number, payload: Uint8Array, head: RelayHead): void {
    if (head.from !== from.peer.nodeName) return;
    const to = this.#deps.direct(head.to);
    if (to !== undefined && to.queuedBytes(lane) < CARRIED_BYTES_MAX[lane]) {
      to.send(lane, FrameKind.relayed, group, payload);
      return;
    }
    reached('relay.not-carried');
    if (head.step === RelayStep.end) return;
    const end = encodeHead({ to: head.from, from: head.to, link: head.link, step: RelayStep.end });
    from.send('control', FrameKind.relayed, 0, end);
  }

  /** If both nodes request a link at the same time, the request of the node with the lower name counts. */
  #open(carrier: PeerLink, { from, link: number }: RelayHead, peer: NodeIdentity | undefined): void {
    const { self, listener, mayOpen } = this.#deps;
    if (this.#asked.has(from) && self < from) return;
    const { clusterId } = listener.identity();
    if (peer?.nodeName !== from || clusterId === undefined || peer.clusterId !== clusterId) return;
    if (!listener.decide(peer).accept || !mayOpen(from)) return;
    this.#asked.delete(from);
    this.#links.get(from)?.end('the other node made a new link');
    this.#add(carrier, number, peer);
    this.#sendStep(carrier, from, number, RelayStep.opened, encodeIdentity(listener.identity()));
  }

  #onOpened(carrier: PeerLink, { from, link: number }: RelayHead, peer: NodeIdentity | undefined): void {
    const { listener } = this.#deps;
    if (this.#asked.get(from)?.number !== number || peer?.nodeName !== from || !listener.decide(peer).accept) {
      this.#sendStep(carrier, from, number, RelayStep.end);
      return;
    }
    this.#asked.delete(from);
    const link = this.#add(carrier, number, peer);
    link.tell(RelayStep.ready);
    this.#ready(link);
  }

  #onLink(carrier: PeerLink, lane: Lane, group: number, head: RelayHead, frame: Uint8Array): void {
    const link = this.#links.get(head.from);
    if (link?.number !== head.link || link.carrier !== carrier) {
      if (head.step !== RelayStep.end) this.#sendStep(carrier, head.from, head.link, RelayStep.end);
      else if (this.#asked.get(head.from)?.number === head.link) this.#asked.delete(head.from);
      return;
    }
    if (head.step === RelayStep.end) {
      link.end('the other node ended it, or is not reached any more');
      return;
    }
    if (!link.isReady) this.#ready(link);
    if (head.step === RelayStep.taken) link.taken(head.kind, head.position);
    if (head.step !== RelayStep.frame) return;
    if (link.received(lane, head.position, frame.length)) {
      this.#deps.listener.received(link, lane, head.kind, group, frame);
    } else {
      reached('relay.gap');
      link.end('something was lost on the way');
    }
  }

  #add(carrier: PeerLink, number: number, peer: NodeIdentity): RelayedLink {
    const { self, ended } = this.#deps;
    const link = new RelayedLink({
      self,
      peer,
      number,
      carrier,
      ended: (over, reason) => {
        if (this.#links.get(peer.nodeName) === over) this.#links.delete(peer.nodeName);
        if (over.isReady) ended(over, reason);
      },
    });
    this.#links.set(peer.nodeName, link);
    return link;
  }

  #ready(link: RelayedLink): void {
    reached('relay.linked');
    link.isReady = true;
    this.#deps.listener.connected(link);
  }

  #sendStep(carrier: PeerLink, to: string, link: number, step: RelayStep, more: Uint8Array = new Uint8Array(0)): void {
    const head = encodeHead({ to, from: this.#deps.self, link, step });
    carrier.send('control', FrameKind.relayed, 0, head, [more]);
  }
}

function encodeHead(head: Omit<RelayHead, 'kind' | 'position'>): Uint8Array {
  const out = new ByteWriter(160);
  writeRelayHead(out, { ...head, kind: 0, position: 0 });
  return out.view();
}

/** The maximum number of bytes in transit; beyond it the link is closed, long before the link that forwards them. */
const IN_FLIGHT_BYTES_MAX: Readonly<Record<Lane, number>> = {
  control: 2 * 1024 * 1024,
  log: 64 * 1024 * 1024,
  clients: CLIENTS_BYTES_MAX,
};
/** The number of new bytes after which the other end is told what has arrived; each tick tells the rest. */
const REPORT_AFTER_BYTES = 256 * 1024;

interface RelayedLinkOptions {
  readonly self: string;
  readonly peer: NodeIdentity;
  readonly number: number;
  /** The link to the node that forwards all frames. */
  readonly carrier: PeerLink;
  readonly ended: (link: RelayedLink, reason: string) => void;
}

interface LaneState {
  sent: number;
  /** The bytes that have arrived according to the other end. */
  taken: number;
  received: number;
  told: number;
}

/** A link through a third node to a node that this one cannot reach directly. It has the same lanes as the links below it. */
class RelayedLink implements PeerLink {
  readonly peer: NodeIdentity;
  readonly over: string;
  readonly number: number;
  readonly carrier: PeerLink;
  readonly #options: RelayedLinkOptions;
  readonly #lanes: Readonly<Record<Lane, LaneState>>;
  readonly #head = new ByteWriter(160);
  /** Whether the other end has the link, too, so that frames may be sent. */
  isReady = false;
  #isOpen = true;
  #isOverfull = false;

  constructor(options: RelayedLinkOptions) {
    this.#options = options;
    this.peer = options.peer;
    this.number = options.number;
    this.carrier = options.carrier;
    this.over = options.carrier.peer.nodeName;
    const lane = (): LaneState => ({ sent: 0, taken: 0, received: 0, told: 0 });
    this.#lanes = { control: lane(), log: lane(), clients: lane() };
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  send(lane: Lane, kind: number, group: number, payload: Uint8Array, more: readonly Uint8Array[] = []): void {
    if (!this.#isOpen || this.#isOverfull) return;
    const state = this.#lanes[lane];
    const bytes = payload.length + more.reduce((sum, part) => sum + part.length, 0);
    if (this.queuedBytes(lane) + bytes > IN_FLIGHT_BYTES_MAX[lane]) {
      this.#isOverfull = true;
      return;
    }
    this.#write(lane, { step: RelayStep.frame, kind, position: state.sent }, group, [payload, ...more]);
    state.sent += bytes;
  }

  /** Includes bytes that wait at the third node, so that senders adapt to the slower part of the way. */
  queuedBytes(lane: Lane): number {
    const { sent, taken } = this.#lanes[lane];
    return sent - taken;
  }

  /** Returns false if a frame before this one is missing. */
  received(lane: Lane, position: number, bytes: number): boolean {
    const state = this.#lanes[lane];
    if (position !== state.received) return false;
    state.received += bytes;
    if (state.received - state.told >= REPORT_AFTER_BYTES) this.#acknowledge(lane);
    return true;
  }

  taken(lane: number, position: number): void {
    const state = this.#lanes[LANES[lane] ?? 'control'];
    if (position <= state.sent) state.taken = Math.max(state.taken, position);
  }

  tick(): void {
    if (this.#isOverfull) this.end('too many bytes are queued, because the other node does not read them');
    for (const lane of LANES) if (this.#lanes[lane].received > this.#lanes[lane].told) this.#acknowledge(lane);
  }

  /** Sends a step to the other end, on the control lane. */
  tell(step: RelayStep): void {
    this.#write('control', { step, kind: 0, position: 0 }, 0, []);
  }

  end(reason: string): void {
    if (!this.#isOpen) return;
    this.tell(RelayStep.end);
    this.#isOpen = false;
    this.#options.ended(this, reason);
  }

  #acknowledge(lane: Lane): void {
    const state = this.#lanes[lane];
    state.told = state.received;
    this.#write('control', { step: RelayStep.taken, kind: LANES.indexOf(lane), position: state.received }, 0, []);
  }

  #write(
    lane: Lane,
    head: Pick<RelayHead, 'step' | 'kind' | 'position'>,
    group: number,
    more: readonly Uint8Array[],
  ): void {
    if (!this.#isOpen) return;
    this.#head.reset();
    writeRelayHead(this.#head, { to: this.peer.nodeName, from: this.#options.self, link: this.number, ...head });
    this.carrier.send(lane, FrameKind.relayed, group, this.#head.view(), more);
  }
}
