import type { StateChange } from '../../broker/access/state-change.ts';
import type { BrokerError } from '../../broker/port/broker-error.ts';
import type { TopologyChange } from '../../broker/records/topology-records.ts';
import { utf8Decode, utf8Encode } from '../../lib/bytes.ts';
import type { Incarnation, NodeId } from '../../lib/ids.ts';
import { flag, layout, number, record, type ValueOf, Variants } from '../../lib/layout.ts';
import type { RequestId } from './metadata-commands.ts';
import { readQueue, writeQueue } from './record-codec.ts';

/** Stored and sent, so numbers and orders must never change. */
export const METADATA_REPLIES = new Variants({
  done: [0, {}],
  refused: [
    1,
    {
      error: layout<BrokerError>(
        (out, error) => out.block(utf8Encode(JSON.stringify(error))),
        from => JSON.parse(utf8Decode(from.block())) as BrokerError,
      ),
    },
  ],
  'queue-declared': [2, { created: flag, queue: layout(writeQueue, readQueue) }],
  started: [3, { incarnation: number<Incarnation>('u32') }],
  joined: [4, { node: number<NodeId>('u32') }],
  /** The sender's incarnation has ended, so the request was not executed. */
  fenced: [5, {}],
  /** A late repeat: the sender has confirmed that it received the reply. */
  forgotten: [6, {}],
});
export type MetadataReply = ValueOf<typeof METADATA_REPLIES>;

/** The payload of `metadataReply` frames: the reply to a request of this incarnation. */
export const replyFrame = record({
  incarnation: number<Incarnation>('u32'),
  number: number('u48'),
  reply: METADATA_REPLIES,
});

export const DONE: MetadataReply = { kind: 'done' };
export const FENCED: MetadataReply = { kind: 'fenced' };
export const refused = (error: BrokerError): MetadataReply => ({ kind: 'refused', error });

/** A reply with the request's id. */
export interface MetadataAnswer {
  readonly id: RequestId | undefined;
  readonly reply: MetadataReply;
  /** All changes that the request has made; empty for a repeat. They are not sent, because every node applies the request itself. */
  readonly changes: readonly StateChange[];
}

/** The effects of one entry. They are the same on every replica; only the leader sends answers. */
export interface MetadataEffects {
  /** One answer for each request of the entry, in the same order. */
  readonly answers: readonly MetadataAnswer[];
  /** Changes of the topology, in order. Hosts of volatile queues follow them. */
  readonly changes: readonly TopologyChange[];
  /** Incarnations of these nodes up to `through` were fenced (R24). */
  readonly fenced: readonly FencedStarts[];
  readonly membersChanged: boolean;
  readonly shardsChanged: boolean;
  /** Whether users, vhosts, permissions or limits have changed. */
  readonly accessChanged: boolean;
  /** Whether the settings of queues may have changed. */
  readonly policiesChanged: boolean;
  /** Whether the version of the cluster's machines has changed (R22). */
  readonly versionChanged: boolean;
}

export interface FencedStarts {
  readonly node: NodeId;
  readonly through: Incarnation;
}

/** Effects that grow while an entry is applied. */
export type GrowingEffects = { -readonly [Part in keyof MetadataEffects]: MetadataEffects[Part] } & {
  readonly answers: MetadataAnswer[];
  readonly changes: TopologyChange[];
  readonly fenced: FencedStarts[];
};

export const noEffects = (): GrowingEffects => ({
  answers: [],
  changes: [],
  fenced: [],
  membersChanged: false,
  shardsChanged: false,
  accessChanged: false,
  policiesChanged: false,
  versionChanged: false,
});
