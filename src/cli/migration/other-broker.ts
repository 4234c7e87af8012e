import { CLUSTER_ID } from '../../broker/policies/cluster-name.ts';
import { at } from '../../http-api/paths.ts';
import { assert } from '../../lib/assert.ts';
import { parseLongJson } from '../../lib/exact-json.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { parseAmqpAddress, type RemoteAddress } from '../../service-definitions/shovel/amqp-address.ts';
import { BRIDGE_CONSUMER, BRIDGE_EXCHANGE, isBridgeConnection } from '../../service-definitions/shovel/bridge-names.ts';
import type { ClusterIdentity } from '../../service-definitions/shovel/cluster-identity.ts';
import { HttpApi } from './http-api.ts';
import { endOf, type LinkSource, linkOf, linksIn } from './links.ts';
import { clientText, DELAYING } from './own-side.ts';
import { expirySettings, queueLimit } from './queue-settings.ts';
import { isMeant, keyOf, type Side, type SideClient, type SideQueue } from './side.ts';

// Rows in RabbitMQ's HTTP API. A queue whose node is down has no counts.

interface QueueRow {
  readonly vhost: string;
  readonly name: string;
  readonly type?: string;
  readonly auto_delete?: boolean;
  readonly exclusive?: boolean;
  readonly arguments?: Readonly<Record<string, unknown>>;
  readonly effective_policy_definition?: Readonly<Record<string, unknown>>;
  readonly messages?: number;
  readonly messages_dlx?: number;
  /** Only Warren has these two. */
  readonly messages_resting?: number;
  readonly resting_until?: string;
  readonly message_bytes?: number;
  readonly message_stats?: { readonly publish_details?: { readonly rate?: number } };
}

interface ConsumerRow {
  readonly consumer_tag: string;
  readonly queue: { readonly vhost: string; readonly name: string };
}

interface ConnectionRow {
  readonly name?: string;
  readonly vhost?: string;
  readonly user?: string;
  readonly peer_host?: string;
  readonly peer_port?: number;
  readonly client_properties?: { readonly connection_name?: unknown };
}

interface ExchangeRow {
  readonly vhost: string;
  readonly name: string;
  readonly type?: string;
  /** Only RabbitMQ has it. */
  readonly messages_delayed?: number;
}

export interface Overview {
  readonly rabbitmq_version?: string;
  readonly product_name?: string;
  readonly product_version?: string;
  readonly exchange_types?: readonly { readonly name: string }[];
  readonly disable_stats?: boolean;
}

export type Definitions = Readonly<Record<string, unknown>>;

/** The query for the lengths of queues on a broker without statistics. */
const TOTALS_ALONE = '?disable_stats=true&enable_queue_totals=true';
/** The user of RabbitMQ's own shovels and federation links. */
const LINK_USER = 'none';
const PORTS = { http: 15_672, https: 15_671 };
const WRONG_URI = 'the other broker is named as amqp://USER@HOST, and %40 stands for an @ in a name or password';

/** The other broker of a move, with its address for clients and its HTTP API. */
export class OtherBroker implements Side {
  readonly uri: string;
  readonly address: RemoteAddress;
  readonly api: HttpApi;

  private constructor(uri: string, address: RemoteAddress, api: HttpApi) {
    this.uri = uri;
    this.address = address;
    this.api = api;
  }

  /** If `management` is missing, it is derived from the URI. Returns an error text, which never contains a password. */
  static at(uri: string, management: string | undefined): Result<OtherBroker, string> {
    const address = parseAmqpAddress(uri);
    if (!address.ok || address.value.kind !== 'remote') return failed(WRONG_URI);
    const scheme = address.value.tls === undefined ? 'http' : 'https';
    const url = management ?? `${scheme}://${hostText(address.value)}:${PORTS[scheme]}`;
    // The URI may name an authority for the HTTP API, even if clients use no TLS.
    const secured = parseAmqpAddress(uri.replace(/^amqps?:/i, 'amqps:'));
    if (!secured.ok || secured.value.kind !== 'remote') return failed(WRONG_URI);
    const api = HttpApi.at(url, secured.value);
    return api.ok ? succeeded(new OtherBroker(uri, address.value, api.value)) : api;
  }

  /** Adds the identity of the cluster to the URI, so that bridges refuse any other cluster at this address. */
  of({ id, name }: ClusterIdentity): OtherBroker {
    const [, base = '', query = ''] = /^([^?]*)\??(.*)$/s.exec(this.uri) ?? [];
    const kept = query.split('&').filter(parameter => !/^(cluster_(id|name)=|$)/.test(parameter));
    const told = Object.entries({ cluster_id: id, cluster_name: name }).flatMap(([parameter, value]) =>
      value === undefined ? [] : [`${parameter}=${encodeURIComponent(value)}`],
    );
    const uri = `${base}?${[...kept, ...told].join('&')}`;
    const address = parseAmqpAddress(uri);
    assert(address.ok && address.value.kind === 'remote', 'a URI stays valid with these parameters');
    return new OtherBroker(uri, address.value, this.api);
  }

  /** Returns the identity of the cluster that the HTTP API currently belongs to. */
  async identity(): Promise<ClusterIdentity> {
    const parameters =
      await this.api.get<readonly { readonly name: string; readonly value: unknown }[]>('/global-parameters');
    const id = parameters.find(({ name }) => name === CLUSTER_ID)?.value;
    const { name } = await this.api.get<{ readonly name?: string }>('/cluster-name');
    return { id: typeof id === 'string' ? id : undefined, name };
  }

  get name(): string {
    return `${hostText(this.address)}:${this.address.port}`;
  }

  /** The virtual host in the URI. Undefined if it names none. */
  get vhost(): string | undefined {
    return /^[^?]*\/\/[^/?]*\/[^?]+/.test(this.uri) ? this.address.vhost : undefined;
  }

  /** Returns the URI of one virtual host, for a shovel. */
  uriOf(vhost: string): string {
    const [, base = '', query = ''] = /^([^?/]*\/\/[^/?]*)[^?]*(\?.*)?$/.exec(this.uri) ?? [];
    return `${base}/${encodeURIComponent(vhost)}${query}`;
  }

  overview(): Promise<Overview> {
    return this.api.get('/overview');
  }

  definitions(): Promise<Definitions> {
    return this.api.get('/definitions', parseLongJson);
  }

  async vhosts(): Promise<readonly string[]> {
    return (await this.api.get<readonly { readonly name: string }[]>('/vhosts')).map(({ name }) => name);
  }

  async queues(): Promise<readonly SideQueue[]> {
    const hasStatistics = await this.hasStatistics();
    const rows = await this.api.get<readonly QueueRow[]>(hasStatistics ? '/queues' : `/queues${TOTALS_ALONE}`);
    const consumers = hasStatistics ? await this.api.get<readonly ConsumerRow[]>('/consumers') : undefined;
    const counts = new Map<string, number>();
    for (const { consumer_tag: tag, queue } of consumers ?? []) {
      if (tag !== BRIDGE_CONSUMER) counts.set(keyOf(queue), (counts.get(keyOf(queue)) ?? 0) + 1);
    }
    return rows.map(row => ({
      vhost: row.vhost,
      name: row.name,
      isStream: row.type === 'stream',
      isOfClient: row.auto_delete === true || row.exclusive === true,
      messages: row.messages === undefined ? undefined : row.messages + (row.messages_dlx ?? 0),
      bytes: row.message_bytes ?? 0,
      limit: queueLimit(row.arguments ?? {}, row.effective_policy_definition ?? {}),
      times: {
        ...expirySettings(row.arguments ?? {}, row.effective_policy_definition ?? {}),
        delayed: row.messages_resting ?? 0,
        nextDueMs: Date.parse(row.resting_until ?? '') || undefined,
      },
      consumers: consumers === undefined ? undefined : (counts.get(keyOf(row)) ?? 0),
      isPublishedTo: (row.message_stats?.publish_details?.rate ?? 0) > 0,
    }));
  }

  async clients(only: string | undefined): Promise<readonly SideClient[]> {
    const links = linksIn({ parameters: await this.api.get('/parameters') }, undefined);
    const rows = await this.api.get<readonly ConnectionRow[]>('/connections');
    return rows
      .filter(({ vhost }) => vhost !== undefined && isMeant(vhost, only))
      .flatMap(row => (row.client_properties === undefined ? this.#unnamed(row, links) : clientOf(row, links)));
  }

  /** Without statistics, a broker reports only user and address of a connection. Bridges use the login of the move. */
  #unnamed({ name = '', user = '' }: ConnectionRow, links: readonly LinkSource[]): readonly SideClient[] {
    if (user === this.address.login.user) return [];
    if (user === LINK_USER) return links.map(link => ({ text: name, endedBy: endOf(link) }));
    return [{ text: clientText(user, name.replace(/ -> .*/, ''), undefined) }];
  }

  async delaying(only: string | undefined): Promise<readonly string[]> {
    const rows = await this.api.get<readonly ExchangeRow[]>('/exchanges');
    const names: string[] = [];
    for (const row of rows) if (isMeant(row.vhost, only) && (await this.#holdsMessages(row))) names.push(row.name);
    return names;
  }

  async #holdsMessages({ vhost, name, type, messages_delayed: count = 0 }: ExchangeRow): Promise<boolean> {
    if (type !== DELAYING || (await this.overview()).product_name !== 'Warren') return count > 0;
    const path = `/${at('warren/delays/:vhost/:exchange', vhost, name)}`;
    return (await this.api.get<{ readonly messages: readonly unknown[] }>(path)).messages.length > 0;
  }

  /** RabbitMQ's documentation recommends disabling statistics if Prometheus collects metrics. */
  async hasStatistics(): Promise<boolean> {
    return (await this.overview()).disable_stats !== true;
  }

  /** Deletes the exchanges that bridges have used for publishing. */
  async deleteBridgeExchanges(): Promise<void> {
    for (const { vhost, name } of await this.api.get<readonly ExchangeRow[]>('/exchanges')) {
      if (!name.startsWith(BRIDGE_EXCHANGE)) continue;
      await this.api.delete(`/exchanges/${encodeURIComponent(vhost)}/${encodeURIComponent(name)}`);
    }
  }
}

const hostText = ({ host }: RemoteAddress): string => (host.includes(':') ? `[${host}]` : host);

function clientOf(row: ConnectionRow, links: readonly LinkSource[]): readonly SideClient[] {
  const { user = '', peer_host: host, peer_port: port, client_properties: properties } = row;
  const given = properties?.connection_name;
  const name = typeof given === 'string' ? given : undefined;
  if (isBridgeConnection(name ?? '')) return [];
  const link = linkOf(name ?? '', links);
  if (link !== undefined) return [{ text: name!, endedBy: endOf(link) }];
  // Links within that broker have no address.
  return [{ text: host === undefined ? (name ?? 'a link') : clientText(user, `${host}:${port}`, name) }];
}
