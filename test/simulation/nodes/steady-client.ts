import type { ShellClient, ShellCluster } from './shell-cluster.ts';

const PUBLISH_MS = 5;

/** A client that publishes to a queue and consumes from it all the time, and notes the longest times that this took. */
export class SteadyClient {
  readonly client: ShellClient;
  readonly #cluster: ShellCluster;
  readonly #queue: string;
  readonly #sentMs = new Map<number, number>();
  #longest = { confirmMs: 0, deliveryMs: 0 };

  private constructor(cluster: ShellCluster, client: ShellClient, queue: string) {
    this.#cluster = cluster;
    this.client = client;
    this.#queue = queue;
  }

  static async start(cluster: ShellCluster, node: string, queue: string, everyMs = PUBLISH_MS): Promise<SteadyClient> {
    const client = await cluster.client(node);
    await client.declare(queue);
    await client.consume(queue, 1);
    const steady = new SteadyClient(cluster, client, queue);
    client.onDecided = number => steady.#decided(number);
    client.onDelivery = received => {
      client.settle(received);
      steady.#noteWait('deliveryMs', Number(received.body));
    };
    steady.#next(everyMs);
    return steady;
  }

  /** Returns the longest times since the last call, from the moment at which the client wanted to publish. */
  takeLongest(): { readonly confirmMs: number; readonly deliveryMs: number } {
    for (const sentMs of this.#sentMs.values()) this.#noteWait('confirmMs', sentMs);
    const longest = this.#longest;
    this.#longest = { confirmMs: 0, deliveryMs: 0 };
    return longest;
  }

  #next(everyMs: number): void {
    const { world } = this.#cluster;
    const life = this.client.node.life;
    this.#publish(world.nowMs);
    world.schedule(everyMs, () => this.#next(everyMs), life);
  }

  #publish(wantedMs: number): void {
    if (this.client.closedReason !== undefined) return;
    if (this.client.connection.mayPublish)
      this.#sentMs.set(Number(this.client.publish(this.#queue, String(wantedMs))), wantedMs);
    else this.#cluster.world.schedule(1, () => this.#publish(wantedMs), this.client.node.life);
  }

  #decided(number: number): void {
    this.#noteWait('confirmMs', this.#sentMs.get(number)!);
    this.#sentMs.delete(number);
  }

  #noteWait(what: 'confirmMs' | 'deliveryMs', sinceMs: number): void {
    this.#longest[what] = Math.max(this.#longest[what], this.#cluster.world.nowMs - sinceMs);
  }
}
