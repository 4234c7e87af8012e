import type { GroupId, NodeId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Formation } from '../metadata/formation.ts';
import type { Replicas } from '../node-session/replicas.ts';
import type { Peers } from '../peers/peers.ts';
import { driversOf } from './outdated-replicas.ts';
import type { DiskState, Stamps } from './stamps.ts';

/** A state that older copies of disks have caused, and that only an operator can end. */
export interface DiskProblem {
  readonly text: string;
  readonly next: string;
  /** The node that the operator must work on. */
  readonly node: string;
}

export interface DiskProblemsDependencies {
  readonly self: NodeId;
  readonly formation: Formation;
  readonly stamps: Stamps;
  readonly peers: Peers;
  readonly replicas: Replicas;
  readonly logger: Logger;
}

const MANUAL = 'see "Older copies of a data directory" in docs/operate/recovery.md';

/** Finds such states for the log and for `warren status` (R38). */
export class DiskProblems {
  readonly #deps: DiskProblemsDependencies;
  readonly #name: string;
  #logged: readonly string[] = [];

  constructor(deps: DiskProblemsDependencies) {
    this.#deps = deps;
    this.#name = deps.formation.members.find(({ id }) => id === deps.self)!.name;
  }

  list(): DiskProblem[] {
    return [this.#outdatedMajority(), this.#contradiction()].filter(one => one !== undefined);
  }

  /** Called regularly: logs the problems that are new. */
  check(): void {
    const found = this.list();
    for (const { text, next } of found) if (!this.#logged.includes(text)) this.#deps.logger.error({ next }, text);
    this.#logged = found.map(({ text }) => text);
  }

  #outdatedMajority(): DiskProblem | undefined {
    const { self, stamps, peers, replicas } = this.#deps;
    const { raft } = replicas.metadata.driver;
    // A node that has not answered yet may have the newest disk.
    if (raft.leader !== undefined || stamps.isSilent) return undefined;
    const disks: (DiskState & { id: NodeId; name: string })[] = [{ id: self, name: this.#name, ...stamps.ownState() }];
    for (const id of peers.nodes()) {
      const state = stamps.stateOf(id);
      if (state !== undefined) disks.push({ id, name: peers.link(id)!.peer.nodeName, ...state });
    }
    disks.sort((a, b) => a.id - b.id);
    // A replica that was damaged at the start begins without its log.
    const { voters } = (raft.lastId.index === 0 && stamps.membership) || raft.membership;
    const outdated = disks.filter(({ id, isDamaged }) => isDamaged && voters.includes(id)).map(({ name }) => name);
    if (outdated.length === 0 || outdated.length * 2 < voters.length) return undefined;
    const { name } = disks.sort((a, b) => b.newestMs - a.newestMs || Number(a.isDamaged) - Number(b.isDamaged))[0]!;
    return {
      text: `the cluster cannot elect a leader, because the data of ${outdated.join(', ')} is outdated or damaged; of the nodes that answer, ${name} has the newest disk`,
      next: `nothing was deleted: put newer disks back, or stop all nodes and run 'warren cluster recover' on ${name}, which loses what only newer disks have; ${MANUAL}`,
      node: name,
    };
  }

  #contradiction(): DiskProblem | undefined {
    const groups: GroupId[] = driversOf(this.#deps.replicas)
      .filter(({ raft }) => raft.contradictedAt !== undefined)
      .map(({ group }) => group);
    if (groups.length === 0) return undefined;
    const which = groups.map(group => (group === 0 ? 'the state of the cluster' : `shard ${group}`)).join(', ');
    return {
      text: `node ${this.#name} has committed entries that the leader contradicts (${which}): other nodes have continued from older copies of their disks`,
      next: `these replicas keep their data, which may be the only copy of confirmed messages, and take no part until you replace it; ${MANUAL}`,
      node: this.#name,
    };
  }
}
