import { createHmac, randomBytes, X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { fileURLToPath } from 'node:url';
import type { Management } from '../../admin/management.ts';
import type { AuditTrail } from '../../broker/audit/audit-trail.ts';
import { LoginAudit } from '../../broker/audit/login-notes.ts';
import type { ListenerFacts } from '../../broker/operators/node-facts.ts';
import { INTERRUPTED } from '../../broker/port/broker-error.ts';
import type { CertificateLogin } from '../../broker/port/identity.ts';
import type { BrokerFacade } from '../../broker/service/broker-facade.ts';
import { LoginAttempts, type LoginCounts } from '../../broker/service/login-attempts.ts';
import type { Clock } from '../../lib/clock.ts';
import { ConnectionSlots } from '../../lib/connection-slots.ts';
import { INSTALLATION } from '../../lib/installation.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { decodeProperties, encodeProperties } from '../../message/properties.ts';
import { amqpServer } from '../../protocols/amqp/amqp-server.ts';
import { checkPublished } from '../../protocols/amqp/published-properties.ts';
import { amqp10Connections } from '../../protocols/amqp10/amqp10-server.ts';
import type { StatusSource } from '../../protocols/grpc/admin/status-call.ts';
import { GrpcServer } from '../../protocols/grpc/grpc-server.ts';
import { HttpServer } from '../../protocols/http/http-server.ts';
import { MonitorServer } from '../../protocols/monitor/monitor-server.ts';
import type { MonitorSources } from '../../protocols/monitor/sources.ts';
import { MqttServer } from '../../protocols/mqtt/mqtt-server.ts';
import { UploadBudget, uploadLimits } from '../../protocols/socket/upload-budget.ts';
import { stompServer } from '../../protocols/stomp/stomp-server.ts';
import { streamServer } from '../../protocols/stream/stream-server.ts';
import { WebSocketServer } from '../../protocols/websocket/websocket-server.ts';
import { addressList } from '../config/address-list.ts';
import { type ClientPorts, type ListenerName, type PortName, portOption, socketsOf } from '../config/client-ports.ts';
import { type Config, hasSecret } from '../config/config.ts';
import type { ClientAuth } from '../config/tls-options.ts';
import { usedSettings } from '../config/used-settings.ts';
import { LargeGarbage } from '../health/large-garbage.ts';
import { openFiles, planConnections } from '../health/open-files.ts';
import { usableBytes } from '../health/process-memory.ts';
import type { RootLogger } from '../log/logging.ts';
import { TlsAcceptor } from '../tls/acceptor.ts';
import { certificateLogin as loginBehind, loginOf } from '../tls/certificate-user.ts';
import type { TlsIdentity } from '../tls/identity.ts';
import type { TokenSource } from '../tokens/token-source.ts';
import { ClientListener } from './client-listener.ts';
import type { ListenAddresses } from './listen-addresses.ts';
import { openPort } from './open-port.ts';
import { ProxyAcceptor } from './proxy-acceptor.ts';

export interface ListenerDeps {
  /** The time of day that the nodes agree on. */
  readonly wallMs: () => number;
  readonly audit: AuditTrail;
  readonly addresses: ListenAddresses;
  readonly broker: BrokerFacade;
  readonly clock: Clock;
  readonly logger: RootLogger;
  readonly status: StatusSource;
  readonly monitor: MonitorSources;
  /** Undefined while the node has no place in the cluster. */
  readonly management: () => Management | undefined;
  /** Undefined if logins with tokens are disabled. */
  readonly tokens: TokenSource | undefined;
  /** Undefined if the node has no certificate, and so no TLS ports. */
  readonly identity: TlsIdentity | undefined;
}

interface Listener {
  readonly name: ListenerName;
  /** The name of the protocol in messages for operators. */
  readonly protocol: string;
  /**
   * Whether the node fails to start without this port. Other ports are from later releases: if several nodes with an older configuration
   * share a machine, they have the same default ports, and only one of the nodes can open them.
   */
  readonly isNeeded: boolean;
  readonly hosts: readonly string[];
  readonly server: {
    /** Serves a client on a socket, after the TLS handshake if there is one. */
    accept(socket: Socket): void;
    /** Ends all connections, and resolves when the last client has disconnected. */
    close(): Promise<void>;
  };
  /** The protocols that TLS clients may request (ALPN). Undefined for any. */
  readonly applicationProtocols?: readonly string[];
}

/** All listeners of a node for clients. */
export class Listeners {
  readonly #config: Config;
  readonly #deps: ListenerDeps;
  readonly slots: ConnectionSlots;
  readonly #grpcServer: GrpcServer;
  readonly #httpServer: HttpServer;
  /** Listeners for operators and probes. They are open during the start, and until the node has stopped. */
  readonly #forOperators: readonly Listener[];
  /** Listeners that open when the node serves clients. */
  readonly #listeners: readonly Listener[];
  readonly #open = new Map<ClientListener, Listener>();
  readonly #ports = new Map<string, number>();
  readonly #attempts: LoginAttempts;
  readonly #facts: ListenerFacts[] = [];

  constructor(config: Config, deps: ListenerDeps) {
    this.#config = config;
    this.#deps = deps;
    const { audit, broker, clock, logger } = deps;
    this.#attempts = new LoginAttempts(new LoginAudit(audit, clock));
    const memoryBytes = config.memoryBytesMax || usableBytes();
    const garbage = new LargeGarbage(memoryBytes, clock);
    const fitting = uploadLimits(memoryBytes, config.isMessageBytesMaxGiven ? config.messageBytesMax : 0);
    const messageBytesMax = Math.min(config.messageBytesMax, fitting.messageBytesMax);
    if (messageBytesMax < config.messageBytesMax)
      logger.info({ messageBytesMax }, 'messages are limited to a sixteenth of the memory of this node');
    if (messageBytesMax > uploadLimits(memoryBytes).messageBytesMax) {
      const text =
        '"messageBytesMax" is more than a sixteenth of the memory of this node; large messages may exhaust it';
      logger.warn({ messageBytesMax, memoryBytes }, text);
    }
    const uploads = new UploadBudget(fitting.budgetBytes, {
      clock,
      connectionBytesMax: Math.max(fitting.budgetBytes, Math.floor(memoryBytes / 4)),
      backlogBytes: () => broker.service?.backlogBytes ?? 0,
      hasAlarm: () => broker.service?.hasAlarm === true,
      passed: bytes => garbage.passed(bytes),
    });
    const { channelMax, frameBytesMax, initialFrameBytesMax, heartbeatSeconds, tls } = config;
    const plan = planConnections(config.connectionsMax, config.peers.length, openFiles());
    if (plan.isReduced) logger.warn({ connectionsMax: plan.connectionsMax }, plan.advice);
    const slots = new ConnectionSlots(plan, { clock, logger });
    this.slots = slots;
    const { userFrom } = tls;
    const certificateLogin = (socket: Socket): CertificateLogin =>
      userFrom === 'none' ? undefined : loginBehind(socket, userFrom);
    const serverDeps = (protocol: 'mqtt' | 'stomp' | 'stream') => ({
      broker: this.#attempts.counting(broker, protocol),
      clock,
      logger: logger.child({ component: protocol }),
      uploads,
      slots,
      certificateLogin,
    });
    const mqtt = new MqttServer(
      {
        exchange: config.mqttExchange,
        login: config.mqtt,
        limits: {
          messageBytesMax,
          inflightMax: config.mqtt.prefetch,
          sessionExpirySeconds: config.mqtt.sessionExpirySeconds,
        },
      },
      serverDeps('mqtt'),
    );
    const stomp = stompServer(
      {
        trailingLineFeed: config.stompTrailingLineFeed,
        login: config.stomp,
        isNackRequeued: config.stomp.isNackRequeued,
        limits: { messageBytesMax },
      },
      serverDeps('stomp'),
    );
    const http = new HttpServer({
      broker: this.#attempts.counting(broker, 'http'),
      logins: this.#attempts,
      clock,
      certificateLogin,
      logger: logger.child({ component: 'http' }),
      slots,
      management: deps.management,
      unreadiness: deps.monitor.unreadiness,
      settings: usedSettings(config),
      largeBodyPassed: bytes => garbage.passed(bytes),
      pathPrefix: config.management.pathPrefix,
      tool: fileURLToPath(new URL('bin/rabbitmqadmin.py', INSTALLATION)),
      page: {
        directory: fileURLToPath(new URL('dist/web', INSTALLATION)),
        sessionKey: sessionKey(config),
        loginMs: config.management.loginMs,
        issuer: () => deps.tokens?.pageIssuer,
        traceLink: config.tracing.link || undefined,
      },
    });
    this.#httpServer = http;
    const openNewer = amqp10Connections(
      {
        anonymousUser: config.anonymousUser,
        limits: {
          messageBytesMax,
          channelMax,
          frameBytesMax,
          loginFrameBytesMax: initialFrameBytesMax,
          idleTimeoutMs: 2_000 * heartbeatSeconds,
        },
      },
      {
        broker: this.#attempts.counting(broker, 'amqp10'),
        clock,
        logger: logger.child({ component: 'amqp10' }),
        uploads,
        management: deps.management,
        refusal: () => slots.refusal,
      },
    );
    this.#listeners = [
      {
        name: 'amqp',
        protocol: 'AMQP',
        isNeeded: true,
        hosts: deps.addresses.amqp,
        server: amqpServer(
          {
            messageBytesMax,
            channelMax,
            frameBytesMax,
            handshakeFrameBytesMax: initialFrameBytesMax,
            heartbeatSeconds,
          },
          {
            broker: this.#attempts.counting(broker, 'amqp091'),
            clock,
            logger: logger.child({ component: 'amqp' }),
            uploads,
            slots,
            certificateLogin: socket =>
              this.#asksForCertificates && userFrom !== 'none' && socket instanceof TLSSocket
                ? (certificateLogin(socket) ?? failed('the client sent no certificate'))
                : undefined,
            openNewer,
            askApi: (client, call) => http.api.askOverAmqp(client, call),
          },
        ),
      },
      {
        name: 'mqtt',
        protocol: 'MQTT',
        isNeeded: false,
        hosts: deps.addresses.all,
        server: mqtt,
      },
      {
        name: 'mqttWeb',
        protocol: 'MQTT over WebSocket',
        isNeeded: false,
        hosts: deps.addresses.all,
        server: new WebSocketServer(
          { path: config.mqtt.webPath, subprotocols: ['mqtt', 'mqttv3.1'], kind: 'binary' },
          mqtt,
          {
            clock,
            slots,
          },
        ),
        applicationProtocols: ['http/1.1'],
      },
      { name: 'stomp', protocol: 'STOMP', isNeeded: false, hosts: deps.addresses.all, server: stomp },
      {
        name: 'stompWeb',
        protocol: 'STOMP over WebSocket',
        isNeeded: false,
        hosts: deps.addresses.all,
        server: new WebSocketServer(
          {
            path: config.stomp.webPath,
            subprotocols: ['v12.stomp', 'v11.stomp', 'v10.stomp'],
            kind: 'text',
          },
          stomp,
          { clock, slots },
        ),
        applicationProtocols: ['http/1.1'],
      },
      {
        name: 'stream',
        protocol: 'the stream protocol',
        isNeeded: false,
        hosts: deps.addresses.all,
        server: streamServer(config.stream, serverDeps('stream')),
      },
      {
        name: 'management',
        protocol: 'HTTP',
        isNeeded: false,
        hosts: deps.addresses.all,
        server: http,
        applicationProtocols: ['http/1.1'],
      },
    ];
    this.#grpcServer = new GrpcServer(
      { messageBytesMax },
      {
        ...deps,
        broker: this.#attempts.counting(broker, 'grpc'),
        logger: logger.child({ component: 'grpc' }),
        uploads,
        slots,
        api: http.api,
        certificateLogin: certificate =>
          userFrom === 'none' ? undefined : loginOf(new X509Certificate(certificate), userFrom),
        propertyCodec: {
          encode: encodeProperties,
          decode: decodeProperties,
          findFault: (bytes, author) => checkPublished(bytes, 0, bytes.length, author)?.text,
        },
      },
    );
    this.#grpcServer.setServing(false);
    const grpc: Listener = {
      name: 'grpc',
      protocol: 'gRPC',
      isNeeded: true,
      hosts: deps.addresses.all,
      server: this.#grpcServer,
      applicationProtocols: ['h2'],
    };
    const metrics: Listener = {
      name: 'metrics',
      protocol: 'metrics',
      isNeeded: false,
      hosts: deps.addresses.all,
      server: new MonitorServer(config.metrics, {
        ...deps.monitor,
        clock,
        logger: logger.child({ component: 'metrics' }),
      }),
      applicationProtocols: ['http/1.1'],
    };
    this.#forOperators = [grpc, metrics];
  }

  /** Opens the ports for operators, who can then see what the node waits for. Returns an error text if a port is not available. */
  async openForOperators(): Promise<string | undefined> {
    for (const listener of this.#forOperators) {
      const error = await this.#openBoth(listener);
      if (error !== undefined) return error;
    }
    return undefined;
  }

  async openForClients(): Promise<Result<ClientPorts, string>> {
    for (const listener of this.#listeners) {
      const error = await this.#openBoth(listener);
      if (error !== undefined) return failed(error);
    }
    return succeeded(Object.fromEntries(this.#ports));
  }

  /** Sets whether gRPC's health service reports that the node serves clients. */
  setServing(isServing: boolean): void {
    this.#grpcServer.setServing(isServing);
  }

  /** Ends all watches and requests that wait, over HTTP and gRPC, because the node has lost its place in the cluster. */
  endWaits(): void {
    this.#httpServer.api.waits.endAll(INTERRUPTED.text);
  }

  /** Stops accepting clients, except at the ports for operators and those of `except`. Existing connections stay. */
  refuse(except?: ListenerName): void {
    for (const [port, listener] of this.#open)
      if (listener.name !== except && !this.#forOperators.includes(listener)) port.close();
  }

  async close(): Promise<void> {
    for (const port of this.#open.keys()) port.close();
    // Publishes are held meanwhile, so no client may wait for a silent one of another protocol.
    await Promise.all([...this.#listeners, ...this.#forOperators].map(({ server }) => server.close()));
  }

  /** The listeners that are open. */
  facts(): readonly ListenerFacts[] {
    return this.#facts;
  }

  loginAttempts(): LoginCounts {
    return this.#attempts.counts();
  }

  get #asksForCertificates(): boolean {
    return this.#deps.identity?.hasAuthority === true && this.#config.tls.clientCertificates !== 'none';
  }

  /** Whether clients of the listener need a certificate. */
  #certificatesFor(name: Listener['name']): ClientAuth {
    const { clientCertificates, httpClientCertificates } = this.#config.tls;
    if (this.#deps.identity?.hasAuthority !== true) return 'none';
    if (OVER_HTTP[name] !== undefined && httpClientCertificates !== undefined) return httpClientCertificates;
    // Browsers would ask their users to select a certificate.
    return name === 'management' && clientCertificates === 'accepted' ? 'none' : clientCertificates;
  }

  /** Opens a listener's port without TLS, and the one with TLS. */
  async #openBoth(listener: Listener): Promise<string | undefined> {
    const { identity, logger } = this.#deps;
    const error = await this.#openPort(listener, listener.name, undefined);
    if (error !== undefined || identity === undefined) return error;
    const { applicationProtocols, name } = listener;
    const { clientKeyUsage: keyUsage, depth } = this.#config.tls;
    const tls = new TlsAcceptor(
      { certificates: this.#certificatesFor(name), keyUsage, depth, applicationProtocols },
      { identity, logger: logger.child({ component: name }) },
    );
    return this.#openPort(listener, `${name}Tls`, tls);
  }

  async #openPort(owner: Listener, portName: PortName, tls: TlsAcceptor | undefined): Promise<string | undefined> {
    const sockets = socketsOf(this.#config.listen, portName, owner.hosts);
    for (const one of new Set(sockets.map(({ port }) => port))) {
      const hosts = sockets.filter(({ port }) => port === one).map(({ host }) => host);
      const error = await this.#openAt([...new Set(hosts)], one, owner, portName, tls);
      if (error !== undefined) return error;
    }
    return undefined;
  }

  async #openAt(
    hosts: readonly string[],
    port: number,
    owner: Listener,
    portName: PortName,
    tls: TlsAcceptor | undefined,
  ): Promise<string | undefined> {
    const { isNeeded, name, protocol, server } = owner;
    const logger = this.#deps.logger.child({ component: name });
    const { proxies, proxiedPorts } = this.#config.listen;
    const options = { balancers: addressList(proxies)!, isRequired: !WITH_OPTIONAL_HEADER.includes(name) };
    const isProxied = proxies.length > 0 && proxiedPorts.includes(name);
    const balancers = isProxied ? new ProxyAcceptor(options, { clock: this.#deps.clock, logger }) : undefined;
    const deps = { accept: (socket: Socket) => server.accept(socket), balancers, tls, slots: this.slots, logger };
    const listener = new ClientListener({ hosts, port }, deps);
    const what = `port ${port} for ${protocol}${tls === undefined ? '' : ' with TLS'}`;
    const opened = await openPort(what, portOption(portName), listener);
    if (!opened.ok) {
      if (isNeeded) return opened.error;
      logger.error({}, `${opened.error}; the node continues without it`);
      return undefined;
    }
    this.#open.set(listener, owner);
    if (!this.#ports.has(portName)) this.#ports.set(portName, opened.value);
    for (const address of listener.hosts)
      this.#facts.push({ ...listedAs(name, tls !== undefined), address, port: opened.value });
    return undefined;
  }
}

/** Probes, Prometheus, HTTP proxies and the command line call these listeners from the network of the load balancers, without a PROXY header. */
const WITH_OPTIONAL_HEADER: readonly ListenerName[] = ['management', 'metrics', 'grpc'];

/** RabbitMQ's names of listeners that use HTTP. */
const OVER_HTTP: Readonly<Partial<Record<Listener['name'], string>>> = {
  management: '',
  metrics: '/prometheus',
  mqttWeb: '/web-mqtt',
  stompWeb: '/web-stomp',
};

/** Returns RabbitMQ's name of the protocol: `amqp` and `amqp/ssl`, `http/web-mqtt` and `https/web-mqtt`. */
function listedAs(name: Listener['name'], isTls: boolean): Pick<ListenerFacts, 'protocol' | 'isTls'> {
  const overHttp = OVER_HTTP[name];
  if (overHttp !== undefined) return { protocol: `${isTls ? 'https' : 'http'}${overHttp}`, isTls };
  return { protocol: isTls ? `${name}/ssl` : name, isTls };
}

/** A single node may have no secret or a short one. Its key is then random, and users log in again after a restart. */
const sessionKey = (config: Config): Uint8Array =>
  hasSecret(config) ? createHmac('sha256', config.secret).update('sessions of the page').digest() : randomBytes(32);
