import type { FoundProblem } from '../../broker/operators/problem.ts';
import type { ShovelRow } from '../../broker/operators/shovel-row.ts';

/** A shovel of release 1.1.0 that uses a temporary queue instead of this durable one. */
type ShovelWithoutQueue = Pick<ShovelRow, 'vhost' | 'name'> & { readonly queue: string };

export const shovelsWithoutQueue = (shovels: readonly ShovelRow[]): ShovelWithoutQueue[] =>
  shovels.flatMap(({ vhost, name, awaitedQueue: queue }) => (queue === undefined ? [] : [{ vhost, name, queue }]));

export const temporaryQueueProblem = ({ vhost, name, queue }: ShovelWithoutQueue): FoundProblem => ({
  level: 'warning',
  text: `shovel ${name} uses a temporary queue, and loses messages whenever it restarts or is paused`,
  next: `let the user in src-uri configure, write and read the queue ${queue}; once the upgrade is finished and no message is stuck, the shovel moves there by itself`,
  about: { kind: 'shovel', vhost, name },
});
