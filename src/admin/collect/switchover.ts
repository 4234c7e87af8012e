import { claimName, isClaim } from '../../broker/internal/claim-names.ts';
import type { ClusterState } from '../../broker/operators/cluster-state.ts';
import { durationText, messagesText } from '../../broker/operators/problem.ts';
import {
  type CancelledSwitchover,
  type DroppingQueue,
  type SwitchoverRequest,
  type SwitchoverResult,
  standbyAlarmText,
} from '../../broker/operators/standby-row.ts';
import type { Result } from '../../broker/port/broker.ts';
import { INTERRUPTED, NOT_SERVING } from '../../broker/port/broker-error.ts';
import { isReplicatedJobQueue } from '../../broker/session/consuming/suspended-workers.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { CommandOf } from '../../cluster/metadata/metadata-commands.ts';
import { type Switchover, switchoverText } from '../../cluster/metadata/switchovers.ts';
import type { PreparationStep } from '../../cluster/standby/handed-clients.ts';
import type { StandbyState } from '../../cluster/standby/recovery-point-maker.ts';
import type { Offer, OfferAnswer } from '../../cluster/standby/succession.ts';
import { type Clock, pause, until } from '../../lib/clock.ts';
import type { NodeId } from '../../lib/ids.ts';
import { failed, succeeded } from '../../lib/result.ts';

/** A switchover is refused if the clock of the standby is further ahead, because messages would expire early. */
const STANDBY_AHEAD_MS_MAX = 30_000;

const CHECK_MS = 250;
/** The time for each of: the end of a preparation, the disconnection of all clients, and the next recovery point on the standby. */
const STEP = { forMs: 15_000, everyMs: CHECK_MS };
/** The time for a response that needs no work. */
const RESPONSE_WAIT = { forMs: 3_000, everyMs: CHECK_MS };
/**
 * After a yes, the node that was asked answers the operator, and tells nodes that were unreachable. It ends when it hears from the new
 * primary, usually within a second, or after this time.
 */
const LAST_ANSWERS_MS = 10_000;

export interface SwitchoverDependencies {
  readonly state: () => Promise<Pick<ClusterState, 'awaitedMessages' | 'awaitedQueues'>>;
  readonly clock: Clock;
  /** Returns a random id for a cluster. */
  readonly newClusterId: () => string;
}

const DONE: Result<void> = { ok: true, value: undefined };
const refusal = (text: string) => failed({ code: 'unavailable', text } as const);

/**
 * A switchover, on the node of the primary that an operator has asked (R35). `begin` lets clients finish, and commits the switchover
 * in group 0. `finish` asks the standby. Any node can repeat both, because they keep no state of their own.
 */
export class SwitchoverCoordinator {
  readonly #node: ClusterNode;
  readonly #deps: SwitchoverDependencies;

  constructor(node: ClusterNode, deps: SwitchoverDependencies) {
    this.#node = node;
    this.#deps = deps;
  }

  /** If this fails before its commit, clients continue at once. */
  async begin(request: SwitchoverRequest): Promise<Result<SwitchoverResult>> {
    const { handedTo } = this.#node.standbys;
    if (handedTo === request.name) return { ok: true, value: { unacked: (await this.#unacked()) ?? 0 } };
    if (handedTo !== undefined) return refusal(`${switchoverText(handedTo)}: ${nextSteps(handedTo)}`);
    const { members } = this.#machine;
    const standby = members.named(request.name);
    if (standby?.standing !== 'standby') return refusal(`node ${request.name} is not a standby`);
    const clusterId = this.#deps.newClusterId();
    const prepared = await this.#prepare(standby.id, clusterId, request);
    const begun = prepared.ok ? await this.#commit('begin', { to: standby.id, clusterId }) : DONE;
    await this.#tellAll({ token: clusterId, step: 'end' });
    return begun.ok ? prepared : begun;
  }

  /** Only a no of the standby lets clients continue. */
  async finish(name: string): Promise<Result<void>> {
    const { clock } = this.#deps;
    const { standbys } = this.#node;
    const switchover = this.#machine.switchovers.current;
    if (switchover === undefined || standbys.handedTo !== name) return refusal('the switchover was cancelled');
    if (standbys.accepted !== undefined) return DONE;
    // The audit trail stores the command meanwhile, so that the standby gets the event.
    await pause(clock, CHECK_MS);
    const sealed = await until(clock, () => this.#seal(switchover), STEP);
    const offered = typeof sealed === 'object' ? await until(clock, () => this.#offer(sealed, false), STEP) : undefined;
    const response = offered ?? (await until(clock, () => this.#offer(switchover, true), RESPONSE_WAIT));
    if (response === 'yes') return this.#accepted(switchover);
    if (response === 'over') return refusal('the switchover was cancelled');
    if (response === undefined)
      return refusal(
        `standby ${name} has not answered, and may have been promoted, so the cluster serves no clients: ${nextSteps(name)}`,
      );
    const lifted = await this.#commit('decline', switchover);
    if (!lifted.ok) return lifted;
    const reason = sealed === undefined ? 'a node does not answer' : `standby ${name} does not follow`;
    return refusal(offered === 'no' ? 'the switchover was cancelled' : `${reason}; the cluster continues`);
  }

  /** Lets clients continue, unless the standby says that it has taken over. */
  async cancel(): Promise<Result<CancelledSwitchover>> {
    const { standbys, nodeSession } = this.#node;
    // A preparation ends after its commit, if that was in flight already.
    const [prepared] = await this.#cancelPreparations();
    if (prepared && !(await until(this.#deps.clock, async () => (await this.#cancelPreparations()).length === 0, STEP)))
      return refusal(`the switchover to ${prepared} is still in progress: interrupt its command with Ctrl+C`);
    // Without a lease, this node may not know of the switchover yet.
    if (standbys.accepted === undefined && nodeSession?.mayRoute() !== true) return failed(NOT_SERVING);
    const switchover = this.#machine.switchovers.current;
    const standby = standbys.handedTo ?? prepared;
    if (switchover === undefined) return { ok: true, value: { standby, isInDoubt: false } };
    const response = await until(this.#deps.clock, () => this.#offer(switchover, true), RESPONSE_WAIT);
    if (response === 'yes') {
      const accepted = await this.#accepted(switchover);
      return accepted.ok ? refusal(`standby ${standby} is the primary already: point the clients to it`) : accepted;
    }
    const lifted = await this.#commit(response === 'no' ? 'decline' : 'revoke', switchover);
    if (!lifted.ok) return lifted;
    return succeeded({ standby, isInDoubt: this.#machine.switchovers.revoked.includes(switchover.clusterId) });
  }

  /** Returns the queues whose settings drop or dead-letter messages while their deliveries are stopped. */
  droppingQueues(): DroppingQueue[] {
    const { topology, settings } = this.#machine;
    return topology.shownQueues().flatMap(queue => {
      const { messageTtlMs, length, stream } = settings.of(queue);
      const reasons = [
        ...(messageTtlMs === undefined ? [] : ['message-ttl']),
        ...(length?.overflow === 'drop-head' ? ['drop-head'] : []),
      ];
      const isStopped = isReplicatedJobQueue(queue) && stream === undefined;
      return isStopped && reasons.length > 0 ? [{ vhost: queue.vhost, name: queue.name, reasons }] : [];
    });
  }

  get #machine() {
    return this.#node.replicas.metadata.machine;
  }

  async #cancelPreparations(): Promise<readonly string[]> {
    const responses = await this.#node.calls.all<readonly string[]>('cancel-preparation', null);
    return responses.flatMap(({ response = [] }) => response);
  }

  /** Clients get no more messages, and finish those that they have. Then publishers are blocked. */
  async #prepare(standby: NodeId, token: string, request: SwitchoverRequest): Promise<Result<SwitchoverResult>> {
    const { name, waitMs, isForced } = request;
    const hasGone = (): boolean => request.hasGone() || this.#node.standbys.clients.isCancelled(token);
    const { clock } = this.#deps;
    const reason = await this.#refusal(standby, name);
    if (reason !== undefined) return refusal(reason);
    const tell = (step: PreparationStep['step']) => this.#tellAll({ token, step, standby: name });
    const isIdle = async (step: PreparationStep['step']): Promise<boolean> =>
      hasGone() || ((await tell(step)) && !this.#hasBulkOperation() && (await this.#unacked()) === 0);
    // Messages that nodes have fetched ahead of their clients need a moment to return.
    const wasIdle = await until(clock, () => isIdle('rest'), {
      forMs: Math.max(waitMs, 2 * CHECK_MS),
      everyMs: CHECK_MS,
    });
    if (wasIdle) await until(clock, () => isIdle('hold'), RESPONSE_WAIT);
    else if (isForced) {
      // A bulk operation that is cut off would repeat its messages in flight. It cannot finish them while publishers are blocked.
      await until(clock, async () => hasGone() || !(await tell('rest')) || !this.#hasBulkOperation(), STEP);
      await isIdle('hold');
    }
    const { awaitedMessages: unacked, awaitedQueues = [] } = await this.#deps.state();
    if (hasGone()) return refusal('the switchover was cancelled');
    if (unacked === undefined) return refusal('a shard has no leader; the cluster continues');
    if (!isForced && (unacked > 0 || !wasIdle)) {
      const left = unacked > 0 ? messagesText(unacked) : 'messages';
      const holder = this.#hasBulkOperation() ? 'a bulk operation or clients' : 'clients';
      const queues = awaitedQueues.length === 0 ? '' : ` of ${awaitedQueues.map(one => `queue ${one}`).join(', ')}`;
      return refusal(
        `${holder} still had ${left}${queues} when the wait was over, so nothing was switched: use a longer --wait, or add --force to have them delivered again`,
      );
    }
    const late = (await this.#refusal(standby, name)) ?? (hasGone() ? 'the switchover was cancelled' : undefined);
    return late === undefined ? { ok: true, value: { unacked } } : refusal(late);
  }

  async #refusal(standby: NodeId, name: string): Promise<string | undefined> {
    const { self, peers, calls, members } = this.#node;
    const findSilent = () => this.#running().find(id => id !== self && peers.link(id) === undefined);
    // A stopping node exits after its last job, for which a switchover waits, too. Group 0 ends its incarnation a moment later.
    if (findSilent() !== undefined) await until(this.#deps.clock, () => findSilent() === undefined, RESPONSE_WAIT);
    const silent = findSilent();
    if (silent !== undefined) return `node ${this.#machine.members.get(silent)!.name} does not answer`;
    const state = (await calls.call(standby, 'standby-state', null, RESPONSE_WAIT.forMs)) as StandbyState | undefined;
    if (state === undefined) return `standby ${name} does not answer`;
    if (state.alarm !== undefined) return `${standbyAlarmText(name, state.alarm)}, so it would block publishers`;
    // The promoted standby is the only voter, so the time of the shards jumps to its clock (R28).
    const { aheadMs = 0 } = members.clockOffsets().find(one => one.name === name) ?? {};
    if (aheadMs > STANDBY_AHEAD_MS_MAX)
      return `the clock of standby ${name} is ${durationText(Math.round(aheadMs / 1_000) * 1_000)} ahead, so messages would expire early: set the clocks of both sites by NTP`;
    return state.upToMs === undefined ? `standby ${name} is catching up` : undefined;
  }

  /** The nodes that may have clients. A node that starts later applies the switchover before it gets an incarnation. */
  #running(): NodeId[] {
    const { members } = this.#machine;
    return members.list().flatMap(({ id }) => (members.currentIncarnation(id) === undefined ? [] : [id]));
  }

  /** A node has the claim to a bulk operation until all of its messages in flight are settled. */
  #hasBulkOperation(): boolean {
    return this.#machine.topology.queues().some(queue => isClaim(queue) && queue.name.startsWith(claimName('job', '')));
  }

  async #unacked(): Promise<number | undefined> {
    return (await this.#deps.state()).awaitedMessages;
  }

  async #tellAll(preparing: PreparationStep): Promise<boolean> {
    return (await this.#node.calls.all('prepare-hand-over', preparing)).every(({ response }) => response === true);
  }

  /** Resolves when this node has applied the step. */
  async #commit(
    step: CommandOf<'hand-over'>['step'],
    { to, clusterId }: Pick<Switchover, 'to' | 'clusterId'>,
  ): Promise<Result<void>> {
    const { nodeSession } = this.#node;
    const done = (await nodeSession?.switchover({ step, node: to, clusterId })) ?? failed(NOT_SERVING);
    // A node with a lease has applied every answered change (R2).
    const isApplied = done.ok && (await until(this.#deps.clock, () => nodeSession?.mayRoute(), RESPONSE_WAIT));
    if (isApplied) return DONE;
    const { text } = done.ok || !('text' in done.error) ? INTERRUPTED : done.error;
    return refusal(`${text}; warren status shows whether the switchover has begun`);
  }

  /** Returns the switchover when an entry of group 0 follows the last answer to a client, and `over` if it has ended. */
  async #seal({ to, clusterId, number }: Switchover): Promise<Switchover | 'over' | undefined> {
    if (this.#machine.switchovers.current?.sealedAt === 0) {
      const drained = await this.#node.calls.all('is-drained', number, this.#running());
      if (drained.every(({ response }) => response === true)) await this.#commit('seal', { to, clusterId });
    }
    const { current } = this.#machine.switchovers;
    if (current?.number !== number) return 'over';
    return current.sealedAt > 0 ? current : undefined;
  }

  /** Returns the standby's final response, and `over` if the switchover has ended. */
  async #offer(switchover: Switchover, isWithdrawn: boolean): Promise<'yes' | 'no' | 'over' | undefined> {
    if (this.#node.standbys.accepted !== undefined) return 'yes';
    if (this.#machine.switchovers.current?.number !== switchover.number) return 'over';
    const offer: Offer = { ...switchover, isWithdrawn };
    const response = (await this.#node.calls.call(switchover.to, 'hand-over', offer, RESPONSE_WAIT.forMs)) as
      | OfferAnswer
      | undefined;
    return response === 'not-yet' ? undefined : response;
  }

  /** Ends all nodes of the primary. */
  async #accepted(switchover: Switchover): Promise<Result<void>> {
    const { standbys, calls, peers } = this.#node;
    if (!standbys.end(switchover, LAST_ANSWERS_MS))
      return refusal(
        'the standby was promoted after the switchover was cancelled: stop it, and empty its data directory',
      );
    const tell = (): void => void calls.all('accepted', switchover, peers.nodes());
    tell();
    this.#deps.clock.every(CHECK_MS, tell);
    return DONE;
  }
}

const nextSteps = (standby: string): string =>
  `repeat warren cluster switchover ${standby}; or, if the standby serves no clients, stop it and run warren cluster switchover --cancel`;
