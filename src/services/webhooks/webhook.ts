import { createHash } from 'node:crypto';
import { forEveryRelease } from '../../broker/arguments/consumer-arguments.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { type Delivery, type Failure, NO_OFFSET, type SettleHow } from '../../broker/port/broker.ts';
import { brokerErrorText } from '../../broker/port/broker-error.ts';
import { KEPT_DELAY_MS, resultOfFailure } from '../../broker/session/consuming/safe-defaults.ts';
import { randomId } from '../../lib/random-id.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { failureReason } from '../../message/failure-reason.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { isSingleAttempt, type OwnRetries } from '../../message/own-retries.ts';
import { type BasicProperties, decodeProperties } from '../../message/properties.ts';
import { SHARED_WEBHOOK_TAG, WEBHOOK_TAG } from '../../message/shovel-tags.ts';
import { shortened } from '../../message/text.ts';
import type { NameInVhost } from '../../service-definitions/consent/consent.ts';
import type { LocalAddress } from '../../service-definitions/shovel/amqp-address.ts';
import { type ShovelDefinition, shownDestination } from '../../service-definitions/shovel/definition.ts';
import { type HttpAddress, parseEndpoint, withPath } from '../../service-definitions/shovel/http-address.ts';
import { ownQueueOf } from '../../service-definitions/shovel/own-queue.ts';
import { tlsOptions } from '../../service-definitions/shovel/tls-options.ts';
import type { WebhookDestination } from '../../service-definitions/shovel/webhook-destination.ts';
import { openFirst } from '../ends/first-end.ts';
import { messageOf, type OpenQueue, type OwnQueue, openLocalQueue } from '../ends/local-end.ts';
import type { Opened, TakenMessage } from '../pump/ends.ts';
import { Line } from '../pump/line.ts';
import type { PumpState } from '../pump/pump-options.ts';
import type { ShovelDependencies, ShovelProgress } from '../pump/work.ts';
import { callHeaders, customerKeyIn, textOf } from './call-headers.ts';
import { BYTES_MAX, type Callable, CallSlots } from './call-slots.ts';
import { Deferrals } from './delays.ts';
import { type Endpoint, type EndpointCall, Endpoints } from './endpoints.ts';
import { FailedCalls } from './failed-calls.ts';
import { HttpCaller, type HttpCallerDependencies } from './http-caller.ts';
import { LastAnswers } from './last-answers.ts';
import { blamesMessage, type CallResult, verdictOf } from './responses.ts';

/** A message that may be the reason why an endpoint backs off returns this time after the backoff, so that the next probe gets another one. */
const BEHIND_MS = 1_000;
/** The interval at which messages that wait for a slot are checked. */
const WAITING_RECONCILE_MS = 100;
/** The maximum number of endpoints in backoff that operators see, and the maximum length of the key that they see with each. */
const BACKING_OFF_MAX = 20;
const SHOWN_KEY_BYTES = 100;
/** The header with the path, if the address of the endpoint has none. */
const PATH_HEADER = 'uri_path';

type QueueConfig = ReturnType<ClusterGateway['settings']['of']>;

export interface WebhookDependencies
  extends ShovelDependencies,
    Pick<OwnQueue, 'isDeleted' | 'mayBeTemporary' | 'isUpgraded'>,
    Pick<HttpCallerDependencies, 'hosts' | 'names' | 'proxy'> {
  /** The current settings of a queue. Undefined if it does not exist. */
  readonly settings: (queue: { readonly vhost: string; readonly queue: string }) => QueueConfig | undefined;
}

interface Source extends OpenQueue {
  readonly vhost: string;
  readonly lost: (reason: string) => void;
}

/** A message that the shovel has from its queue. */
interface Taken {
  readonly source: Source;
  readonly consumer: number;
  readonly message: TakenMessage;
  /** The numbers of earlier failures, and of returns without one. */
  readonly failures: number;
  readonly returns: number;
  readonly own: OwnRetries | undefined;
  /** Identifies the message in each delivery, on any node. Undefined if its slot in the queue is unknown. */
  readonly position: string | undefined;
}

/** A message with a valid address. */
interface Job extends Taken, Callable {
  readonly properties: BasicProperties;
  readonly address: HttpAddress;
}

/**
 * A shovel whose destination is an HTTP endpoint: each message is a call. In contrast to a pump, it returns a message that was not accepted to
 * the queue, whose settings determine further attempts.
 */
export class Webhook {
  readonly #shovel: NameInVhost;
  readonly #definition: ShovelDefinition;
  readonly #destination: WebhookDestination;
  readonly #deps: WebhookDependencies;
  readonly #caller: HttpCaller;
  readonly #endpoints = new Endpoints(() => this.#givesUp);
  /** Undefined unless the addresses come from the messages, so that endpoints must not wait for each other. */
  readonly #slots: CallSlots<Job> | undefined;
  readonly #deferrals = new Deferrals();
  readonly #rate = new CallRate();
  readonly #answers = new LastAnswers();
  readonly #failing = new FailedCalls();
  readonly #line: Line<Source>;
  /** Why no address of the definition may be called. */
  readonly #refusal: string | undefined;
  /** The endpoints of the definition. Once a message has named a path, only their hosts can block the shovel. */
  #fixed: readonly Endpoint[];
  #hasPaths = false;
  #sourceUri: string;
  /** The queue that was opened last. Its permissions apply to the answers, even while it is closed. */
  #lastSource: Source | undefined;
  #consumer: number | undefined;
  /** Cancels the timer for the end of a backoff, or for the messages that wait for a slot. */
  #cancelTimer: (() => void) | undefined;
  #window = 0;
  #calls = 0;
  /** The size of all messages that the shovel has. */
  #bytes = 0;
  #forwarded = 0;
  #failedCalls = 0;
  /** The number of messages after which the shovel ends. Undefined: not known yet. */
  #left: number | undefined;
  /** The queue without a dead-letter exchange that keeps messages, with the time and the reason of the last one. */
  #kept: { readonly queue: string; readonly atMs: number; readonly reason: string } | undefined;
  #wasBlocked = false;
  #isStopping = false;
  /** The callbacks to run as soon as no call is in flight. */
  readonly #drained: (() => void)[] = [];

  constructor(
    shovel: NameInVhost,
    definition: ShovelDefinition,
    destination: WebhookDestination,
    deps: WebhookDependencies,
  ) {
    const { source, reconnectDelayMs: pauseMs } = definition;
    const { clock, hosts, names, proxy, changed } = deps;
    this.#shovel = shovel;
    this.#definition = definition;
    this.#destination = destination;
    this.#deps = deps;
    this.#fixed = destination.addresses.map(address => endpointOf(address));
    this.#sourceUri = source.addresses[0]!.shown;
    this.#caller = new HttpCaller({ clock, hosts, names, proxy, timeoutMs: destination.timeoutMs });
    this.#slots = destination.addressHeader === undefined ? undefined : this.#newSlots();
    this.#left = typeof source.deleteAfter === 'number' ? source.deleteAfter : undefined;
    this.#line = new Line<Source>({
      clock,
      pauseMs,
      changed,
      open: lost => this.#open(lost),
      opened: opened => this.#begin(opened),
      lost: () => {
        this.#consumer = undefined;
        this.#spareWaiting();
      },
    });
    this.#refusal = hosts.refusalOfAll(destination.addresses);
    if (this.#refusal === undefined) void this.#line.connect();
  }

  get progress(): ShovelProgress {
    const uris = { sourceUri: this.#sourceUri, destinationUri: shownDestination(this.#definition.destination) };
    const { clock } = this.#deps;
    const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()];
    const all = this.#endpoints.backingOff();
    const resting = all.slice(0, BACKING_OFF_MAX).map(one => ({ ...one, sinceMs: wallMs - (nowMs - one.sinceMs) }));
    const kept = this.#keptAt(nowMs);
    return {
      ...this.#stateWith(all[0] && `${all[0].endpoint} has an open circuit: ${all[0].reason}`, nowMs),
      ...uris,
      forwarded: this.#forwarded,
      pending: this.#calls,
      awaitedQueue: this.#line.end?.awaitedQueue,
      push: {
        callsPerSecond: this.#rate.at(nowMs),
        failedCalls: this.#failedCalls,
        failing: this.#failing.at(nowMs),
        resting,
        restingCount: all.length,
        lastAnswers: this.#answers.all(),
        queue: this.#lastSource?.name,
        queueVhost: this.#lastSource?.vhost,
        keeper: kept?.queue,
        keptReason: kept?.reason,
      },
    };
  }

  #keptAt(nowMs: number) {
    return this.#kept !== undefined && nowMs - this.#kept.atMs < 2 * KEPT_DELAY_MS ? this.#kept : undefined;
  }

  #stateWith(reason: string | undefined, nowMs: number): PumpState {
    if (this.#refusal !== undefined) return { state: 'starting', reason: this.#refusal };
    if (this.#line.end === undefined) return { state: 'starting', reason: this.#line.trouble };
    return { state: this.#isBlocked(nowMs) ? 'blocked' : 'running', reason };
  }

  /** Stops the webhook, and resolves when no HTTP calls are in flight. Each call ends within its timeout. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#reconcile();
    this.#spareWaiting();
    if (this.#calls > 0) await new Promise<void>(resolve => this.#drained.push(resolve));
    this.abandon();
  }

  abandon(): void {
    this.#isStopping = true;
    this.#cancelTimer?.();
    this.#line.close();
    this.#spareWaiting();
    this.#caller.close();
  }

  check(): void {
    this.#line.end?.rebind();
  }

  // ---- The queue ----

  #open(lost: (reason: string) => void): Promise<Opened<Source>> {
    const { source } = this.#definition;
    return openFirst(source.addresses, lost, async (address, over) => {
      if (address.kind === 'remote') return failed('it is another broker');
      this.#sourceUri = address.shown;
      // Without its certificates, the shovel takes no messages, whose calls would only fail.
      for (const one of this.#destination.addresses) {
        const options = await tlsOptions(one);
        if (!options.ok) return failed(`${one.shown}: ${options.error}`);
      }
      const opened = await this.#openQueue(address, over);
      if (!opened.ok) return opened;
      const { vhost } = address;
      const { name: queue } = opened.value;
      if (this.#deps.settings({ vhost, queue })?.stream === undefined) {
        const end = opened.value;
        const lost = (reason: string): void => {
          over(reason);
          end.close();
        };
        return succeeded({ ...end, vhost, lost });
      }
      opened.value.close();
      return failed(`'${queue}' is a stream, which takes no message back; bind a queue to its exchange`);
    });
  }

  #openQueue(address: LocalAddress, lost: (reason: string) => void): Promise<Opened<OpenQueue>> {
    const { broker, clock, isDeleted, mayBeTemporary, isUpgraded } = this.#deps;
    const context = { broker, name: `Shovel ${this.#shovel.name}` };
    const name = ownQueueOf(this.#shovel, this.#definition);
    const isStopped = (): boolean => this.#isStopping;
    const keepsMessages = (): boolean =>
      this.#keptAt(clock.monotonicMs()) !== undefined || this.#endpoints.backingOff().length > 0;
    const own =
      name === undefined ? undefined : { name, isDeleted, mayBeTemporary, isUpgraded, isStopped, keepsMessages };
    return openLocalQueue(context, address, this.#definition.source, lost, own);
  }

  #begin(source: Source): void {
    this.#lastSource = source;
    if (this.#definition.source.deleteAfter === 'queue-length') this.#left ??= source.messageCount;
    if (this.#left === 0) this.#deps.finished();
    else void this.#consume(source);
  }

  async #consume(source: Source): Promise<void> {
    this.#window = this.#wantedWindow(this.#deps.clock.monotonicMs());
    const known = (consumer: number): void => {
      if (this.#line.end === source) this.#consumer = consumer;
    };
    const consumed = await source.client.consume(
      {
        queue: source.name,
        tag: this.#slots === undefined ? WEBHOOK_TAG : SHARED_WEBHOOK_TAG,
        arguments: forEveryRelease(this.#definition.source.consumerArguments),
        window: this.#window,
      },
      delivery => {
        known(delivery.consumer);
        this.#take(source, delivery);
      },
      () => source.lost(`queue '${source.name}' is gone`),
    );
    if (!consumed.ok) return source.lost(brokerErrorText(consumed.error));
    known(consumed.value);
    this.#reconcile();
  }

  /** Whether all endpoints of the definition back off. */
  #isBlocked(nowMs: number): boolean {
    return this.#fixed.length > 0 && this.#fixed.every(one => this.#endpoints.isBackingOff(one, nowMs));
  }

  /** Whether no endpoint of the definition may be called, not even as a probe. */
  #awaitsProbe(nowMs: number): boolean {
    return this.#fixed.length > 0 && !this.#fixed.some(one => this.#endpoints.mayCall(one, nowMs));
  }

  #wantedWindow(nowMs: number): number {
    const working = this.#fixed.find(one => !this.#endpoints.isBackingOff(one, nowMs));
    const calls = working === undefined ? 1 : Math.min(this.#endpoints.callsMax(working), this.#destination.callsMax);
    return Math.max(1, Math.min(this.#slots?.messagesMax ?? calls, this.#left ?? Number.POSITIVE_INFINITY));
  }

  /**
   * Adjusts the credit of the consumer: an endpoint may back off now, or work again. The consumer always stays, because a temporary or
   * auto-delete queue ends with it.
   */
  #reconcile(): void {
    const { end: source } = this.#line;
    if (source === undefined || source.client.isOver || this.#consumer === undefined) return;
    const nowMs = this.#deps.clock.monotonicMs();
    const isBlocked = this.#isBlocked(nowMs);
    const backoffMs = isBlocked ? Math.min(...this.#fixed.map(one => this.#endpoints.probeInMs(one, nowMs))) : 0;
    const window = this.#wantedWindow(nowMs);
    const isWithheld = this.#awaitsProbe(nowMs) || this.#bytes > BYTES_MAX || this.#left === 0 || this.#isStopping;
    const { session } = source.client;
    if (isWithheld) session.withholdCredit(this.#consumer, true);
    if (window !== this.#window) session.setConsumerPrefetch(this.#consumer, window);
    if (!isWithheld) session.withholdCredit(this.#consumer, false);
    this.#window = window;
    if (backoffMs > 0) {
      this.#cancelTimer?.();
      this.#wakeAfter(backoffMs);
    } else if (this.#slots?.hasWaiting && this.#cancelTimer === undefined) this.#wakeAfter(WAITING_RECONCILE_MS);
    if (isBlocked !== this.#wasBlocked) {
      this.#wasBlocked = isBlocked;
      this.#deps.changed();
    }
  }

  #wakeAfter(delayMs: number): void {
    const { clock } = this.#deps;
    this.#cancelTimer = clock.after(Math.ceil(delayMs), () => {
      this.#cancelTimer = undefined;
      this.#slots?.reconcile(clock.monotonicMs());
      this.#reconcile();
    });
  }

  // ---- From a delivery to its call ----

  #take(source: Source, delivery: Delivery): void {
    const { consumer, deliveryCount: failures, releases: returns, ownRetries: own, offset, part } = delivery;
    const position = offset === NO_OFFSET || part === undefined ? undefined : `${part.id}.${part.moves ?? 0}.${offset}`;
    const message = messageOf(delivery);
    const taken: Taken = { source, consumer, message, failures, returns, own, position };
    this.#bytes += message.bodyBytes;
    if (this.#isStopping) this.#settle(taken, 'spare');
    else this.#dispatch(taken);
    this.#reconcile();
  }

  #dispatch(taken: Taken): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const { properties: encoded, bodyBytes: bytes } = taken.message;
    const properties = { ...decodeProperties(encoded), ...this.#definition.destination.properties };
    const address = this.#addressFor(properties.headers, nowMs);
    if (!address.ok) {
      this.#failing.failed(
        { message: taken.position ?? '', reason: address.error, beganMs: nowMs, isOfEndpoint: false },
        nowMs,
      );
      this.#fail(taken, 'discard', address.error);
      return;
    }
    const endpoint = endpointOf(address.value, customerKeyIn(properties.headers, this.#destination));
    const job = Object.assign(taken, { properties, address: address.value, endpoint, bytes });
    if (this.#slots !== undefined) this.#slots.offer(job, nowMs);
    else if (this.#endpoints.mayCall(endpoint, nowMs)) void this.#call(job);
    else if (this.#awaitsProbe(nowMs)) {
      this.#reconcile();
      this.#settle(job, 'spare');
    } else this.#defer(job);
  }

  /** Returns an error text if the message has no valid address. */
  #addressFor(headers: FieldTable | undefined, nowMs: number): Result<HttpAddress, string> {
    const { addresses, addressHeader } = this.#destination;
    if (addressHeader !== undefined) {
      const field = headers?.get(addressHeader);
      if (field === undefined) return failed(`the message has no header ${addressHeader}`);
      const address = parseEndpoint(textOf(field));
      return address.ok ? address : failed(`the header ${addressHeader} is not an address: ${address.error}`);
    }
    const path = headers?.get(PATH_HEADER);
    if (path !== undefined && !this.#hasPaths) {
      this.#hasPaths = true;
      this.#fixed = addresses.map(one => ({ ...endpointOf(one), ...(!one.hasPath && { url: '' }) }));
    }
    const all =
      path === undefined ? addresses : addresses.map(one => (one.hasPath ? one : withPath(one, textOf(path))));
    return succeeded((all.length > 1 && all.find(one => this.#endpoints.mayCall(endpointOf(one), nowMs))) || all[0]!);
  }

  #newSlots(): CallSlots<Job> {
    return new CallSlots<Job>(this.#destination.callsMax, {
      allowed: endpoint => {
        const nowMs = this.#deps.clock.monotonicMs();
        if (this.#endpoints.mayCall(endpoint, nowMs)) return this.#endpoints.callsMax(endpoint);
        // The probe that is in flight may end the backoff in a moment.
        return this.#endpoints.probeInMs(endpoint, nowMs) === 0 ? 0 : undefined;
      },
      begin: job => void this.#call(job),
      defer: job => this.#defer(job),
      needsPermits: job => this.#configOf(job.source)?.sharedLimit !== undefined,
    });
  }

  #spareWaiting(): void {
    for (const job of this.#slots?.takeWaiting() ?? []) this.#settle(job, 'spare');
  }

  /** Returns a message to its queue without a call. */
  #defer(job: Job): void {
    const { endpoint, returns } = job;
    const nowMs = this.#deps.clock.monotonicMs();
    const backoffMs = this.#endpoints.probeInMs(endpoint, nowMs);
    const pauseMs = this.#deferrals.delayMs(endpoint.url, returns, backoffMs, nowMs, Math.random());
    this.#settle(job, 'release', { pauseMs });
  }

  async #call(job: Job): Promise<void> {
    const { message, properties, address, endpoint } = job;
    const { clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const { body, bodyBytes } = message;
    const id = properties.messageId || this.#idOf(job);
    const seconds = Math.floor(clock.wallMs() / 1_000);
    const headers = callHeaders(
      this.#shovel.name,
      address,
      this.#destination,
      { properties, body, bodyBytes, id },
      seconds,
    );
    const call = this.#endpoints.begin(endpoint, job.position ?? id, nowMs);
    this.#rate.add(nowMs);
    this.#calls++;
    const isSentOnce = this.#isSingleAttempt(job);
    this.#end(job, call, nowMs, await this.#caller.call({ address, headers, body, isSentOnce }));
    this.#calls--;
    this.#slots?.ended(job, clock.monotonicMs());
    this.#reconcile();
    if (this.#calls === 0) for (const resolve of this.#drained.splice(0)) resolve();
  }

  /** The id of a message without a `message_id`. The body is a part of it, because a standby that takes over may use a position again. */
  #idOf({ position = `${randomId()}`, message }: Taken): string {
    const hash = createHash('sha256').update(`${this.#deps.broker.serverInfo.clusterId} ${position} `);
    for (const piece of message.body) hash.update(piece);
    return `msg_${hash.digest('hex').slice(0, 32)}`;
  }

  // ---- From an answer to the queue ----

  #end(job: Job, call: EndpointCall, beganMs: number, response: CallResult): void {
    const { clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const wallMs = clock.wallMs();
    const isShared = this.#slots !== undefined;
    const verdict =
      isShared && !response.ok && response.error.stage === 'refused'
        ? ({ how: 'discard', reason: response.error.reason } as const)
        : verdictOf(response, { address: job.address, headers: this.#destination.headers }, wallMs);
    this.#answers.add(job.endpoint.shown, verdict.how === 'settle' ? verdict.status : verdict.reason, wallMs);
    const counts = this.#endpoints.end(call, verdict, nowMs);
    if (verdict.how === 'settle') {
      this.#forwarded++;
      this.#failing.succeeded();
      this.#countDown();
      this.#settle(job, 'settle');
      return;
    }
    this.#failedCalls++;
    // If other messages have passed since this one first failed, it may be the cause.
    const isOfEndpoint = !isShared && !blamesMessage(response) && (job.failures === 0 || this.#forwarded === 0);
    this.#failing.failed({ message: call.message, reason: verdict.reason, beganMs, isOfEndpoint }, nowMs);
    // The credit must end before the message returns.
    this.#reconcile();
    const askedMs = verdict.how === 'later' ? (verdict.pauseMs ?? 0) : 0;
    // The request may have had its effect, although the endpoint backs off.
    const mustNotRepeat = this.#isSingleAttempt(job) && verdict.how === 'fail' && verdict.down !== 'host';
    if (verdict.how === 'discard') this.#fail(job, 'discard', verdict.reason);
    else if (counts || mustNotRepeat) this.#fail(job, 'fail', verdict.reason, askedMs);
    else {
      const isSuspect = verdict.how === 'later' || call.probes.length > 0 || job.failures > 0;
      const backoffMs = Math.ceil(Math.max(askedMs, this.#endpoints.probeInMs(job.endpoint, nowMs)));
      // With a pause of 0, the message keeps its slot until the probe.
      const pauseMs = isSuspect ? backoffMs + BEHIND_MS : this.#isBlocked(nowMs) ? 0 : backoffMs;
      this.#settle(job, 'release', { pauseMs, reason: failureReason(verdict.reason), isRecorded: true });
    }
  }

  /** The attempt counts. The queue decides whether another one follows, and when, unless the endpoint has asked for a time. */
  #fail(taken: Taken, how: 'fail' | 'discard', reason: string, askedMs = 0): void {
    const config = this.#configOf(taken.source);
    const result = config && resultOfFailure(config, how, taken);
    const nowMs = this.#deps.clock.monotonicMs();
    if (result === 'kept') this.#kept = { queue: taken.source.name, atMs: nowMs, reason };
    if (result === 'dead-lettered') {
      this.#countDown();
      this.#failing.gaveUp(nowMs);
    }
    this.#settle(taken, how, { pauseMs: askedMs, reason: failureReason(reason), safeDefaults: true });
  }

  #isSingleAttempt({ own, source }: Taken): boolean {
    return isSingleAttempt(own) || this.#configOf(source)?.deliveryLimit === 0;
  }

  #configOf({ vhost, name: queue }: Source): QueueConfig | undefined {
    return this.#deps.settings({ vhost, queue });
  }

  /** Whether the queue dead-letters a message that has failed too often. */
  get #givesUp(): boolean {
    const config = this.#line.end && this.#configOf(this.#line.end);
    return (
      config !== undefined &&
      resultOfFailure(config, 'fail', { failures: undefined, own: undefined }) === 'dead-lettered'
    );
  }

  #settle({ source, consumer, message: { tag, bodyBytes } }: Taken, how: SettleHow, failure?: Failure): void {
    this.#bytes -= bodyBytes;
    // Otherwise the queue has taken the message back.
    if (!source.client.isOver) source.client.session.settle(consumer, tag, tag, how, failure);
  }

  /** Called before a message leaves the queue, so that the queue delivers none beyond the number that the shovel may take. */
  #countDown(): void {
    if (this.#left === undefined || this.#left === 0) return;
    this.#left--;
    this.#reconcile();
    if (this.#left === 0) this.#deps.finished();
  }
}

/** Customers with different logins at one URL are different endpoints. `key` tells operators which customer it is. */
const endpointOf = ({ origin, target, login }: HttpAddress, key?: string): Endpoint => ({
  origin,
  url: `${login?.user ?? ''}@${origin}${target}`,
  shown: key === undefined ? origin : `${origin} (${shortened(key, SHOWN_KEY_BYTES)})`,
});

const SPAN_MS = 5_000;

/** Counts calls per second over the last few seconds. */
class CallRate {
  #sinceMs = 0;
  #calls = 0;
  #perSecond = 0;

  add(nowMs: number): void {
    this.at(nowMs);
    this.#calls++;
  }

  at(nowMs: number): number {
    const spentMs = nowMs - this.#sinceMs;
    if (spentMs >= SPAN_MS) {
      // After a time without calls, the last ones are too old to count.
      this.#perSecond = spentMs < 2 * SPAN_MS ? (this.#calls * 1_000) / spentMs : 0;
      this.#sinceMs = nowMs;
      this.#calls = 0;
    }
    return this.#perSecond;
  }
}
