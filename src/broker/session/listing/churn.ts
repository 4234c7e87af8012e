/** The number of opened and closed connections and channels of this node, and of declared and deleted queues. A mutable object. */
export class Churn {
  connectionsOpened = 0;
  connectionsClosed = 0;
  channelsOpened = 0;
  channelsClosed = 0;
  /** Includes declarations of existing queues. */
  queuesDeclared = 0;
  queuesCreated = 0;
  /** Only deletions by clients. */
  queuesDeleted = 0;
}
