import { type GroupId, METADATA_GROUP, type NodeId } from '../../lib/ids.ts';
import { decoded, encoded, flag, number, optional, record, type ValueOf } from '../../lib/layout.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { membersOf } from '../../raft/membership.ts';
import type { Membership, RaftMessage } from '../../raft/messages.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import { FrameKind } from '../../replication/transport/frames.ts';
import type { PeerLink } from '../../replication/transport/transport.ts';
import type { Formation } from '../metadata/formation.ts';
import type { Replicas } from '../node-session/replicas.ts';
import type { Peers } from '../peers/peers.ts';
import { driversOf, hasRejoined, ledAlone, markOutdated, storedMembership } from './outdated-replicas.ts';
import { type Stamp, StampBook, stampLayout } from './stamp-book.ts';
import { StartSilence } from './start-silence.ts';
import { StoredHistories } from './stored-histories.ts';

/**
 * Nodes tell each other their stamps (`stamp-book.ts`), and at which stamp they have seen the other one last (R38). The
 * frame for that is the first one of a link, and is repeated with the gossip.
 *
 * 1. Silent: after a start, no Raft message leaves the node until all members have sent the frame, or five seconds
 *    have passed.
 * 2. A node that lacks a stamp at which it was seen is outdated, and marks its replicas as damaged.
 * 3. The node takes part, and sends its own stamp.
 *
 * A new stamp replaces the other node's evidence. So it is sent only after that evidence was checked, and not while the
 * node's replica of group 0 is damaged. While group 0 has no majority, nothing is confirmed, so a newer disk that an
 * operator puts back then still counts as whole. Standbys have no part in this, because they neither vote nor may stop
 * the cluster (R35).
 */

/** The longest time that a starting node waits for members that do not answer. */
export const SILENCE_MS_MAX = 5_000;
/** While this many writes of the book wait for the disk, further changes wait for the next gossip. */
const WRITES_MAX = 4;

const frameLayout = record({
  own: optional(stampLayout),
  seen: optional(stampLayout),
  /** Whether the sender's replica of group 0 is damaged. */
  isDamaged: flag,
  /** The number of voters in the sender's group 0. */
  voters: number('u8'),
  /** The shard time of the sender's newest entry. */
  newestMs: number('u48'),
});
export type DiskState = Pick<ValueOf<typeof frameLayout>, 'isDamaged' | 'newestMs'>;

export interface StampsOptions {
  readonly self: NodeId;
  readonly formation: Formation;
  readonly tickMs: number;
  readonly metadata: { readonly replicasPerShard: number };
}

export interface StampsDependencies {
  readonly store: NodeStore;
  /** The shard time of the newest entry on the disk at the start. */
  readonly newestEntryMs: number;
  readonly peers: Peers;
  readonly replicas: Replicas;
  readonly random: Random;
  readonly logger: Logger;
  /** Called when the data directory must not be used again: the node must remember that, and stop. */
  readonly superseded: (reason: string) => void;
}

/** This node's side of the exchange of stamps. */
export class Stamps {
  readonly #options: StampsOptions;
  readonly #deps: StampsDependencies;
  readonly histories: StoredHistories;
  #book!: StampBook;
  /** Whether an earlier start has stored stamps. A copy from before an upgrade has no other sign of the version while it is damaged. */
  #wereUsed = false;
  /** Undefined once the node takes part. */
  #silence: StartSilence | undefined;
  /** The members of the cluster according to the disk at the start; undefined on a new disk. */
  readonly membership: Membership | undefined;
  /** What the other nodes have said over their links. */
  readonly #told = new WeakMap<PeerLink, DiskState>();
  /** The last write of the book, and the number of unfinished ones. Each follows the one before. */
  #written: Promise<void> = Promise.resolve();
  #writes = 0;
  #isUnsynced = false;
  /** Whether the disk has this start. */
  #isStored = false;
  /** The number of calls of `markOutdated` that are not durable yet. */
  #pendingWrites = 0;

  constructor(options: StampsOptions, deps: StampsDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.histories = new StoredHistories(deps.store);
    const found = deps.store.recovered.get(METADATA_GROUP);
    const { isStandby, version } = options.formation;
    this.membership = found && storedMembership(found);
    if (found !== undefined && !isStandby && version >= VERSIONS.v72) this.#silence = new StartSilence();
  }

  async load(): Promise<void> {
    const { store, random } = this.#deps;
    const start = random.fork('start').integer(0, 2 ** 32 - 1);
    const [stored] = await Promise.all([store.stamps.load(), this.histories.load()]);
    this.#wereUsed = stored !== undefined;
    this.#book = new StampBook(stored, { start, batch: store.recoveredBatch });
  }

  /** Whether the node still waits for the answers of members. */
  get isSilent(): boolean {
    return this.#silence !== undefined;
  }

  /** All Raft messages of the node pass through here. */
  sendRaft(made: RaftMessage, group: GroupId): void {
    // An earlier release would drop an offer with a history.
    const isEarly = made.type === 'snapshot-offer' && !this.#areUsed;
    const message = isEarly ? { ...made, snapshot: { ...made.snapshot, history: [] } } : made;
    if (this.#silence === undefined) this.#deps.peers.sendRaft(message, group);
    else this.#silence.hold(message, group);
  }

  ownState(): DiskState {
    const { replicas, newestEntryMs } = this.#deps;
    const times = Array.from(replicas.shards(), ({ machine }) => machine.timeMs);
    const newestMs = Math.floor(Math.max(newestEntryMs, ...times));
    return { isDamaged: replicas.metadata.driver.raft.damaged, newestMs };
  }

  /** Returns undefined if the node is not linked, or has not sent its state. */
  stateOf(node: NodeId): DiskState | undefined {
    const link = this.#deps.peers.link(node);
    return link && this.#told.get(link);
  }

  tick(ticks: number): void {
    if (!this.#isStored && this.#writes === 0 && this.#areUsed) this.#save({ sync: true });
    if (this.#silence === undefined) return;
    this.#silence.waitedMs += ticks * this.#options.tickMs;
    this.#checkSilence();
  }

  /** Called with the regular gossip. Stamps of others are written at once, but synced only here, because syncs delay those of the journal. */
  renew(): void {
    this.#sendToAll();
    if (this.#areUsed) this.histories.save(this.#deps.replicas);
    if (this.#isUnsynced && this.#writes < WRITES_MAX) this.#save({ sync: true });
  }

  tell(node: NodeId): void {
    const { peers, store, replicas } = this.#deps;
    const link = peers.link(node);
    if (link === undefined || link.peer.isStandby || !this.#areUsed) return;
    const mayTell = this.#isStored && this.#pendingWrites === 0 && this.#silence === undefined && this.#told.has(link);
    const state = this.ownState();
    const own = mayTell && !state.isDamaged ? this.#book.own(store.syncedBatch) : undefined;
    const voters = replicas.metadata.driver.raft.membership.voters.length;
    const frame = { own, seen: this.#book.seenOf(link.peer.directoryId), voters, ...state };
    link.send('control', FrameKind.stamps, 0, encoded(frameLayout, frame));
  }

  received(node: NodeId, link: PeerLink, payload: Uint8Array): void {
    const { own, seen, voters, ...state } = decoded(frameLayout, payload);
    const isFirst = !this.#told.has(link);
    this.#told.set(link, state);
    if (seen !== undefined && this.#book.lacks(seen, this.#deps.store.syncedBatch))
      this.#onOutdatedDisk(node, link, seen, voters);
    if (own !== undefined && this.#areUsed && this.#book.see(link.peer.directoryId, own)) {
      this.#isUnsynced = true;
      if (this.#writes < WRITES_MAX) this.#save({ sync: false });
    }
    // A node that was still starting has dropped the first frame of the link.
    if (isFirst) this.tell(node);
    this.#checkSilence();
  }

  /** Until an upgrade is finished, nothing is stored or sent, because an earlier release would not keep the book up to date. */
  get #areUsed(): boolean {
    const { isStandby, version } = this.#options.formation;
    const known = Math.max(version, this.#deps.replicas.metadata.machine.version);
    return !isStandby && (this.#wereUsed || known >= VERSIONS.v72);
  }

  #sendToAll(): void {
    for (const node of this.#deps.peers.nodes()) this.tell(node);
  }

  #onOutdatedDisk(witness: NodeId, { peer }: PeerLink, seen: Stamp, voters: number): void {
    const { store, replicas, logger, superseded } = this.#deps;
    const { membership } = replicas.metadata.driver.raft;
    const hasGrown = voters > 1 || !membersOf(membership).includes(witness);
    const isReplicated = (group: GroupId): boolean =>
      group === METADATA_GROUP ? hasGrown : voters > 1 && this.#options.metadata.replicasPerShard > 1;
    // The only voter elects itself at once, perhaps in a term that has another leader. No replica could tell the two logs apart.
    const alone = ledAlone(this.#options.self, replicas, store).find(isReplicated);
    if (alone !== undefined) {
      const group = alone === METADATA_GROUP ? 'the cluster' : `shard ${alone}`;
      superseded(
        `it is an older copy, from a time when this node was the only voter of ${group}: keep it in another place, start this node with an empty data directory, and see "Older copies of a data directory" in docs/operate/recovery.md`,
      );
      return;
    }
    // Only a machine that was reverted with its memory lacks a stamp of its present start. What it knows of leaders is old, too.
    const isLate = this.#silence === undefined && seen.start !== this.#book.own(0).start;
    const spared = isLate ? driversOf(replicas).filter(driver => hasRejoined(driver, store)) : [];
    const effect =
      spared.length > 0
        ? 'this node has already continued with it, so confirmed messages may be lost'
        : 'its replicas do not vote until the other nodes have filled them again';
    logger.error(
      { peer: peer.nodeName, next: 'see "Older copies of a data directory" in docs/operate/recovery.md' },
      `the data directory is outdated, because node ${peer.nodeName} has seen a later state of it: ${effect}`,
    );
    this.#pendingWrites++;
    const marked = markOutdated(replicas, store, spared).then(() => {
      // Votes that waited for the disk are among the answers now.
      this.#silence?.discard();
      this.#pendingWrites--;
    });
    this.#book.setBack(seen);
    this.#save({ sync: true, after: marked });
  }

  #checkSilence(): void {
    const silence = this.#silence;
    if (silence === undefined || this.#pendingWrites > 0) return;
    const { peers, replicas, logger } = this.#deps;
    const { members } = replicas.metadata.machine;
    const missing = membersOf(this.membership!).filter(
      node => node !== this.#options.self && members.get(node)?.standing !== 'standby' && !this.stateOf(node),
    );
    const isUnchecked = missing.length > 0;
    if (isUnchecked && silence.waitedMs < SILENCE_MS_MAX) return;
    if (isUnchecked) {
      const nodes = missing.map(node => members.get(node)?.name ?? node);
      logger.info({ nodes }, 'not all members have answered since the start: this node votes without them');
    }
    this.#silence = undefined;
    this.#sendToAll();
    for (const answer of silence.answers()) peers.sendRaft(...answer);
    for (const { raft } of driversOf(replicas)) raft.silenceEnded({ isUnchecked });
  }

  /** Writes the book. It excuses the stamps that the disk lacks, so a write begins only when the marks are durable (`after`). */
  #save({ sync, after }: { readonly sync: boolean; readonly after?: Promise<void> }): void {
    this.#isUnsynced = !sync;
    const bytes = this.#book.encode();
    this.#writes++;
    this.#written = Promise.all([this.#written, after]).then(async () => {
      await this.#deps.store.stamps.save(bytes, { sync });
      this.#isStored ||= sync;
      this.#writes--;
    });
  }
}
