import { SwitchoverCoordinator } from '../../../src/admin/collect/switchover.ts';
import type { SwitchoverRequest } from '../../../src/broker/operators/standby-row.ts';
import type { Result } from '../../../src/broker/port/broker.ts';
import { hasJobs } from '../../../src/broker/session/consuming/suspended-workers.ts';
import type { ShellCluster } from './shell-cluster.ts';
import type { ShellNode } from './shell-node.ts';

export const SITE = 'madrid';

/** Waits until the standby can take over at a moment after now. */
export async function untilFollowed(cluster: ShellCluster): Promise<void> {
  const nowMs = cluster.node(SITE).clock.wallMs();
  const state = () => cluster.node(SITE).cluster?.standbys.follower?.state();
  await cluster.world.until('the standby has everything until now', () => (state()?.upToMs ?? 0) > nowMs, 120_000);
}

/** Runs the commands of a switchover on simulated nodes. */
export class Operator {
  readonly #cluster: ShellCluster;
  readonly primary: readonly string[];
  #commands = 0;

  constructor(cluster: ShellCluster) {
    this.#cluster = cluster;
    this.primary = cluster.names;
  }

  /** `warren cluster take-over --planned`. Never resolves if the node ends meanwhile. */
  async planned(at: string, more: Partial<SwitchoverRequest> = {}): Promise<Result<unknown>> {
    const request = { name: SITE, waitMs: 60_000, isForced: false, hasGone: () => false, ...more };
    const command = this.#on(this.#cluster.node(at));
    const begun = await command.begin(request);
    return begun.ok ? command.finish(request.name) : begun;
  }

  /** `warren cluster take-over --cancel`. Never resolves if the node ends meanwhile. */
  cancel(at: string): ReturnType<SwitchoverCoordinator['cancel']> {
    return this.#on(this.#cluster.node(at)).cancel();
  }

  cutLine(noticedMs = 2_000): void {
    for (const name of this.primary) this.#cluster.network.cut(name, SITE, noticedMs);
  }

  healLine(): void {
    for (const name of this.primary) this.#cluster.network.heal(name, SITE);
  }

  #on({ cluster, clock }: ShellNode): SwitchoverCoordinator {
    const state = async () => {
      const counts = cluster!.replicas.metadata.machine.shards.groups.map(group =>
        this.#cluster
          .leaderOf(group)
          ?.cluster?.replicas.shard(group)
          ?.machine.unackedIn(hasJobs)
          .reduce((sum, { unacked }) => sum + unacked, 0),
      );
      const sum = counts.reduce<number>((before, count = Number.NaN) => before + count, 0);
      return { awaitedMessages: Number.isNaN(sum) ? undefined : sum };
    };
    return new SwitchoverCoordinator(cluster!, { state, clock, newClusterId: () => `planned-${this.#commands++}` });
  }
}
