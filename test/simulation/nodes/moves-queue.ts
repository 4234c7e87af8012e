import { SHARED_LIMIT, sharedLimitValue } from '../../../src/broker/policies/shared-limits.ts';
import { locationsOf, shardOf } from '../../../src/broker/records/topology-records.ts';
import type { ExchangeDeclaration } from '../../../src/broker/topology/declarations.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { HELD_GROUPS_MAX } from '../../../src/queue/commands/limits.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { type Received, ShellClient, type ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

const YES: FieldValue = { type: 'boolean', value: true };
const HOUR_MS = 3_600_000;

/** A limit for all queues that have drawn it. It lets consumers keep up. */
export const RESTLESS_LIMIT = {
  vhost: '/',
  component: SHARED_LIMIT,
  name: 'all',
  value: JSON.stringify(sharedLimitValue({ perSecond: 5_000, atOnce: 500 })),
};

/** Settings that take no message away. A queue has any of them; later ones are left out if the broker refuses the combination. */
const SETTINGS: readonly Readonly<Record<string, FieldValue>>[] = [
  { 'x-group-header': text('group') },
  { 'x-message-deduplication': YES, 'x-cache-ttl': int(HOUR_MS) },
  { 'x-message-deduplication': YES },
  { 'x-delayed-retry-min': int(200), 'x-delayed-retry-type': text('all') },
  { 'x-max-priority': int(3) },
  { 'x-single-active-consumer': YES },
  { 'x-rate-limit': int(2_000) },
  { 'x-shared-limit': text(RESTLESS_LIMIT.name) },
  { 'x-circuit-breaker': int(20) },
  { 'x-max-length': int(1_000_000), 'x-overflow': text('reject-publish') },
  { 'x-max-length': int(1_000_000) },
  { 'x-message-ttl': int(HOUR_MS) },
  { 'x-expires': int(HOUR_MS) },
  { 'x-track': text('1h') },
  { 'x-history-max-age': text('1h') },
  { 'x-parts': int(1) },
  { 'x-parts': int(3) },
];

const PUBLISH_MS = 30;
/** The maximum time for one message. With slow consumers, queues have messages in several shards for long. */
const WORK_MS = [15, 500] as const;
const REPEATED = 0.2;
const REPEATED_MAX = 30;
/** The share of messages that are delayed for a moment, in a queue with delayed messages, and their maximum delay. */
const DELAYED = 0.03;
const DELAY_MS_MAX = 3_000;
/** This delay ends long after the run, and before any message expires. */
const LATER_MS = HOUR_MS / 2;
/** The numbers of groups with such a message: a few, more than a shard can leave behind, and more than half of them can. */
const LATER_GROUPS = { few: [1, 3, 40], many: [HELD_GROUPS_MAX + 100, HELD_GROUPS_MAX * 2 + 500] } as const;
const LATER_TOGETHER = 1_000;
/** They are published after at most this number of steps. */
const LATER_STEPS_MAX = 300;

interface Message {
  readonly group: string;
  readonly number: number;
  isConfirmed: boolean;
  isSeen: boolean;
}

/** A queue with a publisher and a consumer on each node. All of them return when they have lost their nodes. */
export class RestlessQueue {
  readonly name: string;
  readonly #cluster: ShellCluster;
  readonly #random: Random;
  readonly #violation: (text: string) => void;
  arguments: ExchangeDeclaration['arguments'] = new Map();
  readonly #messages = new Map<string, Message>();
  /** The messages that are due after the run. */
  readonly #later = new Map<string, Message>();
  /** By group: the last message that was delivered for the first time. */
  readonly #last = new Map<string, number>();
  #publisher: ShellClient | undefined;
  /** The publishers so far. */
  #epoch = 0;
  #sent = 0;
  /** The last messages of the current publisher, which it sends again if the queue knows their ids. */
  #latest: { readonly body: string; readonly group: string }[] = [];
  readonly #workMs: number;
  readonly #consumers = new Map<string, ShellClient>();
  readonly #busy = new Set<string>();
  /** The number of groups with a message that is due after the run, and those that are not published yet. */
  readonly laterGroups: number;
  #laterLeft: number;
  #stepsUntilLater: number;
  isPublishing = true;
  isSlow = true;

  constructor(name: string, cluster: ShellCluster, random: Random, violation: (text: string) => void) {
    this.name = name;
    this.#cluster = cluster;
    this.#random = random;
    this.#violation = violation;
    this.#workMs = pick(random, WORK_MS)!;
    const draw = random.next();
    this.laterGroups = draw < 0.6 ? 0 : pick(random, LATER_GROUPS[draw < 0.96 ? 'few' : 'many'])!;
    this.#laterLeft = this.laterGroups;
    this.#stepsUntilLater = pick(random, [0, random.integer(0, LATER_STEPS_MAX)])!;
  }

  async declare(): Promise<void> {
    const client = await this.#cluster.client('node-0');
    const asked = SETTINGS.filter(
      one => this.#random.next() < 0.2 || ('x-group-header' in one && this.laterGroups > HELD_GROUPS_MAX),
    );
    for (;;) {
      this.arguments = table(Object.assign({}, ...asked));
      const declared = await client.declare(this.name, { arguments: this.arguments });
      if (declared.ok) break;
      if (asked.pop() === undefined) throw new Error(`'${this.name}' is refused: ${JSON.stringify(declared)}`);
    }
    await client.connection.close();
  }

  /** To be called every `PUBLISH_MS`. */
  step(): void {
    for (const { name } of this.#cluster.running())
      if (!this.#isThere(this.#consumers.get(name))) void this.#consume(name);
    if (!this.isPublishing) return;
    const publisher = this.#publisher;
    if (publisher === undefined || !this.#isThere(publisher)) void this.#comeBack();
    else if (publisher.connection.mayPublish) {
      for (let i = 0; i < 2; i++) this.#publish(publisher);
      if (this.#stepsUntilLater-- <= 0) this.#publishLater(publisher);
    }
  }

  #publishLater(publisher: ShellClient): void {
    for (let i = 0; i < LATER_TOGETHER && this.#laterLeft > 0 && publisher.connection.mayPublish; i++)
      this.#publishNew(publisher, `later/${this.#laterLeft--}`, LATER_MS);
  }

  #isThere(client: ShellClient | undefined): client is ShellClient {
    return client !== undefined && client.closedReason === undefined && !client.node.life.isOver;
  }

  async #connect(name: string): Promise<ShellClient | undefined> {
    const node = this.#cluster.node(name);
    if (!node.isReady || this.#busy.has(name)) return undefined;
    this.#busy.add(name);
    const client = await ShellClient.connect(this.#cluster, node).catch(() => undefined);
    this.#busy.delete(name);
    return client;
  }

  async #comeBack(): Promise<void> {
    const node = pick(this.#random, this.#cluster.running());
    this.#publisher = node && (await this.#connect(node.name));
    this.#epoch++;
    this.#latest = [];
  }

  #publish(publisher: ShellClient): void {
    const known =
      this.arguments.has('x-cache-ttl') && this.#random.next() < REPEATED && pick(this.#random, this.#latest);
    if (known) {
      this.#send(publisher, known.body, known.group);
      return;
    }
    if (this.laterGroups > 0 && this.#random.next() < DELAYED)
      this.#publishNew(publisher, `soon/${this.#sent}`, this.#random.integer(1, DELAY_MS_MAX));
    // Messages of a lost publisher can arrive after those of the next one.
    else this.#publishNew(publisher, `${this.#epoch}/${this.#random.integer(0, 9)}`, 0);
  }

  #publishNew(publisher: ShellClient, group: string, delayMs: number): void {
    const body = `${this.name} ${++this.#sent}`;
    const number = this.#send(publisher, body, group, delayMs);
    if (number === undefined) return;
    if (delayMs === 0) this.#latest = [...this.#latest.slice(1 - REPEATED_MAX), { body, group }];
    const message = { group, number: this.#sent, isConfirmed: false, isSeen: false };
    (delayMs === LATER_MS ? this.#later : this.#messages).set(body, message);
    const look = (): void => {
      // A node that loses its place in the cluster refuses them, and ends the connection.
      if (publisher.rejectedNumbers.has(number) && this.#isThere(publisher)) this.#violation(`${body} was refused`);
      message.isConfirmed = publisher.confirmedNumbers.has(number);
      if (!message.isConfirmed && this.#isThere(publisher)) this.#cluster.world.schedule(PUBLISH_MS, look);
    };
    this.#cluster.world.schedule(PUBLISH_MS, look);
  }

  #send(publisher: ShellClient, body: string, group: string, delayMs = 0): number | undefined {
    const due: FieldValue = { type: 'int64', value: BigInt(Math.round(publisher.node.clock.wallMs() + delayMs)) };
    const delay = delayMs > 0 && { 'x-opt-delivery-time': due };
    const headers = table({ group: text(group), 'x-deduplication-header': text(body), ...delay });
    const number = publisher.publish(this.name, body, '', {
      headers: () => headers,
      properties: encodeProperties({ headers, priority: this.#random.integer(0, 3) }),
    });
    if (typeof number === 'number') return number;
    this.#violation(`a message to ${this.name} is ${number}`);
    return undefined;
  }

  async #consume(name: string): Promise<void> {
    const client = await this.#connect(name);
    if (client === undefined) return;
    this.#consumers.set(name, client);
    client.onDelivery = received => this.#received(client, received);
    const window = pick(this.#random, [0, 1, 5, 30, 200]);
    const request = {
      queue: this.name,
      consumer: 1,
      tag: '',
      autoAck: false,
      exclusive: false,
      arguments: new Map(),
      window,
    };
    const consuming = await client.session.consume(request);
    if (!consuming.ok && this.#isThere(client)) await this.#leave(client);
  }

  async #leave(client: ShellClient): Promise<void> {
    client.closedReason ??= 'the queue refused its consumer';
    await client.connection.close();
  }

  #received(client: ShellClient, received: Received): void {
    const { body, redelivered } = received;
    const message = this.#messages.get(body);
    if (message === undefined) {
      this.#violation(`${body} ${this.#later.has(body) ? 'came before it was due' : 'was never published'}`);
      return;
    }
    if (message.isSeen && !redelivered) this.#violation(`${body} came twice`);
    const { group, number } = message;
    const isOrdered = this.arguments.has('x-group-header') && !this.arguments.has('x-max-priority');
    if (isOrdered && !message.isSeen && number < (this.#last.get(group) ?? 0)) this.#violation(`${body} came late`);
    if (!message.isSeen) this.#last.set(group, number);
    message.isSeen = true;
    const workMs = this.#random.integer(1, this.isSlow ? this.#workMs : 1);
    this.#cluster.world.schedule(workMs, () => {
      if (this.#isThere(client)) client.settle(received, this.#random.next() < 0.02 ? 'return' : 'settle');
    });
  }

  /** Confirmed messages that no consumer has received, except those that are due after the run. */
  missing(): string[] {
    return [...this.#messages].filter(([, one]) => one.isConfirmed && !one.isSeen).map(([body]) => body);
  }

  /** Says so if the shards have fewer delayed messages than were confirmed for after the run. */
  missingLater(): string[] {
    const confirmed = [...this.#later.values()].filter(one => one.isConfirmed).length;
    const record = this.#cluster.leaderOf()?.cluster?.replicas.metadata.machine.topology.queue('/', this.name);
    const kept = (record === undefined ? [] : locationsOf(record)).reduce((sum, place) => {
      const group = shardOf(place)!;
      const shard = this.#cluster.leaderOf(group)?.cluster?.replicas.shard(group);
      return sum + (shard?.machine.queueCounts(place.id)?.resting ?? 0);
    }, 0);
    return kept < confirmed ? [`${this.name} has ${kept} of ${confirmed}`] : [];
  }

  get unconfirmed(): number {
    return this.#isThere(this.#publisher) ? this.#publisher.unanswered : 0;
  }

  get sent(): number {
    return this.#sent;
  }
}

export { PUBLISH_MS };
