/** Kinds of frames on the lanes between nodes. Their numbers must never change, because releases use them among each other. */
export const FrameKind = {
  /** control: the nodes that the sender hears; the sender uses this link again (`link-controller.ts`). */
  hears: 2,
  linkUsed: 3,
  /** any lane: a frame between two nodes that a third one forwards (`relayed-links.ts`). */
  relayed: 4,
  /** control and log: a timestamp, and one that is returned (`round-trips.ts`). From version 75. */
  timestamp: 5,
  /** control: how late the sender's syncs, timers and peers are, and whether it is slow (R42). From version 75. */
  lateness: 6,
  /** control and log: one Raft message for the frame's group. */
  raft: 1,
  /** control: a lease renewal for group 0's leader, its answer, and the progress of the topology (R2, R24). */
  leaseRenewal: 10,
  leaseGrant: 11,
  topologyApplied: 12,
  /** control: the wall clock and the shortages of a node. */
  gossip: 13,
  /** control: the cluster of the sender, for nodes that do not know theirs yet (R9). */
  formed: 14,
  /** control: connections and channels of vhosts and users with limits. */
  load: 15,
  /** control: the sender leads the frame's group. */
  leads: 16,
  /** log: the hash of the sender's replica of the frame's group at an entry, and whether it requests the receiver's (R22). */
  stateHash: 17,
  /** log: the disk of the sender is filling up, so the leader of the frame's group must cut histories up to an entry (R18). */
  cutHistories: 18,
  /** control: the stamp of the sender, and the one at which it has seen the receiver last (R38). */
  stamps: 19,
  /** clients: a request to group 0, its answer, or the refusal of a node that does not lead. */
  metadataRequest: 20,
  metadataReply: 21,
  metadataNotLeader: 22,
  /** clients: frames between a node and the leader of the frame's group. */
  attach: 30,
  attached: 31,
  batch: 32,
  answers: 33,
  deliveries: 34,
  deliveryPiece: 35,
  consumerCancelled: 36,
  refused: 37,
  notLeader: 38,
  /** clients: a request to one certain node, mostly for operators, and its answer. */
  call: 40,
  callAnswer: 41,
  /** clients: the fetches of a node's stream readers, and the leader's answer to the question in one (R39). */
  fetch: 42,
  fetched: 43,
  /** log: a snapshot transfer (R17). */
  snapshotRequest: 50,
  snapshotChunk: 51,
  /** log: the request for an entry whose record is damaged, and the answer of another replica (R16). */
  entryWanted: 52,
  entryAnswer: 53,
} as const;
export type FrameKind = (typeof FrameKind)[keyof typeof FrameKind];
