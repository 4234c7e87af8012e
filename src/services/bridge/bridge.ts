import { InternalClient } from '../../broker/internal/internal-client.ts';
import type { Clock } from '../../lib/clock.ts';
import { randomId } from '../../lib/random-id.ts';
import { succeeded } from '../../lib/result.ts';
import { isSame } from '../../lib/same.ts';
import { PublishNumbers } from '../../message/publish-numbers.ts';
import type { RemoteAddress } from '../../service-definitions/shovel/amqp-address.ts';
import { BRIDGE_CONSUMER } from '../../service-definitions/shovel/bridge-names.ts';
import type { ShovelDefinition, ShovelDestination } from '../../service-definitions/shovel/definition.ts';
import { openFirst } from '../ends/first-end.ts';
import { openLocalTarget, PASSIVE } from '../ends/local-end.ts';
import { type LocalQueue, openLocalTap } from '../ends/local-tap.ts';
import type { Reach } from '../ends/reach.ts';
import { openRemoteFill, openRemoteTap, type TappedQueue } from '../ends/remote-tap.ts';
import type { GaugedTap, Tap } from '../ends/tap.ts';
import type { Opened, PumpSource, PumpTarget, SourceListener, TargetListener } from '../pump/ends.ts';
import { Pump } from '../pump/pump.ts';
import { type QueueLevel, type ShovelDependencies, type ShovelProgress, STOP_WAIT_MS } from '../pump/work.ts';
import type { SingletonDefinition } from '../singleton/singleton-service.ts';
import { flowBetween, Lease, NO_FLOW } from './demand.ts';
import { Portions } from './portions.ts';
import { Room } from './room.ts';
import { Valve } from './valve.ts';

/** The interval at which the bridge checks where consumers wait for messages. */
const CHECK_MS = 500;
/** While no message waits here and nothing has changed, only every fourth check asks the other end. */
const QUIET_CHECKS = 4;

export interface BridgeDependencies extends ShovelDependencies {
  readonly reach: Reach;
  /** Has other connections than `reach`, because a broker with an alarm stops reading from those that publish. */
  readonly reachToPublish: Reach;
  readonly settings?: (queue: LocalQueue) => { readonly expiresMs?: number | undefined } | undefined;
  readonly isQuorum?: (queue: LocalQueue) => boolean;
  /** How messages are taken from the remote queue, if not as bridges do by default. */
  readonly tapped?: Omit<TappedQueue, 'queue'>;
}

/** Joins a local and a remote queue. Messages move to the end where consumers wait for them. */
export class Bridge {
  readonly #definition: ShovelDefinition;
  readonly #deps: BridgeDependencies;
  readonly #name: string;
  /** A paused bridge only keeps its queues from expiring. */
  readonly #isPaused: boolean;
  readonly #here: LocalQueue;
  readonly #hereEnd: ShovelDestination;
  readonly #there: { readonly addresses: readonly RemoteAddress[]; readonly queue: string };
  readonly #toHere: Direction;
  /** Keeps the queue here below its length limit. */
  readonly #room = new Room();
  readonly #lease = new Lease();
  /** Undefined: consumers here get all messages that may move. */
  readonly #portions: Portions | undefined;
  /** Reports the level of the remote queue. */
  #gauge: GaugedTap | undefined;
  /** Undefined until messages must move there for the first time. */
  #toThere: Direction | undefined;
  readonly #stopChecking: () => void;
  #checking: Promise<void> | undefined;
  /** The number of checks since the last change. */
  #checks = 0;
  #seen: readonly (QueueLevel | undefined)[] = [];

  constructor(
    { name, isPaused }: Pick<SingletonDefinition, 'name' | 'isPaused'>,
    definition: ShovelDefinition,
    deps: BridgeDependencies,
  ) {
    const { source, destination } = definition;
    const [here, there] = source.addresses[0]!.kind === 'local' ? [source, destination] : [destination, source];
    this.#definition = definition;
    this.#deps = deps;
    this.#name = `Bridge ${name}`;
    this.#isPaused = isPaused === true;
    this.#here = { broker: deps.broker, vhost: here.addresses[0]!.vhost, queue: here.queue! };
    this.#hereEnd = { ...destination, queue: undefined, properties: {} };
    this.#there = { addresses: there.addresses as readonly RemoteAddress[], queue: there.queue! };
    this.#portions = definition.bridge === 'to-consumers-here' ? new Portions() : undefined;
    this.#toHere = new Direction(source.prefetch, {
      ...deps,
      openTap: ({ taken, lost }) =>
        openFirst(this.#there.addresses, lost, async (address, over) => {
          const opened = await openRemoteTap(this.#deps.reach, address, this.#tapped, { taken, lost: over });
          if (opened.ok) this.#gauge = opened.value;
          return opened;
        }),
      openTarget: listener => this.#openHere(listener),
    });
    this.#stopChecking = deps.clock.every(CHECK_MS, () => this.#check());
  }

  get progress(): ShovelProgress {
    const { source, destination } = this.#definition;
    const pumps = this.#directions.map(({ pump }) => pump);
    const { state } = pumps.find(pump => pump.state.state !== 'running') ?? this.#toHere.pump;
    return {
      ...state,
      forwarded: pumps.reduce((sum, { forwarded }) => sum + forwarded, 0),
      pending: pumps.reduce((sum, { pending }) => sum + pending, 0),
      sourceUri: source.addresses[0]!.shown,
      destinationUri: destination.addresses[0]!.shown,
    };
  }

  /** Keeps the local queue from expiring, because its clients may be at the other end. Reading the level does so for the remote queue. */
  check(): void {
    const { broker, vhost, queue } = this.#here;
    if (this.#deps.settings?.(this.#here)?.expiresMs === undefined) return;
    void InternalClient.ask(broker, { vhost }, session => session.declareQueue({ name: queue, ...PASSIVE }));
  }

  /** Resolves when no messages are in flight. */
  async stop(): Promise<void> {
    this.#stopChecking();
    await this.#checking;
    await Promise.all(this.#directions.map(direction => direction.stop()));
  }

  /** Ends at once, even with messages in flight, because another node may be about to take over. */
  abandon(): void {
    this.#stopChecking();
    for (const { pump } of this.#directions) pump.close();
  }

  /** Messages that wait in the remote queue. Undefined: the other end is not connected. */
  get waitingThere(): number | undefined {
    return this.#toHere.pump.state.state === 'starting' ? undefined : this.#seen[1]?.messages;
  }

  get #tapped(): TappedQueue {
    return { consumerTag: BRIDGE_CONSUMER, missing: undefined, ...this.#deps.tapped, queue: this.#there.queue };
  }

  get #directions(): readonly Direction[] {
    return this.#toThere === undefined ? [this.#toHere] : [this.#toHere, this.#toThere];
  }

  // ---- Demand ----

  #check(): void {
    this.#checking ??= this.#reconcile().finally(() => {
      this.#checking = undefined;
    });
  }

  async #reconcile(): Promise<void> {
    const here = await this.#levelHere();
    const check = ++this.#checks;
    const isQuiet = check > QUIET_CHECKS && here?.messages === 0 && here.consumers === this.#seen[0]?.consumers;
    if (isQuiet && check % QUIET_CHECKS > 0) return;
    const there = await this.#gauge?.level();
    if (!isSame([here, there], this.#seen)) this.#checks = 0;
    this.#seen = [here, there];
    // With an unknown level, no more messages are taken until the next check.
    const mayMove = here !== undefined && there !== undefined && !this.#isPaused;
    const { toHere, toThere } = mayMove
      ? flowBetween(this.#definition.bridge!, without(here, this.#toThere), without(there, this.#toHere))
      : NO_FLOW;
    const portion = here && this.#portions?.next(here, this.#toHere.pump.forwarded);
    const due = there === undefined ? 0 : this.#lease.due(there, this.#deps.clock.monotonicMs(), this.#leaseMs);
    await this.#toHere.let(Math.min(Math.max(due, Math.min(toHere, portion ?? toHere)), this.#room.messages));
    if (toThere > 0) this.#toThere ??= this.#newDirectionThere();
    await this.#toThere?.let(toThere);
  }

  /** The `x-expires` of a quorum queue of RabbitMQ. The local queue is its copy, and AMQP does not report settings. */
  get #leaseMs(): number | undefined {
    if (this.#definition.bridge !== 'on-demand' || this.#gauge?.isWarren) return undefined;
    return this.#deps.isQuorum?.(this.#here) ? this.#deps.settings?.(this.#here)?.expiresMs : undefined;
  }

  async #levelHere(): Promise<QueueLevel | undefined> {
    const found = this.#room.check();
    const level = await this.#deps.level(this.#here);
    if (level !== undefined) found(level.room);
    return level;
  }

  // ---- Ends ----

  #newDirectionThere(): Direction {
    return new Direction(this.#definition.source.prefetch, {
      ...this.#deps,
      openTap: listener => openLocalTap(this.#here, listener),
      openTarget: ({ held, lost }) =>
        openFirst(this.#there.addresses, lost, (address, over) =>
          openRemoteFill(this.#deps.reachToPublish, address, this.#there.queue, { held, lost: over }),
        ),
    });
  }

  /** Publishes messages to the local queue only, with their original exchange and routing key. */
  async #openHere(listener: TargetListener): Promise<Opened<PumpTarget>> {
    const { broker, vhost, queue } = this.#here;
    const address = { kind: 'local', vhost, login: undefined, shown: '' } as const;
    const opened = await openLocalTarget({ broker, name: this.#name }, address, this.#hereEnd, listener);
    if (!opened.ok) return opened;
    const publish: PumpTarget['publish'] = (message, decided) => {
      const send = (then: typeof decided): void => opened.value.publish({ ...message, into: queue }, then);
      this.#room.publish(message.properties.length + message.bodyBytes, send, decided);
    };
    return succeeded({ ...opened.value, publish });
  }
}

/** The level of a queue, without the consumer of this direction. */
const without = ({ messages, consumers }: QueueLevel, direction: Direction | undefined): QueueLevel => ({
  messages,
  consumers: Math.max(0, consumers - (direction?.isOpen ? 1 : 0)),
});

interface DirectionDependencies {
  readonly clock: Clock;
  readonly openTap: (listener: SourceListener) => Promise<Opened<Tap>>;
  readonly openTarget: (listener: TargetListener) => Promise<Opened<PumpTarget>>;
  /** Called when the state of the pump has changed. */
  readonly changed: () => void;
}

/** The flow of messages in one direction: a pump behind a valve. */
class Direction {
  readonly pump: Pump;
  readonly #prefetch: number;
  readonly #deps: DirectionDependencies;
  /** Undefined while the queue cannot be reached. */
  #valve: Valve | undefined;

  constructor(prefetch: number, deps: DirectionDependencies) {
    const { clock, openTarget, changed } = deps;
    this.#prefetch = prefetch;
    this.#deps = deps;
    this.pump = new Pump(
      {
        settleWhen: 'safe',
        prefetch,
        countMax: undefined,
        reconnectPauseMs: undefined,
        closesSource: 'after any refusal',
        numbers: new PublishNumbers(randomId),
      },
      {
        clock,
        openTarget,
        openSource: (listener, isProbe) => this.#openSource(listener, isProbe),
        changed,
        finished: () => {},
      },
    );
    this.pump.start();
  }

  /** Whether the queue counts this direction as a consumer. */
  get isOpen(): boolean {
    return this.#valve?.isOpen === true;
  }

  /** Lets at most `count` more messages through. */
  async let(count: number): Promise<void> {
    await this.#valve?.set(count);
  }

  async stop(): Promise<void> {
    await this.let(0);
    await this.pump.stop(STOP_WAIT_MS);
  }

  async #openSource({ taken, lost }: SourceListener, isProbe: boolean): Promise<Opened<PumpSource>> {
    const opened = await this.#deps.openTap({
      taken,
      lost: reason => {
        this.#valve = undefined;
        lost(reason);
      },
    });
    if (!opened.ok) return opened;
    const valve = new Valve(opened.value, this.#prefetch, isProbe);
    this.#valve = valve;
    return succeeded(valve);
  }
}
