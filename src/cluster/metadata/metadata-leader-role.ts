import type { Incarnation, LogIndex, NodeId } from '../../lib/ids.ts';
import type { EntryId } from '../../raft/messages.ts';
import type { GroupDriver } from '../../replication/replica/group-driver.ts';
import { type LeaseOptions, LeaseTable } from './lease-table.ts';
import { encodeRequest } from './metadata-command-codec.ts';
import { expireIncarnation, type RequestId } from './metadata-commands.ts';
import type { MetadataMachine } from './metadata-machine.ts';
import type { MetadataEffects, MetadataReply } from './metadata-replies.ts';

export interface Renewal {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  /** The node's monotonic time when it sent the renewal; the grant repeats it. */
  readonly sentMs: number;
  readonly applied: LogIndex;
}

export type Grant = 'granted' | 'behind' | 'refused';

export interface MetadataLeaderRoleDependencies {
  readonly driver: Pick<GroupDriver<MetadataEffects>, 'readIndex'>;
  readonly machine: MetadataMachine;
  readonly propose: (batch: Uint8Array) => boolean;
  readonly reply: (to: NodeId, id: RequestId, reply: MetadataReply) => void;
  readonly grant: (renewal: Renewal, grant: Grant) => void;
  readonly monotonicMs: () => number;
}

/**
 * The role of group 0's leader: it grants leases, and answers a change when every node that may route has applied it (R2). All of this is
 * soft state. A new leader lacks it, and assumes a full lease for each process that has not ended.
 */
export class MetadataLeaderRole {
  readonly #deps: MetadataLeaderRoleDependencies;
  readonly #leases: LeaseTable;
  #isServing = false;
  /** Renewals that wait for a round which confirms the leadership. */
  #renewals: Renewal[] = [];
  #round: { readonly context: number; readonly startedMs: number; readonly renewals: readonly Renewal[] } | undefined;
  #lastContext = 0;
  #waiting: { readonly index: LogIndex; readonly id: RequestId; readonly reply: MetadataReply }[] = [];
  readonly #expiring = new Set<string>();

  constructor(options: LeaseOptions, deps: MetadataLeaderRoleDependencies) {
    this.#deps = deps;
    this.#leases = new LeaseTable(options);
  }

  serve(appliedIndex: LogIndex): void {
    this.#isServing = true;
    this.#expiring.clear();
    const running = this.#deps.machine.members.list().flatMap(member => {
      const incarnation = this.#deps.machine.members.currentIncarnation(member.id);
      return incarnation === undefined ? [] : [{ node: member.id, incarnation }];
    });
    this.#leases.reset(running, appliedIndex, this.#deps.monotonicMs());
    this.#endQueues();
  }

  stop(): void {
    this.#isServing = false;
    this.#renewals = [];
    this.#round = undefined;
    this.#waiting = [];
  }

  /** Takes an encoded request of a node. Returns false if that is impossible now; the node then repeats it. */
  request(batch: Uint8Array): boolean {
    return this.#isServing && this.#deps.propose(batch);
  }

  /** The next tick begins one round for all renewals that have arrived. */
  renew(renewal: Renewal): void {
    if (this.#isServing) this.#renewals.push(renewal);
  }

  /** Called when a quorum has confirmed that this node led when the round began. */
  roundConfirmed(context: number): void {
    const round = this.#round;
    if (round === undefined || round.context !== context) return;
    this.#round = undefined;
    for (const renewal of round.renewals) {
      const { node, incarnation, applied } = renewal;
      this.#deps.grant(renewal, this.#leases.renew(node, incarnation, applied, round.startedMs));
    }
    this.#answer();
  }

  topologyApplied(node: NodeId, incarnation: Incarnation, index: LogIndex): void {
    this.#leases.applied(node, incarnation, index);
    this.#answer();
  }

  /** Processes the effects of one applied entry. */
  perform(id: EntryId, effects: MetadataEffects): void {
    if (!this.#isServing) return;
    const nowMs = this.#deps.monotonicMs();
    if (effects.membersChanged) {
      for (const { node, through } of effects.fenced) this.#leases.remove(node, through);
      for (const { id: node } of this.#deps.machine.members.list()) {
        const incarnation = this.#deps.machine.members.currentIncarnation(node);
        if (incarnation !== undefined && !this.#leases.has(node, incarnation))
          this.#leases.admit(node, incarnation, nowMs);
      }
    }
    for (const { id: request, reply } of effects.answers) {
      if (request !== undefined) this.#waiting.push({ index: id.index, id: request, reply });
    }
    this.#endQueues();
    this.#answer();
  }

  /** Called on followers, too, so that a new leader knows it. */
  processGone(node: NodeId): void {
    const incarnation = this.#deps.machine.members.currentIncarnation(node);
    if (incarnation === undefined) return;
    this.#leases.processGone(node, incarnation, this.#deps.monotonicMs());
    if (this.#isServing) this.#answer();
  }

  processFound(node: NodeId): void {
    this.#leases.processFound(node);
  }

  /** Expires leases, and begins a round for renewals. */
  tick(): void {
    if (!this.#isServing) return;
    const nowMs = this.#deps.monotonicMs();
    for (const { node, incarnation } of this.#leases.expired(nowMs)) {
      const key = `${node}/${incarnation}`;
      if (this.#expiring.has(key)) continue;
      const command = expireIncarnation({ node, incarnation });
      if (this.#deps.propose(encodeRequest({ id: undefined, command }))) this.#expiring.add(key);
    }
    this.#answer();
    this.#beginRound();
  }

  /** Proposes to remove more queues of fenced incarnations. */
  #endQueues(): void {
    for (const start of this.#deps.machine.startsToEnd()) {
      this.#deps.propose(encodeRequest({ id: undefined, command: expireIncarnation(start) }));
    }
  }

  #beginRound(): void {
    if (this.#round !== undefined || this.#renewals.length === 0) return;
    const context = ++this.#lastContext;
    if (!this.#deps.driver.readIndex(context)) return;
    this.#round = { context, startedMs: this.#deps.monotonicMs(), renewals: this.#renewals };
    this.#renewals = [];
  }

  #answer(): void {
    if (this.#waiting.length === 0) return;
    const last = this.#waiting.at(-1)!.index;
    const through = this.#leases.answerableThrough(last, this.#deps.monotonicMs());
    let done = 0;
    while (done < this.#waiting.length && this.#waiting[done]!.index <= through) {
      const { id, reply } = this.#waiting[done++]!;
      this.#deps.reply(id.node, id, reply);
    }
    if (done === 0) return;
    this.#leases.answered(this.#waiting[done - 1]!.index);
    this.#waiting = this.#waiting.slice(done);
  }
}
