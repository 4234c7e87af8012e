const LEFT_BEHIND = 'consumers have not yet taken all messages that it has left in another shard';

/** Refusals that may not exist a moment later. */
export const BRIEF_REFUSALS = {
  publishes: 'a node has publishes to the queue in flight',
  ids: 'the queue compares ids with those of its messages, and is not empty',
  parts: LEFT_BEHIND,
  moved: LEFT_BEHIND,
  messages: 'it had messages all the time, ready, unacknowledged or waiting for a retry',
  surplus:
    'it had more messages than its consumers take in a second; with priorities, or with a length limit that drops messages, it can only move with fewer',
  taken: 'a bulk operation or an operator is moving single messages of the queue',
  ttl: 'it had messages all the time; a queue whose messages expire within 0.2 seconds can only move when it is empty',
  letters: 'dead letters of the queue are still on their way to their target',
  busy: 'other queues were being moved all the time',
} as const;

/** Why a queue has not moved (R33), or has not got its new number of partitions yet (R34), for operators. */
export const MOVE_REFUSALS = {
  ...BRIEF_REFUSALS,
  unreachable: 'a node, or the leader of one of its shards, does not answer',
  task: 'a bulk operation takes messages from the queue, or a replay copies some into it',
  gone: 'it was deleted',
  'in-order':
    'it had messages all the time, and new ones would have to wait until all of these are done; warren queues relocate moves it nevertheless',
  divided: 'it has several partitions; warren queues parts QUEUE 1 gives it one, which can move',
  history: 'a stream, or a queue with a history or x-track, stays in its shard',
  'auto-delete': 'a queue that is deleted with its last consumer stays in its shard',
  marks: 'its shard remembers too many publishers and dead letters, which the queue would have to take along',
  recovered: 'its shard was recovered, and has lost the record of an earlier move of the queue',
  alone: 'there is no other shard with a leader',
  exclusive: 'the queue has an exclusive consumer',
  rate: 'an operator has set its rate, which its partitions could not share; warren queues rate sets it to default',
  length: 'a partition has more messages than its new share of the length limit',
  pause: 'some partitions are paused and others are not',
  groups:
    'groups still have messages in their partitions from before the last change, or a partition that is removed has more than 5,000 groups',
  delayed:
    'more than 5,000 groups would leave delayed messages behind, and new messages of all groups would wait until these are due',
  deferred: 'it has groups and deferred messages, which would be delivered beside newer messages of their groups',
  known: 'a partition knows too many ids or publishers',
} as const;

export type MoveRefusal = keyof typeof MOVE_REFUSALS;
