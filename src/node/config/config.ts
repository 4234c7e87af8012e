import { GUEST } from '../../broker/access/initial-access.ts';
import type { ConfigurationProblem } from '../../broker/operators/node-facts.ts';
import { DEFAULT_QUEUE_TYPES, type DefaultQueueType } from '../../broker/policies/vhost-settings.ts';
import { DEFAULT_VHOST, NAME_BYTES_MAX } from '../../broker/port/names.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { splitNames } from '../../lib/typed-values.ts';
import type { ProxySettings } from '../../services/webhooks/webhook-proxy.ts';
import { addressList } from './address-list.ts';
import { AUDIT_OPTIONS, type AuditConfig, buildAudit } from './audit-options.ts';
import { ADDRESSES_OPTION, buildPorts, PORT_OPTIONS, type PortSettings, PROXIED_PORTS_OPTION } from './client-ports.ts';
import { type Environment, environmentName, isServiceLink, PREFIX, variableText } from './environment.ts';
import { givenKeys, isRecord, unknownKey } from './given-keys.ts';
import { givenValues } from './given-values.ts';
import type { LdapConfig } from './ldap-options.ts';
import { LIMITS } from './limits.ts';
import { type AuthSource, buildLogins, checkLogins, LOGIN_OPTIONS, type OAuthConfig } from './login-options.ts';
import {
  bytes,
  choice,
  flag,
  integer,
  milliseconds,
  names,
  type Option,
  type OptionValue,
  oddInteger,
  secret,
  text,
  texts,
} from './option-kinds.ts';
import { type PodFacts, podFacts } from './pod-variables.ts';
import { buildProtocols, PROTOCOL_OPTIONS, type ProtocolConfig } from './protocol-options.ts';
import { fileVariablesOf } from './secret-files.ts';
import { buildTls, checkTls, TLS_OPTIONS, type TlsConfig } from './tls-options.ts';
import { buildTracing, checkTracing, TRACING_OPTIONS, type TracingConfig } from './tracing-options.ts';
import { givenSettings, peersSetting, type UsedSetting } from './used-settings.ts';
import { proxyOf, WEBHOOK_OPTION, WEBHOOK_PROXY_OPTION } from './webhook-option.ts';
import { ZONE_OPTION } from './zone-option.ts';

export interface Peer {
  readonly name: string;
  /** `host:port` for connections from other nodes. */
  readonly address: string;
}

/** The configuration of one node, from its YAML file and the environment. Names end with their units. */
export interface Config extends ProtocolConfig {
  readonly nodeName: string;
  readonly clusterName: string;
  /** The data directory of this node. It is created if it is missing. */
  readonly dataDir: string;
  /** Where containers have their volume for RabbitMQ. Empty outside the image. */
  readonly rabbitmqVolume: string;
  /** Why the data is not in that volume. */
  readonly volumeProblem?: ConfigurationProblem;
  /** All members of a new cluster, including this node. Empty for a single node. */
  readonly peers: readonly Peer[];
  /** The secret that all nodes of a cluster share. A node without one is alone; see `hasSecret`. */
  readonly secret: string;
  /** A further secret that this node accepts while the secret changes. Empty for none. */
  readonly secondSecret: string;
  readonly pod: PodFacts;
  readonly listen: PortSettings & {
    readonly host: string;
    /** Addresses for AMQP clients. Empty for those of `host`. */
    readonly amqpHosts: readonly string[];
    /** The address for other nodes. Empty for `host`. */
    readonly clusterHost: string;
    readonly clusterPort: number;
    /** The address under which others reach a node that joins later. Empty if it is in their `peers`. */
    readonly clusterAddress: string;
    readonly proxies: readonly string[];
    /** The listeners to which `proxies` applies. */
    readonly proxiedPorts: readonly string[];
  };
  readonly tls: TlsConfig;
  readonly messageBytesMax: number;
  /** Whether `messageBytesMax` is set, so that it applies even if the node has little memory. */
  readonly isMessageBytesMaxGiven: boolean;
  readonly shardsPerNode: number;
  /** The number of replicas of each queue: 1, 3 or 5. A smaller cluster has fewer. */
  readonly replicasPerShard: number;
  readonly replaceAfterMs: number;
  /** The zone of this node. Empty for none. */
  readonly zone: string;
  /** A file with the zone, instead of `zone`. Empty for none. */
  readonly zoneFile: string;
  /** Whether the node joins a cluster as its standby in another site. */
  readonly standby: boolean;
  readonly standbyBehindMs: number;
  readonly connectionsMax: number;
  /** The maximum number of channels and the largest frame that AMQP clients are offered. */
  readonly channelMax: number;
  readonly frameBytesMax: number;
  /** The largest frame of an AMQP client that has not logged in. */
  readonly initialFrameBytesMax: number;
  /** The interval of heartbeats that AMQP clients are offered. 0 for none. */
  readonly heartbeatSeconds: number;
  /** The exchange in every vhost for MQTT. Its routing keys are the topics. */
  readonly mqttExchange: string;
  /** Whether each frame to STOMP clients is followed by a line feed, like `trailing_lf` of RabbitMQ's plugin. */
  readonly stompTrailingLineFeed: boolean;
  /** The first administrator of a new cluster. */
  readonly defaultUser: string;
  /** The password of `defaultUser`. Empty for that of guest, which is public. */
  readonly defaultPassword: string;
  /** A file with the password, instead of `defaultPassword`. Empty for none. */
  readonly defaultPasswordFile: string;
  /** The virtual host that a new cluster has. */
  readonly defaultVhost: string;
  /** The type of new queues in virtual hosts without a default type. */
  readonly defaultQueueType: DefaultQueueType;
  /** Sources of users, in the order in which they are asked. */
  readonly authOrder: readonly AuthSource[];
  readonly ldap: LdapConfig;
  /** The user of AMQP 1.0 clients that log in with ANONYMOUS. If empty, they are refused. */
  readonly anonymousUser: string;
  readonly oauth2: OAuthConfig;
  readonly audit: AuditConfig;
  /** A file with the first definitions of a new cluster. Empty for none. */
  readonly definitionsFile: string;
  /** Whether a node of an existing cluster imports the entries of that file that have changed since its last start. */
  readonly importChangedDefinitions: boolean;
  /** The names of the variables with the passwords of users in that file, by user. */
  readonly passwordVariables: Readonly<Record<string, string>>;
  /** Users that may only log in from the machine itself. */
  readonly loopbackUsers: readonly string[];
  /** A consumer that does not acknowledge a message within this time loses its channel. 0 for no limit. */
  readonly consumerTimeoutMs: number;
  /** Publishes stop if the file system of the data directory has less free space than this (R18). */
  readonly diskFreeBytesMin: number;
  /** The memory limit of this process. 0 stands for the memory of the machine or the cgroup. */
  readonly memoryBytesMax: number;
  /** Publishes stop if more than this share of `memoryBytesMax`, or of V8's heap, stays in use after garbage collections (R30). */
  readonly memoryHighWatermarkPercent: number;
  /** The hosts that shovels may call over HTTP. Empty for none. */
  readonly pushHosts: readonly string[];
  readonly pushProxy?: ProxySettings | undefined;
  readonly tracing: TracingConfig;
  /** The maximum time that a node takes to stop. */
  readonly stopTimeoutMs: number;
  /** The settings that this configuration results from, for operators. */
  readonly settings: readonly UsedSetting[];
  /** The keys of RabbitMQ's files that have no effect. */
  readonly ignoredKeys?: readonly string[];
  /** Why no new cluster may be formed with these files. Nodes of an existing cluster start, also with an empty data directory. */
  readonly foundingFault?: string | undefined;
  readonly log: { readonly level: LogLevel; readonly format: 'json' | 'text' | 'auto' };
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

const ADDRESS = /^[^\s:]+:\d{1,5}$|^\[[0-9a-fA-F:]+\]:\d{1,5}$/;
const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
const NAME_WANTED =
  'a name of at most 63 letters, digits, dots, dashes and underscores, beginning with a letter or digit';

/** The default name. Most clusters keep it, because the name only matters if nodes of several clusters can reach each other. */
export const CLUSTER_NAME_DEFAULT = 'warren';

/** The value of an option that names a user or a virtual host. */
const NAME_VALUE: Pick<Option, 'wanted' | 'parse'> = {
  wanted: `a name of at most ${NAME_BYTES_MAX} bytes`,
  parse: raw => (typeof raw === 'string' && raw !== '' && Buffer.byteLength(raw) <= NAME_BYTES_MAX ? raw : undefined),
};

/** Every option in the order of the documentation, except for `peers`, which is a list of names and addresses. */
export const OPTIONS: readonly Option[] = [
  text('nodeName', 'warren-0', 'name of this node, as in peers', NAME, NAME_WANTED),
  text(
    'clusterName',
    CLUSTER_NAME_DEFAULT,
    'name of the cluster; nodes refuse connections from other clusters',
    NAME,
    NAME_WANTED,
  ),
  text(
    'dataDir',
    './data',
    'directory for all data of this node',
    /^[^~]/,
    'a directory without ~, which only shells replace',
  ),
  {
    ...secret(
      'secret',
      'secret of at least 16 characters that all nodes and standbys share; without it, listen.clusterPort stays closed',
    ),
    isCompared: true,
  },
  { ...secret('secondSecret', 'further secret that this node accepts while you change the secret'), isCompared: true },
  text(
    'listen.host',
    '127.0.0.1',
    'address for all ports; a host name stands for all its addresses',
    /./,
    'an IP address or host name',
  ),
  names('listen.amqpHosts', '', 'addresses for AMQP clients, if other than listen.host'),
  ...PORT_OPTIONS,
  ADDRESSES_OPTION,
  names('listen.proxies', '', 'addresses or networks (10.0.0.0/8) of load balancers that send a PROXY header'),
  PROXIED_PORTS_OPTION,
  text('listen.clusterHost', '', 'address for other nodes, if other than listen.host'),
  integer('listen.clusterPort', 25_672, 0, 65_535, 'port for other nodes'),
  text(
    'listen.clusterAddress',
    '',
    'HOST:PORT at which other nodes reach this node; needed for a node that is not in peers and joins an existing cluster',
    /^$|^.+:\d{1,5}$/,
    'HOST:PORT',
  ),
  ...TLS_OPTIONS,
  bytes(
    'messageBytesMax',
    LIMITS.messageBytesCeiling,
    1024,
    LIMITS.messageBytesCeiling,
    'maximum size of a message body; larger messages are refused with 406. If it is not set, at most a sixteenth of the memory',
  ),
  integer(
    'shardsPerNode',
    2,
    1,
    16,
    'minimum number of shards for each node; missing ones are created, also when nodes join. Use the same value on all nodes',
  ),
  oddInteger(
    'replicasPerShard',
    3,
    5,
    'number of nodes that store each queue; 3 tolerate the loss of one node, 5 of two, 1 of none. Use the same value on all nodes; a running cluster adapts when all have it',
  ),
  milliseconds(
    'replaceAfterMs',
    10 * 60 * 1_000,
    10_000,
    2_147_483_647,
    'time after which the replicas of a node that is down are rebuilt on other nodes, if these have room',
  ),
  ZONE_OPTION,
  text('zoneFile', '', 'file with the zone of this node, read at each start; if the file is empty, zone applies'),
  flag(
    'standby',
    false,
    'whether this node joins the cluster as a standby in another site; has no effect on a node that has joined',
  ),
  milliseconds(
    'standbyBehindMs',
    0,
    0,
    7 * 24 * 3_600_000,
    'time by which a standby can return to an earlier state of the cluster',
  ),
  integer('connectionsMax', 10_000, 1, 1_000_000, 'maximum number of client connections'),
  integer('channelMax', 2_047, 1, 65_535, 'maximum number of channels of an AMQP connection'),
  bytes('frameBytesMax', 128 * 1024, 8 * 1024, 1024 * 1024, 'maximum size of an AMQP frame'),
  bytes(
    'initialFrameBytesMax',
    8 * 1024,
    8 * 1024,
    128 * 1024,
    'maximum size of an AMQP frame before the login; increase it for tokens with more than 8,000 characters',
  ),
  integer(
    'heartbeatSeconds',
    60,
    0,
    65_535,
    'heartbeat interval that AMQP clients are offered; a client that is silent for two intervals is disconnected. 0: none',
  ),
  text('mqttExchange', 'amq.topic', 'topic exchange for MQTT clients; their topics become routing keys', /./),
  flag('stompTrailingLineFeed', true, 'whether STOMP frames for clients end with a line feed after the NUL'),
  ...PROTOCOL_OPTIONS,
  {
    path: 'defaultUser',
    help: 'first administrator of a new cluster; has no effect on an existing one',
    fallback: GUEST,
    ...NAME_VALUE,
  },
  secret('defaultPassword', 'password of defaultUser; required unless that is guest'),
  text('defaultPasswordFile', '', 'file with the password of defaultUser'),
  {
    path: 'defaultVhost',
    help: 'first virtual host of a new cluster; has no effect on an existing one',
    fallback: DEFAULT_VHOST,
    ...NAME_VALUE,
  },
  choice(
    'defaultQueueType',
    'classic',
    DEFAULT_QUEUE_TYPES,
    'type of new queues in virtual hosts without a default type. Use the same value on all nodes',
  ),
  ...LOGIN_OPTIONS,
  ...AUDIT_OPTIONS,
  text(
    'definitionsFile',
    '',
    "definitions that a new cluster imports, in RabbitMQ's format, or a directory with several files. Use the same file on all nodes",
  ),
  flag(
    'importChangedDefinitions',
    false,
    'whether a node imports, at its start, the entries of definitionsFile that have changed; true if rabbitmq.conf names the file',
  ),
  texts(
    'passwordVariables',
    'environment variables with the passwords of users in definitionsFile, by user: shop: SHOP_PASSWORD',
  ),
  text(
    'rabbitmqDirectory',
    '',
    'directory whose rabbitmq.conf and conf.d/*.conf are read if they exist; /etc/rabbitmq in the image',
  ),
  text(
    'rabbitmqVolume',
    '',
    "if a volume is mounted at or below this path, a new node uses its folder warren instead of the image's dataDir; /var/lib/rabbitmq in the image",
  ),
  names('loopbackUsers', GUEST, "users that can log in only from the node's own machine"),
  milliseconds(
    'consumerTimeoutMs',
    0,
    0,
    315_360_000_000,
    'time after which the channel of a consumer is closed if it has not acknowledged a message; 0: never',
  ),
  bytes('diskFreeBytesMin', 256 * 1024 * 1024, 0, 2 ** 50, 'free space in dataDir below which publishers are blocked'),
  bytes(
    'memoryBytesMax',
    0,
    0,
    2 ** 50,
    "memory that this node can use; 0: that of the machine or of the process's cgroup",
  ),
  integer(
    'memoryHighWatermarkPercent',
    60,
    1,
    100,
    'memory use above which publishers are blocked, in percent of memoryBytesMax or of the heap limit of Node.js',
  ),
  WEBHOOK_OPTION,
  WEBHOOK_PROXY_OPTION,
  ...TRACING_OPTIONS,
  milliseconds(
    'stopTimeoutMs',
    8_000,
    500,
    3_600_000,
    'maximum time for a shutdown; the node waits for running jobs until six seconds before its end',
  ),
  choice('log.level', 'info', ['debug', 'info', 'warn', 'error'], 'lowest level of log messages'),
  choice('log.format', 'auto', ['json', 'text', 'auto'], 'auto: text on a terminal, JSON otherwise'),
];

export type ConfigResult = Result<Config, string>;

const PEERS_VARIABLE = environmentName('peers');
/** Environment variables for commands that connect to a running node. `warren server` ignores them. */
const CLIENT_VARIABLES: ReadonlySet<string> = new Set(
  ['ADDRESS', 'AUTHORITY', 'CERTIFICATE', 'KEY', 'SERVER_NAME', 'USER', 'PASSWORD'].map(name => `${PREFIX}${name}`),
);

/**
 * Merges a parsed YAML document with the environment, which has priority. For an unknown key or an invalid value, returns an error text
 * with the key and the correct form. With `only`, options with other paths have their defaults, and no relations are checked.
 */
export function parseConfig(document: unknown, environment: Environment, only?: readonly string[]): ConfigResult {
  const known = [...OPTIONS.map(option => option.path), 'peers'];
  const given = givenKeys(document, known);
  if (!given.ok) return given;
  const variables = [...known.map(environmentName), ...fileVariablesOf(OPTIONS)];
  for (const name of Object.keys(environment)) {
    if (!name.startsWith(PREFIX) || CLIENT_VARIABLES.has(name) || variables.includes(name)) continue;
    if (isServiceLink(name, environment[name]!)) continue;
    return failed(
      unknownKey(`environment variable ${name}`, variables, { name, ending: `_${name.slice(PREFIX.length)}` }),
    );
  }
  const wanted = OPTIONS.filter(({ path }) => only?.includes(path) ?? true);
  const found = givenValues(wanted, given.value, environment);
  if (!found.ok) return found;
  const values = new Map(
    OPTIONS.map(({ path, fallback }) => [path, found.value.get(path) ?? { value: fallback, origin: 'default' }]),
  );
  const variable = environment[PEERS_VARIABLE];
  const read = variable === undefined ? succeeded(given.value.get('peers')) : variableText(PEERS_VARIABLE, variable);
  if (!read.ok) return read;
  const peers = parsePeers(read.value);
  if (!peers.ok) return peers;
  const settings = [...givenSettings(OPTIONS, values), ...peersSetting(peers.value, variable && PEERS_VARIABLE)];
  const set = new Set(Array.from(values).flatMap(([path, { origin }]) => (origin === 'default' ? [] : path)));
  const built = build(new Map(Array.from(values, ([path, { value }]) => [path, value])), set, peers.value);
  const config = { ...built, pod: podFacts(environment) };
  if (only !== undefined) return succeeded({ ...config, settings });
  const pushProxy = proxyOf(values.get('push.proxy')!.value as string, environment);
  return pushProxy.ok ? checkRelations({ ...config, pushProxy: pushProxy.value, settings }) : pushProxy;
}

/** `given`: the paths that are not left to their defaults. */
function build(
  values: ReadonlyMap<string, OptionValue>,
  given: ReadonlySet<string>,
  peers: readonly Peer[],
): Omit<Config, 'settings' | 'pod'> {
  const string = (path: string): string => values.get(path) as string;
  const number = (path: string): number => values.get(path) as number;
  const list = (path: string): readonly string[] => splitNames(string(path));
  return {
    nodeName: string('nodeName'),
    clusterName: string('clusterName'),
    dataDir: string('dataDir'),
    rabbitmqVolume: string('rabbitmqVolume'),
    peers,
    secret: string('secret'),
    secondSecret: string('secondSecret'),
    listen: {
      host: string('listen.host'),
      amqpHosts: list('listen.amqpHosts'),
      clusterHost: string('listen.clusterHost'),
      ...buildPorts(values),
      proxies: list('listen.proxies'),
      proxiedPorts: [...list('listen.proxiedPorts'), ...(given.has('listen.proxiedPorts') ? [] : ['stream'])],
      clusterPort: number('listen.clusterPort'),
      clusterAddress: string('listen.clusterAddress'),
    },
    tls: buildTls(values),
    messageBytesMax: number('messageBytesMax'),
    isMessageBytesMaxGiven: given.has('messageBytesMax'),
    heartbeatSeconds: number('heartbeatSeconds'),
    shardsPerNode: number('shardsPerNode'),
    replicasPerShard: number('replicasPerShard'),
    replaceAfterMs: number('replaceAfterMs'),
    zone: string('zone'),
    zoneFile: string('zoneFile'),
    standby: values.get('standby') as boolean,
    standbyBehindMs: number('standbyBehindMs'),
    connectionsMax: number('connectionsMax'),
    channelMax: number('channelMax'),
    frameBytesMax: number('frameBytesMax'),
    initialFrameBytesMax: number('initialFrameBytesMax'),
    mqttExchange: string('mqttExchange'),
    stompTrailingLineFeed: values.get('stompTrailingLineFeed') as boolean,
    defaultUser: string('defaultUser'),
    defaultPassword: string('defaultPassword'),
    defaultPasswordFile: string('defaultPasswordFile'),
    defaultVhost: string('defaultVhost'),
    defaultQueueType: string('defaultQueueType') as DefaultQueueType,
    ...buildProtocols(values),
    ...buildLogins(values),
    audit: buildAudit(values, given.has('audit.keep')),
    definitionsFile: string('definitionsFile'),
    importChangedDefinitions: values.get('importChangedDefinitions') as boolean,
    passwordVariables: values.get('passwordVariables') as Readonly<Record<string, string>>,
    loopbackUsers: list('loopbackUsers'),
    consumerTimeoutMs: number('consumerTimeoutMs'),
    diskFreeBytesMin: number('diskFreeBytesMin'),
    memoryBytesMax: number('memoryBytesMax'),
    memoryHighWatermarkPercent: number('memoryHighWatermarkPercent'),
    pushHosts: list('push.hosts'),
    tracing: buildTracing(values),
    stopTimeoutMs: number('stopTimeoutMs'),
    log: { level: string('log.level') as LogLevel, format: string('log.format') as 'json' | 'text' | 'auto' },
  };
}

/** The minimum length of a secret that cannot be guessed. */
const SECRET_LENGTH_MIN = 16;

/** A shorter secret counts as none: it admits no node and no login, and no key is derived from it. */
export const hasSecret = ({ secret }: Pick<Config, 'secret'>): boolean => secret.length >= SECRET_LENGTH_MIN;

/** Checks relations between options. An error text says what to do. */
function checkRelations(config: Config): ConfigResult {
  const names = config.peers.map(peer => peer.name);
  if (new Set(names).size !== names.length) return failed('"peers" names a node twice; each name must be unique');
  if (names.length > 0 && !names.includes(config.nodeName) && config.listen.clusterAddress === '') {
    const error =
      `"peers" must list this node too: ${config.nodeName} is not among ${names.join(', ')}; ` +
      'a node that joins their cluster needs "listen.clusterAddress" instead';
    return failed(error);
  }
  if (!hasSecret(config) && (config.standby || names.some(name => name !== config.nodeName))) {
    return failed('"secret" must have at least 16 characters when there are peers; all nodes and standbys share it');
  }
  if (!hasSecret(config) && config.secondSecret !== '') {
    return failed('"secondSecret" needs a "secret" of at least 16 characters');
  }
  if (config.secondSecret !== '' && config.secondSecret.length < SECRET_LENGTH_MIN) {
    return failed('"secondSecret" must have at least 16 characters');
  }
  const { defaultUser, defaultPassword, defaultPasswordFile } = config;
  if (defaultPassword !== '' && defaultPasswordFile !== '') {
    return failed('"defaultPassword" and "defaultPasswordFile" exclude each other');
  }
  if (defaultUser !== GUEST && defaultPassword === '' && defaultPasswordFile === '') {
    return failed(`"defaultUser" is ${defaultUser}; set "defaultPassword" or "defaultPasswordFile", too`);
  }
  if (addressList(config.listen.proxies) === undefined) {
    return failed('"listen.proxies" must list IP addresses and networks such as 10.0.0.0/8');
  }
  if (config.audit.log && !['debug', 'info'].includes(config.log.level)) {
    return failed(`"audit.log" needs "log.level" info or debug; it is ${config.log.level}`);
  }
  const wrong = checkTls(config.tls) ?? checkLogins(config) ?? checkTracing(config.tracing);
  return wrong === undefined ? succeeded(config) : failed(wrong);
}

/** Parses a YAML list of {name, address}, or `name=host:port,...` from the environment. */
function parsePeers(raw: unknown): Result<readonly Peer[], string> {
  if (raw === undefined || raw === null || raw === '') return succeeded([]);
  const wanted = '"peers" must be a list of {name, address}, or in the environment name=host:port,name=host:port';
  const list: unknown[] =
    typeof raw === 'string'
      ? raw.split(',').map(item => {
          const [name, address] = item.trim().split('=');
          return { name, address };
        })
      : Array.isArray(raw)
        ? raw
        : [undefined];
  const peers: Peer[] = [];
  for (const item of list) {
    if (!isRecord(item)) return failed(wanted);
    const { name, address, ...rest } = item;
    if (typeof name !== 'string' || !NAME.test(name) || Object.keys(rest).length > 0) return failed(wanted);
    if (
      typeof address !== 'string' ||
      !ADDRESS.test(address) ||
      Number(address.slice(address.lastIndexOf(':') + 1)) > 65_535
    ) {
      return failed(`the address of peer ${name} is ${JSON.stringify(address)}; it must be host:port`);
    }
    peers.push({ name, address });
  }
  return succeeded(peers);
}
