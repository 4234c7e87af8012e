import type { AskLeader } from '../../broker/operators/leader-queries.ts';
import type { LinkRow } from '../../broker/operators/link-row.ts';
import type { InternalBroker } from '../../broker/port/broker.ts';
import type { BindingRecord, ExchangeRecord, QueueRecord } from '../../broker/records/topology-records.ts';
import type { Clock } from '../../lib/clock.ts';
import { EMPTY_TABLE } from '../../message/field-table.ts';
import type { FederationLink } from '../../service-definitions/federation/links.ts';
import type { ShovelDestination } from '../../service-definitions/shovel/definition.ts';
import type { Reach } from '../ends/reach.ts';
import type { ShovelDependencies } from '../pump/work.ts';

export type LinkProgress = Omit<LinkRow, 'vhost' | 'name' | 'sinceMs'>;

/** Transfers the messages of one link. */
export interface Carrier {
  readonly progress: LinkProgress;
  /** Called every second. */
  check(): void;
  /** Resolves when no messages are in flight. */
  stop(): Promise<void>;
  /** Ends at once, even with messages in flight, because another node may be about to take over. */
  abandon(): void;
}

export interface LinkDependencies {
  readonly broker: InternalBroker;
  readonly clock: Clock;
  readonly reach: Reach;
  /** Undefined: the exchange was deleted. */
  readonly exchange: (id: number) => ExchangeRecord | undefined;
  readonly queue: (id: number) => QueueRecord | undefined;
  readonly level: ShovelDependencies['level'];
  readonly ask: AskLeader;
  /** The bindings of the link's exchange. */
  readonly bindings: (link: FederationLink) => readonly BindingRecord[];
  /** Called when the state or its reason has changed. */
  readonly changed: () => void;
}

/** Messages keep their exchange, routing key and properties. */
export const AS_PUBLISHED: ShovelDestination = {
  addresses: [],
  queue: undefined,
  exchange: undefined,
  exchangeKey: undefined,
  queueArguments: EMPTY_TABLE,
  isPredeclared: true,
  dropsUnroutable: false,
  addsForwardHeaders: false,
  addsTimestampHeader: false,
  properties: {},
};
