import type { RemoteQueues } from '../../../src/service-definitions/shovel/own-queue.ts';

/** For nodes that reach no other broker. */
export const NO_REMOTE_QUEUES: RemoteQueues = {
  declare: async () => undefined,
  count: async () => 0,
  release: async () => {},
};
