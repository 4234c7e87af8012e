import type { MessageStats, NameInVhost, Rated, Table } from './common.ts';

type Peer = { readonly name: string; readonly peer_host: string; readonly peer_port: number };

type NamedPeer = Peer & { readonly user_provided_name?: string };

type Login = { readonly user: string; readonly node: string };

type Unacknowledged = {
  readonly messages_unacknowledged: number;
  /** The delivery time of the oldest of these messages. */
  readonly unacknowledged_since?: string;
};

export type ConnectionRow = NamedPeer &
  Login &
  Rated<'recv_oct' | 'send_oct'> & {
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
    /** The first queues from which the client receives messages. */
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

/** A client that holds messages of a queue. */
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
  readonly consumer_timeout?: number;
  /** The messages of a stream that the client has not been sent yet. */
  readonly offset_lag?: number;
  /** An administrator has asked that the client gets no messages before this time. */
  readonly rests_until?: string;
  /** The messages that the client has acknowledged. */
  readonly messages_succeeded: number;
  /** The messages that the client has returned as failed, or rejected. */
  readonly messages_failed: number;
};

/** A session of AMQP 1.0. */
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
