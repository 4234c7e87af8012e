import { randomUUID } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import { CLIENT_PORTS, isOffByDefault, PORT_NAMES, type PortName, portOption } from '../../node/config/client-ports.ts';
import { environmentName } from '../../node/config/environment.ts';
import { OFF } from '../../node/config/option-kinds.ts';
import { usableBytes } from '../../node/health/process-memory.ts';
import { CLOSING_MS } from '../../node/job-wait.ts';

/** The maximum number of nodes of `warren dev`. */
export const NODES_MAX = 3;
const LOOPBACK = '127.0.0.1';
/** No data depends on the secret, so each run of `warren dev` has a new one. */
const DEV_SECRET = randomUUID();
export const PORTS = {
  amqp: 5672,
  mqtt: 1883,
  stomp: 61_613,
  management: 15_672,
  grpc: 7672,
  cluster: 25_672,
} as const;
/** The distance between the other ports of two nodes. With a smaller one, they would collide with the ports above. */
const STEP = 100;
/** The highest offset with which all ports are below 65,536. */
export const OFFSET_MAX = 65_535 - PORTS.stomp - NODES_MAX;
export const TLS_OFFSET_MAX = OFFSET_MAX - (NODES_MAX + 1) * STEP;

export interface DevOptions {
  readonly nodes: number;
  /** The address that clients connect to. */
  readonly host: string;
  readonly offset: number;
  readonly dir: string;
  readonly isJson: boolean;
  /** Whether the log goes to standard error instead of files. */
  readonly showsLog: boolean;
  readonly hasTls: boolean;
  readonly restartAfterMs: number | undefined;
  /** Whether one node after another is killed. */
  readonly hasChaos: boolean;
}

export const nodeName = (i: number): string => `warren-${i}`;

/** A port that is off by default opens if the environment sets it. Each node has its own number, as for all ports. */
const isWanted = (name: PortName): boolean =>
  !isOffByDefault(name) || (process.env[environmentName(portOption(name))] ?? OFF) !== OFF;

/** The ports that every node of this cluster opens. */
const portNames = ({ hasTls }: DevOptions): typeof PORT_NAMES =>
  PORT_NAMES.filter(name => isWanted(name) && (hasTls || !name.endsWith('Tls')));

export function portOf(name: PortName, i: number, offset: number): number {
  const { port } = CLIENT_PORTS[name];
  if (name in PORTS) return port + offset + i;
  const isTaken = Object.values(PORTS).some(first => port >= first && port < first + NODES_MAX);
  return port + offset + (isTaken ? i + 1 : i) * STEP;
}

/** Returns all client ports of a node, by their names in `--json`. */
export function portsOf(i: number, options: DevOptions): Readonly<Record<string, number>> {
  const others = portNames(options).filter(name => !(name in PORTS));
  return {
    ...Object.fromEntries(Object.entries(PORTS).map(([name, port]) => [name, port + options.offset + i])),
    ...Object.fromEntries(others.map(name => [name, portOf(name, i, options.offset)])),
  };
}

/** Returns the settings of a node as environment variables. */
export function environmentOf(i: number, options: DevOptions): Record<string, string> {
  const { nodes, host, offset, dir } = options;
  const peers = Array.from({ length: nodes }, (_, n) => `${nodeName(n)}=${LOOPBACK}:${PORTS.cluster + offset + n}`);
  return {
    WARREN_NODE_NAME: nodeName(i),
    WARREN_DATA_DIR: `${dir}/${nodeName(i)}`,
    WARREN_PEERS: peers.join(','),
    // A lone node needs no port for other nodes. With a secret, it would listen for a former cluster before it serves.
    WARREN_SECRET: nodes === 1 ? '' : DEV_SECRET,
    WARREN_AUTH_ANONYMOUS_USER: 'guest',
    // This leaves no time to wait for running jobs.
    WARREN_STOP_TIMEOUT_MS: String(CLOSING_MS),
    WARREN_LISTEN_HOST: host,
    ...(host === LOOPBACK
      ? { WARREN_LISTEN_AMQP_HOSTS: hasLoopback6() ? `${host},::1` : host }
      : { WARREN_LOOPBACK_USERS: '' }),
    ...Object.fromEntries(
      portNames(options).map(name => [environmentName(portOption(name)), String(portOf(name, i, offset))]),
    ),
    WARREN_LISTEN_CLUSTER_HOST: LOOPBACK,
    WARREN_LISTEN_CLUSTER_PORT: String(PORTS.cluster + offset + i),
  };
}

/** Returns the memory limit of each node, because they share that of the machine. */
export const memoryShare = (nodes: number): string => String(Math.floor(usableBytes() / nodes));

/** Clients that look up `localhost` may get the IPv6 address first, or only that. */
const hasLoopback6 = (): boolean =>
  Object.values(networkInterfaces()).some(addresses => addresses?.some(({ address }) => address === '::1'));
