import { advanceMs } from '../../client/testing-time.ts';
import { pause, SystemClock, until } from '../../lib/clock.ts';
import { NodeProcess } from './node-process.ts';
import { LOGIN, type StartedNode, startNodes } from './start-nodes.ts';

/** Shards jump to a time that is further ahead than this (R28). A shorter time must pass in reality. */
const JUMP_MS = 5_500;
/** The usual maximum delay with which shards know the clocks. */
const LATE_MS = 200;
/** A command fails if the nodes have not followed it within this time. */
const WAIT = { forMs: 120_000, everyMs: 10 };
const DEFAULT_EXCHANGES = /^(amq\..*|)$/;

interface Row {
  readonly vhost: string;
  readonly name: string;
  readonly exclusive?: boolean;
  readonly node?: string;
}

const pathOf = (kind: string, { vhost, name }: Row): string =>
  `${kind}/${encodeURIComponent(vhost)}/${encodeURIComponent(name)}`;

/** The nodes for the tests of a program. Commands run one at a time, and throw an error for the user if they fail. */
export class TestBroker {
  readonly #nodes: readonly StartedNode[];
  readonly #clock = new SystemClock();
  #aheadMs = 0;

  private constructor(nodes: readonly StartedNode[]) {
    this.#nodes = nodes;
  }

  /** `fatal` is called if a node cannot continue. */
  static async start(count: number, fatal: (sentence: string) => void): Promise<TestBroker> {
    const broker = new TestBroker(await startNodes(count, fatal));
    await broker.#serving();
    return broker;
  }

  get addresses(): object {
    const nodes = this.#nodes.map(({ addresses }) => addresses);
    const { name, ...first } = nodes[0]!;
    const amqpUrls = nodes.map(node => node.amqpUrl);
    return { ...first, amqpUrls, grpcAddresses: nodes.map(node => node.grpcAddress), nodes };
  }

  /** Resolves when everything that is due within this time has happened. */
  async advance(time: string): Promise<void> {
    const ms = advanceMs(time, this.#aheadMs);
    if (!ms.ok) throw new Error(ms.error);
    await this.#serving();
    if (ms.value < JUMP_MS) await pause(this.#clock, ms.value);
    else this.#aheadMs += ms.value + LATE_MS;
    for (const { node } of this.#nodes) node.setAhead(this.#aheadMs);
    await this.#serving(this.#clock.wallMs() + this.#aheadMs - LATE_MS);
  }

  /** Brings back all nodes, and deletes everything except for virtual hosts, users and exclusive queues. */
  async reset(): Promise<void> {
    for (const node of this.#processes) node.resume();
    await this.#serving();
    const remove = async (kind: string, isKept = (_: Row): unknown => false, path = kind): Promise<void> => {
      const rows = ((await this.#ask(kind)) as Row[]).filter(row => !isKept(row));
      await Promise.all(rows.map(row => this.#ask(pathOf(path, row), 'DELETE')));
    };
    // Schedules go first, because they publish.
    await remove('schedules', undefined, 'schedules/vhost');
    await Promise.all([
      remove('policies'),
      remove('warren/additive-policies'),
      remove('operator-policies'),
      remove('queues', ({ exclusive }) => exclusive),
      remove('exchanges', ({ name }) => DEFAULT_EXCHANGES.test(name)),
    ]);
  }

  /** Returns the name of the running node that leads a queue. */
  async leaderOf(name: string, vhost = '/'): Promise<string> {
    await this.#serving();
    return this.#until(`queue '${name}' has no leader`, async () => {
      const row = (await this.#ask(pathOf('queues', { vhost, name }))) as Row | undefined;
      if (row?.name !== name) throw new Error(`there is no queue '${name}' in vhost '${vhost}'`);
      const names = this.#up.map(({ addresses }) => addresses.name);
      return names.find(node => this.#nodes.length === 1 || row.node === `rabbit@${node}`);
    });
  }

  kill(name: string): Promise<void> {
    return this.#process(name).kill();
  }

  freeze(name: string): Promise<void> {
    return this.#process(name).freeze();
  }

  async resume(name: string): Promise<void> {
    this.#process(name).resume();
    if (this.#hasMajority) await this.#serving();
  }

  async restart(name: string): Promise<void> {
    await this.#process(name).stop();
    await this.resume(name);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map(({ node }) => node.stop()));
  }

  get #processes(): NodeProcess[] {
    return this.#nodes.flatMap(({ node }) => (node instanceof NodeProcess ? node : []));
  }

  get #up(): StartedNode[] {
    return this.#nodes.filter(({ node }) => node.isUp);
  }

  get #hasMajority(): boolean {
    return this.#up.length * 2 > this.#nodes.length;
  }

  #process(name: string): NodeProcess {
    const all = this.#processes;
    const found = all.find(node => node.name === name);
    if (found !== undefined) return found;
    if (all.length === 0) throw new Error('this needs three nodes: startBroker({ nodes: 3 }), or --nodes 3');
    throw new Error(`there is no node '${name}': use ${all.map(node => node.name).join(', ')}`);
  }

  /** Waits until the nodes that are up serve clients and lead all shards, and the shards have done what is due before this time. */
  async #serving(reachedMs = Number.MIN_SAFE_INTEGER): Promise<void> {
    if (!this.#hasMajority) throw new Error('most nodes are down or frozen: restart or resume one first');
    await this.#until('the nodes are not ready', async () => {
      const all = await Promise.all(this.#up.map(({ node }) => node.progress(reachedMs)));
      const timesMs = all.flatMap(progress => progress?.timesMs ?? []);
      const areShardsReady = timesMs.length === this.#nodes.length && timesMs.every(ms => ms >= reachedMs);
      return areShardsReady && all.every(progress => progress?.hasEnded);
    });
  }

  async #until<Answer>(failure: string, ask: () => Promise<Answer | undefined>): Promise<Answer> {
    const answer = await until(this.#clock, ask, WAIT);
    if (answer === undefined) throw new Error(`${failure} after ${WAIT.forMs / 1_000} s`);
    return answer;
  }

  /** Returns undefined if the object does not exist. */
  async #ask(path: string, method = 'GET'): Promise<unknown> {
    const headers = { authorization: `Basic ${btoa(LOGIN)}` };
    const answer = await fetch(`${this.#up[0]!.addresses.httpUrl}/api/${path}`, { method, headers });
    const text = await answer.text();
    if (answer.status === 404) return undefined;
    if (!answer.ok) throw new Error(`${method} ${path}: ${text}`);
    return text === '' ? undefined : JSON.parse(text);
  }
}
