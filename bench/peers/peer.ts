import type { Target } from '../../src/cli/perf/target.ts';

/** The AMQP addresses of the nodes, and the node that leads a queue. */
export interface Leaders {
  readonly urls: readonly string[];
  /** Returns an index of `urls`. */
  leaderOf(queue: string): Promise<number>;
}

/** Three nodes of one broker, started for the comparison. */
export interface Peer {
  readonly name: string;
  /** The processes of the brokers, for their CPU time. */
  readonly pids: readonly number[];
  /** Connections for one run, over all nodes or the first ones. */
  target(nodes?: number): Target;
  /** A peer without it skips the cases that choose the clients' node. */
  readonly leaders?: Leaders;
  stop(): Promise<void> | void;
}
