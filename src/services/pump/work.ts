import type { ShovelRow } from '../../broker/operators/shovel-row.ts';
import type { InternalBroker } from '../../broker/port/broker.ts';
import type { Clock } from '../../lib/clock.ts';
import type { AckMode } from '../../service-definitions/shovel/definition.ts';
import type { SettleWhen } from './pump-options.ts';

/** The maximum time for which a pump that stops waits for the messages in flight. */
export const STOP_WAIT_MS = 5_000;

export const SETTLED: Readonly<Record<AckMode, SettleWhen>> = {
  'no-ack': 'taken',
  'on-publish': 'sent',
  'on-confirm': 'safe',
};

/** The number of waiting messages in a queue, and of its consumers. */
export interface QueueLevel {
  readonly messages: number;
  readonly consumers: number;
}

/** The number of messages and bytes that a queue accepts before it drops or refuses some. */
export interface QueueRoom {
  readonly messages: number;
  readonly bytes: number;
}

export interface LocalLevel extends QueueLevel {
  readonly room: QueueRoom;
}

export interface ShovelDependencies {
  readonly broker: InternalBroker;
  readonly clock: Clock;
  /** The level of a queue of this cluster, without a request to its log. Undefined: no replica answers at present. */
  readonly level: (queue: { readonly vhost: string; readonly queue: string }) => Promise<LocalLevel | undefined>;
  /** Called when the state of the pump or its reason has changed. */
  readonly changed: () => void;
  /** Called when the pump has transferred all requested messages. */
  readonly finished: () => void;
}

/** The progress of a shovel. URIs do not contain logins. */
export type ShovelProgress = Omit<ShovelRow, 'vhost' | 'name' | 'consent' | 'sinceMs'>;
