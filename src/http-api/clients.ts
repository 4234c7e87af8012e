import type { MessageStats, NameInVhost, Rated, Table } from './common.ts';

type Peer = { readonly name: string; readonly peer_host: string; readonly peer_port: number };

type NamedPeer = Peer & { readonly user_provided_name?: string };

type Login = { readonly user: string; readonly node: string };

type Unacknowledged = {
  readonly messages_unacknowledged: number;
  /** When the oldest unacknowledged message was delivered, in ISO 8601. Absent if there is none, or if it was only just delivered. */
  readonly unacknowledged_since?: string;
};

export type ConnectionRow = NamedPeer &
  Login &
  Rated<'recv_oct' | 'send_oct'> & {
    /** The id that `warren connections list` shows. Exclusive queues have it as `exclusive_owner`. */
    readonly id: string;
    readonly vhost: string;
    readonly state: string;
    readonly type: string;
    readonly protocol: string;
    readonly host: string;
    readonly port: number;
    readonly channels: number;
    readonly connected_at: number;
    readonly container_id?: string;
    readonly client_properties: Readonly<
      Partial<Record<'product' | 'version' | 'platform' | 'connection_name', string>>
    >;
    readonly timeout: number;
    readonly channel_max: number;
    readonly frame_max: number;
    readonly auth_mechanism: string;
    readonly ssl: boolean;
    readonly ssl_protocol: string | null;
    readonly ssl_cipher: string | null;
    readonly peer_cert_subject: string | null;
    readonly peer_cert_issuer: string | null;
    readonly peer_cert_validity: string | null;
    readonly recv_cnt: number;
    readonly send_cnt: number;
    readonly send_pend: number;
  };

export type ChannelRow = NameInVhost &
  Login &
  Unacknowledged & {
    readonly number: number;
    readonly connection_details: NamedPeer;
    readonly state: string;
    /** The names of up to five queues from which the channel receives messages. */
    readonly queues?: readonly string[];
    readonly consumer_count: number;
    readonly prefetch_count: number;
    readonly global_prefetch_count: number;
    readonly messages_unconfirmed: number;
    readonly messages_uncommitted: number;
    readonly acks_uncommitted: number;
    readonly confirm: boolean;
    readonly transactional: boolean;
    readonly message_stats: MessageStats;
  };

export type ChannelDetails = NamedPeer & Login & { readonly number: number; readonly connection_name: string };

/** A client that has unacknowledged messages of a queue. */
export type HolderRow = Unacknowledged & { readonly channel_details: ChannelDetails };

export type ConsumerRow = HolderRow & {
  readonly consumer_tag: string;
  readonly queue: NameInVhost;
  readonly ack_required: boolean;
  readonly exclusive: boolean;
  readonly active: boolean;
  readonly activity_status: string;
  readonly prefetch_count: number;
  readonly arguments: Table;
  /** The consumer's acknowledgement timeout in milliseconds. 0 means none. */
  readonly consumer_timeout?: number;
  /** The number of messages in a stream queue that the consumer has not been sent yet. Absent for other queues. */
  readonly offset_lag?: number;
  /** The time until which an operator has suspended deliveries to this client, in ISO 8601. Absent if it is not suspended. */
  readonly rests_until?: string;
  /** The number of messages that the consumer has acknowledged. */
  readonly messages_succeeded: number;
  /** The number of messages that the consumer has rejected, or has requeued as failed. */
  readonly messages_failed: number;
};

/** A session of an AMQP 1.0 connection. */
export type SessionRow = {
  readonly channel_number: number;
  readonly outgoing_unsettled_map_size: number;
  readonly outgoing_links: readonly { readonly link_name: string; readonly queue_name: string }[];
};

type StreamClient = { readonly queue: NameInVhost; readonly connection_details: Peer & Login };

export type StreamPublisher = StreamClient & {
  readonly publisher_id: number;
  readonly reference: string;
  readonly published: number;
  readonly confirmed: number;
  readonly errored: number;
};

export type StreamConsumer = StreamClient & {
  readonly subscription_id: number;
  readonly credits: number;
  readonly consumed: number;
  readonly offset: number;
  readonly offset_lag?: number;
  readonly active: boolean;
  readonly activity_status: string;
  readonly properties: Readonly<Record<string, string>>;
};
