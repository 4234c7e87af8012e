import type {
  AbsentClient,
  BrokerConnection,
  ConnectionListener,
  ConnectRequest,
  InternalBroker,
  InternalRequest,
  Result,
  ServerInfo,
} from '../port/broker.ts';
import { notServing } from '../port/broker-error.ts';
import type { GivenCredentials, Identity } from '../port/identity.ts';
import type { BrokerService } from './broker-service.ts';

/**
 * The broker for protocol adapters, which exists as long as the process. It uses the service of the node's current incarnation, and refuses
 * clients between two incarnations (R24).
 */
export class BrokerFacade implements InternalBroker {
  readonly serverInfo: ServerInfo;
  readonly #unreadiness: () => string | undefined;
  #service: BrokerService | undefined;

  /** `unreadiness` returns why the node serves no clients. */
  constructor(serverInfo: ServerInfo, unreadiness: () => string | undefined = () => undefined) {
    this.serverInfo = serverInfo;
    this.#unreadiness = unreadiness;
  }

  get service(): BrokerService | undefined {
    return this.#service;
  }

  serve(service: BrokerService | undefined): void {
    this.#service = service;
  }

  authenticate(credentials: GivenCredentials, peerAddress: string): Promise<Result<Identity>> {
    if (this.#service === undefined) return this.#refuse();
    return this.#service.authenticate(credentials, peerAddress);
  }

  connect(request: ConnectRequest, listener: ConnectionListener): Promise<Result<BrokerConnection>> {
    if (this.#service === undefined) return this.#refuse();
    return this.#service.connect(request, listener);
  }

  connectInternally(request: InternalRequest, listener: ConnectionListener): Promise<Result<BrokerConnection>> {
    if (this.#service === undefined) return this.#refuse();
    return this.#service.connectInternally(request, listener);
  }

  async mayPublish(client: AbsentClient, exchange: string, routingKey: string): Promise<boolean> {
    return this.#service === undefined || this.#service.mayPublish(client, exchange, routingKey);
  }

  async #refuse(): Promise<Result<never>> {
    return { ok: false, error: notServing(this.#unreadiness()) };
  }
}
