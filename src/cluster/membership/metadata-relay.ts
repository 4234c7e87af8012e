import type { NodeStart } from '../../broker/records/topology-records.ts';
import type { NodeId } from '../../lib/ids.ts';
import { encoded } from '../../lib/layout.ts';
import { FrameKind } from '../../replication/transport/frames.ts';
import { encodeGrant, encodeRenewal, encodeTopologyApplied } from '../metadata/lease-frames.ts';
import type { RequestId } from '../metadata/metadata-commands.ts';
import type { MetadataGroup } from '../metadata/metadata-group.ts';
import type { Grant, Renewal } from '../metadata/metadata-leader-role.ts';
import { type MetadataReply, replyFrame } from '../metadata/metadata-replies.ts';
import type { NodeSession } from '../node-session/node-session.ts';
import type { Peers } from '../peers/peers.ts';

export interface MetadataRelayDependencies {
  readonly self: NodeId;
  readonly metadata: () => MetadataGroup;
  readonly nodeSession: () => NodeSession | undefined;
  readonly peers: Pick<Peers, 'send'>;
}

/** Connects a node to the leader of group 0, which may be the node itself. */
export class MetadataRelay {
  readonly #deps: MetadataRelayDependencies;

  constructor(deps: MetadataRelayDependencies) {
    this.#deps = deps;
  }

  // ---- To the leader: without a leader, nothing is stored ----

  /** Returns false if the request was not sent. */
  request(request: Uint8Array): boolean {
    const { driver, leaderRole } = this.#deps.metadata();
    if (driver.leader === this.#deps.self) return leaderRole.request(request);
    return (
      driver.leader !== undefined &&
      this.#deps.peers.send(driver.leader, 'clients', FrameKind.metadataRequest, 0, request)
    );
  }

  renew(renewal: Renewal): void {
    const { driver, leaderRole } = this.#deps.metadata();
    if (driver.leader === this.#deps.self) leaderRole.renew(renewal);
    else if (driver.leader !== undefined) {
      this.#deps.peers.send(driver.leader, 'control', FrameKind.leaseRenewal, 0, encodeRenewal(renewal));
    }
  }

  topologyApplied({ node, incarnation }: NodeStart, index: number): void {
    const { driver, leaderRole } = this.#deps.metadata();
    if (driver.leader === this.#deps.self) leaderRole.topologyApplied(node, incarnation, index);
    else if (driver.leader !== undefined) {
      const frame = encodeTopologyApplied(incarnation, index);
      this.#deps.peers.send(driver.leader, 'control', FrameKind.topologyApplied, 0, frame);
    }
  }

  // ---- From the leader ----

  grant(renewal: Renewal, grant: Grant): void {
    const { self, nodeSession, peers } = this.#deps;
    if (renewal.node !== self) {
      peers.send(renewal.node, 'control', FrameKind.leaseGrant, 0, encodeGrant(renewal, grant));
      return;
    }
    const own = nodeSession();
    if (own?.self.incarnation === renewal.incarnation) own.lease.granted(renewal.sentMs, grant);
  }

  reply(to: NodeId, { incarnation, number }: RequestId, reply: MetadataReply): void {
    const { self, nodeSession, peers } = this.#deps;
    if (to !== self) {
      peers.send(to, 'clients', FrameKind.metadataReply, 0, encoded(replyFrame, { incarnation, number, reply }));
      return;
    }
    const own = nodeSession();
    if (own?.self.incarnation === incarnation) own.metadata.replied(number, reply);
  }
}
