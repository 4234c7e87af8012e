import { beforeEach } from 'vitest';
import { declared } from './clients/declared-partitions.ts';

declared.parts = 3;

const ORDER = 'only messages of one group keep their order';
const LENGTH = 'each part has an equal share of a length limit';

/** Tests of what differs in a queue with partitions (docs/use/queues.md#partitions). The project `shared-cluster` runs them. */
const DIFFERENT: ReadonlyMap<string, string> = new Map([
  ['have one message out each, whatever type their header has', ORDER],
  ['are listed with who holds them up, and for how long', ORDER],
  ['take turns with several messages out each, and are listed with how many that are', ORDER],
  ['has one job for the changes that come while a customer is worked on, also by a policy', ORDER],
  ['takes messages from the head to another queue, as they are and in their order', ORDER],
  ['is answered with accepted, released without a queue, and rejected by a full one', LENGTH],
  ['takes an id again when its message has expired, was dead-lettered, or was one too many', LENGTH],
  ['leaves what finds no room where it was', LENGTH],
  ['forgets the oldest id when there are too many, and the status says so', 'x-cache-size applies to each part'],
  ['prefers consumers with a higher priority as long as they have credit', 'priorities apply in each part'],
  ['are set by a policy while the queue lives, and taken off', 'a rate limit has no effect'],
]);

beforeEach(({ task, skip }) => {
  const reason = DIFFERENT.get(task.name);
  if (reason !== undefined) skip(reason);
});
