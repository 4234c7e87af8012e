import type { Management } from '../../admin/management.ts';
import type { DeadLetterCounts } from '../../broker/operators/dead-letter-counts.ts';
import type { LinkRow } from '../../broker/operators/link-row.ts';
import type { NodeFacts } from '../../broker/operators/node-facts.ts';
import type { ShovelRow } from '../../broker/operators/shovel-row.ts';
import type { ServerInfo } from '../../broker/port/broker.ts';
import type { StreamLag } from '../../broker/session/listing/stream-watch.ts';
import type { Traffic } from '../../broker/session/listing/traffic.ts';
import type { Histogram } from '../../lib/waits.ts';

/** One Raft group of this node. */
export interface GroupFacts {
  readonly group: number;
  readonly isLeader: boolean;
  readonly term: number;
  readonly commit: number;
  readonly applied: number;
  readonly durable: number;
  readonly base: number;
}

/** Another member of the cluster. */
export interface PeerFacts {
  /** The name that RabbitMQ's tools see. */
  readonly name: string;
  readonly isLinked: boolean;
  /** The round trips on the present link. */
  readonly roundTrips: Histogram | undefined;
}

/** Sources of metrics about this node; other nodes report their own. */
export interface MonitorSources {
  readonly serverInfo: ServerInfo;
  /** The reason for which the node does not serve clients; undefined if it does. */
  readonly unreadiness: () => string | undefined;
  /** Undefined until the node has joined the cluster. */
  readonly management: () => Management | undefined;
  /** Whether the node has joined the cluster as a standby. */
  readonly isStandby: () => boolean;
  /** Asks once for the turn to stop in `delayMs`, which one node has at a time. Resolves with the reason to wait, which may be that of `need`. */
  readonly askToStop: (delayMs: number, need: () => Promise<string | undefined>) => Promise<string | undefined>;
  readonly facts: () => NodeFacts;
  readonly alarms: () => { readonly disk: boolean; readonly memory: boolean };
  /** Counted messages by protocol. */
  readonly traffic: () => ReadonlyMap<string, Traffic>;
  /** The current clients by protocol. */
  readonly clients: () => ReadonlyMap<string, { readonly publishers: number; readonly consumers: number }>;
  /** The ready messages of the queues that this node leads, without streams. */
  readonly backlog: () => number;
  readonly streamLags: () => readonly StreamLag[];
  readonly deadLetters: () => Pick<DeadLetterCounts, 'of'>;
  readonly groups: () => readonly GroupFacts[];
  readonly peers: () => readonly PeerFacts[];
  /** Federation links that run on this node. */
  readonly links: () => readonly LinkRow[];
  /** Shovels that run on this node. */
  readonly shovels: () => readonly ShovelRow[];
  readonly syncs: Histogram;
  readonly journalBytes: () => number;
  /** The 99th percentile since the previous call, in seconds. */
  readonly loopDelay: () => number;
  /** The behaviour version of the cluster, as far as this node knows. 0 while it belongs to none. */
  readonly behaviourVersion: () => number;
  /** The checksum of the pod's template, if the Helm chart has started the node. */
  readonly podTemplate?: string | undefined;
}
