import { decodePayload, METADATA_FORMAT } from '../../../src/cluster/metadata/metadata-command-codec.ts';
import { FrameKind } from '../../../src/replication/transport/frames.ts';
import type { Network } from './network.ts';

/** Keeps the decision of a shard's recovery from the leader of group 0 until `release`, unless the operator's node is that leader. */
export function holdDecision(network: Network) {
  const held = {
    /** Whether the operator's node has chosen the survivor. */
    isChosen: false,
    release: (): void => {
      network.loses = undefined;
    },
  };
  network.loses = (kind, payload) => {
    if (kind !== FrameKind.metadataRequest) return false;
    const isDecision = decodePayload(Uint8Array.of(METADATA_FORMAT, ...payload))[0]!.command.kind === 'recover-shard';
    held.isChosen ||= isDecision;
    return isDecision;
  };
  return held;
}
