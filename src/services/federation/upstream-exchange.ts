import type { ExchangeRecord } from '../../broker/records/topology-records.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { EMPTY_TABLE, type FieldTable, type FieldValue } from '../../message/field-table.ts';
import type { Method } from '../../protocols/amqp/methods.ts';
import { REPLIES } from '../../protocols/amqp/spec.ts';
import { type FederationLink, KEEPS_ARGUMENTS, LINK_PREFIX } from '../../service-definitions/federation/links.ts';
import type { RemoteAddress } from '../../service-definitions/shovel/amqp-address.ts';
import type { AmqpChannel } from '../ends/amqp-channel.ts';
import type { Reach } from '../ends/reach.ts';
import { bindingOf, declareMissing, lookUp, takerOf } from '../ends/remote-end.ts';
import type { Opened, PumpSource, SourceListener } from '../pump/ends.ts';
import { type Binding, boundUpstream, type ClusterVhost, type ExchangeHop } from './hops.ts';

/** The local exchange, and its link. */
export interface LinkedExchange {
  readonly link: FederationLink;
  readonly own: ClusterVhost;
  readonly exchange: ExchangeRecord;
  /** Ids ascend, and are never reused. */
  readonly bindings: () => readonly (Binding & { readonly id: number })[];
}

/** An exchange of an upstream, as the source of a pump. */
export interface UpstreamExchange extends PumpSource {
  readonly way: ExchangeHop;
  /** Says that settings do not apply to the existing queue. */
  readonly remark: string | undefined;
  /** Binds and unbinds on the upstream what has changed here. `isWhole`: also repeats existing bindings. */
  reconcile(isWhole: boolean): Promise<void>;
  /** Messages that wait on the upstream. Undefined: the connection has ended. */
  waiting(): Promise<number | undefined>;
}

const DURABLE = { passive: false, durable: true, noWait: false } as const;

export async function openUpstreamExchange(
  reach: Reach,
  address: RemoteAddress,
  linked: LinkedExchange,
  { taken, lost }: SourceListener,
): Promise<Opened<UpstreamExchange>> {
  const reached = await reach(address, takerOf({ taken, lost }));
  if (!reached.ok) return reached;
  const channel = reached.value;
  const { link, own, exchange, bindings } = linked;
  const { upstream, upstreamName: source } = link;
  const name = channel.serverProperties.get('cluster_name');
  const way: ExchangeHop = {
    from: { cluster: name?.type === 'string' ? name.value : '', vhost: address.vhost },
    to: own,
    exchange: link.name,
    uri: address.shown,
    maxHops: upstream.maxHops,
    trustsUserId: upstream.trustsUserId,
  };
  let seen = '';
  const reconcile = async (isWhole: boolean): Promise<string | undefined> => {
    const now = bindings();
    const state = `${now.length} ${now.reduce((last, { id }) => Math.max(last, id), 0)}`;
    if (state === seen && !isWhole) return undefined;
    seen = state;
    return there.bind(boundUpstream(now, way), isWhole);
  };
  const there = new Upstream(channel, source, queueNameOf(link, own, address.vhost));
  const wrong = (await there.prepare(exchange, link)) ?? (await there.bindAnew(boundUpstream(bindings(), way)));
  if (wrong !== undefined) return failed(wrong);
  const orLose = async (doing: Promise<string | undefined>): Promise<void> => {
    const why = await doing;
    if (why !== undefined) lost(why);
  };
  return succeeded({
    way,
    remark: there.remark,
    messageCount: 0,
    start: () => void orLose(there.consume(upstream.prefetch, upstream.consumerTag)),
    reconcile: isWhole => orLose(reconcile(isWhole)),
    waiting: () => there.waiting(),
    settle: tag => channel.acknowledge(tag),
    pause: () => channel.pause(),
    resume: () => channel.resume(),
    close: () => channel.close(),
  });
}

/** Deletes everything that a link has created at an address of its upstream, including messages that wait there. */
export async function removeFromUpstream(
  reach: Reach,
  address: RemoteAddress,
  { link, own }: Pick<LinkedExchange, 'link' | 'own'>,
): Promise<void> {
  const reached = await reach(address, takerOf({ taken: () => {}, lost: () => {} }));
  if (!reached.ok) return;
  const channel = reached.value;
  const queue = queueNameOf(link, own, address.vhost);
  await Promise.all([
    channel.ask({ name: 'queue.delete', queue, ifUnused: false, ifEmpty: false, noWait: false }),
    ...SUFFIXES.map(suffix => channel.ask(deleted(`${queue}${suffix}`, false))),
  ]);
  channel.close();
}

/** RabbitMQ's name for the queue that stores messages for this cluster. */
function queueNameOf(
  { vhost, name, upstreamName }: FederationLink,
  { cluster }: ClusterVhost,
  vhostThere: string,
): string {
  const isSame = vhost === vhostThere && name === upstreamName;
  const more = isSame ? '' : vhost === vhostThere ? `:${name}` : `:${vhost}:${name}`;
  return `${LINK_PREFIX}${upstreamName} -> ${cluster}${more}`;
}

const SUFFIXES = [' A', ' B'] as const;
const deleted = (exchange: string, ifUnused: boolean) =>
  ({ name: 'exchange.delete', exchange, ifUnused, noWait: false }) as const;

/**
 * The route of messages on the upstream: its exchange, an internal exchange, a queue. AMQP cannot list bindings. So each connection creates
 * a new internal exchange with the current bindings, and then deletes the previous one with its outdated bindings. The new exchange is
 * bound to the queue when it is complete.
 */
class Upstream {
  remark: string | undefined;
  readonly #channel: AmqpChannel;
  readonly #source: string;
  readonly #queue: string;
  #inner = '';
  #bound: ReadonlyMap<string, Binding> = new Map();

  constructor(channel: AmqpChannel, source: string, queue: string) {
    this.#channel = channel;
    this.#source = source;
    this.#queue = queue;
  }

  /** Returns the reason if the exchange or queue cannot be created. */
  async prepare(exchange: ExchangeRecord, { upstream }: FederationLink): Promise<string | undefined> {
    const { type, autoDelete, arguments: table } = exchange;
    const wanted = { name: 'exchange.declare', exchange: this.#source, type, autoDelete, internal: false } as const;
    const isMissing = await this.#isRefused({ ...wanted, ...DURABLE, passive: true, arguments: table }, 'not-found');
    if (!isMissing.ok) return isMissing.error;
    const made = isMissing.value ? await this.#ask({ ...wanted, ...DURABLE, arguments: table }) : undefined;
    if (made !== undefined) return made;
    const how = { isPredeclared: false, queueArguments: queueArguments(upstream) };
    const found = await declareMissing(this.#channel, this.#queue, how);
    if (!found.ok) return found.error;
    const queue = { queue: this.#queue, exclusive: false, autoDelete: false, arguments: how.queueArguments };
    const differs = await this.#isRefused({ name: 'queue.declare', ...queue, ...DURABLE }, 'precondition-failed');
    if (differs.ok && differs.value) this.remark = `queue '${this.#queue}' exists on the upstream: ${KEEPS_ARGUMENTS}`;
    return differs.ok ? undefined : differs.error;
  }

  async bindAnew(bindings: ReadonlyMap<string, Binding>): Promise<string | undefined> {
    const [first, second] = SUFFIXES.map(suffix => `${this.#queue}${suffix}`) as [string, string];
    const isInUse = await this.#isRefused(deleted(first, true), 'precondition-failed');
    if (!isInUse.ok) return isInUse.error;
    const [next, last] = isInUse.value ? [second, first] : [first, second];
    this.#inner = next;
    this.#bound = new Map();
    const inner = {
      name: 'exchange.declare',
      exchange: next,
      type: 'fanout',
      internal: true,
      autoDelete: true,
    } as const;
    const wrong =
      (isInUse.value ? await this.#ask(deleted(next, false)) : undefined) ??
      (await this.#ask({ ...inner, ...DURABLE, arguments: EMPTY_TABLE })) ??
      (await this.bind(bindings, true));
    if (wrong !== undefined) return wrong;
    return (await this.#leadOn()) ?? this.#ask(deleted(last, false));
  }

  async bind(bindings: ReadonlyMap<string, Binding>, isWhole: boolean): Promise<string | undefined> {
    const before = this.#bound;
    if (isWhole && before.size > 0) {
      const wrong = await this.#leadOn();
      if (wrong !== undefined) return wrong;
    }
    const added = [...bindings].filter(([key]) => isWhole || !before.has(key)).map(([, binding]) => binding);
    const removed = [...before].filter(([key]) => !bindings.has(key)).map(([, binding]) => binding);
    this.#bound = bindings;
    const answers = await Promise.all([
      ...added.map(binding => this.#ask({ name: 'exchange.bind', ...this.#between(binding) })),
      ...removed.map(binding => this.#ask({ name: 'exchange.unbind', ...this.#between(binding) })),
    ]);
    return answers.find(answer => answer !== undefined);
  }

  async consume(prefetchCount: number, consumerTag: string): Promise<string | undefined> {
    const answer = await this.#channel.consume(this.#queue, consumerTag, prefetchCount, EMPTY_TABLE);
    return answer.name === 'basic.consume-ok' ? undefined : this.#channel.giveUp(answer);
  }

  async waiting(): Promise<number | undefined> {
    const answer = await lookUp(this.#channel, this.#queue);
    return answer.name === 'queue.declare-ok' ? answer.messageCount : undefined;
  }

  #leadOn(): Promise<string | undefined> {
    return this.#ask(bindingOf(this.#queue, { exchange: this.#inner, exchangeKey: '' }));
  }

  #between({ routingKey, arguments: table }: Binding) {
    return { source: this.#source, destination: this.#inner, routingKey, arguments: table, noWait: false };
  }

  /** Returns undefined if the request has succeeded, and otherwise the reason. */
  async #ask(method: Method): Promise<string | undefined> {
    const answer = await this.#channel.ask(method);
    return answer.name === `${method.name}-ok` ? undefined : this.#channel.giveUp(answer);
  }

  /** Whether the request is refused for this reason. Another failure returns its text. */
  async #isRefused(method: Method, reply: keyof typeof REPLIES): Promise<Result<boolean, string>> {
    const answer = await this.#channel.ask(method);
    if (answer.name === `${method.name}-ok`) return succeeded(false);
    if (answer.name !== 'channel.close' || answer.replyCode !== REPLIES[reply].code)
      return failed(this.#channel.giveUp(answer));
    const refusal = await this.#channel.open();
    return refusal === undefined ? succeeded(true) : failed(refusal);
  }
}

function queueArguments({ expiresMs, messageTtlMs, queueType }: FederationLink['upstream']): FieldTable {
  const table = new Map<string, FieldValue>();
  if (expiresMs !== undefined) table.set('x-expires', { type: 'int64', value: BigInt(expiresMs) });
  if (messageTtlMs !== undefined) table.set('x-message-ttl', { type: 'int64', value: BigInt(messageTtlMs) });
  return table.set('x-queue-type', { type: 'string', value: queueType });
}
