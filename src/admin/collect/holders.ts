import type { NodeStart } from '../../broker/records/topology-records.ts';
import type { HoldingConnection, OwnConsumer } from '../../broker/session/listing/client-listing.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ConsumerId, NodeId } from '../../lib/ids.ts';

/** A consumer as its queue knows it. */
export interface ConsumerAddress extends NodeStart {
  readonly consumer: ConsumerId;
}

type OwnHolders = ReadonlyMap<ConsumerId, HoldingConnection>;

/** Finds the connections of consumers, which only the consumers' nodes know. */
export class Holders {
  readonly #node: ClusterNode;

  constructor(
    node: ClusterNode,
    /** Undefined if this node has no place in the cluster. */
    clients: () => { holdersOf(consumers: readonly OwnConsumer[]): OwnHolders } | undefined,
  ) {
    this.#node = node;
    node.calls.handle('holders', (consumers: readonly OwnConsumer[]) => [...(clients()?.holdersOf(consumers) ?? [])]);
  }

  /** The returned function returns undefined if the consumer's node does not answer or the client has disconnected. */
  async of(places: readonly ConsumerAddress[]): Promise<(place: ConsumerAddress) => HoldingConnection | undefined> {
    const byNode = new Map<NodeId, OwnConsumer[]>();
    for (const { node, incarnation, consumer } of places)
      byNode.getOrInsertComputed(node, () => []).push({ incarnation, consumer });
    const answers = [...byNode].map(async ([node, consumers]) => {
      const answer = await this.#node.calls.call(node, 'holders', consumers);
      return [node, new Map((answer ?? []) as OwnHolders)] as const;
    });
    const holders = new Map(await Promise.all(answers));
    return ({ node, consumer }) => holders.get(node)?.get(consumer);
  }
}
