import type { AccessCommand } from '../../../src/broker/access/access-commands.ts';
import { AccessControl } from '../../../src/broker/access/access-control.ts';
import { INITIAL_ACCESS } from '../../../src/broker/access/initial-access.ts';
import { NodeLoad } from '../../../src/broker/access/load.ts';
import { UnpermittedPublishers } from '../../../src/broker/access/unpermitted-publishers.ts';
import type { ClusterGateway, Home } from '../../../src/broker/gateway/gateway.ts';
import { QueueSettings } from '../../../src/broker/gateway/queue-settings.ts';
import { SeenBreaks } from '../../../src/broker/gateway/seen-breaks.ts';
import type { ParameterCommand } from '../../../src/broker/policies/parameter-commands.ts';
import { Parameters } from '../../../src/broker/policies/parameters.ts';
import type { Result } from '../../../src/broker/port/broker.ts';
import type {
  ConnectionOwner,
  NodeStart,
  QueueHome,
  QueueRecord,
} from '../../../src/broker/records/topology-records.ts';
import { Router } from '../../../src/broker/routing/router.ts';
import { type DeadLetterProblem, DeadLetterRouter } from '../../../src/broker/service/dead-letter-publisher.ts';
import type { Span } from '../../../src/broker/spans/span.ts';
import { Tracer } from '../../../src/broker/spans/tracer.ts';
import { isDelayOver, isDelayQueue } from '../../../src/broker/topology/delay-queues.ts';
import type {
  BindRequest,
  ExchangeDeclaration,
  QueueDeclaration,
  Topology,
} from '../../../src/broker/topology/topology.ts';
import { settingsSource } from '../../../src/cluster/metadata/settings-source.ts';
import { ShardClient } from '../../../src/cluster/shard/shard-client.ts';
import type { ShardLeaderPort } from '../../../src/cluster/shard/shard-link.ts';
import { VolatileShard } from '../../../src/cluster/shard/volatile-shard.ts';
import { assert } from '../../../src/lib/assert.ts';
import { type ConsumerId, consumerId, groupId, incarnation, nodeId, type QueueId } from '../../../src/lib/ids.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { NEWEST_VERSION } from '../../../src/lib/versions.ts';
import { checkBatch } from '../../../src/queue/commands/entry-codec.ts';
import { NO_LIMITS } from '../cluster/no-settings.ts';
import { ManualClock } from '../manual-clock.ts';
import { emptyTopology } from './metadata.ts';

interface LocalHome {
  readonly shard: VolatileShard;
  readonly client: ShardClient;
}

/** Takes from its own node what it would take from another one, and no more. */
const strict = (leader: ShardLeaderPort): ShardLeaderPort => ({
  epoch: 0,
  attach: (request, client) => leader.attach(request, client),
  fetch: (from, requests) => leader.fetch(from, requests),
  batch: (from, bytes) => {
    const check = checkBatch(bytes);
    assert(check.ok, () => `a batch is malformed: ${JSON.stringify(check)}`);
    return leader.batch(from, bytes);
  },
});

/** A cluster of one node without disk: durable queues live in one home, all others in a second one. */
export class LocalGateway implements ClusterGateway {
  version = NEWEST_VERSION;
  readonly self: NodeStart = { node: nodeId(1), incarnation: incarnation(1) };
  readonly parameters = new Parameters({
    beforeParameterChange: () => {},
    beforePolicyChange: vhost => this.topology.policiesChanged(vhost),
  });
  readonly settings: QueueSettings = new QueueSettings(this.parameters, undefined, () => this.topology);
  readonly topology: Topology = emptyTopology(this.settings.policies).topology;
  readonly router = new Router(this.topology, new SeededRandom(1));
  readonly access = new AccessControl({ beforeAccessChange: () => {} });
  readonly load = new NodeLoad(() => 0);
  readonly unpermittedPublishers = new UnpermittedPublishers();
  readonly seenBreaks = new SeenBreaks(() => this.version);
  readonly clock = new ManualClock();
  readonly #homes = new Map<QueueHome['kind'], LocalHome>();
  /** These kinds of home have no leader for now, so their queues get no answers. */
  readonly stalled = new Set<QueueHome['kind']>();
  readonly closedOwners: ConnectionOwner[] = [];
  readonly #router: DeadLetterRouter;
  /** Undefined unless the test wants to see spans. */
  readonly tracer: Tracer | undefined;
  /** The problems of dead letters. */
  readonly problems: (DeadLetterProblem | undefined)[] = [];
  /** The number of commands that a caller waits for. */
  wakes = 0;
  isRouting = true;
  readonly isEnded = false;
  isServing = true;
  #lastConsumer = 0;
  #lastConnection = 0;

  constructor(
    limits: { readonly bytesMax?: number; readonly commandsMax?: number; readonly ended?: (span: Span) => void } = {},
  ) {
    const { bytesMax = 1_000_000, commandsMax = 1_000, ended } = limits;
    let spans = 0;
    const newId = (): string => String(++spans).padStart(16, '0');
    this.tracer = ended && new Tracer({ perSecond: 1_000, openMax: 1_000 }, { clock: this.clock, newId, ended });
    this.#router = new DeadLetterRouter(this, this.tracer);
    for (const record of INITIAL_ACCESS) this.access.put(record);
    for (const kind of ['shard', 'volatile'] as const) {
      const shard = new VolatileShard(
        { entryBytesMax: 240 * 1024, waitingBytesMax: 1_000_000, memoryBytesMax: 10_000_000, sliceMs: 8 },
        {
          spill: { write: () => 0, read: () => new Uint8Array(0), reset: () => {}, close: () => {} },
          version: () => NEWEST_VERSION,
          fenced: () => [],
          // The node has applied index 1, so the tombstone stays while the topology has the queue.
          removeName: async queue => (this.topology.queueById(queue) === undefined ? 1 : 2),
          deadLetters: {
            router: () => this.#router,
            monotonicMs: () => this.clock.monotonicMs(),
            onProblem: (_, problem) => this.problems.push(problem),
            isOver: queue => isDelayQueue(queue) && isDelayOver(queue, this.topology),
            heard: () => {},
          },
          clock: this.clock,
          wake: () => {},
          settings: settingsSource(() => this),
          tellLimits: NO_LIMITS,
        },
      );
      const client: ShardClient = new ShardClient(
        { ...this.self, batchBytesMax: 100_000, bytesMax, commandsMax, attachTimeoutMs: 100, reportAfterMs: 5_000 },
        {
          topologyIndex: () => 1,
          leader: () => (this.stalled.has(kind) ? undefined : port),
          wake: () => void this.wakes++,
          monotonicMs: () => 0,
          isShortOfMemory: () => false,
          mayServe: () => this.isServing,
          fenced: () => {},
        },
      );
      client.requireVersion(NEWEST_VERSION);
      const port = strict(shard.leaderRole);
      this.#homes.set(kind, { shard, client });
    }
  }

  machine(kind: QueueHome['kind']) {
    return this.#homes.get(kind)!.shard.machine;
  }

  leader(kind: QueueHome['kind']) {
    return this.#homes.get(kind)!.shard.leaderRole;
  }

  /** Performs the regular work of leaders. */
  reconcile(): void {
    for (const { shard } of this.#homes.values()) shard.leaderRole.reconcile();
  }

  /** Another leader begins, who does not know which dead letters have arrived. */
  sendDeadLettersAgain(): void {
    for (const { shard } of this.#homes.values()) {
      shard.leaderRole.deadLetters.stop();
      shard.leaderRole.deadLetters.serve();
    }
  }

  /** Everything that can go on has gone on. */
  async settle(): Promise<void> {
    for (let i = 0; i < 6; i++) {
      for (const [kind, { shard, client }] of this.#homes) {
        if (this.stalled.has(kind)) continue;
        client.process();
        shard.process();
      }
      await new Promise<void>(resolve => setImmediate(resolve));
    }
  }

  /** Returns the promise's value after everything has been processed. */
  async answer<Value>(promise: Promise<Value>): Promise<Value> {
    let settled: { readonly value: Value } | undefined;
    void promise.then(value => {
      settled = { value };
    });
    await this.settle();
    if (settled === undefined) throw new Error('there was no answer');
    return settled.value;
  }

  /** The node has lost its place. */
  end(): void {
    for (const { client } of this.#homes.values()) client.abandon('abandoned');
  }

  /** The node that hosts the volatile queues is dead. */
  loseVolatileHome(): void {
    this.#homes.get('volatile')!.client.abandon('home-gone');
  }

  backlogBytes(): number {
    return 0;
  }

  mayRoute(): boolean {
    return this.isRouting;
  }

  async whenRouting<Value>(work: () => Promise<Value>): Promise<Value> {
    while (!this.isRouting) await this.changed();
    return work();
  }

  replicaCount(): number {
    return 1;
  }

  aheadMs(): number {
    return 0;
  }

  home(home: QueueHome): Home | undefined {
    return this.#homes.get(home.kind)!.client;
  }

  changed(): Promise<void> {
    return new Promise(resolve => setImmediate(resolve));
  }

  nextConsumerId(): ConsumerId {
    return consumerId(++this.#lastConsumer);
  }

  nextConnectionNumber(): number {
    return ++this.#lastConnection;
  }

  async declareExchange(request: ExchangeDeclaration): Promise<Result<void>> {
    return nothing(this.topology.declareExchange(request));
  }

  async deleteExchange(request: { vhost: string; name: string; ifUnused: boolean }): Promise<Result<void>> {
    const result = nothing(this.topology.deleteExchange(request));
    this.#homes.get('shard')!.shard.leaderRole.queueEnds.serve();
    return result;
  }

  async declareQueue(request: QueueDeclaration): Promise<Result<{ queue: QueueRecord; created: boolean }>> {
    await new Promise<void>(resolve => setImmediate(resolve));
    const home = { kind: 'shard', group: groupId(1) } as const;
    // The further partitions of a queue with `x-parts` are in the same home.
    return this.topology.declareQueue(request, () => ({ ok: true, value: home }), this.version, [1, 2, 3].map(groupId));
  }

  async bind(request: BindRequest): Promise<Result<void>> {
    return nothing(this.topology.bind(request));
  }

  async unbind(request: BindRequest): Promise<Result<void>> {
    return nothing(this.topology.unbind(request));
  }

  async removeQueue(queue: QueueId): Promise<Result<void>> {
    this.topology.removeQueue(queue);
    return { ok: true, value: undefined };
  }

  async changeAccess(command: AccessCommand): Promise<Result<void>> {
    if (command.kind === 'continue-vhost-removal') return { ok: true, value: undefined };
    const result = this.access.apply(command);
    if (result.ok && command.kind === 'put-vhost') this.topology.declareVhost(command.vhost);
    return result;
  }

  async changeParameter(command: ParameterCommand): Promise<Result<void>> {
    return this.parameters.apply(command);
  }

  deleteVhost(vhost: string): Promise<Result<void>> {
    return this.changeAccess({ kind: 'delete-vhost', vhost });
  }

  async connectionClosed(owner: ConnectionOwner): Promise<Result<void>> {
    this.closedOwners.push(owner);
    for (const queue of this.topology.queuesOf(owner, owner.connection)) this.topology.removeQueue(queue.id);
    return { ok: true, value: undefined };
  }
}

const nothing = (result: Result<unknown>): Result<void> => (result.ok ? { ok: true, value: undefined } : result);
