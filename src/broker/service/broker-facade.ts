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
import { NOT_SERVING } from '../port/broker-error.ts';
import type { Credentials, Identity, NoCredentials } from '../port/identity.ts';
import type { BrokerService } from './broker-service.ts';

/**
 * The broker for protocol adapters, which exists as long as the process. It uses the service of the node's current incarnation, and refuses
 * clients between two incarnations (R24).
 */
export class BrokerFacade implements InternalBroker {
  readonly serverInfo: ServerInfo;
  #service: BrokerService | undefined;

  constructor(serverInfo: ServerInfo) {
    this.serverInfo = serverInfo;
  }

  get service(): BrokerService | undefined {
    return this.#service;
  }

  serve(service: BrokerService | undefined): void {
    this.#service = service;
  }

  authenticate(credentials: Credentials | NoCredentials, peerAddress: string): Promise<Result<Identity>> {
    if (this.#service === undefined) return Promise.resolve({ ok: false, error: NOT_SERVING });
    return this.#service.authenticate(credentials, peerAddress);
  }

  connect(request: ConnectRequest, listener: ConnectionListener): Promise<Result<BrokerConnection>> {
    if (this.#service === undefined) return Promise.resolve({ ok: false, error: NOT_SERVING });
    return this.#service.connect(request, listener);
  }

  connectInternally(request: InternalRequest, listener: ConnectionListener): Promise<Result<BrokerConnection>> {
    if (this.#service === undefined) return Promise.resolve({ ok: false, error: NOT_SERVING });
    return this.#service.connectInternally(request, listener);
  }

  async mayPublish(client: AbsentClient, exchange: string, routingKey: string): Promise<boolean> {
    return this.#service === undefined || this.#service.mayPublish(client, exchange, routingKey);
  }
}
