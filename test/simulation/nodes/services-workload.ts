import { InternalClient, type InternalMessage } from '../../../src/broker/internal/internal-client.ts';
import type { JsonObject } from '../../../src/broker/policies/json-value.ts';
import type { Delivery } from '../../../src/broker/port/broker.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { utf8Encode } from '../../../src/lib/bytes.ts';
import type { Random } from '../../../src/lib/random.ts';
import { EMPTY_TABLE } from '../../../src/message/field-table.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { decodeProperties, encodeProperties } from '../../../src/message/properties.ts';
import type { RedriveRequest } from '../../../src/service-definitions/requests/redrive-request.ts';
import { SCHEDULE, scheduleConsent } from '../../../src/service-definitions/schedule/definition.ts';
import { SHOVEL, shovelConsent } from '../../../src/service-definitions/shovel/consent.ts';
import { orderTask, taskOf } from '../../../src/service-definitions/task.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { bodyOf, type ShellClient, type ShellCluster } from './shell-cluster.ts';
import type { ShellNode } from './shell-node.ts';
import { PLACE } from './task-controllers.ts';
import { pick } from './workload/worker.ts';

/** The queues in which the work of the services ends. */
const SINKS = ['scheduled', 'shovelled', 'delayed', 'letters', 'redriven'] as const;
type Sink = (typeof SINKS)[number];

const STEP_MS = 1_000;
const EVERY_SECONDS = 2;
/** At one message a second, the redrive lasts through several faults. */
const PARKED = 12;
const SHOVEL_PARAMETER = {
  vhost: DEFAULT_VHOST,
  component: SHOVEL,
  name: 'carry',
  value: JSON.stringify({
    'src-uri': 'amqp://',
    'src-queue': 'to-shovel',
    'dest-uri': 'amqp://',
    'dest-queue': 'shovelled',
  }),
};

/** Gives work to a schedule, a shovel, a delayed exchange, a queue with dead letters and a redrive, and notes what arrives. */
export class ServicesWorkload {
  readonly #cluster: ShellCluster;
  readonly #random: Random;
  /** By sink: the bodies of confirmed messages, or the seconds at which runs were due. */
  readonly #due = new Map(SINKS.map(sink => [sink, new Set<string>()]));
  /** By sink: how often each has arrived as a first delivery. */
  readonly #arrived = new Map(SINKS.map(sink => [sink, new Map<string, number>()]));
  #at: { readonly node: ShellNode; readonly client: InternalClient } | undefined;
  #beganSeconds = 0;
  #lastBody = 0;
  #isReading = false;
  /** The last messages, which are published after the faults, and whether each is confirmed. */
  readonly #unprobed = new Set<Sink>(['shovelled', 'delayed', 'letters']);
  /** The operator pauses and resumes the shovel to follow this. */
  isShovelPaused = false;

  constructor(cluster: ShellCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  async begin(): Promise<void> {
    const client = await this.#cluster.client('node-0');
    for (const queue of [...SINKS, 'to-shovel', 'parked']) await client.declare(queue);
    const dying = { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('letters') };
    await client.declare('dying', { arguments: table({ ...dying, 'x-message-ttl': int(1_500) }) });
    await client.declareExchange('later', 'x-delayed-message', table({ 'x-delayed-type': text('fanout') }));
    await client.bind('delayed', 'later', '');
    const nowMs = client.node.clock.wallMs();
    this.#beganSeconds = Math.floor(nowMs / 1_000);
    const value = JSON.stringify({ key: 'scheduled', every: `${EVERY_SECONDS}s`, missed: 'all' });
    const schedule = { vhost: DEFAULT_VHOST, component: SCHEDULE, name: 'tick', value };
    for (const one of [schedule, scheduleConsent.to(schedule, nowMs), SHOVEL_PARAMETER]) {
      await client.answer('set a parameter', client.gateway.changeParameter({ kind: 'set-parameter', ...one }));
    }
    await this.#orderRedrive(client);
    this.#step();
  }

  async #orderRedrive(client: ShellClient): Promise<void> {
    const properties = encodeProperties({ headers: table({ 'x-first-death-queue': text('redriven') }) });
    for (let i = 0; i < PARKED; i++) {
      client.publish('parked', `${i}`, '', { properties });
      this.#due.get('redriven')!.add(`${i}`);
    }
    await this.#cluster.world.until('all are parked', () => client.confirmedNumbers.size === PARKED);
    const from = client.gateway.topology.queue(DEFAULT_VHOST, 'parked')!.id;
    const through = Number.MAX_SAFE_INTEGER;
    const request = { from, asTheyAre: false, through, leftBefore: 0, rate: 1 } satisfies Partial<RedriveRequest>;
    const firstNode = this.#cluster.idOf(pick(this.#random, this.#cluster.names));
    const order = { kind: 'redrive', queue: 'parked', user: 'guest', startedMs: 0, firstNode, total: PARKED };
    await client.answer('order', orderTask(client.gateway, PLACE, { ...order, request: request as JsonObject }));
  }

  /** Called when the faults have ended. All runs up to the next one are due, and one more message of each other kind. */
  finish(): void {
    this.isShovelPaused = false;
    this.#isReading = true;
    this.#at?.client.close();
    const lastSeconds = this.#cluster.node('node-0').clock.wallMs() / 1_000 + EVERY_SECONDS;
    for (let due = this.#beganSeconds + EVERY_SECONDS; due <= lastSeconds; due += EVERY_SECONDS) {
      this.#due.get('scheduled')!.add(`${due}`);
    }
  }

  /** Returns what has not happened yet. */
  missing(): string[] {
    const parameters = this.#at?.node.cluster?.nodeSession?.parameters;
    const end = parameters && taskOf(parameters, PLACE)?.end;
    const lacking = SINKS.flatMap(sink => {
      const left = [...this.#due.get(sink)!].filter(id => !this.#arrived.get(sink)!.has(id));
      return left.length === 0 ? [] : `${sink} lacks ${left.length}, from ${left[0]} on`;
    });
    return [
      ...lacking,
      ...[...this.#unprobed].map(sink => `no message for ${sink} is confirmed`),
      ...(end?.state === 'done' ? [] : [`the redrive has not ended well: ${JSON.stringify(end)}`]),
    ];
  }

  /** Returns what has arrived twice. A shovel may repeat messages when its node is lost. */
  repeated(): string[] {
    return SINKS.filter(sink => sink !== 'shovelled').flatMap(sink =>
      [...this.#arrived.get(sink)!].flatMap(([id, count]) => (count > 1 ? `${sink} has ${id} twice` : [])),
    );
  }

  get arrivals(): number {
    return SINKS.reduce((sum, sink) => sum + this.#arrived.get(sink)!.size, 0);
  }

  #step(): void {
    this.#cluster.world.schedule(STEP_MS, () => this.#step());
    const at = this.#at;
    if (at === undefined || at.client.isOver || at.node.life.isOver) void this.#connect();
    else if (!at.node.life.isPaused) {
      this.#operate(at.node);
      const headers = table({ 'x-delay': int(this.#random.integer(1, 3_000)) });
      const delayed = { headers: () => headers, properties: encodeProperties({ headers }) };
      void this.#publish(at.client, 'shovelled', { routingKey: 'to-shovel' });
      void this.#publish(at.client, 'letters', { routingKey: 'dying' });
      void this.#publish(at.client, 'delayed', { exchange: 'later', ...delayed });
    }
  }

  async #connect(): Promise<void> {
    const ready = this.#cluster.running().filter(node => node.isReady && !node.life.isPaused);
    if (ready.length === 0) return;
    const node = pick(this.#random, ready);
    const opened = await InternalClient.open(node.broker, { vhost: DEFAULT_VHOST }, () => {});
    if (!opened.ok) return;
    const client = opened.value;
    this.#at = { node, client };
    for (const queue of this.#isReading ? SINKS : []) {
      const take = (delivery: Delivery): void => {
        this.#note(queue, delivery);
        client.settle(delivery);
      };
      if (!(await client.consume({ queue, arguments: EMPTY_TABLE, window: 100 }, take)).ok) client.close();
    }
  }

  #note(sink: Sink, delivery: Delivery): void {
    const { timestamp } = decodeProperties(decodeMessageBlock(delivery.content).properties)!;
    const id = sink === 'scheduled' ? `${timestamp}` : bodyOf(delivery);
    const arrived = this.#arrived.get(sink)!;
    arrived.set(id, (arrived.get(id) ?? 0) + (delivery.redelivered ? 0 : 1));
  }

  #operate({ cluster, clock }: ShellNode): void {
    const gateway = cluster!.nodeSession!;
    const key = shovelConsent.key(SHOVEL_PARAMETER);
    if ((gateway.parameters.get(key) === undefined) === this.isShovelPaused) return;
    void gateway.changeParameter(
      this.isShovelPaused
        ? { kind: 'clear-parameter', ...key }
        : { kind: 'set-parameter', ...shovelConsent.to(SHOVEL_PARAMETER, clock.wallMs()) },
    );
  }

  async #publish(client: InternalClient, sink: Sink, fields: Partial<InternalMessage>): Promise<void> {
    const isProbe = this.#isReading;
    if (isProbe && !this.#unprobed.has(sink)) return;
    const id = `${++this.#lastBody}`;
    const body = utf8Encode(id);
    const message = { exchange: '', routingKey: '', properties: encodeProperties({}), ...fields };
    if ((await client.publish({ ...message, body: [body], bodyBytes: body.length })) !== 'safe') return;
    this.#due.get(sink)!.add(id);
    if (isProbe) this.#unprobed.delete(sink);
  }
}
