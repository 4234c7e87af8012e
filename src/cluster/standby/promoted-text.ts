/**
 * Tells the operator of a node of the former primary why it has ended, and how to use it again. `peer` is a node of the new primary. The
 * configuration must change first, because an empty node with the former one cannot be told from the founder of a new cluster (R9).
 */
export const promotedText = (
  by: string,
  atMs: number,
  peer: { readonly name: string; readonly address: string },
): string =>
  `standby ${by} became the primary at ${new Date(atMs).toISOString()}: leave this data directory in place, because it may have messages that ` +
  'are missing, and keeps this node from forming a second cluster (split brain). To follow the new primary, first set "standby: true", ' +
  `"peers: ${peer.name}=${peer.address}" and "listen.clusterAddress", and then start this node with a new "dataDir"`;
