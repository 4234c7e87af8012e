import type { Destination } from '../records/topology-records.ts';
import { DestinationCounts } from './destination-counts.ts';
import type { RouteCollector } from './route-collector.ts';

/** A word of a binding key, below the words before it. */
class TopicNode {
  readonly isHash: boolean;
  readonly words = new Map<string, TopicNode>();
  readonly destinations = new DestinationCounts();
  /** The last step of a match that visited this node. Each word of each match is a step with its own number. */
  seenInStep = 0;

  constructor(isHash: boolean) {
    this.isHash = isHash;
  }

  get isUnused(): boolean {
    return this.words.size === 0 && this.destinations.isEmpty;
  }
}

/**
 * The binding keys of a topic exchange as a trie of words. A match follows all paths at once, word by word, and visits each node at most
 * once per word. So its cost is bounded by the number of words times that of visited nodes, also for keys with many `#`.
 */
export class TopicTrie {
  readonly #root = new TopicNode(false);
  #step = 0;

  add(bindingKey: string, destination: Destination): void {
    let node = this.#root;
    for (const word of wordsOf(bindingKey))
      node = node.words.getOrInsertComputed(word, () => new TopicNode(word === '#'));
    node.destinations.add(destination);
  }

  remove(bindingKey: string, destination: Destination): void {
    const words = wordsOf(bindingKey);
    const path = [this.#root];
    for (const word of words) {
      const next = path[path.length - 1]!.words.get(word);
      if (next === undefined) return;
      path.push(next);
    }
    path[path.length - 1]!.destinations.remove(destination);
    for (let depth = words.length; depth > 0 && path[depth]!.isUnused; depth--) {
      path[depth - 1]!.words.delete(words[depth - 1]!);
    }
  }

  match(routingKey: string, into: RouteCollector): void {
    this.#step++;
    let nodes: TopicNode[] = [];
    this.#visit(this.#root, nodes);
    for (const word of wordsOf(routingKey)) {
      this.#step++;
      const next: TopicNode[] = [];
      for (const node of nodes) {
        if (node.isHash) this.#visit(node, next);
        // In a routing key, `*` and `#` are ordinary words, but the trie has wildcards under these names.
        if (word !== '*' && word !== '#') this.#visit(node.words.get(word), next);
        this.#visit(node.words.get('*'), next);
      }
      nodes = next;
    }
    for (const node of nodes) node.destinations.addTo(into);
  }

  /** `#` also matches no word, so the `#` below a node is visited together with it. */
  #visit(node: TopicNode | undefined, into: TopicNode[]): void {
    for (let at = node; at !== undefined && at.seenInStep !== this.#step; at = at.words.get('#')) {
      at.seenInStep = this.#step;
      into.push(at);
    }
  }
}

/** As in RabbitMQ, the empty key has no words: `#` matches it, and `*` does not. */
function wordsOf(key: string): string[] {
  return key === '' ? [] : key.split('.');
}
