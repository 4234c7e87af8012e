import type { Socket } from 'node:net';
import type { InternalBroker } from '../../broker/port/broker.ts';
import { LOGIN_DEFAULTS, type LoginDefaults } from '../../broker/port/login-defaults.ts';
import { OutputPool } from '../../lib/memory-pool.ts';
import { randomId } from '../../lib/random-id.ts';
import { PublishNumbers } from '../../message/publish-numbers.ts';
import { ClientConnections, type OpenConnection, type ServerDeps, withoutSlot } from '../socket/client-connections.ts';
import type { ClientStream } from '../socket/client-socket.ts';
import { type ConnectionDeps, MqttConnection } from './connection.ts';
import { DEFAULT_LIMITS, type MqttLimits } from './limits.ts';
import { CopyMemory } from './messages/copy-memory.ts';
import { SystemTopics } from './messages/system-topics.ts';
import { MqttTraffic } from './packets/mqtt-traffic.ts';
import { RetainedMessages } from './retained/retained-messages.ts';
import { Departures } from './wills/departures.ts';
import { Wills, type WillsDependencies } from './wills/wills.ts';

export interface MqttServerOptions {
  readonly exchange: string;
  readonly login?: LoginDefaults;
  /** Limits that differ from `DEFAULT_LIMITS`. */
  readonly limits?: Partial<MqttLimits>;
}

export interface MqttServerDeps extends ServerDeps {
  readonly broker: InternalBroker;
}

/** The server for MQTT clients. */
export class MqttServer {
  readonly #deps: ConnectionDeps;
  readonly #connections: ClientConnections;
  readonly #retained = new Map<string, RetainedMessages>();
  readonly #wills = new Map<string, Wills>();

  constructor(options: MqttServerOptions, deps: MqttServerDeps) {
    const { slots, certificateLogin, ...others } = deps;
    const { exchange, login = LOGIN_DEFAULTS } = options;
    const limits = { ...DEFAULT_LIMITS, ...options.limits };
    const nowSeconds = (): number => Math.floor(deps.clock.wallMs() / 1000);
    const { broker } = deps;
    const newRetained = (vhost: string): RetainedMessages =>
      new RetainedMessages({ vhost, topicsMax: limits.retainedTopicsMax }, { broker, nowSeconds });
    const retained = (vhost: string): RetainedMessages =>
      this.#retained.getOrInsertComputed(vhost, () => newRetained(vhost));
    const departures = new Departures({ broker, clock: deps.clock, nowSeconds, exchange, retained });
    const publish: WillsDependencies['publish'] = (...will) => departures.publish(...will);
    const newWills = (vhost: string): Wills => {
      const ended = (): void => {
        if (this.#wills.get(vhost) === wills) this.#wills.delete(vhost);
        this.#retained.delete(vhost);
      };
      const wills = new Wills(vhost, { broker, clock: deps.clock, publish, ended });
      return wills;
    };
    const traffic = new MqttTraffic();
    const { version } = broker.serverInfo;
    const clients = (): number => this.#connections.size;
    const open: OpenConnection = (stream, peer, hasSlot, onGone) =>
      new MqttConnection(stream, peer, hasSlot ? this.#deps : withoutSlot(this.#deps, slots.refusal), onGone);
    this.#connections = new ClientConnections({ slots, certificateLogin, logger: others.logger }, open);
    this.#deps = {
      ...others,
      exchange,
      login,
      limits,
      nowSeconds,
      retained,
      departures,
      traffic,
      systemTopics: new SystemTopics({ clock: deps.clock, version, traffic, clients }),
      wills: vhost => this.#wills.getOrInsertComputed(vhost, () => newWills(vhost)),
      pool: new OutputPool(),
      groupMemory: new CopyMemory(limits.nodeGroupBytesMax),
      withheldMemory: new CopyMemory(limits.nodeWithheldBytesMax),
      publishNumbers: new PublishNumbers(randomId),
    };
  }

  accept(socket: Socket): void {
    this.#connections.accept(socket);
  }

  acceptStream(stream: ClientStream, socket: Socket): void {
    this.#connections.acceptStream(stream, socket);
  }

  async close(): Promise<void> {
    await this.#connections.close();
    for (const wills of this.#wills.values()) wills.close();
  }
}
