import type { ShardLeaderRoleDependencies } from '../../../src/cluster/shard/shard-leader-role.ts';

/** For shards whose queues have no dead letters. */
export const NO_DEAD_LETTERS: ShardLeaderRoleDependencies['deadLetters'] = {
  router: () => undefined,
  monotonicMs: () => 0,
  onProblem: () => {},
  isOver: () => false,
  heard: () => {},
};
