import type { LoginCounts } from '../service/login-attempts.ts';
import type { ClientCounts } from '../session/listing/client-listing.ts';
import type { NodeStop } from '../session/listing/node-stop.ts';
import type { NodeMemory } from './node-memory.ts';
import type { Numbers } from './samples.ts';
import { msUntilExhausted } from './trend.ts';

/** An address at which a node listens for clients or other nodes. */
export interface ListenerFacts {
  /** RabbitMQ's name of the protocol, such as `amqp` or `http`. */
  readonly protocol: string;
  readonly address: string;
  readonly port: number;
  readonly isTls: boolean;
  /** Whether its TLS needs no certificate. */
  readonly hasSharedKey?: boolean;
}

/** Totals and rates under the names of RabbitMQ's tools. Rates are per second. */
export interface NodeTotals {
  readonly numbers: Numbers;
  readonly rates: Numbers;
}

export interface SlowedLogin {
  readonly user: string;
  readonly address: string;
  /** The number of consecutive failed logins. */
  readonly count: number;
}

/** Failed logins since the node joined the cluster, and problems with the sources of users. */
export interface LoginFacts {
  readonly refused: number;
  /** The number of refusals that were delayed. */
  readonly delayed: number;
  /** Users with many failed logins. */
  readonly slowed: readonly SlowedLogin[];
  /** Why the last request to the issuer of tokens failed. */
  readonly issuerTrouble: string | undefined;
  /** Why the last request to the LDAP directory failed. */
  readonly directoryTrouble: string | undefined;
}

/** Reports of spans to a collector, since the start of the node. */
export interface TracingFacts {
  /** Host and port. */
  readonly collector: string;
  readonly perSecond: number;
  /** The number of spans that the collector has accepted. */
  readonly sent: number;
  readonly lost: number;
  /** Why the collector did not accept all spans of the last batch. */
  readonly trouble: string | undefined;
  /** The number of operations without a span because of a limit. */
  readonly omitted: number;
  /** Whether spans were omitted recently. */
  readonly isLimited: boolean;
}

/** Changes in bytes per hour. Undefined until they are known. */
export interface Trends {
  readonly diskFreePerHour: number | undefined;
  /** The change of heap and buffers. */
  readonly memoryPerHour: number | undefined;
  /** The change of heap and buffers without the records of jobs, which never block publishers. */
  readonly neededPerHour?: number | undefined;
}

/** A problem with the settings or files of a node. */
export interface ConfigurationProblem {
  /** Undefined for a warning. */
  readonly level?: 'error' | 'warning';
  /** Continues the name of the node. */
  readonly text: string;
  readonly next: string;
}

/** Information about one node: its version, its limits, and its use of the machine. */
export interface NodeFacts {
  readonly version: string;
  readonly runtime: string;
  readonly uptimeMs: number;
  readonly processors: number;
  /** The heap, and the buffers outside of it. */
  readonly heapBytes: number;
  readonly bufferBytes: number;
  /** The memory of the process. Undefined if it cannot be read. */
  readonly residentBytes: number | undefined;
  /** Publishes are held while heap and buffers are above this limit. */
  readonly memoryBytesMax: number;
  readonly memory: NodeMemory;
  readonly diskFreeBytes: number;
  /** Publishes are held while less is free. */
  readonly diskFreeBytesMin: number;
  /** Files and sockets together. */
  readonly filesOpen: number;
  readonly filesMax: number;
  readonly connectionsMax: number;
  /** The limit at which the node has refused clients within the last minute. */
  readonly reachedLimit?: string | undefined;
  readonly clients: ClientCounts;
  /** The name of the machine up to the first dot. */
  readonly hostName: string;
  /** The machine of a pod in Kubernetes, unless all pods may share one. */
  readonly machine?: string | undefined;
  /** Whether the node runs in Kubernetes. */
  readonly isPod: boolean;
  readonly dataDir: string;
  readonly listeners: readonly ListenerFacts[];
  /** The expiry of the certificate or of one of its issuers, in milliseconds since 1970. Missing without one. */
  readonly certificateEndMs?: number | undefined;
  readonly loginAttempts: LoginCounts;
  readonly totals: NodeTotals;
  readonly trends: Trends;
  readonly logins: LoginFacts;
  readonly configurationProblems: readonly ConfigurationProblem[];
  /** Absent unless the node is stopping. */
  readonly stop?: NodeStop | undefined;
  /** Absent if the node reports no spans. */
  readonly tracing?: TracingFacts | undefined;
}

/** Returns the time until the node stops publishers for a lack of disk space or memory. Undefined if nothing points to it. */
export function alarmsIn({
  diskFreeBytes,
  diskFreeBytesMin,
  heapBytes,
  bufferBytes,
  memoryBytesMax,
  memory,
  trends,
}: NodeFacts): { readonly disk: number | undefined; readonly memory: number | undefined } {
  const { diskFreePerHour, neededPerHour = 0 } = trends;
  const neededBytes = heapBytes + bufferBytes - memory.spareBytes;
  return {
    disk: msUntilExhausted(diskFreeBytes - diskFreeBytesMin, diskFreePerHour),
    memory: msUntilExhausted(memoryBytesMax - neededBytes, -neededPerHour),
  };
}
