import type { Finding, TopologyEdge, TopologyNode } from './topology.ts';

type Strings<Name extends string> = Readonly<Record<Name, string>>;

type Numbers<Name extends string> = Readonly<Record<Name, number>>;

type Flags<Name extends string> = Readonly<Record<Name, boolean>>;

/** One part of a list. `silentNodes` names the nodes that did not answer, whose rows are missing. */
export type ListPage<Row> = { readonly rows: readonly Row[]; readonly silentNodes: readonly string[] };

type ListedPolicy = Strings<'vhost' | 'name' | 'pattern' | 'applyTo' | 'definition'> &
  Numbers<'priority'> &
  Flags<'additive'>;

/** The row of each list. Arguments, definitions and values are strings with JSON, so that they keep their order and digits. */
export type ListedRows = {
  readonly vhosts: Strings<'name' | 'description'> &
    Partial<Numbers<'maxConnections' | 'maxQueues'>> & {
      readonly tags: readonly string[];
      readonly isLeaving: boolean;
    };
  readonly exchanges: Strings<'vhost' | 'name' | 'type' | 'arguments'> &
    Flags<'durable' | 'autoDelete' | 'internal'> & { readonly policy?: string };
  readonly bindings: Strings<'vhost' | 'source' | 'destination' | 'destinationType' | 'routingKey' | 'arguments'>;
  readonly connections: Strings<'id' | 'node' | 'user' | 'vhost' | 'peerAddress' | 'protocol' | 'state'> &
    Numbers<'channels' | 'connectedAtMs'> &
    Partial<Strings<'clientName' | 'product' | 'version' | 'platform'>> &
    Partial<Numbers<'heartbeatSeconds' | 'channelMax' | 'frameMax'>>;
  readonly channels: Strings<'connection' | 'node' | 'user' | 'vhost'> &
    Numbers<'number' | 'consumers' | 'unacked' | 'unconfirmed' | 'prefetch' | 'globalPrefetch'>;
  readonly consumers: Strings<'vhost' | 'queue' | 'tag' | 'connection' | 'arguments'> &
    Numbers<'channel' | 'unacked' | 'prefetch'> &
    Flags<'active' | 'ackRequired' | 'exclusive'> &
    Partial<Strings<'clientName'> & Numbers<'heldForMs' | 'succeeded' | 'failed'>>;
  readonly shovels: Strings<'vhost' | 'name' | 'state' | 'sourceUri' | 'destinationUri'> &
    Partial<Strings<'reason' | 'node'>> &
    Partial<Numbers<'forwarded' | 'dropped' | 'pending' | 'callsPerSecond' | 'endpointsResting'>>;
  readonly policies: ListedPolicy;
  readonly 'operator-policies': ListedPolicy;
};

export type ListedParameter = Strings<'component' | 'name' | 'value'> & { readonly vhost?: string };

export type ListedTopology = {
  readonly nodes: readonly (Omit<TopologyNode, 'vhost' | 'publish_rate' | 'deliver_rate'> &
    Partial<Numbers<'publishRate' | 'deliverRate'>>)[];
  readonly edges: readonly TopologyEdge[];
  readonly leftOut: number;
  readonly findings: readonly Finding[];
};

export type ExplainedToken = {
  /** Why a login with the token would be refused. Absent if the token is valid. */
  readonly fault?: string;
  readonly user: string;
  readonly tags: readonly string[];
  readonly unusedScopes: readonly string[];
  /** When the token expires, in milliseconds since 1970. Absent if it has no expiry time. */
  readonly endsAtMs?: number;
  readonly permissions: readonly (Strings<'operation' | 'vhost' | 'name'> & { readonly routingKey?: string })[];
};
