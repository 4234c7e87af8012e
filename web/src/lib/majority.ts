const NO_MAJORITY = /^the node waits for a majority of the cluster's nodes: (.+) (?:is|are) not reached/;

/** The refusal of a node without a majority, with the next step. Undefined for other refusals. */
export function majorityText(reason: string): string | undefined {
  const [, missing] = NO_MAJORITY.exec(reason) ?? [];
  if (missing === undefined) return undefined;
  return `This node has no majority: it does not reach ${missing}, so it serves no queue and no login. Start the missing nodes, or repair the network; the cluster then continues by itself. If they run, open the web UI of one of them.`;
}
