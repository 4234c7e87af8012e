import type { GroupId, NodeId } from '../../lib/ids.ts';
import type { RaftMessage } from '../../raft/messages.ts';

/** A Raft group from the view of the host. */
export interface HostedGroup {
  readonly group: GroupId;
  step(message: RaftMessage): void;
  tick(): void;
  process(): void;
  peerGone(peer: NodeId): void;
  peerConnected(peer: NodeId): void;
}

/** A task that is called once in the next turn, before or after the groups. */
export interface TurnTask {
  process(): void;
}

export interface GroupHostDependencies {
  /** Runs the callback once, after the I/O events that are ready now. */
  readonly defer: (callback: () => void) => void;
  /** Writes everything that was appended in this turn with one write and one sync (R7). */
  readonly flushJournal: () => void;
}

/**
 * The groups of a node, and the turn of the event loop that they share: first the commands of clients, then each group with work, then the
 * collected output, and one sync for all of it (R6, R7).
 */
export class GroupHost {
  readonly #deps: GroupHostDependencies;
  readonly #groups = new Map<GroupId, HostedGroup>();
  #clients = new Set<TurnTask>();
  #dirty = new Set<HostedGroup>();
  #links = new Set<TurnTask>();
  #isDeferred = false;
  #isStopped = false;

  constructor(deps: GroupHostDependencies) {
    this.#deps = deps;
  }

  add(group: HostedGroup): void {
    this.#groups.set(group.group, group);
    this.wake(group.group);
  }

  remove(group: GroupId): void {
    const hosted = this.#groups.get(group);
    this.#groups.delete(group);
    if (hosted !== undefined) this.#dirty.delete(hosted);
  }

  groups(): IterableIterator<HostedGroup> {
    return this.#groups.values();
  }

  /** Makes the group part of the next turn. */
  wake(group: GroupId): void {
    const hosted = this.#groups.get(group);
    if (hosted === undefined) return;
    this.#dirty.add(hosted);
    this.#defer();
  }

  /** Called when a stream of commands has something to send. */
  wakeClient(client: TurnTask): void {
    this.#clients.add(client);
    this.#defer();
  }

  /** Called when collected output must be sent at the end of the turn. */
  wakeLink(link: TurnTask): void {
    this.#links.add(link);
    this.#defer();
  }

  step(group: GroupId, message: RaftMessage): void {
    this.#groups.get(group)?.step(message);
  }

  tick(ticks = 1): void {
    for (const group of this.#groups.values()) for (let i = 0; i < ticks; i++) group.tick();
  }

  stop(): void {
    this.#isStopped = true;
  }

  #defer(): void {
    if (this.#isDeferred || this.#isStopped) return;
    this.#isDeferred = true;
    this.#deps.defer(this.#turn);
  }

  /** Groups that are woken by clients at the beginning of a turn take part in the same turn. */
  readonly #turn = (): void => {
    if (this.#isStopped) return;
    const clients = this.#clients;
    this.#clients = new Set();
    for (const client of clients) client.process();
    const dirty = this.#dirty;
    this.#dirty = new Set();
    for (const group of dirty) group.process();
    const links = this.#links;
    this.#links = new Set();
    for (const link of links) link.process();
    this.#deps.flushJournal();
    this.#isDeferred = false;
    if (this.#clients.size > 0 || this.#dirty.size > 0 || this.#links.size > 0) this.#defer();
  };
}
