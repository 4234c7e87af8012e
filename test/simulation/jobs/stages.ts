import type { ClusterGateway } from '../../../src/broker/gateway/gateway.ts';
import { SHARED_LIMIT, sharedLimitValue } from '../../../src/broker/policies/shared-limits.ts';
import type { BrokerService } from '../../../src/broker/service/broker-service.ts';
import { METADATA_GROUP } from '../../../src/lib/ids.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { ShardMachine } from '../../../src/queue/shard-machine.ts';
import { begin, clock, gateway, service } from '../../harness/broker/session-client.ts';
import { ShellCluster } from '../nodes/shell-cluster.ts';
import { PermitCarrier } from './permits.ts';
import { BANK, type Scenario } from './scenario.ts';

/** The broker on which an application runs. All clients use one node, which never fails. */
export interface Stage {
  readonly service: BrokerService;
  readonly gateway: ClusterGateway;
  /** The faults so far. */
  readonly faults: { readonly failovers: number; readonly moves: number };
  /** Whether the queues may be late in this second, because of a failover or a move. */
  readonly isDisturbed: boolean;
  wallMs(): number;
  machines(): ShardMachine[];
  answer<Value>(promise: Promise<Value>): Promise<Value>;
  /** Lets requests and deliveries arrive. */
  settle(): Promise<void>;
  beginSecond(): Promise<void>;
  /** Called when the clients have sent the requests of this second. `read` lets them take their deliveries. */
  serve(second: number, read: () => void): Promise<void>;
}

/** One shard in memory. */
export function memoryStage({ recipes, queues }: Scenario): Stage {
  begin();
  const permits = recipes.includes('calls-the-bank') ? new PermitCarrier(queues) : undefined;
  return {
    service,
    gateway,
    faults: { failovers: 0, moves: 0 },
    isDisturbed: false,
    wallMs: () => clock.wallMs(),
    machines: () => [gateway.machine('shard')],
    answer: promise => gateway.answer(promise),
    settle: () => gateway.settle(),
    async beginSecond() {
      for (const one of [clock, gateway.clock]) one.advance(1_000);
      await gateway.settle();
    },
    async serve(second, read) {
      gateway.reconcile();
      service.offerRefused();
      read();
      await permits?.give(second, read);
    },
  };
}

const CLIENTS_NODE = 'node-0';
const SETTLE_MS = 40;
/** Permits and deliveries arrive in this part of a second, in steps. The rest is left for dead letters. */
const SERVE_MS = 800;
const SERVE_STEP_MS = 200;
const RESTART_MS = 3_000;
/** Clients have found the next leader or shard within this time after it serves. */
const FOLLOW_MS = 2_000;
const FAULTS = 3;
const FAULTS_UNTIL = 100;

/** Three simulated nodes. The queues lose their leaders, and move to other shards. */
export class ClusterStage implements Stage {
  readonly faults = { failovers: 0, moves: 0 };
  readonly #shell: ShellCluster;
  readonly #queues: readonly string[];
  readonly #random: Random;
  readonly #failovers: readonly number[];
  readonly #moves: readonly number[];
  #secondMs: number | undefined;
  #calmMs = 0;
  #moving = 0;

  private constructor(shell: ShellCluster, { queues }: Scenario) {
    this.#shell = shell;
    this.#queues = queues;
    this.#random = shell.random.fork('faults');
    const seconds = () => Array.from({ length: FAULTS }, () => this.#random.integer(1, FAULTS_UNTIL));
    this.#failovers = seconds();
    this.#moves = seconds();
  }

  static async begin(scenario: Scenario, seed: number): Promise<ClusterStage> {
    const stage = new ClusterStage(await ShellCluster.formed({ seed }), scenario);
    const limit = { vhost: '/', component: SHARED_LIMIT, name: 'bank', value: JSON.stringify(sharedLimitValue(BANK)) };
    await stage.answer(stage.gateway.changeParameter({ kind: 'set-parameter', ...limit }));
    return stage;
  }

  get #node() {
    return this.#shell.node(CLIENTS_NODE);
  }
  get service(): BrokerService {
    return this.#node.broker.service!;
  }
  get gateway(): ClusterGateway {
    return this.#node.cluster!.nodeSession!;
  }
  get #groups() {
    return this.#node.cluster!.replicas.metadata.machine.shards.groups;
  }
  get isDisturbed(): boolean {
    return this.#shell.world.nowMs < this.#calmMs;
  }

  wallMs(): number {
    return Math.floor(this.#node.clock.wallMs());
  }

  machines(): ShardMachine[] {
    const nodes = this.#groups.map(group => [group, this.#shell.leaderOf(group) ?? this.#node] as const);
    return nodes.flatMap(([group, { cluster }]) => cluster!.replicas.shard(group)?.machine ?? []);
  }

  answer<Value>(promise: Promise<Value>): Promise<Value> {
    return this.#shell.world.answer('a request', promise);
  }

  settle(): Promise<void> {
    return this.#shell.world.run(SETTLE_MS);
  }

  async beginSecond(): Promise<void> {
    const { world } = this.#shell;
    this.#secondMs = (this.#secondMs ?? world.nowMs) + 1_000;
    await world.run(Math.max(0, this.#secondMs - world.nowMs));
  }

  async serve(second: number, read: () => void): Promise<void> {
    const queue = this.#queues[this.#random.integer(0, this.#queues.length - 1)]!;
    if (this.#moves.includes(second)) void this.#move(queue);
    read();
    // The fault meets the settlements and publishes of this second on their way.
    await this.#shell.world.run(this.#random.next() * 10);
    if (this.#failovers.includes(second)) this.#failOver(queue);
    while (this.#shell.world.nowMs + SERVE_STEP_MS / 2 < this.#secondMs! + SERVE_MS) {
      await this.#shell.world.run(SERVE_STEP_MS);
      read();
    }
    const hasLeaders = [METADATA_GROUP, ...this.#groups].every(group => this.#shell.leaderOf(group) !== undefined);
    if (!hasLeaders || this.#moving > 0) this.#disturb();
  }

  #disturb(): void {
    this.#calmMs = this.#shell.world.nowMs + FOLLOW_MS;
  }

  #failOver(queue: string): void {
    const shell = this.#shell;
    const name = shell.leaderOf(shell.homeOf(queue))?.name;
    const isWhole = shell.names.every(one => !shell.node(one).life.isOver && shell.node(one).isReady);
    if (name === undefined || name === CLIENTS_NODE || !isWhole) return;
    shell.kill(name);
    shell.world.schedule(RESTART_MS, () => shell.start(name));
    this.faults.failovers++;
    this.#disturb();
  }

  async #move(queue: string): Promise<void> {
    this.#moving++;
    const { id } = this.gateway.topology.queue('/', queue)!;
    if ((await this.#node.cluster!.members.queueMoves.relocate(id)) === undefined) this.faults.moves++;
    this.#moving--;
  }
}
