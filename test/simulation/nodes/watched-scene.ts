import { expect } from 'vitest';
import { ADMINISTRATOR } from '../../../src/admin/parameters/agreed-work.ts';
import { claim } from '../../../src/broker/internal/claim.ts';
import { claimName } from '../../../src/broker/internal/claim-names.ts';
import type { JsonObject } from '../../../src/broker/policies/json-value.ts';
import type { Result } from '../../../src/broker/port/broker.ts';
import type { QueueRecord } from '../../../src/broker/records/topology-records.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import type { QueueState } from '../../../src/queue/state/queue-state.ts';
import type { ShardState } from '../../../src/queue/state/shard-state.ts';
import { shovelConsent } from '../../../src/service-definitions/shovel/consent.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { policySet } from '../../harness/broker/policy-commands.ts';
import { type ShellClient, ShellCluster, type ShellClusterOptions } from './shell-cluster.ts';
import { WatchedCluster } from './watched-cluster.ts';

export const MINUTE_MS = 60_000;
const HERE = 'amqp://';
export const NO_PROGRESS = 'has made no progress';
export const RUNNING = {
  vhost: '/',
  consent: '',
  state: 'running',
  reason: undefined,
  sinceMs: 0,
  forwarded: 7,
  pending: 0,
} as const;
const OUTBOX = { ...RUNNING, sourceUri: '', destinationUri: '', table: 'warren_outbox' } as const;
const EMPTY_TABLE = { waiting: 0, aside: 0, oldestMs: undefined };

/** A cluster, and the steps of its clients and operators. */
export class Scene {
  readonly shell: ShellCluster;
  readonly watched: WatchedCluster;
  readonly client: ShellClient;
  #lastConsumer = 0;

  private constructor(shell: ShellCluster, client: ShellClient) {
    this.shell = shell;
    this.client = client;
    this.watched = new WatchedCluster(shell);
  }

  static async begin(options: ShellClusterOptions = {}): Promise<Scene> {
    const shell = await ShellCluster.formed(options);
    return new Scene(shell, await shell.client('node-0'));
  }

  async done<Value>(request: Promise<Result<Value>>): Promise<Value> {
    const result = await this.client.answer('a request', request);
    if (!result.ok) throw new Error(JSON.stringify(result.error));
    return result.value;
  }

  async queue(name: string, settings: Record<string, FieldValue> = {}): Promise<void> {
    expect(await this.client.declare(name, { arguments: table(settings) })).toMatchObject({ ok: true });
  }

  recordOf(name: string): QueueRecord {
    return this.client.gateway.topology.queue('/', name)!;
  }

  async publish(key: string, count: number, fields: Record<string, FieldValue> = {}, exchange = ''): Promise<void> {
    const headers = table(fields);
    const more = { headers: () => headers, properties: encodeProperties({ headers }) };
    for (let i = 0; i < count; i++) this.client.publish(key, `${i}`, exchange, more);
    await this.shell.world.until('the confirms', () => this.client.unanswered === 0);
  }

  /** Starts a consumer that ends each message in this way, or keeps it. */
  async worker(
    queue: string,
    how: 'settle' | 'return' | 'discard' | 'keep' = 'settle',
    window = 10,
    release?: string,
  ): Promise<ShellClient> {
    const worker = await this.shell.client('node-1', 'worker');
    if (how !== 'keep') worker.onDelivery = received => worker.settle(received, how);
    const request = { queue, consumer: ++this.#lastConsumer, tag: '', autoAck: false, exclusive: false, window };
    const settings = table(release === undefined ? {} : { 'x-release': text(release) });
    await this.done(worker.session.consume({ ...request, arguments: settings }));
    return worker;
  }

  async shovel(name: string, more: JsonObject = {}, settings: Record<string, FieldValue> = {}): Promise<void> {
    await this.queue(name, settings);
    const target = 'dest-uri' in more ? {} : { 'dest-uri': HERE, 'dest-queue': 'sink' };
    const value = { 'src-uri': HERE, 'src-queue': name, ...target, ...more };
    await this.done(this.watched.management.shovels.set({ vhost: '/', name }, value, ADMINISTRATOR));
  }

  async schedule(name: string, more: JsonObject): Promise<void> {
    const value = { key: 'sink', ...more };
    await this.done(this.watched.management.schedules.set({ vhost: '/', name }, value, ADMINISTRATOR));
  }

  /** Defines an outbox whose claim a client holds that does no work, so that no node connects to a database. */
  async outbox(name: string): Promise<void> {
    await this.client.answer(
      'the claim',
      claim(this.client.node.broker, { vhost: '/' }, claimName('shovel', name), () => {}),
    );
    const value = { 'src-uri': 'postgresql://u@127.0.0.1:9/shop', 'src-table': 'warren_outbox', 'dest-uri': HERE };
    await this.done(this.watched.management.shovels.set({ vhost: '/', name }, value, ADMINISTRATOR));
  }

  /** Lets the last node report that it runs this outbox, whose table is empty. Without `countedMs`, it has always just counted the rows. */
  reportOutbox(name: string, countedMs?: number): void {
    const consent = this.client.gateway.parameters.get(shovelConsent.key({ vhost: '/', name }))!.value;
    const { clock } = this.client.node;
    const outbox = {
      ...EMPTY_TABLE,
      get countedMs() {
        return countedMs ?? clock.wallMs();
      },
    };
    this.watched.reported.shovels.push({ ...OUTBOX, name, consent, outbox });
  }

  /** Defines the links of these exchanges, which no simulated node runs. Returns their ids. */
  async links(...exchanges: string[]): Promise<string[]> {
    const { upstreams, federation } = this.watched.management;
    for (const name of exchanges) await this.client.declareExchange(name, 'fanout');
    await this.done(upstreams.set({ vhost: '/', name: 'east' }, { uri: 'amqp://127.0.0.1:9' }, ADMINISTRATOR));
    const policy = policySet('links', { 'federation-upstream': 'east' }, { pattern: `^(${exchanges.join('|')})$` });
    await this.done(this.client.gateway.changeParameter(policy));
    const links = await this.client.answer('the links', federation.list());
    return exchanges.map(name => links.find(({ link }) => link.name === name)!.id);
  }

  async redrive(queue: string, count: number, rate?: number): Promise<void> {
    await this.queue(queue);
    await this.publish(queue, count);
    await this.done(this.watched.management.redrives.move({ vhost: '/', queue, user: 'guest', to: 'sink', rate }));
  }

  async move(queue: string): Promise<void> {
    const { queueMoves } = this.watched.nodes[0]!.cluster.members;
    expect(await this.client.answer('the move', queueMoves.relocate(this.recordOf(queue).id))).toBeUndefined();
  }

  /** Changes the state of a queue in each replica, as a fault in the rules of the shard would. */
  async damage(name: string, change: (queue: QueueState, state: ShardState) => void): Promise<void> {
    await this.shell.world.run(500);
    for (const { cluster } of this.watched.nodes) {
      const { state } = cluster.replicas.shard(this.shell.homeOf(name))!.machine as unknown as { state: ShardState };
      change(state.queues.get(this.recordOf(name).id)!, state);
    }
  }

  runningShovel(name: string) {
    return this.watched.nodes.flatMap(({ shovels }) => shovels.works()).find(({ row }) => row.name === name);
  }
}
