import type { GroupId, Incarnation, NodeId } from '../../lib/ids.ts';
import { decoded, encoded, flags, layout, number, record, rest, type ValueOf } from '../../lib/layout.ts';
import type { Grant, Renewal } from './metadata-leader-role.ts';

const GRANTS: readonly Grant[] = ['granted', 'behind', 'refused'];

const started = { incarnation: number<Incarnation>('u32') };
const renewalFrame = record({ ...started, sentMs: number('f64'), applied: number('u48') });
const grantFrame = record({
  ...started,
  sentMs: number('f64'),
  grant: layout<Grant>(
    (out, grant) => out.u8(GRANTS.indexOf(grant)),
    from => GRANTS[from.u8()] ?? 'refused',
  ),
});
const appliedFrame = record({ ...started, index: number('u48') });

export const encodeRenewal = (renewal: Renewal): Uint8Array => encoded(renewalFrame, renewal);
export const decodeRenewal = (node: NodeId, payload: Uint8Array): Renewal => ({
  node,
  ...decoded(renewalFrame, payload),
});

export const encodeGrant = ({ incarnation, sentMs }: Renewal, grant: Grant): Uint8Array =>
  encoded(grantFrame, { incarnation, sentMs, grant });
export const decodeGrant = (payload: Uint8Array): ValueOf<typeof grantFrame> => decoded(grantFrame, payload);

export const encodeTopologyApplied = (incarnation: Incarnation, index: number): Uint8Array =>
  encoded(appliedFrame, { incarnation, index });
export const decodeTopologyApplied = (payload: Uint8Array): ValueOf<typeof appliedFrame> =>
  decoded(appliedFrame, payload);

/** The current time of a shard, according to its leader (R28). */
const reportedTime = record({ group: number<GroupId>('u32'), timeMs: number('f64') });
export type ReportedTime = ValueOf<typeof reportedTime>;

/** The regular message of each node to all others. */
const gossip = record({
  /** The node's wall clock time (R28). */
  wallMs: number('f64'),
  /** The resources that the node is short of, and whether it is about to stop and gives up its leaderships. */
  flags: flags('disk', 'memory', 'isLeaving'),
  /** The times of the shards that the node leads. */
  times: rest(reportedTime),
});
export type Gossip = ValueOf<typeof gossip>;
export type Shortages = Pick<Gossip, 'disk' | 'memory'>;

export const encodeGossip = (told: Gossip): Uint8Array => encoded(gossip, told);
export const decodeGossip = (payload: Uint8Array): Gossip => decoded(gossip, payload);
