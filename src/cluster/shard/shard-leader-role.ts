import { ByteWriter } from '../../lib/bytes.ts';
import type { Clock } from '../../lib/clock.ts';
import {
  type ConsumerId,
  type Incarnation,
  incarnation,
  type LogIndex,
  type NodeId,
  type QueueId,
} from '../../lib/ids.ts';
import { reached } from '../../lib/reached.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { type CommandOf, writeCommand, writeContinue } from '../../queue/commands/command-table.ts';
import type { DeliveryList, ShardEffects } from '../../queue/commands/effects.ts';
import { writeLeaderBatch } from '../../queue/commands/entry-codec.ts';
import type { BundleSizes } from '../../queue/commands/limits.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import type { BodyReader } from './body-reader.ts';
import { Bundler, type BundlerDependencies } from './bundler.ts';
import { DeadLetterSender, type DeadLetterSenderDependencies } from './dead-letter-sender.ts';
import { DeadlineWatch } from './deadline-watch.ts';
import { DeliveryPipeline } from './delivery-pipeline.ts';
import { type LimitReport, LimitReporter } from './limit-reporter.ts';
import { QueueEnds, type QueueEndsDependencies } from './queue-ends.ts';
import { type SettingsSource, SettingsUpdates } from './settings-updates.ts';
import type { AttachRequest, FetchRequest, ShardLeaderPort, ShardLink } from './shard-link.ts';
import { StreamFetches } from './stream-fetches.ts';

/**
 * All replicas of a shard apply the same entries and compute the same effects, but only one may act on them. The leader
 * has three jobs:
 *
 * 1. `batch` takes the commands of attached nodes for the next entry. It answers nothing at this point.
 * 2. `perform` gets the effects of an entry that is committed and applied, and sends them to their nodes. This is where
 *    the answer to a publish leaves, so a confirm always follows the syncs of a majority.
 * 3. It proposes the commands that a pure machine cannot think of: fences, new versions and settings, the time when a
 *    deadline has come, and the next step of unfinished work.
 *
 * The role begins with `serve`, when the entries of all earlier leaders are applied, and ends with `stop`.
 *
 * This must hold: everything that the leader owes to a node follows from the replicated state (R25). Its own memory has
 * only the attached nodes and the attempts in progress. So `attach` can send a node the answers and deliveries that
 * were lost with the previous leader.
 */

export interface ShardLeaderRoleDependencies {
  readonly machine: ShardMachine;
  readonly bodies: BodyReader;
  /** Adds batches to the next entry; returns false if there is no room now. */
  readonly log: { propose(batch: Uint8Array): boolean };
  /** The epoch of this replica; without it, the shard is never recovered. */
  readonly epoch?: () => number;
  /** Whether the shard has applied no command since its recovery. */
  readonly isJustRecovered?: () => boolean;
  /** The cluster's version according to group 0. */
  readonly version: () => number;
  /** Nodes whose incarnations up to `through` are fenced (R24). `isRemoved`: the node has left the cluster, as all do in a failover. */
  readonly fenced: () => readonly { readonly node: NodeId; readonly through: number; readonly isRemoved?: boolean }[];
  /** Removes the name in group 0 (R3); resolves with the index of its log at which the name is gone. */
  readonly removeName: (queue: QueueId) => Promise<number>;
  /** The shard time that an entry would get now (R28). */
  readonly timeMs: () => number;
  /** Whether that time includes the time without a leader. Absent in the home of volatile queues, which has no leases. */
  readonly hasCaughtUp?: () => boolean;
  readonly after: Clock['after'];
  readonly settings: SettingsSource;
  /** Absent in the home of volatile queues, which has no streams. */
  readonly bundling?: { readonly sizes: BundleSizes } & Pick<BundlerDependencies, 'isDiskShort' | 'shouldWait'> &
    Partial<Pick<BundlerDependencies, 'bodies'>>;
  /** Tells the node that gives the permits for shared limits (R36). Returns false if the report must be sent again. */
  readonly tellLimits: (report: LimitReport) => Promise<boolean>;
  readonly deadLetters: Pick<DeadLetterSenderDependencies, 'router' | 'onProblem' | 'monotonicMs'> &
    Pick<QueueEndsDependencies, 'isOver'> & {
      /** Called when queues have given up messages, or dead letters are finished. */
      readonly heard: (effects: Pick<ShardEffects, 'givenUp' | 'deadLettersEnded'>) => void;
    };
}

/** The maximum number of names that group 0 is removing at the same time: thousands of queues may expire at once. */
const NAME_REMOVALS_MAX = 100;

interface AttachedNode {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  readonly link: ShardLink;
  readonly pipeline: DeliveryPipeline;
  readonly fetches: StreamFetches;
}

/** The role of a shard's leader, between the attached nodes and the machine. */
export class ShardLeaderRole implements ShardLeaderPort {
  readonly #deps: ShardLeaderRoleDependencies;
  readonly #attached = new Map<NodeId, AttachedNode>();
  /** Nodes that attached before this leader was ready to serve. */
  readonly #early = new Map<NodeId, { readonly request: AttachRequest; readonly link: ShardLink }>();
  #isServing = false;
  #lastSampleIndex = 0;
  /** Names that group 0 is removing, until the removal is applied here. */
  readonly #removals = new Set<QueueId>();
  /** The last version that was proposed in this term. */
  #raisedTo = 0;
  #hasRestartedLeases = false;
  /** Fences that were proposed in this term and are not applied yet. */
  readonly #fencing = new Map<NodeId, number>();
  readonly #deadlines: DeadlineWatch;
  readonly deadLetters: DeadLetterSender;
  readonly queueEnds: QueueEnds;
  readonly bundler: Bundler | undefined;
  readonly #settings: SettingsUpdates;
  readonly #limits: LimitReporter;

  constructor(deps: ShardLeaderRoleDependencies) {
    const { machine, timeMs, after } = deps;
    this.#deps = deps;
    this.#deadlines = new DeadlineWatch({
      deadlineMs: () => machine.nextDeadlineMs,
      timeMs,
      after,
      propose: () => this.#propose(writeContinue),
    });
    this.deadLetters = new DeadLetterSender({
      ...deps.deadLetters,
      machine,
      bodies: deps.bodies,
      report: (queue, how, numbers) =>
        this.#propose(out => writeCommand(out, { kind: 'letters-done', queue, how, numbers })),
      settings: deps.settings,
      setAside: (queue, cause, numbers) =>
        this.#propose(out => writeCommand(out, { kind: 'letters-aside', queue, cause, numbers })),
      after,
    });
    this.#settings = new SettingsUpdates({
      source: deps.settings,
      queues: () => machine.queueIds(),
      revisionOf: queue => machine.settingsRevision(queue),
      propose: updates =>
        this.#propose(out => {
          for (const [queue, config] of updates) writeCommand(out, { kind: 'ensure-queue', queue, config });
        }, updates.size),
      monotonicMs: deps.deadLetters.monotonicMs,
    });
    this.bundler =
      deps.bundling &&
      new Bundler(deps.bundling.sizes, {
        machine,
        bodies: deps.bodies,
        propose: command => this.#propose(out => writeCommand(out, command)),
        ...deps.bundling,
        monotonicMs: deps.deadLetters.monotonicMs,
      });
    this.#limits = new LimitReporter(machine, deps.tellLimits);
    this.queueEnds = new QueueEnds({
      queues: () => machine.queueIds(),
      has: queue => machine.queueCounts(queue) !== undefined,
      isOver: deps.deadLetters.isOver,
      remove: queue => {
        this.#propose(out => writeCommand(out, { kind: 'delete-queue', queue, ifUnused: false, ifEmpty: false }));
      },
    });
  }

  get machine(): ShardMachine {
    return this.#deps.machine;
  }

  get bodies(): BodyReader {
    return this.#deps.bodies;
  }

  /** The current shard time, if this node leads (R28). */
  get timeMs(): number {
    return this.#deps.timeMs();
  }

  get epoch(): number {
    return this.#deps.epoch?.() ?? 0;
  }

  get isServing(): boolean {
    return this.#isServing;
  }

  /** Called when this node leads and has applied the entries of earlier leaders. `restarted`: this node, if it is the only voter and has just started. */
  serve(restarted?: NodeId): void {
    this.#isServing = true;
    this.#raisedTo = 0;
    this.#hasRestartedLeases = false;
    this.#fencing.clear();
    // The first commands of an epoch: all client sessions are then fenced or restarted.
    if (this.#deps.isJustRecovered?.()) this.#keepQueuesOf(this.#deps.machine.sessionNodes());
    else if (restarted !== undefined && this.#deps.machine.version < VERSIONS.v76) this.#fenceWorkersOf(restarted);
    this.#proposePendingChanges();
    for (const { request, link } of this.#early.values()) this.attach(request, link);
    this.#early.clear();
    if (this.#deps.machine.continuationWanted) this.#propose(writeContinue);
    this.#deadlines.check();
    this.deadLetters.serve();
    this.#limits.tellAll();
    this.queueEnds.serve();
  }

  stop(): void {
    this.#isServing = false;
    this.#early.clear();
    for (const node of [...this.#attached.keys()]) this.detach(node);
    this.#removals.clear();
    this.#fencing.clear();
    this.#deadlines.stop();
    this.deadLetters.stop();
    this.queueEnds.stop();
    this.#settings.stop();
    this.#limits.stop();
    this.bundler?.stop();
  }

  /** Called regularly: sends what the network did not take before, and repeats failed attempts to fence nodes and remove names. */
  reconcile(): void {
    if (!this.#isServing) return;
    for (const { pipeline, fetches } of this.#attached.values()) {
      pipeline.reconcile();
      fetches.reconcile();
    }
    this.#proposePendingChanges();
    this.deadLetters.reconcile();
    this.#limits.reconcile();
    this.queueEnds.reconcile();
    this.bundler?.reconcile();
  }

  /** Removes messages from the histories that came with entry `through` or before, as many as one entry may remove. */
  cutHistories(through: LogIndex): void {
    if (this.#isServing) this.#propose(out => writeCommand(out, { kind: 'cut-histories', through }));
  }

  /** Called when the memory of a replica is full. */
  limitRecords(command: CommandOf<'drop-records' | 'refuse-ids'>): void {
    if (this.#isServing) this.#propose(out => writeCommand(out, command));
  }

  /** Called when policies have changed. */
  settingsChanged(): void {
    if (this.#isServing) this.#settings.step();
  }

  /** Called when the node's link broke; the node attaches again when it is back. */
  detach(node: NodeId): void {
    this.#early.delete(node);
    const attached = this.#attached.get(node);
    if (attached === undefined) return;
    this.#attached.delete(node);
    attached.pipeline.close();
    attached.fetches.close();
    attached.link.detached();
  }

  attach(request: AttachRequest, link: ShardLink): void {
    const { machine, bodies } = this.#deps;
    const { node } = request;
    if (!this.#isServing) {
      reached('leader.attached-too-early');
      this.#early.set(node, { request, link });
      return;
    }
    if (machine.isFenced(node, request.incarnation)) {
      link.refused({ reason: 'fenced', node, incarnation: request.incarnation });
      return;
    }
    this.detach(node);
    const lastSequence = machine.lastSequenceOf(node, request.incarnation) ?? 0;
    if (lastSequence < request.answeredThrough && this.epoch > 0) {
      // The node attaches again when it gets no answer.
      const restart = { node, incarnation: request.incarnation, through: request.answeredThrough };
      this.#propose(out => writeCommand(out, { kind: 'restart-session', ...restart }));
      return;
    }
    const pipeline = new DeliveryPipeline(
      link,
      bodies,
      (consumer, number) => {
        const held = machine.unsettledAfter(node, request.incarnation, consumer, number - 1);
        return held !== undefined && held.length > 0 && held.numbers[0] === number;
      },
      (consumer, number) => machine.notesOf(node, request.incarnation, consumer, number),
    );
    const viewOf = (consumer: ConsumerId) => machine.readerView(node, request.incarnation, consumer);
    const fetches = new StreamFetches({ link, bodies, viewOf, after: this.#deps.after });
    const attached: AttachedNode = { node, incarnation: request.incarnation, link, pipeline, fetches };
    this.#attached.set(node, attached);
    const { held, unknown } = this.#missed(request);
    link.attached(request.incarnation, request.attach, lastSequence, unknown);
    for (const list of held) for (let i = 0; i < list.length; i++) pipeline.deliver(list, i, true);
    // The node may have missed the notice that the queue was deleted, or that the history ended (R25).
    for (const consumer of machine.endedConsumersOf(node, request.incarnation)) {
      reached('leader.deletion-told-again');
      pipeline.consumerCancelled(consumer);
    }
    if (lastSequence <= request.answeredThrough) return;
    const outcomes = machine.outcomesAfter(node, request.incarnation, request.answeredThrough);
    pipeline.answer({ node, incarnation: request.incarnation, throughSequence: lastSequence, outcomes });
  }

  /** Takes a batch of an attached node. Returns false if that is impossible now. */
  batch(node: NodeId, bytes: Uint8Array): boolean {
    return this.#isServing && this.#attached.has(node) && this.#deps.log.propose(bytes);
  }

  fetch(node: NodeId, requests: readonly FetchRequest[]): boolean {
    const attached = this.#attached.get(node);
    attached?.fetches.requested(requests);
    return attached !== undefined;
  }

  /** Fences a node that sent an invalid batch: its incarnation must end, because it would repeat the batch forever. */
  expel(node: NodeId): void {
    const attached = this.#attached.get(node);
    if (attached === undefined) return;
    this.detach(node);
    attached.link.refused({ reason: 'fenced', node, incarnation: attached.incarnation });
  }

  /** The functions that are called after each applied entry. */
  readonly afterEntry = new Set<() => void>();

  /** Performs the effects of one applied entry. A delivery on this node can find its lease lost, which stops a volatile home at once. */
  perform(effects: ShardEffects): void {
    if (!this.#isServing) return;
    const { deliveries } = effects;
    for (let i = 0; i < deliveries.length; i++) {
      const address = deliveries.consumers[i]!;
      const attached = this.#attached.get(address.node);
      if (attached?.incarnation === address.incarnation) attached.pipeline.deliver(deliveries, i, false);
    }
    if (effects.streams !== undefined)
      for (const { fetches } of this.#attached.values()) fetches.applied(effects.streams);
    for (const answer of effects.answers) {
      const attached = this.#attached.get(answer.node);
      if (attached?.incarnation === answer.incarnation) attached.pipeline.answer(answer);
    }
    for (const refusal of effects.refusals) {
      const attached = this.#attached.get(refusal.node);
      if (attached?.incarnation === refusal.incarnation) attached.link.refused(refusal);
    }
    for (const { node, incarnation: started, consumer } of effects.consumersCancelled) {
      const attached = this.#attached.get(node);
      if (attached?.incarnation === started) attached.pipeline.consumerCancelled(consumer);
    }
    if (!this.#isServing) return;
    if (effects.queuesDeleted.length > 0) this.#removeNames();
    if (effects.deadLetters.length > 0) this.deadLetters.changed(effects.deadLetters);
    if (effects.givenUp.length + effects.deadLettersEnded.length > 0) this.#deps.deadLetters.heard(effects);
    if (effects.continuationWanted) this.#propose(writeContinue);
    this.#limits.applied(effects);
    this.bundler?.applied(effects);
    for (const wake of this.afterEntry) wake();
    this.#deadlines.check();
    this.queueEnds.check(effects.queuesCreated);
    this.#settings.check(effects.queuesCreated);
    this.#settings.step();
    this.#compareHashes();
  }

  /** Returns deliveries that the node has not received, and consumers that the shard does not have. */
  #missed({ node, incarnation: started, consumers }: AttachRequest): { held: DeliveryList[]; unknown: ConsumerId[] } {
    const held: DeliveryList[] = [];
    const unknown: ConsumerId[] = [];
    for (const { consumer, last } of consumers) {
      const list = this.#deps.machine.unsettledAfter(node, started, consumer, last);
      if (list === undefined) unknown.push(consumer);
      else if (list.length > 0) held.push(list);
    }
    return { held, unknown };
  }

  #proposePendingChanges(): void {
    const version = this.#deps.version();
    if (version > Math.max(this.#deps.machine.version, this.#raisedTo)) {
      if (this.#propose(out => writeCommand(out, { kind: 'set-version', version }))) this.#raisedTo = version;
    }
    for (const { node, through, isRemoved } of this.#deps.fenced()) {
      if (through === 0 || (this.#fencing.get(node) ?? 0) >= through) continue;
      if (this.#deps.machine.isFenced(node, incarnation(through))) continue;
      const fence = { kind: 'fence', node, incarnation: incarnation(through) } as const;
      const keeps = isRemoved === true && version >= VERSIONS.v72;
      const mayFence = !keeps || this.#keepQueuesOf([node]);
      if (mayFence && this.#propose(out => writeCommand(out, fence))) this.#fencing.set(node, through);
      this.#endAttachment(node, through);
    }
    this.#restartLeases();
    this.#removeNames();
    this.#settings.step();
  }

  /** Once in each term. It waits for the shard time, whose jump over an outage would end the leases at once. */
  #restartLeases(): void {
    const { machine, hasCaughtUp } = this.#deps;
    if (this.#hasRestartedLeases || machine.version < VERSIONS.v2_0_0 || !hasCaughtUp?.()) return;
    this.#hasRestartedLeases =
      !machine.hasLeases || this.#propose(out => writeCommand(out, { kind: 'restart-leases' }));
  }

  /**
   * Until an upgrade is finished, consumers with keys keep their credit in a new term (R41). A single node may have started from an older
   * disk, so its first command ends those of its earlier starts, before a message can get the receipt of a lost one.
   */
  #fenceWorkersOf(node: NodeId): void {
    for (const started of this.#deps.machine.incarnationsWithKeys(node))
      this.#propose(out => writeCommand(out, { kind: 'fence', node, incarnation: started }));
  }

  /** Keeps the auto-delete queues of the nodes' consumers: see `keepQueues`. Returns false if the log has no room now. */
  #keepQueuesOf(nodes: readonly NodeId[]): boolean {
    return nodes.every(node => this.#propose(out => writeCommand(out, { kind: 'keep-queues-of', node })));
  }

  /** Tells an attached incarnation that it was fenced: it may have no command to send that would be refused. */
  #endAttachment(node: NodeId, through: number): void {
    const attached = this.#attached.get(node);
    if (attached === undefined || attached.incarnation > through) return;
    reached('leader.fenced-node-told');
    this.expel(node);
  }

  /** The state remembers a name until group 0 has removed it, so the next leader continues if this one dies. */
  #removeNames(): void {
    const { machine } = this.#deps;
    for (const id of this.#removals) if (!machine.isNameRemovalPending(id)) this.#removals.delete(id);
    for (const { id } of machine.namesToRemove()) {
      if (this.#removals.size >= NAME_REMOVALS_MAX) return;
      if (this.#removals.has(id)) {
        reached('leader.name-removal-repeated');
        continue;
      }
      this.#removals.add(id);
      this.#deps.removeName(id).then(
        topologyIndex => {
          const isProposed =
            this.#isServing &&
            this.#propose(out => writeCommand(out, { kind: 'name-removed', queue: id, topologyIndex }));
          if (!isProposed) this.#removals.delete(id);
        },
        () => this.#removals.delete(id),
      );
    }
  }

  /** Makes the replicas compare their hashes (R22). */
  #compareHashes(): void {
    const sample = this.#deps.machine.latestHashSample;
    if (sample === undefined || sample.index <= this.#lastSampleIndex) return;
    if (this.#propose(out => writeCommand(out, { kind: 'check', index: sample.index, hash: sample.hash })))
      this.#lastSampleIndex = sample.index;
  }

  #propose(write: (out: ByteWriter) => void, commandCount = 1): boolean {
    const commands = new ByteWriter(32);
    write(commands);
    const batch = new ByteWriter(commands.length + 64);
    writeLeaderBatch(batch, commandCount, commands.view());
    return this.#deps.log.propose(batch.view());
  }
}
