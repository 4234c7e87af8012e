import type { Metadata, ServerUnaryCall } from '@grpc/grpc-js';
import type { Broker, BrokerConnection, ConnectionListener } from '../../broker/port/broker.ts';
import { logInAndConnect } from '../../broker/port/enter.ts';
import type { CertificateLogin, Credentials, Identity, NoCredentials } from '../../broker/port/identity.ts';
import { clientNameOf, hasAuthorization, readCredentials, vhostOf } from './credentials.ts';
import { type CallError, fromBrokerError, isCallError } from './status.ts';

/** The common part of all calls. */
export interface IncomingCall extends Pick<ServerUnaryCall<unknown, unknown>, 'getAuthContext' | 'getPeer'> {
  readonly metadata: Metadata;
}

export interface CallerLoginDeps {
  readonly broker: Broker;
  /** Returns the login for a certificate (DER). */
  readonly certificateLogin: (certificate: Buffer) => CertificateLogin;
}

/** Authenticates callers by metadata, or by certificate if the metadata has no login. */
export class CallerLogin {
  readonly #deps: CallerLoginDeps;

  constructor(deps: CallerLoginDeps) {
    this.#deps = deps;
  }

  /** For calls that do not belong to a vhost. */
  async authenticate(call: IncomingCall): Promise<Identity | CallError> {
    const credentials = this.#credentialsOf(call);
    if (isCallError(credentials)) return credentials;
    const known = await this.#deps.broker.authenticate(credentials, call.getPeer());
    return known.ok ? known.value : fromBrokerError(known.error);
  }

  /** Opens a separate connection to the broker for each call, so no call waits for the socket of another. */
  async connect(call: IncomingCall, listener: ConnectionListener): Promise<BrokerConnection | CallError> {
    const { metadata } = call;
    const credentials = this.#credentialsOf(call);
    if (isCallError(credentials)) return credentials;
    const clientName = clientNameOf(metadata);
    const request = { vhost: vhostOf(metadata), protocol: 'gRPC', peerAddress: call.getPeer(), clientName };
    const entered = await logInAndConnect(this.#deps.broker, credentials, { ...request, sharesSocket: true }, listener);
    return entered.ok ? entered.value : fromBrokerError(entered.error);
  }

  #credentialsOf(call: IncomingCall): Credentials | NoCredentials | CallError {
    const certificate = hasAuthorization(call.metadata) ? undefined : certificateOf(call);
    return (certificate && this.#deps.certificateLogin(certificate)) ?? readCredentials(call.metadata);
  }
}

function certificateOf(call: IncomingCall): Buffer | undefined {
  try {
    return call.getAuthContext().sslPeerCertificate?.raw;
  } catch {
    // The connection has closed, so its certificate is gone.
    return undefined;
  }
}
