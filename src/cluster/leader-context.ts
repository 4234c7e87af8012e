import type { DeadLetterRouter } from '../broker/service/dead-letter-publisher.ts';
import { isDelayOver, isDelayQueue } from '../broker/topology/delay-queues.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { logProblem } from './dead-letter-problem.ts';
import type { MetadataMachine } from './metadata/metadata-machine.ts';
import { settingsSource } from './metadata/settings-source.ts';
import type { ReplicatedShardDependencies } from './shard/replicated-shard.ts';
import type { ShardLeaderRoleDependencies } from './shard/shard-leader-role.ts';

/** The functions of the node that the leaders of shards and volatile queues use. */
export type LeaderContext = Pick<ShardLeaderRoleDependencies, 'fenced' | 'removeName' | 'deadLetters' | 'settings'> &
  Pick<ReplicatedShardDependencies, 'tellLimits'>;

export interface LeaderContextDependencies
  extends Pick<ShardLeaderRoleDependencies, 'removeName'>,
    Pick<ShardLeaderRoleDependencies['deadLetters'], 'heard'>,
    Pick<ReplicatedShardDependencies, 'tellLimits'> {
  readonly machine: () => MetadataMachine;
  readonly router: () => DeadLetterRouter | undefined;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
}

export function leaderContext(deps: LeaderContextDependencies): LeaderContext {
  const { machine, router, heard, removeName, tellLimits, clock, logger } = deps;
  return {
    fenced: () =>
      machine()
        .members.all()
        .map(({ id, standing }) => ({
          node: id,
          through: machine().fencedThrough(id),
          isRemoved: standing === 'removed',
        })),
    removeName,
    deadLetters: {
      router,
      monotonicMs: () => clock.monotonicMs(),
      onProblem: (box, problem) => logProblem(logger, box, problem),
      isOver: queue => {
        const { topology } = machine();
        return isDelayQueue(queue) ? isDelayOver(queue, topology) : topology.isRemoved(queue);
      },
      heard,
    },
    settings: settingsSource(machine),
    tellLimits,
  };
}
