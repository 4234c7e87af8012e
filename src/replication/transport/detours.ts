/** The linked nodes, and the nodes that each of them hears directly. */
export type PeerReachability = ReadonlyMap<string, ReadonlySet<string>>;

/** Returns the linked nodes that hear `name`, sorted by name. */
export function nodesLinkedTo(name: string, hearsay: PeerReachability): string[] {
  return [...hearsay]
    .filter(([, heard]) => heard.has(name))
    .map(([hearer]) => hearer)
    .sort();
}

/** Returns the node through which to request a link to `name`. Each attempt uses another one, in case the last one forwards nothing. */
export function detourTo(name: string, hearsay: PeerReachability, attempt: number): string | undefined {
  const hearers = nodesLinkedTo(name, hearsay);
  return hearers[attempt % hearers.length];
}

/** Returns nodes that others hear, but this node does not. */
export function missingNodes(self: string, hearsay: PeerReachability): string[] {
  const heard = new Set([...hearsay.values()].flatMap(names => [...names]));
  return [...heard].filter(name => name !== self && !hearsay.has(name)).sort();
}
