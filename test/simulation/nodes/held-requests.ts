import { decodePayload, METADATA_FORMAT } from '../../../src/cluster/metadata/metadata-command-codec.ts';
import type { MetadataCommand } from '../../../src/cluster/metadata/metadata-commands.ts';
import { FrameKind } from '../../../src/replication/transport/frames.ts';
import type { Network } from './network.ts';

/** Keeps the other nodes' requests of these kinds from the leader of group 0, until `release` or the next call. */
export function holdRequests(network: Network, ...kinds: readonly MetadataCommand['kind'][]) {
  const held = {
    /** Whether a node has sent such a request. */
    isAsked: false,
    release: (): void => {
      network.loses = undefined;
    },
  };
  network.loses = (kind, payload) => {
    if (kind !== FrameKind.metadataRequest) return false;
    const isHeld = kinds.includes(decodePayload(Uint8Array.of(METADATA_FORMAT, ...payload))[0]!.command.kind);
    held.isAsked ||= isHeld;
    return isHeld;
  };
  return held;
}

/** Holds the decision of a shard's recovery, which the operator's node sends when it has chosen the survivor. */
export const holdDecision = (network: Network) => holdRequests(network, 'recover-shard');
