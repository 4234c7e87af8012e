import { readdirSync } from 'node:fs';
import { CONNECTIONS_MAX } from '../../protocols/http/http-server.ts';
import { MONITORS_MAX } from '../../protocols/monitor/monitor-server.ts';

/** Open files and sockets of a process, which the system counts together. */
export interface OpenFiles {
  /** The limit of `ulimit -n`. Node.js has raised it to the hard limit. */
  readonly max: number;
  /** The current number of open files. */
  readonly count: number;
}

/** The maximum number of files that a node opens after its start, without connections of clients and other nodes. */
const OWN_FILES = {
  /** Segments that the two threads of the journal keep open. */
  journal: 2 * 64,
  /** LevelDB maps its tables into memory, but the files that it is writing stay open. */
  store: 12,
  /** Bodies of volatile queues, and the reserve for a full disk. */
  spillAndReserve: 2,
  listeners: 8,
  /** Connections of tools and browsers to the HTTP API and the metrics. */
  http: CONNECTIONS_MAX + MONITORS_MAX,
  /** Clients of AMQP, MQTT and STOMP that are being refused, and operators beyond the limit. */
  turnedAway: 40,
  /** Connections to the port for other nodes that do not come from a node. */
  strangers: 16,
  /** The thread that monitors the end of the process. */
  watchdog: 6,
} as const;
/** Two connections to each peer, and attempts from both sides to replace them. */
const FILES_PER_PEER = 8;
/** The minimum share of all files for clients. With a small journal, the node needs fewer files than planned. */
const CLIENT_SHARE_MIN = 1 / 8;

/** With fewer files, Node.js cannot load the program, and reports missing modules. */
const FILES_MIN = 96;
/** The number of open files after the store was opened, for systems that do not report it. */
const COUNT_USUAL = 40;
const WHERE = 'systemd: LimitNOFILE, Docker: --ulimit nofile';

export interface ConnectionPlan {
  readonly connectionsMax: number;
  /** The reason for this maximum, and how to raise it. */
  readonly advice: string;
  /** Whether this is less than the configured number. */
  readonly isReduced: boolean;
}

/** Returns the number of client connections that the limit of open files allows. */
export function planConnections(wanted: number, peers: number, { max, count }: OpenFiles): ConnectionPlan {
  const own = Object.values(OWN_FILES).reduce((sum, files) => sum + files, count + peers * FILES_PER_PEER);
  if (own + wanted <= max) {
    return { connectionsMax: wanted, advice: `"connectionsMax" is ${wanted}`, isReduced: false };
  }
  const connectionsMax = Math.min(wanted, Math.max(max - own, Math.floor((max - count) * CLIENT_SHARE_MIN), 1));
  const advice =
    `this process may have ${max} files and sockets open, which leaves ${connectionsMax} for clients; set ulimit -n ` +
    `(${WHERE}) to ${own + wanted}, or "connectionsMax" to what is needed`;
  return { connectionsMax, advice, isReduced: true };
}

/** Returns an error text if the limit is too low for a node. */
export function tooFewFiles({ max }: OpenFiles): string | undefined {
  if (max >= FILES_MIN) return undefined;
  return `this process may have only ${max} files and sockets open; set ulimit -n (${WHERE}) to 1024 at least`;
}

let limit: number | undefined;

/** Returns the limit and the number of open files. */
export function openFiles(): OpenFiles {
  limit ??= readLimit();
  return { max: limit, count: countOpen() };
}

/** Creates a report of the whole process, which takes a while. */
function readLimit(): number {
  // Otherwise the report looks up the names of all peers.
  const report = process.report as typeof process.report & { excludeNetwork: boolean };
  report.excludeNetwork = true;
  const { userLimits } = report.getReport() as { userLimits?: { open_files?: { soft: number | 'unlimited' } } };
  const max = userLimits?.open_files?.soft;
  return typeof max === 'number' ? max : Number.POSITIVE_INFINITY;
}

/** Returns the number of open files and sockets. */
export function countOpen(): number {
  try {
    // Reading `/dev/fd` opens one more file.
    return readdirSync('/dev/fd').length - 1;
  } catch {
    // Some containers have no `/dev/fd`.
    return COUNT_USUAL;
  }
}
