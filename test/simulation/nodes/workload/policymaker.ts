import { policySet } from '../../../harness/broker/policy-commands.ts';
import { ShellClient } from '../shell-cluster.ts';
import { pick, Worker, type WorkerContext } from './worker.ts';

/** Closes a queue of its own by a policy and opens it again, and expects that clients of every node are subject to it from the answer on. */
export class Policymaker extends Worker {
  readonly #name: string;
  #rounds = 0;
  #isBusy = false;
  isActive = true;

  constructor(name: string, context: WorkerContext) {
    super(context);
    this.#name = name;
  }

  protected override lost(): void {
    this.#isBusy = false;
  }

  protected work(client: ShellClient): void {
    if (this.#isBusy || !this.isActive) return;
    this.#isBusy = true;
    void this.#round(client).then(() => {
      if (this.client === client) this.#isBusy = false;
    });
  }

  async #round(client: ShellClient): Promise<void> {
    const name = `${this.#name}-${++this.#rounds}`;
    const flags = { exclusive: false, autoDelete: false, arguments: new Map(), passive: false };
    const declaration = { name, durable: true, ...flags };
    if (!(await this.ask(client, 'declare', client.session.declareQueue(declaration))).ok) return;
    // Known to the home with the settings of before, or not known at all. A node that the home hears of for the first time may be refused.
    if (this.random.next() < 0.5) await this.#expect(name, 'either');
    const closed = { 'max-length': 0, overflow: 'reject-publish' };
    const set = policySet(name, closed, { pattern: `^${name}$` });
    if (!(await this.ask(client, 'set a policy', client.gateway.changeParameter(set))).ok) return;
    await this.#expect(name, 'refused');
    const clear = { kind: 'clear-parameter', vhost: '/', component: 'policy', name } as const;
    if (!(await this.ask(client, 'clear a policy', client.gateway.changeParameter(clear))).ok) return;
    await this.#expect(name, 'taken');
    await this.ask(client, 'delete', client.session.deleteQueue({ name, ifUnused: false, ifEmpty: false }));
  }

  /** Publishes on any node, and checks the outcome. The answer to the count comes after the confirm. */
  async #expect(queue: string, outcome: 'taken' | 'refused' | 'either'): Promise<void> {
    const nodes = this.cluster.running().filter(node => node.broker.service !== undefined && !node.life.isPaused);
    if (nodes.length === 0) return;
    const publisher = await ShellClient.connect(this.cluster, pick(this.random, nodes)).catch(() => undefined);
    if (publisher === undefined) return;
    const number = publisher.connection.mayPublish ? publisher.publish(queue, 'perhaps') : undefined;
    const flags = { durable: true, exclusive: false, autoDelete: false, arguments: new Map() };
    const counted = await publisher.session.declareQueue({ name: queue, passive: true, ...flags });
    if (counted.ok && typeof number === 'number' && publisher.closedReason === undefined) {
      const found = publisher.confirmedNumbers.has(number) ? 'taken' : 'refused';
      if (outcome !== 'either' && found !== outcome)
        this.auditor.violation(`${queue} has ${found} a message at ${publisher.node.name}`);
    }
    void publisher.connection.close();
  }
}
